package native

import (
	"errors"
	"sync"
	"time"

	"github.com/ceph/go-ceph/cephfs"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

const (
	// mountIdle is how long a file system stays mounted after its last use. It is short because, if this client dies, its caps block other
	// clients for a minute (session_timeout). The mount therefore holds few caps, and only briefly.
	mountIdle = 2 * time.Second
	// mountPause is how long direct access to a subvolume group stays disabled after a failure.
	mountPause = time.Minute
)

// groupMount gives direct access to one subvolume group, bypassing the manager. The file system is mounted while it is in use. Direct
// access is enabled after a subvolume created by the manager has passed inspection (see accept). It is disabled again when an operation
// fails.
type groupMount struct {
	mount   func() (*cephfs.MountInfo, error)
	mountMu sync.Mutex // serializes mounting, which waits for the MDS

	mu         sync.Mutex // only held briefly
	wanted     bool       // direct access was requested
	inspecting bool       // an inspection is in progress
	accepted   bool
	refusal    error     // why direct access is not allowed
	retry      time.Time // the end of the pause after a failure
	current    *mounted  // nil while the file system is not mounted
	idle       *time.Timer
}

// mounted wraps a mount with a reference count. If it is no longer the current mount, its last user unmounts it.
type mounted struct {
	*cephfs.MountInfo
	users   int
	givenUp bool
}

// shouldInspect reports whether the caller should inspect a subvolume that the manager created. If so, the caller must then call accept.
func (g *groupMount) shouldInspect() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.wanted || g.accepted || g.inspecting || time.Now().Before(g.retry) {
		return false
	}
	g.inspecting = true
	return true
}

// accept records the result of an inspection. A nil error enables direct access, and any other error explains why direct access is
// impossible.
func (g *groupMount) accept(err error) {
	if err != nil {
		g.refuse(err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inspecting, g.accepted = false, err == nil
}

// refuse disables direct access for a while, so that the manager handles the group.
func (g *groupMount) refuse(err error) {
	g.mu.Lock()
	g.accepted, g.refusal, g.retry = false, err, time.Now().Add(mountPause)
	g.mu.Unlock()
	g.close()
}

// enter returns the file system, which stays mounted until leave. It returns fault.Unsupported unless the group is accepted.
func (g *groupMount) enter() (*mounted, error) {
	g.mountMu.Lock()
	defer g.mountMu.Unlock()
	m, err := g.join(nil)
	if m != nil || err != nil {
		return m, err
	}
	fs, err := g.mount()
	if err != nil {
		g.refuse(err)
		return nil, fault.New(fault.Unsupported, "subvolumes must be created through the Ceph manager: %v", err)
	}
	m, err = g.join(fs)
	if err != nil {
		unmount(fs)
	}
	return m, err
}

// join adds a user to the current mount. If there is no current mount, it uses the new mount that the caller passes. It returns nil if
// neither exists.
func (g *groupMount) join(fresh *cephfs.MountInfo) (*mounted, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wanted = true
	if !g.accepted {
		return nil, fault.New(fault.Unsupported, "subvolumes must be created through the Ceph manager: %v", g.refusal)
	}
	if fresh != nil {
		g.current = &mounted{MountInfo: fresh}
	}
	if g.current != nil {
		g.current.users++
	}
	return g.current, nil
}

// leave releases the mount.
func (g *groupMount) leave(m *mounted) {
	if g.wasLastUser(m) {
		unmount(m.MountInfo)
	}
}

// wasLastUser reports whether the caller was the last user of a mount that is no longer current. An unused current mount is closed after
// mountIdle.
func (g *groupMount) wasLastUser(m *mounted) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	m.users--
	if m.users > 0 || m.givenUp {
		return m.users == 0
	}
	if g.idle != nil {
		g.idle.Stop()
	}
	g.idle = time.AfterFunc(mountIdle, g.closeIdle)
	return false
}

func (g *groupMount) closeIdle() {
	g.mu.Lock()
	used := g.current != nil && g.current.users > 0
	g.mu.Unlock()
	if !used {
		g.close()
	}
}

// close drops the current mount. The next user mounts again.
func (g *groupMount) close() {
	g.mu.Lock()
	m := g.current
	g.current = nil
	unused := m != nil && m.users == 0
	if m != nil {
		m.givenUp = true
	}
	g.mu.Unlock()
	if unused {
		unmount(m.MountInfo)
	}
}

// unmount closes a mount that has no unwritten data.
func unmount(fs *cephfs.MountInfo) { _ = errors.Join(fs.Unmount(), fs.Release()) }
