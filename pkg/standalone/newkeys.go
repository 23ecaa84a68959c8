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
		if err := s.renewKey(ctx, c, r, newest); err != nil {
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

func (s *Supervisor) renewKey(ctx context.Context, c cephadmin.Conn, r daemon.Ref, t daemon.KeyType) error {
	key, err := cluster.RotateKey(ctx, c, r.Entity(), t)
	if err == nil {
		_, err = s.updateKeyFile(r.Entity(), key.Reveal())
	}
	return err
}

// needsNewKey reports whether a member's daemon has one of the outdated keys to itself. Monitors and gateways share theirs.
func needsNewKey(r daemon.Ref, outdated []string) bool {
	return r.Kind != daemon.Mon && r.Kind != daemon.RGW && slices.Contains(outdated, r.Entity())
}

// stopAndRenewKeys stops daemons of a member, and replaces those of their keys that have an outdated type.
func (s *Supervisor) stopAndRenewKeys(ctx context.Context, refs []daemon.Ref) error {
	reading, cancel := context.WithTimeout(ctx, monTimeout)
	defer cancel()
	c, err := s.connect(reading)
	if err != nil {
		return err
	}
	outdated, current, err := cluster.OutdatedKeys(reading, c)
	if err != nil {
		return err
	}
	renew := slices.DeleteFunc(slices.Clone(refs), func(r daemon.Ref) bool { return !needsNewKey(r, outdated) })
	stopAgent := slices.ContainsFunc(renew, func(r daemon.Ref) bool { return slices.Contains(s.agentOSDs(), r) }) // it would start them
	if err := s.stopGroups(ctx, func(name string) bool { return isNamed(refs, name) || stopAgent && name == childAgent }); err != nil {
		return err
	}
	for _, r := range renew {
		if err := s.renewMemberKey(ctx, c, r, current); err != nil {
			return err
		}
	}
	return nil
}

// renewMemberKey fetches the key after a failure, because the monitors may have changed it all the same.
func (s *Supervisor) renewMemberKey(ctx context.Context, c cephadmin.Conn, r daemon.Ref, t daemon.KeyType) error {
	switch _, err := process.Find(s.recordOf(r.Name()), s.config.Command(r)); {
	case err == nil:
		return fault.New(fault.Precondition, "%s started again before it had a new key: repeat the command, and check whether a second "+
			"agent runs on %s", r.Name(), s.state.Member)
	case !errors.Is(err, fault.NotFound):
		return fmt.Errorf("check that %s has stopped: %w", r.Name(), err)
	}
	ctx, cancel := context.WithTimeout(ctx, monTimeout)
	defer cancel()
	renewing, stop := context.WithTimeout(ctx, monTimeout/2)
	defer stop()
	err := s.renewKey(renewing, c, r, t)
	if err != nil && throughElections(s.fetchKeys)(ctx) != nil {
		return fmt.Errorf("%w; if %s does not start, run `holdfast down` and `holdfast up` on %s", err, r.Name(), s.state.Member)
	}
	return err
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
