// Package imageio imports disks into RBD images and exports them, chunk by chunk, for the CLI. A session lasts as long as its caller is
// connected. An import's progress is stored in the image's metadata, so it outlives the session. An imported image gets its final name when
// it is complete. The package does not interpret disk formats, and needs nothing from a volume except its image's location.
package imageio

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Clusters is the cluster map, with the service's own credentials.
type Clusters interface {
	Cluster(id storage.ClusterID) (clustermap.Cluster, error)
	Clusters() ([]clustermap.Cluster, error)
	Credentials(id storage.ClusterID) (ceph.Credentials, error)
}

// Server holds the sessions of a process.
type Server struct {
	dialer   ceph.Dialer
	clusters Clusters
	started  time.Time
	removing sync.Mutex // held while a snapshot is removed

	mu       sync.Mutex
	sessions map[string]*session
	taken    map[string]*session // writing sessions, keyed by the location of their image
}

// New returns a Server without sessions.
func New(dialer ceph.Dialer, clusters Clusters) *Server {
	return &Server{dialer: dialer, clusters: clusters, started: time.Now(), sessions: map[string]*session{}, taken: map[string]*session{}}
}

// place identifies where an image is stored.
type place struct {
	images          ceph.Images
	pool, namespace string
	name            string
	volume          bool // the image belongs to a volume, and has its final name from the start
}

func (p place) String() string {
	return volumeapi.ImageName{Pool: p.pool, Namespace: p.namespace, Image: p.name}.String()
}

// partial returns the temporary name that the image has during an import.
func (p place) partial() string {
	if p.volume {
		return p.name
	}
	return p.name + ".partial"
}

// find connects to the cluster of an image.
func (s *Server) find(ctx context.Context, name volumeapi.ImageName) (place, error) {
	var h volumeid.Handle
	if name.Volume != "" {
		var err error
		if h, err = volumeid.Parse(name.Volume); err != nil {
			return place{}, err
		}
		if h.Driver != storage.RBD {
			return place{}, fault.New(fault.Invalid, "volume %s is a shared file system, not a disk", name.Volume)
		}
		name.Cluster = h.Cluster
	}
	entry, err := s.cluster(name.Cluster)
	if err != nil {
		return place{}, err
	}
	conn, err := s.dial(ctx, entry)
	if err != nil {
		return place{}, err
	}
	if name.Volume == "" {
		if name.Pool == "" || name.Image == "" {
			return place{}, fault.New(fault.Invalid, "the request must specify either a volume, or a pool and an image")
		}
		return place{images: conn.Images(name.Pool, name.Namespace), pool: name.Pool, namespace: name.Namespace, name: name.Image}, nil
	}
	pools, err := conn.Pools(ctx)
	if err != nil {
		return place{}, err
	}
	for _, p := range pools {
		if p.ID == h.Pool {
			return place{
				images: conn.Images(p.Name, entry.RadosNamespace), pool: p.Name, namespace: entry.RadosNamespace,
				name: volumeid.BackendName(h.Incarnation), volume: true,
			}, nil
		}
	}
	return place{}, fault.New(fault.Precondition, "the pool %d of volume %s does not exist on this cluster", h.Pool, name.Volume)
}

func (s *Server) dial(ctx context.Context, entry clustermap.Cluster) (ceph.Cluster, error) {
	credentials, err := s.clusters.Credentials(entry.ID)
	if err != nil {
		return nil, err
	}
	return s.dialer.Dial(ctx, entry.Endpoint(), credentials)
}

func (s *Server) cluster(id storage.ClusterID) (clustermap.Cluster, error) {
	if id != "" {
		return s.clusters.Cluster(id)
	}
	list, err := s.clusters.Clusters()
	if err == nil && len(list) != 1 {
		err = fault.New(fault.Invalid, "the cluster map has %d clusters: specify one by its clusterID", len(list))
	}
	if err != nil {
		return clustermap.Cluster{}, err
	}
	return list[0], nil
}

// session is an image that is open for a caller.
type session struct {
	place
	id       string
	opened   string           // the name of the open image
	state    volumeapi.Import // only set for an import
	request  volumeapi.ImportRequest
	snapshot string // the snapshot that an export reads
	taken    bool   // this export created the snapshot
	size     int64

	mu   sync.Mutex
	open ceph.OpenImage // nil before the image is opened and after it is closed

	calls sync.WaitGroup // calls in progress; incremented under the server's mutex while the session is registered
	ended chan struct{}
}

