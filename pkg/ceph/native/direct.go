package native

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"syscall"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/subvolumedir"
)

// errUseManager means that a direct operation has stopped without success. The manager can repeat it, whatever it has changed.
var errUseManager = errors.New("the Ceph manager must do this")

// BypassManager makes the Dialer's connections create, resize, snapshot and remove subvolumes through the file system where they can. Call
// it before Dial. owner must be the same after a restart, and differ from that of any other running process: the first mount evicts the
// sessions of the same owner, whose caps would block other clients.
func (d *Dialer) BypassManager(owner string, log *slog.Logger) {
	d.owner, d.log, d.mounts = owner, log, map[string]*volumeMounts{}
}

// mounts returns nil unless the Dialer bypasses the manager.
func (s *subvolumes) mounts() *volumeMounts {
	c, d := s.cluster, s.cluster.dialer
	if d.owner == "" {
		return nil
	}
	name := fmt.Sprintf("holdfast %s %s %s %s", d.owner, c.to.ID, c.as.User, s.filesystem)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mounts[name] == nil {
		d.mounts[name] = newVolumeMounts(name, d.log.With("cluster", c.to.ID, "filesystem", s.filesystem))
	}
	return d.mounts[name]
}

// directly runs fn in the shared mount. It returns errUseManager if that is impossible, or if fn fails. After a timeout fn is still
// running, so the manager must not take over.
func (s *subvolumes) directly(ctx context.Context, verb, name string, fn func(context.Context, subvolumedir.Subvolume) error) error {
	mounts := s.mounts()
	if mounts == nil {
		return errUseManager
	}
	limit := mountWait + s.cluster.dialer.timeouts.Mon
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	deadline := time.Now().Add(limit)
	err := do(bounded, s.cluster, fmt.Sprintf("%s subvolume %s/%s/%s", verb, s.filesystem, s.group, name), func() error {
		m, err := mounts.acquire(s)
		if err != nil {
			return errUseManager
		}
		defer mounts.release(m)
		hung := time.AfterFunc(time.Until(deadline), func() { mounts.fail(m, fault.New(fault.Unavailable, "the MDS does not respond")) })
		defer hung.Stop()
		if err = fn(bounded, subvolumedir.Subvolume{Volumes: m.root, Group: s.group, Name: name}); err == nil {
			return nil
		}
		if isOfMount(err) {
			mounts.fail(m, classify(err))
		}
		return errUseManager
	})
	if errors.Is(err, errUseManager) || err == nil || ctx.Err() != nil || bounded.Err() == nil {
		return err
	}
	return fault.New(fault.Unavailable, "the metadata server does not respond, or waits for a CephFS client that is cut off: "+
		"`ceph health detail` shows which: %v", err)
}

// isOfMount reports whether an error would also hit other subvolumes, unlike an unknown pool or a refused snapshot. A full cluster
// refuses only some calls.
func isOfMount(err error) bool {
	ofCall := []syscall.Errno{
		0, syscall.EINVAL, syscall.EMLINK, syscall.ENOENT, syscall.EEXIST, syscall.EPERM, syscall.EACCES, syscall.ENOSPC,
	}
	return !slices.Contains(ofCall, errno(err))
}
