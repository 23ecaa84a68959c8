// Package admin serves the administrative API (package volumeapi), which adds calls that CSI lacks. It forwards the calls to the process's
// controller and node services, makes no decisions, and imports no other service. Anyone who can open its socket can act with the process's
// credentials, so only the process's own user has access.
package admin

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"sync"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Controller has the administrative interfaces of a driver's controller service.
type Controller struct {
	Records
	OrphanSearch
	Volumes
}

// OrphanSearch finds and deletes orphans.
type OrphanSearch interface {
	Orphans(ctx context.Context) (volumeapi.Orphans, error)
	// Summary returns the result of the last search for orphans.
	Summary() volumeapi.Summary
	// DeleteOrphans ignores the IDs of other drivers.
	DeleteOrphans(ctx context.Context, ids []string) ([]volumeapi.Deletion, error)
}

// Volumes changes volumes in ways that CSI does not have.
type Volumes interface {
	Rollback(ctx context.Context, request volumeapi.RollbackRequest) (volumeapi.RolledBack, error)
	// Unpublish detaches a volume from a node, and fences the node if it still uses the volume.
	Unpublish(ctx context.Context, id string, node storage.NodeID) error
}

// Records reports on volumes, and maintains them.
type Records interface {
	Inventory(ctx context.Context) (volumeapi.Inventory, error)
	// CheckedInventory also checks the data of the snapshots. With a volume's ID, it has only that volume and its snapshots.
	CheckedInventory(ctx context.Context, volume string) (volumeapi.Inventory, error)
	// Lookup and Count do not read all records.
	Lookup(ctx context.Context, q volumeapi.Query) (volumeapi.Inventory, error)
	Count(ctx context.Context) (volumeapi.Counts, error)
	Adoptable(ctx context.Context) (volumeapi.Adoptables, error)
	Pending(ctx context.Context, name string) ([]volumeapi.Pending, error)
	Rewrap(ctx context.Context, id string, secrets map[string]string) (volumeapi.Rewrapped, error)
	// CheckKey returns fault.Denied unless the secrets unlock an encrypted volume.
	CheckKey(ctx context.Context, id string, secrets map[string]string) error
	Sparsify(ctx context.Context, id string) (volumeapi.Reclaimed, error)
	// Allocated returns a volume's name and the space that it uses on the cluster.
	Allocated(ctx context.Context, id string) (name string, bytes storage.Bytes, err error)
}

// Node is the administrative interface of a driver's node service.
type Node interface {
	// Trim returns the number of bytes that the volume's file system discarded.
	Trim(ctx context.Context, volume string) (storage.Bytes, error)
}

// Server serves the API. Add its services before calling Serve.
type Server struct {
	mu          sync.Mutex // services are added from several goroutines
	controllers map[storage.Driver]Controller
	nodes       map[storage.Driver]Node
	images      Images // nil if this process does not transfer images
	log         *slog.Logger
}

// New returns a Server without services.
func New(log *slog.Logger) *Server {
	return &Server{controllers: map[storage.Driver]Controller{}, nodes: map[storage.Driver]Node{}, log: log}
}

// AddController adds a driver's controller service.
func (s *Server) AddController(driver storage.Driver, c Controller) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.controllers[driver] = c
}

// AddNode adds a driver's node service.
func (s *Server) AddNode(driver storage.Driver, n Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes[driver] = n
}

// bodyLimit is the maximum size of a request, in bytes.
const bodyLimit = 4 << 20

// Serve handles requests on listener until ctx is done.
func (s *Server) Serve(ctx context.Context, listener net.Listener) error {
	return jsonrpc.Serve(ctx, listener, s.Handler())
}

