// Package rescue finds the remains of a Ceph cluster on a node when the cluster's monitors are not running. The remains are the monitors'
// stores and the keys stored on the node. The package reports them to the operator.
//
// Invariant: secrets leave the node only over mutual TLS, and inspecting the remains does not change them. The package must not import
// package decide, which decides how to recover the cluster.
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

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// Report lists the cluster data found on a node.
type Report struct {
	Stores []daemon.Store `json:"stores,omitempty"`
	// Identity is true if the node stores the cluster's keys.
	Identity bool `json:"identity,omitempty"`
	// OSDs is the number of disks with an OSD of the cluster. Closed lists the disks that are encrypted and not open.
	OSDs   int      `json:"osds,omitempty"`
	Closed []string `json:"closed,omitempty"`
	// Locked has the UUIDs of the closed OSDs that Client.Unlock can open, and Unlocked those of the encrypted OSDs that are open.
	Locked   []string `json:"locked,omitempty"`
	Unlocked []string `json:"unlocked,omitempty"`
	// NewerRelease explains why no store was opened: the node has run a newer Ceph release than the installed one.
	NewerRelease string `json:"newer_release,omitempty"`
	// OlderRelease names a store that is too old for the installed release. Such a store may belong to a monitor that was replaced long
	// ago.
	OlderRelease string `json:"older_release,omitempty"`
	// Label identifies the contents of a PersistentVolumeClaim that the user has recreated.
	Label *storage.OSD `json:"label,omitempty"`
}

// Node is the node to inspect.
type Node struct {
	FSID   string       // the cluster's ID
	Paths  config.Paths // the cluster's paths on this node
	Runner command.Runner
	Certs  *pki.Store    // authenticates this node to other nodes
	Wishes daemon.Wishes // the OSDs that the node's agent wants to run
	// OSDs returns the cluster's OSDs on this node.
	OSDs func(context.Context) ([]OSD, error)
	// Label is the value for Report.Label.
	Label *storage.OSD

	mu sync.Mutex // two programs cannot open a store at the same time
	// storeCache caches the stores that were read, by monitor ID. Nothing writes to them while this process runs.
	storeCache map[string]daemon.Store
}

// Paths of the API.
const (
	pathReport   = "/v1/report"
	pathIdentity = "/v1/identity"
	pathCollect  = "/v1/collect"  // POST takes a Collection, returns Collected
	pathDatabase = "/v1/database" // GET: a tar archive
	pathRebuild  = "/v1/rebuild"  // POST takes a Rebuild, returns a daemon.Store
	pathForget   = "/v1/forget"   // POST
	pathSettle   = "/v1/settle"   // POST
	pathUnlock   = "/v1/unlock"   // POST takes LUKS keys, by the OSDs' UUIDs
	// queryKeepRelease is the parameter of pathReport for Client.KeepRelease.
	queryKeepRelease = "keep-release"
)

// Handler serves the API.
func (n *Node) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+pathReport, serveJSON(func(r *http.Request) (Report, error) {
		return n.buildReport(r.Context(), r.URL.Query().Has(queryKeepRelease))
	}))
	mux.HandleFunc("POST "+pathUnlock, serveJSON(withRequestBody(func(r *http.Request, keys map[string][]byte) (struct{}, error) {
		return struct{}{}, n.unlock(context.WithoutCancel(r.Context()), keys)
	})))
	mux.HandleFunc("GET "+pathIdentity, serveJSON(func(*http.Request) (map[string][]byte, error) { return Kept(n.Paths) }))
	mux.HandleFunc("GET "+pathDatabase, func(w http.ResponseWriter, _ *http.Request) { n.sendDatabase(w) })
	// A started operation continues if the operator exits. The next operator repeats the request and waits for it.
	mux.HandleFunc("POST "+pathCollect, serveJSON(withRequestBody(func(r *http.Request, c Collection) (Collected, error) {
		return n.collect(context.WithoutCancel(r.Context()), c)
	})))
	mux.HandleFunc("POST "+pathRebuild, serveJSON(withRequestBody(func(r *http.Request, b Rebuild) (daemon.Store, error) {
		return n.rebuild(context.WithoutCancel(r.Context()), b)
	})))
	mux.HandleFunc("POST "+pathForget, serveJSON(func(*http.Request) (struct{}, error) { return struct{}{}, n.removeDatabase() }))
	mux.HandleFunc("POST "+pathSettle, serveJSON(func(r *http.Request) (struct{}, error) {
		return struct{}{}, n.markAllOSDsReady(r.Context())
	}))
	return mux
}

// withRequestBody decodes the request body for call.
func withRequestBody[Q, A any](call func(*http.Request, Q) (A, error)) func(*http.Request) (A, error) {
	return func(r *http.Request) (a A, err error) {
		var q Q
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			return a, fault.New(fault.Invalid, "read the request: %w", err)
		}
		return call(r, q)
	}
}

// transientErrors maps HTTP statuses to the classes of transient errors, which a client should retry.
var transientErrors = map[int]error{http.StatusConflict: fault.Busy, http.StatusInsufficientStorage: fault.Exhausted}

// serveJSON serves a call's result as JSON. Transient errors get a status that makes the client retry.
func serveJSON[T any](call func(*http.Request) (T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		result, err := call(r)
		if err != nil {
			status := http.StatusInternalServerError
			for code, class := range transientErrors {
				if errors.Is(err, class) {
					status = code
				}
			}
			http.Error(w, err.Error(), status)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(result) // a disconnected client retries
	}
}

// buildReport reports the node's cluster data. It returns fault.Busy if a monitor is running or an earlier request is still in progress.
func (n *Node) buildReport(ctx context.Context, keepRelease bool) (Report, error) {
	report := Report{Label: n.Label}
	if !n.mu.TryLock() {
		return report, fault.New(fault.Busy, "the node's rescue process is still working on an earlier request")
	}
	defer n.mu.Unlock()
	monitors, err := daemon.Stores(n.Paths)
	if err != nil {
		return report, fmt.Errorf("search for monitors' stores: %w", err)
	}
	if err := n.examineStores(ctx, monitors, keepRelease, &report); err != nil {
		return report, err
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
		if o.Locked != "" {
			report.Locked = append(report.Locked, o.UUID)
		} else if o.UUID != "" {
			report.Unlocked = append(report.Unlocked, o.UUID)
		}
	}
	_, err = Kept(n.Paths)
	report.Identity = err == nil
	if errors.Is(err, fault.NotFound) {
		err = nil
	}
	return report, err
}

// IdentityDir is the subdirectory of a node's cluster directory that stores the cluster's keys.
const IdentityDir = "identity"

// Parts lists the parts of the cluster's identity that a node stores. The names are the same as the keys of the operator's Secret. The
// passphrase of encrypted volumes is excluded, because a thief who took the machine would otherwise have both the volumes and the
// passphrase.
func Parts() []string { return []string{"fsid", "keyring", "ca.crt", "ca.key"} }

// Kept returns the identity stored on the node, or fault.NotFound if any part is missing.
func Kept(p config.Paths) (map[string][]byte, error) {
	kept := map[string][]byte{}
	for _, name := range Parts() {
		data, err := os.ReadFile(filepath.Join(p.Dir, IdentityDir, name))
		if errors.Is(err, fs.ErrNotExist) || err == nil && len(data) == 0 {
			return nil, fault.New(fault.NotFound, "the node has no copy of the cluster's keys")
		}
		if err != nil {
			return nil, fmt.Errorf("read the cluster's keys on the node: %w", err)
		}
		kept[name] = data
	}
	return kept, nil
}
