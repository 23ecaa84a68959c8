// Package native implements package ceph with go-ceph. It needs cgo, as do libcephfs, subvolumedir and treecopy, which only it imports.
// Every call into Ceph's libraries runs on its own goroutine, which the Dialer owns. A caller whose context is done returns at once, while
// the call continues until it finishes or Ceph times it out. A libcephfs call has no timeout, and runs until the MDS responds. Close waits
// for all calls.
package native

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ceph/go-ceph/rados"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config/csiuser"
	"github.com/holdfast-storage/holdfast/pkg/ceph/treecopy"
)

// Timeouts limit the calls that cannot be interrupted. A zero field means the default.
type Timeouts struct {
	Connect time.Duration // default 10 s
	Mon     time.Duration // default 15 s; also how long to wait for an unresponsive manager
	OSD     time.Duration // default 15 s
	// Superseded is how long an outdated connection may be idle before it is closed. A connection is outdated once its Ceph user has connected
	// to the same cluster with other monitors or another key. The default of one day suits callers that keep a ceph.Cluster during long
	// operations.
	Superseded time.Duration
}

func (t Timeouts) withDefaults() Timeouts {
	set := func(d *time.Duration, to time.Duration) {
		if *d <= 0 {
			*d = to
		}
	}
	set(&t.Connect, 10*time.Second)
	set(&t.Mon, 15*time.Second)
	set(&t.OSD, 15*time.Second)
	set(&t.Superseded, 24*time.Hour)
	return t
}

// Dialer shares one connection for each endpoint and user.
type Dialer struct {
	timeouts Timeouts
	buffers  *treecopy.Buffers
	owner    string // see BypassManager
	log      *slog.Logger

	mu      sync.Mutex
	mounts  map[string]*volumeMounts // by the name of their sessions
	slots   map[string]*slot
	closed  bool
	closeCh chan struct{} // closed by Close
	calls   sync.WaitGroup
}

// slot holds a connection or a connection attempt. ready is closed when the attempt has finished.
type slot struct {
	ready   chan struct{}
	cluster *cluster
	err     error
	probe   refusalProbe

	// The Dialer's lock guards these fields.
	client     string    // the cluster's ID and the user
	dialed     time.Time // when Dial last returned this slot
	superseded bool      // this client has since connected with other monitors or another key
}

var _ ceph.Dialer = (*Dialer)(nil)

// NewDialer returns a Dialer with the default timeouts. The caller must close it.
func NewDialer() *Dialer { return NewDialerWith(Timeouts{}) }

// NewDialerWith returns a Dialer with the given timeouts. The caller must close it.
func NewDialerWith(timeouts Timeouts) *Dialer {
	return &Dialer{timeouts: timeouts.withDefaults(), buffers: treecopy.NewBuffers(), slots: map[string]*slot{}, closeCh: make(chan struct{})}
}

// Dial returns the shared connection, and connects first if necessary. Concurrent callers wait for the same attempt.
func (d *Dialer) Dial(ctx context.Context, to ceph.Endpoint, as ceph.Credentials) (ceph.Cluster, error) {
	if len(to.Monitors) == 0 || as.User == "" || as.Key.Reveal() == "" {
		return nil, fault.New(fault.Invalid, "connect to cluster %s: monitors, a user and its key are required", to.ID)
	}
	s, err := d.slotFor(to, as)
	if err != nil {
		return nil, err
	}
	select {
	case <-s.ready:
		return s.cluster, s.asError(to, as)
	case <-ctx.Done():
		return nil, fmt.Errorf("connect to cluster %s: %w", to.ID, s.probe.explain(ctx.Err()))
	}
}

func (s *slot) asError(to ceph.Endpoint, as ceph.Credentials) error {
	if s.err == nil {
		return nil
	}
	return fmt.Errorf("connect to cluster %s at %s as client.%s: %w", to.ID, strings.Join(to.Monitors, ","), as.User, s.err)
}