// Handler routes the API's paths.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+volumeapi.PathRecords, jsonrpc.HandleRequest(s.log, bodyLimit, s.records))
	mux.HandleFunc("GET "+volumeapi.PathCounts, jsonrpc.HandleRequest(s.log, bodyLimit, s.counts))
	mux.HandleFunc("GET "+volumeapi.PathAdoptable, jsonrpc.HandleRequest(s.log, bodyLimit, s.adoptable))
	mux.HandleFunc("GET "+volumeapi.PathOrphans, jsonrpc.HandleRequest(s.log, bodyLimit, s.orphans))
	mux.HandleFunc("POST "+volumeapi.PathDeleteOrphans, jsonrpc.HandleRequest(s.log, bodyLimit, s.deleteOrphans))
	mux.HandleFunc("GET "+volumeapi.PathSummary, jsonrpc.HandleRequest(s.log, bodyLimit, s.summary))
	mux.HandleFunc("GET "+volumeapi.PathPending, jsonrpc.HandleRequest(s.log, bodyLimit, s.pending))
	mux.HandleFunc("POST "+volumeapi.PathRewrap, jsonrpc.HandleRequest(s.log, bodyLimit, s.rewrap))
	mux.HandleFunc("POST "+volumeapi.PathCheckKey, jsonrpc.HandleRequest(s.log, bodyLimit, s.checkKey))
	mux.HandleFunc("POST "+volumeapi.PathRollback, jsonrpc.HandleRequest(s.log, bodyLimit, s.rollback))
	mux.HandleFunc("POST "+volumeapi.PathSparsify, jsonrpc.HandleRequest(s.log, bodyLimit, s.sparsify))
	mux.HandleFunc("POST "+volumeapi.PathTrim, jsonrpc.HandleRequest(s.log, bodyLimit, s.trim))
	mux.HandleFunc("POST "+volumeapi.PathUnpublish, jsonrpc.HandleRequest(s.log, bodyLimit, s.unpublish))
	if s.images != nil {
		s.routeImages(mux)
	}
	return mux
}

func read[Q any](r *http.Request) (Q, error) {
	var request Q
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		return request, fault.New(fault.Invalid, "the request is not valid JSON for this call")
	}
	return request, nil
}

// drivers lists both drivers in the order in which they appear in listings.
var drivers = []storage.Driver{storage.CephFS, storage.RBD}

// forEachController calls query for each controller.
func forEachController(s *Server, query func(Controller) error) error {
	requested := false
	for _, d := range drivers {
		if c, ok := s.controllers[d]; ok {
			requested = true
			if err := query(c); err != nil {
				return err
			}
		}
	}
	if !requested {
		return fault.New(fault.Unsupported, "this CSI process does not run the controller service: use the admin socket of a process that does")
	}
	return nil
}

// serviceFor returns the service that is responsible for a volume ID.
func serviceFor[S any](services map[storage.Driver]S, id, what string) (S, error) {
	h, err := volumeid.Parse(id)
	if err != nil {
		var none S
		if _, notForeign := volumeid.ParseForeign(id); notForeign == nil {
			err = fault.New(fault.Unsupported, "%s was created by ceph-csi, and this command only supports Holdfast's own volumes: "+
				"run fstrim in its pod, or `rbd sparsify` on its image", id)
		}
		return none, err
	}
	service, ok := services[h.Driver]
	if !ok {
		return service, fault.New(fault.Unsupported, "this CSI process has no %s for %s: use the admin socket of the process that has it",
			what, h.Driver)
	}
	return service, nil
}

func (s *Server) adoptable(r *http.Request) (volumeapi.Adoptables, error) {
	found := volumeapi.Adoptables{Volumes: []volumeapi.Adoptable{}}
	err := forEachController(s, func(c Controller) error {
		more, err := c.Adoptable(r.Context())
		found.Volumes = append(found.Volumes, more.Volumes...)
		found.Problems = append(found.Problems, more.Problems...)
		return err
	})
	return found, err
}

func (s *Server) orphans(r *http.Request) (volumeapi.Orphans, error) {
	found := volumeapi.Orphans{Orphans: []volumeapi.Orphan{}}
	err := forEachController(s, func(c Controller) error {
		more, err := c.Orphans(r.Context())
		found.Orphans = append(found.Orphans, more.Orphans...)
		found.Problems = append(found.Problems, more.Problems...)
		return err
	})
	return found, err
}