// image returns the open image.
func (n *session) image() (ceph.OpenImage, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.open == nil {
		return nil, fault.New(fault.Precondition, "the session is already closed")
	}
	return n.open, nil
}

func (n *session) close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.open == nil {
		return nil
	}
	closing := n.open
	n.open = nil
	return closing.Close()
}

// registerSession registers a session. If another session is writing the same image, registerSession waits briefly for it to close, because
// its caller may have just died.
func (s *Server) registerSession(ctx context.Context, created *session, exclusive string) error {
	created.id, created.ended = rand.Text(), make(chan struct{})
	for {
		s.mu.Lock()
		other := s.taken[exclusive]
		if exclusive == "" || other == nil {
			s.sessions[created.id] = created
			if exclusive != "" {
				s.taken[exclusive] = created
			}
			s.mu.Unlock()
			return nil
		}
		s.mu.Unlock()
		select {
		case <-other.ended:
		case <-time.After(5 * time.Second):
			return fault.New(fault.Busy, "another import is writing %s", created.place)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// End closes a session after its calls have returned. It leaves an unfinished transfer as it is, but removes a transient snapshot.
func (s *Server) End(id string) error {
	s.mu.Lock()
	ending, ok := s.sessions[id]
	delete(s.sessions, id)
	s.mu.Unlock()
	if !ok {
		return nil
	}
	ending.calls.Wait()
	err := errors.Join(ending.close(), s.dropTransient(ending))
	s.mu.Lock()
	for name, holder := range s.taken {
		if holder == ending {
			delete(s.taken, name)
		}
	}
	s.mu.Unlock()
	close(ending.ended)
	return err
}

// with looks up a session and runs fn on it.
func (s *Server) with(id string, fn func(*session) error) error {
	s.mu.Lock()
	found, ok := s.sessions[id]
	if ok {
		found.calls.Add(1)
	}
	s.mu.Unlock()
	if !ok {
		// The class fault.Unavailable makes the caller start a new session and resume.
		return fault.New(fault.Unavailable, "the import or export session has expired: start a new one")
	}
	defer found.calls.Done()
	return fn(found)
}

// Look describes the named image, and any unfinished import into it.
func (s *Server) Look(ctx context.Context, name volumeapi.ImageName) (volumeapi.ImageLook, error) {
	var look volumeapi.ImageLook
	p, err := s.find(ctx, name)
	if err != nil {
		return look, err
	}
	info, err := p.images.Info(ctx, p.name)
	switch {
	case errors.Is(err, fault.NotFound):
	case err != nil:
		return look, err
	default:
		look.Exists, look.Bytes = true, info.Size
		watchers, err := p.images.Watchers(ctx, p.name)
		if err != nil {
			return look, err
		}
		look.Used = len(watchers) > 0
		if look.Import, err = readState(ctx, p.images, p.name); err != nil {
			return look, err
		}
	}
	if p.volume && look.Exists && look.Import == nil {
		look.Empty, err = empty(ctx, p.images, p.name)
	}
	if !p.volume {
		look.Partial, err = readState(ctx, p.images, p.partial())
		if errors.Is(err, fault.NotFound) {
			err = nil
		}
	}
	return look, err
}

// checkRange refuses a range that is outside the session's disk or larger than a chunk.
func (n *session) checkRange(offset int64, length int) error {
	if offset < 0 || length < 0 || length > volumeapi.ImageChunkLimit || offset > n.size-int64(length) {
		return fault.New(fault.Range, "a request for %d bytes at offset %d exceeds the disk size (%d bytes) or the maximum request size",
			length, offset, n.size)
	}
	return nil
}

func mismatch(what string, offset int64) error {
	return fault.New(fault.Aborted, "the data that %s at offset %d has the wrong checksum", what, offset)
}

// errNoImport returns the error for an image that has data and no record of an import.
func errNoImport(p place) error {
	return fault.New(fault.Exists, "image %s already exists and is not from an interrupted import: remove it or choose another name",
		fmt.Sprint(place{pool: p.pool, namespace: p.namespace, name: p.partial()}))
}
