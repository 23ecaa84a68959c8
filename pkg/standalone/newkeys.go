package standalone

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
	"github.com/holdfast-storage/holdfast/pkg/process"
)

// renewKeys gives stopped daemons keys of the newest type, after an upgrade to a Ceph version that supports that type. Each key is used
// only by its daemon, so nothing else needs an update. If renewKeys is interrupted, the next fetchKeys gets the current key from the
// monitors.
func (s *Supervisor) renewKeys(ctx context.Context, c cephadmin.Conn, keys map[string]string) error {
	newest := s.config.Ceph.KeyType()
	types, err := cluster.ReadKeyTypes(ctx, c)
	if err != nil || !types.Allows(newest) {
		return err
	}
	away, err := s.remoteOSDs(ctx)
	if err != nil {
		return err
	}
	var renewed []string
	daemons := append(s.daemons(), s.agentOSDs()...)
	if s.gateway() != nil {
		daemons = append(daemons, gatewayRef())
	}
	for _, r := range daemons {
		key, found := keys[r.Entity()]
		if t, err := daemon.TypeOfKey(key); !found || err != nil || t == newest || slices.Contains(away, r) {
			continue
		}
		if _, err := process.Find(s.recordOf(r.Name()), s.config.Command(r)); !errors.Is(err, fault.NotFound) {
			continue // the daemon is running and keeps its current key
		}
		renewedKey, err := cluster.RotateKey(ctx, c, r.Entity(), newest)
		if err != nil {
			return err
		}
		if _, err := s.updateKeyFile(r.Entity(), renewedKey.Reveal()); err != nil {
			return err
		}
		renewed = append(renewed, r.Name())
	}
	if len(renewed) == 0 {
		return nil
	}
	s.notify(fmt.Sprintf("%s now have cephx keys of the newer type %s", strings.Join(renewed, ", "), newest))
	if users := olderUsers(keys); len(users) > 0 {
		s.notify(
			fmt.Sprintf("%s still have cephx keys of an older type, because clients may be using them: `holdfast explain %s` shows how to renew "+
				"the keys",
				strings.Join(users, ", "), codes.KeysOld))
	}
	return types.Prefer(ctx, c, newest)
}

// remoteOSDs lists the OSDs that run on other machines. An OSD whose disk was moved still has a directory on this machine, but its key must
// not be renewed, because the remote daemon knows only the key that it started with.
func (s *Supervisor) remoteOSDs(ctx context.Context) ([]daemon.Ref, error) {
	now, err := s.osdDump(ctx)
	if err != nil {
		return nil, err
	}
	var away []daemon.Ref
	for _, osd := range now.OSDs {
		address, _, _ := strings.Cut(osd.Address, "/")
		if host, _, err := net.SplitHostPort(address); osd.Up == 1 && (err != nil || host != s.state.Address) {
			away = append(away, daemon.OSDRef(osd.ID))
		}
	}
	return away, nil
}

// olderUsers lists Holdfast's users that still have a key of the older type although they could use the newer type.
func olderUsers(keys map[string]string) []string {
	var list []string
	for _, name := range []string{daemon.Admin, daemon.Coordinator, daemon.Provisioner} {
		if t, err := daemon.TypeOfKey(keys[name]); err == nil && t == daemon.AES {
			list = append(list, name)
		}
	}
	return list
}