// summary adds up the summaries of both drivers. It reports the older of their two orphan search times.
func (s *Server) summary(*http.Request) (volumeapi.Summary, error) {
	sum, first := volumeapi.Summary{Orphans: map[string]int{}}, true
	err := forEachController(s, func(c Controller) error {
		one := c.Summary()
		for kind, n := range one.Orphans {
			sum.Orphans[kind] += n
		}
		sum.Lost, sum.LostKnown = sum.Lost+one.Lost, one.LostKnown && (first || sum.LostKnown)
		sum.LostResolved += one.LostResolved
		if first || one.At.Before(sum.At) {
			sum.At, first = one.At, false
		}
		return nil
	})
	return sum, err
}

func (s *Server) deleteOrphans(r *http.Request) ([]volumeapi.Deletion, error) {
	request, err := read[volumeapi.DeleteRequest](r)
	if err != nil {
		return nil, err
	}
	done := []volumeapi.Deletion{}
	err = forEachController(s, func(c Controller) error {
		more, err := c.DeleteOrphans(r.Context(), request.IDs)
		done = append(done, more...)
		return err
	})
	return done, err
}

func (s *Server) pending(r *http.Request) ([]volumeapi.Pending, error) {
	name := r.URL.Query().Get("name")
	if name == "" {
		return nil, fault.New(fault.Invalid, "name is missing")
	}
	found := []volumeapi.Pending{}
	err := forEachController(s, func(c Controller) error {
		more, err := c.Pending(r.Context(), name)
		found = append(found, more...)
		return err
	})
	if err == nil && len(found) == 0 {
		found = append(found, volumeapi.Pending{Name: name, State: "unknown", Reasons: []volumeapi.Reason{{
			What: "no volume record exists for this name, and the CSI controller has received no request for it since it started",
			Next: "check that the claim uses a StorageClass of this driver, and read the provisioner's events with `kubectl describe pvc`. " +
				"Without Kubernetes, run `holdfast volume list`",
		}}})
	}
	return found, err
}

func (s *Server) rewrap(r *http.Request) (volumeapi.Rewrapped, error) {
	request, err := read[volumeapi.RewrapRequest](r)
	if err != nil {
		return volumeapi.Rewrapped{}, err
	}
	c, err := serviceFor(s.controllers, request.ID, "controller")
	if err != nil {
		return volumeapi.Rewrapped{}, err
	}
	return c.Rewrap(r.Context(), request.ID, request.Secrets)
}

func (s *Server) sparsify(r *http.Request) (volumeapi.Reclaimed, error) {
	request, err := read[volumeapi.VolumeRequest](r)
	if err != nil {
		return volumeapi.Reclaimed{}, err
	}
	c, err := serviceFor(s.controllers, request.ID, "controller")
	if err != nil {
		return volumeapi.Reclaimed{}, err
	}
	return c.Sparsify(r.Context(), request.ID)
}

func (s *Server) unpublish(r *http.Request) (struct{}, error) {
	request, err := read[volumeapi.UnpublishRequest](r)
	if err != nil {
		return struct{}{}, err
	}
	c, ok := s.controllers[request.Driver] // the request names the driver, because ceph-csi's IDs do not
	if !ok {
		return struct{}{}, fault.New(fault.Unsupported,
			"this CSI process has no controller for %s: use the admin socket of the process that has it",
			request.Driver)
	}
	return struct{}{}, c.Unpublish(r.Context(), request.ID, request.Node)
}

func (s *Server) trim(r *http.Request) (volumeapi.Reclaimed, error) {
	request, err := read[volumeapi.VolumeRequest](r)
	if err != nil {
		return volumeapi.Reclaimed{}, err
	}
	n, err := serviceFor(s.nodes, request.ID, "node")
	if err != nil {
		return volumeapi.Reclaimed{}, err
	}
	done := volumeapi.Reclaimed{How: "trim"}
	c, withController := serviceFor(s.controllers, request.ID, "controller")
	if withController == nil {
		if done.Name, done.Before, err = c.Allocated(r.Context(), request.ID); err != nil {
			return done, err
		}
	}
	if done.Trimmed, err = n.Trim(r.Context(), request.ID); err != nil {
		return done, err
	}
	if withController == nil {
		_, done.After, err = c.Allocated(r.Context(), request.ID)
	}
	return done, err
}
