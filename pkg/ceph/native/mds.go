package native

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ceph/go-ceph/cephfs"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

const mdsPollInterval = 250 * time.Millisecond

// awaitMDS keeps a command for an offline file system away from the manager. The manager's volumes module runs one command at a time, and
// waits minutes for such a file system, so the volumes of all other file systems could not be created or deleted meanwhile. The wait
// covers a failover.
func (c *cluster) awaitMDS(ctx context.Context, filesystem string) error {
	deadline := time.Now().Add(c.dialer.timeouts.Mon)
	return wait.Until(ctx, mdsPollInterval, func() (bool, error) {
		switch all, err := commands.FSDump(ctx, c); {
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

func (s *subvolumes) MountedBy(ctx context.Context, dir string) (hosts []string, err error) {
	sessions, err := s.sessions(ctx)
	for _, session := range sessions {
		if session.HasMounted(dir) {
			hosts = append(hosts, session.Host())
		}
	}
	return hosts, err
}

// HasFuseClients reports whether ceph-fuse has mounted the file system.
func (s *subvolumes) HasFuseClients(ctx context.Context) (bool, error) {
	sessions, err := s.sessions(ctx)
	return slices.ContainsFunc(sessions, func(s commands.MDSSession) bool { return s.Metadata.MountPoint != "" }), err
}

// sessions queries every rank, because a client connects only to those that it needs.
func (s *subvolumes) sessions(ctx context.Context) (list []commands.MDSSession, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.cluster.dialer.timeouts.Mon)
	defer cancel()
	all, err := commands.FSDump(ctx, s.cluster)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(f commands.Filesystem) bool { return f.MDSMap.Name == s.filesystem })
	if i < 0 || all[i].ServersOfAllRanks() == nil {
		return nil, fault.New(fault.Unavailable, "file system %s lacks a metadata server: `ceph health detail` shows why", s.filesystem)
	}
	for _, server := range all[i].ServersOfAllRanks() {
		sessions, err := commands.DecodeMDSSessions(s.tellMDS(ctx, server, "session ls"))
		if err != nil {
			return nil, err
		}
		list = append(list, sessions...)
	}
	return list, nil
}

// tellMDS takes a server's name, because libcephfs aborts the process for a rank that has just failed (MDSMap::get_info).
func (s *subvolumes) tellMDS(ctx context.Context, server, prefix string) ([]byte, error) {
	line, err := encodeCommand(map[string]any{"prefix": prefix})
	if err != nil {
		return nil, err
	}
	return call(ctx, s.cluster, fmt.Sprintf("command %q of mds.%s", prefix, server), func() ([]byte, error) {
		fs, err := cephfs.CreateFromRados(s.cluster.conn) // it is not mounted, so it gets no caps that could block other clients
		if err != nil {
			return nil, err
		}
		defer fs.Release() //nolint:errcheck // it fails only for a mount
		if err := fs.Init(); err != nil {
			return nil, err
		}
		out, status, err := fs.MdsCommand(server, [][]byte{line})
		if errno(err) == syscall.ENOENT {
			return nil, fault.New(fault.Unavailable, "the metadata server has just failed: repeat the command")
		}
		return out, withStatus(err, "metadata server", status)
	})
}

// isOffline is false for an unknown name, which the manager reports as missing without a wait.
func isOffline(all []commands.Filesystem, name string) bool {
	return slices.ContainsFunc(all, func(f commands.Filesystem) bool { return f.MDSMap.Name == name && !f.IsOnline() })
}

// blameForCephFS explains a timeout of the manager's volumes module. The module is a client of CephFS, so it waits for the capabilities of
// another client that is cut off. A failover would not help then.
func (c *cluster) blameForCephFS(ctx context.Context, cause error) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if late, _ := commands.HealthDetail(ctx, c, "MDS_CLIENT_LATE_RELEASE"); len(late) > 0 { // the other message names the command
		return fault.New(fault.Unavailable, "the manager waits for a CephFS client (%s): reconnect that machine, or wait up to five minutes "+
			"for its eviction: %v", strings.Join(late, "; "), cause)
	}
	return fault.New(fault.Unavailable, "the manager does not respond, or waits for a CephFS client that is cut off. Within two minutes, "+
		"`ceph health detail` names such a client; if there is none, run `ceph mgr fail`: %v", cause)
}
