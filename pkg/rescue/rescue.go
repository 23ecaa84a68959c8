// Package rescue finds on a node what is left there of a Ceph cluster whose monitors do not run, and tells the operator of it: the monitors' stores, and the
// keys that the node keeps.
//
// Invariant: what is secret leaves the node by mutual TLS alone, and nothing that it finds is changed by being looked at.
//
// It must not import what decides what becomes of the cluster: that is package fleet.
package rescue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// Report is what a node has.
type Report struct {
	Stores []cephd.Store `json:"stores,omitempty"`
	// Identity: it keeps the cluster's keys.
	Identity bool `json:"identity,omitempty"`
	// OSDs is how many disks have an OSD of the cluster, and Closed are those of them that are encrypted and not open.
	OSDs   int      `json:"osds,omitempty"`
	Closed []string `json:"closed,omitempty"`
}

// Node is the node that is looked at.
type Node struct {
	FSID   string       // of the cluster
	Paths  daemon.Paths // of the cluster on this node
	Runner command.Runner
	Certs  *certs.Store // by which other nodes know this one
	Wishes cephd.Wishes // of the node's agent
	// OSDs are the cluster's on this node.
	OSDs func(context.Context) ([]OSD, error)

	mu sync.Mutex // two programs cannot open a store at the same time
	// seen are the stores that were read, by their monitors: nobody writes to them while this process is there.
	seen map[string]cephd.Store
}

// Paths of the API.
const (
	pathReport   = "/v1/report"
	pathIdentity = "/v1/identity"
	pathCollect  = "/v1/collect"  // POST Collection: Collected
	pathDatabase = "/v1/database" // GET: a tar archive
	pathRebuild  = "/v1/rebuild"  // POST Rebuild: cephd.Store
	pathForget   = "/v1/forget"   // POST
	pathSettle   = "/v1/settle"   // POST
)

// Handler serves the API.
func (n *Node) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+pathReport, answer(func(r *http.Request) (Report, error) { return n.look(r.Context()) }))
	mux.HandleFunc("GET "+pathIdentity, answer(func(*http.Request) (map[string][]byte, error) { return Kept(n.Paths) }))
	mux.HandleFunc("GET "+pathDatabase, func(w http.ResponseWriter, _ *http.Request) { n.handOn(w) })
	// What has begun goes on if the operator ends. Another one asks again, and waits for it.
	mux.HandleFunc("POST "+pathCollect, answer(with(func(r *http.Request, c Collection) (Collected, error) {
		return n.collect(context.WithoutCancel(r.Context()), c)
	})))
	mux.HandleFunc("POST "+pathRebuild, answer(with(func(r *http.Request, b Rebuild) (cephd.Store, error) {
		return n.rebuild(context.WithoutCancel(r.Context()), b)
	})))
	mux.HandleFunc("POST "+pathForget, answer(func(*http.Request) (struct{}, error) { return struct{}{}, n.forget() }))
	mux.HandleFunc("POST "+pathSettle, answer(func(r *http.Request) (struct{}, error) { return struct{}{}, n.settle(r.Context()) }))
	return mux
}

// with reads what a request asks for.
func with[Q, A any](call func(*http.Request, Q) (A, error)) func(*http.Request) (A, error) {
	return func(r *http.Request) (a A, err error) {
		var q Q
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			return a, fault.New(fault.Invalid, "read the request: %w", err)
		}
		return call(r, q)
	}
}

// passing are the classes of errors that a client is to wait out, by their HTTP status.
var passing = map[int]error{http.StatusConflict: fault.Busy, http.StatusInsufficientStorage: fault.Exhausted}

// answer serves what a call returns as JSON. A call that cannot be served now is to be repeated.
func answer[T any](call func(*http.Request) (T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		result, err := call(r)
		if err != nil {
			status := http.StatusInternalServerError
			for code, class := range passing {
				if errors.Is(err, class) {
					status = code
				}
			}
			http.Error(w, err.Error(), status)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(result) // a client that is gone asks again
	}
}

// look tells what there is. fault.Busy: a monitor runs, or an earlier request is still being carried out.
func (n *Node) look(ctx context.Context) (Report, error) {
	var report Report
	if !n.mu.TryLock() {
		return report, fault.New(fault.Busy, "the node is still at work for an earlier question")
	}
	defer n.mu.Unlock()
	monitors, err := cephd.Stores(n.Paths)
	if err != nil {
		return report, fmt.Errorf("look for monitors' stores: %w", err)
	}
	for _, r := range monitors {
		store, known := n.seen[r.ID]
		if !known {
			if store, err = cephd.Examine(ctx, n.Runner, n.Paths, r); err != nil {
				return report, err
			}
			if n.seen == nil {
				n.seen = map[string]cephd.Store{}
			}
			n.seen[r.ID] = store
		}
		report.Stores = append(report.Stores, store)
	}
	osds, err := n.OSDs(ctx)
	if err != nil {
		return report, err
	}
	report.OSDs = len(osds)
	for _, o := range osds {
		if o.Device == "" {
			report.Closed = append(report.Closed, o.Disk)
		}
	}
	_, err = Kept(n.Paths)
	report.Identity = err == nil
	if errors.Is(err, fault.NotFound) {
		err = nil
	}
	return report, err
}

// IdentityDir is the directory below a node's directory of a cluster that keeps the cluster's keys.
const IdentityDir = "identity"

// Parts are what a node keeps of the cluster's identity, by the keys of the operator's Secret. The passphrase of encrypted volumes is not among them: whoever took the machine
// away would have the volumes and the passphrase.
func Parts() []string { return []string{"fsid", "keyring", "ca.crt", "ca.key"} }

// Kept is what the node keeps. fault.NotFound: not all of it is there.
func Kept(p daemon.Paths) (map[string][]byte, error) {
	kept := map[string][]byte{}
	for _, name := range Parts() {
		data, err := os.ReadFile(filepath.Join(p.Dir, IdentityDir, name))
		if errors.Is(err, fs.ErrNotExist) || err == nil && len(data) == 0 {
			return nil, fault.New(fault.NotFound, "the node keeps no keys of the cluster")
		}
		if err != nil {
			return nil, fmt.Errorf("read the cluster's keys on the node: %w", err)
		}
		kept[name] = data
	}
	return kept, nil
}