func (d *Dialer) slotFor(to ceph.Endpoint, as ceph.Credentials) (*slot, error) {
	sum := sha256.Sum256([]byte(strings.Join([]string{string(to.ID), strings.Join(to.Monitors, ","), as.User, as.Key.Reveal()}, "\x00")))
	key := hex.EncodeToString(sum[:])
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, fault.New(fault.Unavailable, "connect to cluster %s: shutting down", to.ID)
	}
	if s, ok := d.slots[key]; ok {
		s.dialed = time.Now()
		return s, nil
	}
	role, _, _ := csiuser.Parse("client." + as.User) // a CSI user with renewed keys has another name
	s := &slot{ready: make(chan struct{}), client: string(to.ID) + "\x00" + role, dialed: time.Now()}
	d.slots[key] = s
	s.probe.start(&d.calls, s.ready, to.Monitors, func(monitor string) error { return d.tryMonitor(monitor, as) })
	d.calls.Go(func() {
		conn, err := d.connect(to, as, d.timeouts.Mon)
		d.mu.Lock()
		defer d.mu.Unlock()
		if err != nil {
			s.err = s.probe.explain(err)
			delete(d.slots, key)
		} else {
			s.cluster = &cluster{
				conn: conn, dialer: d, manager: newManager(func() (*rados.Conn, error) { return d.connect(to, as, 0) }), forget: func() {
					d.forget(key, s)
				},
				renew: func() bool { return d.renew(key, s) }, createdAt: time.Now(), used: time.Now(),
				pools: newMemo[[]ceph.PoolInfo](), filesystems: newMemo[[]ceph.Filesystem](),
				to: to, as: as,
			}
			d.supersede(s)
		}
		close(s.ready)
	})
	return s, nil
}

// tryMonitor connects to one monitor, and closes the connection.
func (d *Dialer) tryMonitor(monitor string, as ceph.Credentials) error {
	conn, err := d.connect(ceph.Endpoint{Monitors: []string{monitor}}, as, d.timeouts.Mon)
	if err == nil {
		conn.Shutdown()
	}
	return err
}

// forget drops a connection whose client is blocklisted, so that the next Dial reconnects. The old connection closes when its running calls
// have returned. Otherwise each blocklisting would leak its threads and buffers.
func (d *Dialer) forget(key string, s *slot) {
	d.mu.Lock()
	if d.slots[key] == s {
		delete(d.slots, key)
	}
	ending := !d.closed && s.cluster.retire() // if the Dialer is closed, Close closes the connection
	if ending {
		d.calls.Add(1) // under the lock, so that Close waits for this call too
	}
	d.mu.Unlock()
	if ending {
		go func() {
			defer d.calls.Done()
			s.cluster.leave()
		}()
	}
}

const (
	renewAfter        = time.Second // a connection younger than this is assumed to have the current caps
	idleCloseTimeout  = time.Minute // a replaced connection closes after this idle time
	idleCheckInterval = 10 * time.Second
)

// renew makes the next Dial reconnect. The old connection closes once it has been idle for a while.
func (d *Dialer) renew(key string, s *slot) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.closed:
		return false
	case d.slots[key] != s: // another call has renewed it
		return true
	case time.Since(s.cluster.createdAt) < renewAfter:
		return false
	}
	delete(d.slots, key)
	d.calls.Go(func() {
		d.closeWhenIdle(s.cluster)
	})
	return true
}

// closeWhenIdle closes a replaced connection once it is idle or the Dialer closes.
func (d *Dialer) closeWhenIdle(c *cluster) {
	ticker := time.NewTicker(idleCheckInterval)
	defer ticker.Stop()
	for closing := false; !closing && !c.unused(idleCloseTimeout); {
		select {
		case <-d.closeCh:
			closing = true
		case <-ticker.C:
		}
	}
	if c.retire() {
		c.leave()
	}
}

