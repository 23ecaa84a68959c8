package native

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
	"github.com/holdfast-storage/holdfast/pkg/ceph/subvolumedir"
)

const (
	// mountIdle is how long a mount stays after its last use. It is short because the caps of a dead client block other clients until its
	// successor evicts it, or for a minute (session_timeout).
	mountIdle = time.Second
	// mountWait is how long calls wait for a new mount before they use the manager.
	mountWait = 3 * time.Second
	// mountPause is how long all calls use the manager after a failure.
	mountPause = time.Minute
	// mountCache is the number of entries that a mount caches, with their caps.
	mountCache = "64"
)

// volumeMounts provides one Ceph user's mount of the subvolumes of one file system, while calls use it.
type volumeMounts struct {
	log *slog.Logger
	// sessions are the names of this process's sessions. There are two, because the MDS refuses a name that is in use, and an unmount takes a
	// second.
	sessions [2]string
	free     chan string // the names that no mount uses
	// isEvicted is set when no session of an earlier process, and none that failed, can exist.
	isEvicted atomic.Bool
	// isFormatKnown is set when a new subvolume of the manager had the format that package subvolumedir writes.
	isFormatKnown atomic.Bool
	purge, sweep  schedule
	isPurging     atomic.Bool

	mu          sync.Mutex // also guards the users of each mount
	current     *sharedMount
	failure     error
	pausedUntil time.Time
}

// sharedMount is unmounted when it is no longer the current mount and has no users.
type sharedMount struct {
	ready    chan struct{} // closed when root or err is set
	root     libcephfs.Inode
	err      error
	deadline time.Time // for ready

	users  int
	idle   *time.Timer
	unused chan struct{} // closed to unmount
}

func newVolumeMounts(name string, log *slog.Logger) *volumeMounts {
	v := &volumeMounts{log: log, sessions: [2]string{name + " 1", name + " 2"}, free: make(chan string, 2)}
	v.free <- v.sessions[0]
	v.free <- v.sessions[1]
	return v
}

// acquire returns the mount, which the caller must release. If there is none, it mounts with the monitors and the key of s.
func (v *volumeMounts) acquire(s *subvolumes) (*sharedMount, error) {
	v.mu.Lock()
	if time.Now().Before(v.pausedUntil) {
		defer v.mu.Unlock()
		return nil, v.failure
	}
	m := v.current
	if m == nil {
		m = &sharedMount{ready: make(chan struct{}), unused: make(chan struct{}), deadline: time.Now().Add(mountWait)}
		v.current = m
		s.cluster.dialer.calls.Go(func() { v.serve(s, m) })
	}
	m.users++
	v.mu.Unlock()
	if err := m.await(); err != nil {
		v.release(m)
		return nil, err
	}
	return m, nil
}

func (m *sharedMount) await() error {
	select {
	case <-m.ready:
	case <-time.After(time.Until(m.deadline)):
	}
	select {
	case <-m.ready:
		return m.err
	default:
		return fault.New(fault.Unavailable, "the file system is not mounted yet")
	}
}

// serve mounts, and unmounts when the mount is unused.
func (v *volumeMounts) serve(s *subvolumes, m *sharedMount) {
	var session string
	select {
	case session = <-v.free:
		defer func() { v.free <- session }()
	case <-m.unused:
		return
	}
	slow := time.AfterFunc(s.cluster.dialer.timeouts.Mon, func() {
		v.log.Warn("the metadata server does not accept the mount, so CephFS volumes are changed through the Ceph manager: " +
			"check `ceph health detail`, and that the provisioner's Ceph user has caps for mds")
	})
	unmount, err := v.mount(s, m, session)
	slow.Stop()
	if m.err = classify(err); errors.Is(m.err, fault.NotFound) { // the manager has not created the first group yet
		v.retire(m)
	} else if err != nil {
		v.fail(m, m.err)
	}
	close(m.ready)
	if err == nil {
		select {
		case <-m.unused:
		case <-s.cluster.dialer.closeCh:
			v.retire(m)
			<-m.unused
		}
		unmount()
	}
}

func (v *volumeMounts) mount(s *subvolumes, m *sharedMount, session string) (unmount func(), err error) {
	ctx, cancel := context.WithDeadline(context.Background(), m.deadline)
	defer cancel()
	if err := s.cluster.awaitMDS(ctx, s.filesystem); err != nil { // libcephfs would wait forever
		return nil, fault.New(fault.Unavailable, "wait for a metadata server of %s: %v", s.filesystem, err)
	}
	// These are the manager's options. Quotas would forbid moving a subvolume out of its group, and a subvolume would inherit its ACL.
	conn, err := s.connectForFiles(ctx, false, [2]string{"client_quota", "false"}, [2]string{"client_acl_type", ""},
		[2]string{"client_check_pool_perm", "false"}, [2]string{"client_cache_size", mountCache})
	if err != nil {
		return nil, err
	}
	fs := s.libcephfs(conn)
	if !v.isEvicted.Load() {
		err = fs.Evict(v.sessions[:]...)
		v.isEvicted.Store(err == nil)
	}
	var mount *libcephfs.Mount
	if err == nil {
		mount, err = fs.Mount(subvolumedir.Root, session)
	}
	if err == nil {
		if m.root, err = mount.Root(); err != nil {
			mount.Close()
		}
	}
	if err != nil {
		conn.Shutdown()
		return nil, fmt.Errorf("mount %s of file system %s: %w", subvolumedir.Root, s.filesystem, err)
	}
	return func() {
		mount.Close()
		conn.Shutdown()
	}, nil
}

func (v *volumeMounts) release(m *sharedMount) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch m.users--; {
	case m.users > 0:
	case m != v.current:
		close(m.unused)
	case m.idle != nil:
		m.idle.Reset(mountIdle)
	default:
		m.idle = time.AfterFunc(mountIdle, func() { v.retireIfIdle(m) })
	}
}

// retireIfIdle keeps a mount that is slow to start, so that later calls do not wait for another.
func (v *volumeMounts) retireIfIdle(m *sharedMount) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if m != v.current || m.users > 0 {
		return
	}
	select {
	case <-m.ready:
		v.retireLocked(m)
	default:
		m.idle.Reset(mountIdle)
	}
}

// retire makes the next call mount again.
func (v *volumeMounts) retire(m *sharedMount) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.retireLocked(m)
}

func (v *volumeMounts) retireLocked(m *sharedMount) {
	if m != v.current {
		return
	}
	v.current = nil
	if m.users == 0 {
		close(m.unused)
	}
}

// fail retires the mount, and starts a pause.
func (v *volumeMounts) fail(m *sharedMount, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if m != v.current {
		return
	}
	if v.failure == nil || v.failure.Error() != err.Error() {
		v.log.Info("changing CephFS volumes through the Ceph manager, which is slower", "why", err)
	}
	v.failure, v.pausedUntil = err, time.Now().Add(mountPause)
	v.isEvicted.Store(false)
	v.retireLocked(m)
}
