package native

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/poll"
)

const mdsPollInterval = 250 * time.Millisecond

// awaitMDS keeps a command for an offline file system away from the manager. The manager's volumes module runs one command at a time, and
// waits minutes for such a file system, so the volumes of all other file systems could not be created or deleted meanwhile. The wait
// covers a failover.
func (c *cluster) awaitMDS(ctx context.Context, filesystem string) error {
	deadline := time.Now().Add(c.dialer.timeouts.Mon)
	return poll.Until(ctx, mdsPollInterval, func() (bool, error) {
		switch all, err := cephadmin.FSDump(ctx, c); {
		case errors.Is(err, fault.Denied): // the user's caps for the manager may still suffice
			return true, nil
		case err != nil || !isOffline(all, filesystem):
			return true, err
		case time.Now().After(deadline):
			return true, fault.New(fault.Unavailable, "file system %s has no active metadata server: `ceph health detail` shows why", filesystem)
		}
		return false, nil
	})
}

// MountedBy asks rank 0, which owns the root of the file system, where each client's first lookup starts.
func (s *subvolumes) MountedBy(ctx context.Context, dir string) (hosts []string, err error) {
	line, err := encodeCommand(map[string]any{"prefix": "session ls"})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.cluster.dialer.timeouts.Mon)
	defer cancel()
	sessions, err := cephadmin.DecodeMDSSessions(call(ctx, s.cluster, "list the clients of file system "+s.filesystem, func() ([]byte, error) {
		fs, err := s.mount()
		if err != nil {
			return nil, err
		}
		defer unmount(fs)
		out, status, err := fs.MdsCommand(s.filesystem+":0", [][]byte{line})
		return out, withStatus(err, "metadata server", status)
	}))
	for _, session := range sessions {
		if session.HasMounted(dir) {
			hosts = append(hosts, session.Host())
		}
	}
	return hosts, err
}

// isOffline is false for an unknown name, which the manager reports as missing without a wait.
func isOffline(all []cephadmin.Filesystem, name string) bool {
	return slices.ContainsFunc(all, func(f cephadmin.Filesystem) bool { return f.MDSMap.Name == name && !f.IsOnline() })
}

// blameForCephFS explains a timeout of the manager's volumes module. The module is a client of CephFS, so it waits for the capabilities of
// another client that is cut off. A failover would not help then.
func (c *cluster) blameForCephFS(ctx context.Context, cause error) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if late, _ := cephadmin.HealthDetail(ctx, c, "MDS_CLIENT_LATE_RELEASE"); len(late) > 0 { // the other message names the command
		return fault.New(fault.Unavailable, "the manager waits for a CephFS client (%s): reconnect that machine, or wait up to five minutes "+
			"for its eviction: %v", strings.Join(late, "; "), cause)
	}
	return fault.New(fault.Unavailable, "the manager does not respond, or waits for a CephFS client that is cut off. Within two minutes, "+
		"`ceph health detail` names such a client; if there is none, run `ceph mgr fail`: %v", cause)
}