// connect opens a connection. Its monitor commands time out after monTimeout, or never if that is 0. more overrides the options.
func (d *Dialer) connect(to ceph.Endpoint, as ceph.Credentials, monTimeout time.Duration, more ...[2]string) (*rados.Conn, error) {
	// A cluster name is required. Without one, librados postpones option changes until the monitors send their configuration. It may then
	// resize its thread pool from one of that pool's own threads, and abort with "Resource deadlock avoided". The name is not "ceph", so
	// that no file in /etc/ceph is read.
	conn, err := rados.NewConnWithClusterAndUser("holdfast", "client."+as.User)
	if err != nil {
		return nil, classify(err)
	}
	seconds := func(t time.Duration) string { return strconv.Itoa(int((t + time.Second - 1) / time.Second)) }
	options := [][2]string{
		{"mon_host", monHost(to.Monitors)},
		{"key", as.Key.Reveal()},
		{"client_mount_timeout", seconds(d.timeouts.Connect)},
		{"rados_mon_op_timeout", seconds(monTimeout)},
		{"rados_osd_op_timeout", seconds(d.timeouts.OSD)},
		// Nothing notifies a client that its OSD hangs or has dropped a request. The client requests a new OSD map at a tick at which a request
		// is older than objecter_timeout (Objecter::tick). With the defaults of 10 and 5 seconds, the request can time out first.
		{"objecter_timeout", "2"}, {"objecter_tick_interval", "2"},
		{"log_to_stderr", "false"}, {"err_to_stderr", "false"}, {"log_file", ""}, {"admin_socket", ""},
		// A controller only touches metadata, so it needs no data cache.
		{"rbd_cache", "false"},
		// Skip asking clients to quiesce before a snapshot, which saves 4 of its 16 messages. None of Holdfast's clients would freeze a
		// file system in response; only rbd-nbd --quiesce does.
		{"rbd_default_snapshot_quiesce_mode", "skip"},
		// This is the number of objects that one flatten or removal processes concurrently. With Ceph's default of 10, creating images at
		// the same time took three times as long on three small OSDs. Values of 5 and 2 slowed it down much less.
		{"rbd_concurrent_management_ops", "4"},
		// A single thread avoids a race in librbd, which locks an image once more after reporting it as open (ImageState.cc,
		// complete_action_unlock). A second thread could close and free a clone's parent before that lock is taken, which made the process
		// crash or hang.
		{"librados_thread_count", "1"},
		// Without it, libcephfs refuses to read and set ACLs. It cannot be changed once the connection is open.
		{"client_acl_type", "posix_acl"},
	}
	for _, o := range append(options, more...) {
		if err := conn.SetConfigOption(o[0], o[1]); err != nil {
			return nil, fmt.Errorf("set ceph option %s: %w", o[0], classify(err))
		}
	}
	if err := conn.Connect(); err != nil {
		return nil, explainKey(classify(err), as.Key)
	}
	return conn, nil
}

func (c *cluster) shutdown() {
	c.manager.close()
	c.conn.Shutdown()
}

// closeTimeout is how long Close waits for running calls. A limit is needed because a librbd call can hang forever, for example when two
// processes remove the same image.
const closeTimeout = 30 * time.Second

// Close closes all connections after the running calls have returned. If a call hangs, the connections stay open until the process exits,
// because closing them would crash it.
func (d *Dialer) Close() {
	d.mu.Lock()
	if !d.closed {
		close(d.closeCh)
	}
	d.closed = true
	slots := d.slots
	d.slots = map[string]*slot{}
	d.mu.Unlock()
	returned := make(chan struct{})
	go func() {
		d.calls.Wait()
		close(returned)
	}()
	select {
	case <-returned:
	case <-time.After(closeTimeout):
		return
	}
	for _, s := range slots {
		if s.cluster != nil {
			s.cluster.shutdown()
		}
	}
}
