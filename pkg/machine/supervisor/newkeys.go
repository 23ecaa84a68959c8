package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
)

// keyRenewal keeps the key files of the machine's daemons in line with the monitors, and replaces keys of an outdated type.
type keyRenewal struct {
	*installation
	children  *child.Table
	life      *lifecycle
	access    *cephAccess
	processes *processes
}

// renewKeys gives stopped daemons keys of the newest type, after an upgrade to a Ceph version that supports that type. Each key is used
// only by its daemon, so nothing else needs an update. If renewKeys is interrupted, the next fetchKeys gets the current key from the
// monitors.
func (k *keyRenewal) renewKeys(ctx context.Context, c commands.Conn, keys map[string]string) error {
	newest := k.config.Ceph.KeyType()
	types, err := admin.ReadKeyTypes(ctx, c)
	if err != nil || !types.Allows(newest) {
		return err
	}
	away, err := k.remoteOSDs(ctx)
	if err != nil {
		return err
	}
	var renewed []string
	daemons := append(k.daemons(), k.agentOSDs()...)
	if k.enabledGateway() != nil {
		daemons = append(daemons, gateway.Ref())
	}
	for _, r := range daemons {
		key, found := keys[r.Entity()]
		if t, err := config.TypeOfKey(key); !found || err != nil || t == newest || slices.Contains(away, r) {
			continue
		}
		if _, err := k.children.Find(r.Name(), k.config.Command(r)); !errors.Is(err, fault.NotFound) {
			continue // the daemon is running and keeps its current key
		}
		if err := k.renewKey(ctx, c, r, newest); err != nil {
			return err
		}
		renewed = append(renewed, r.Name())
	}
	if len(renewed) == 0 {
		return nil
	}
	k.life.notify(fmt.Sprintf("%s now have cephx keys of the newer type %s", strings.Join(renewed, ", "), newest))
	if users := olderUsers(keys); len(users) > 0 {
		k.life.notify(
			fmt.Sprintf("%s still have cephx keys of an older type, because clients may be using them: `holdfast explain %s` shows how to renew "+
				"the keys",
				strings.Join(users, ", "), codes.KeysOld))
	}
	return types.Prefer(ctx, c, newest)
}

func (k *keyRenewal) renewKey(ctx context.Context, c commands.Conn, r config.Ref, t config.KeyType) error {
	key, err := admin.ReplaceKey(ctx, c, r.Entity(), t)
	if err == nil {
		_, err = k.updateKeyFile(r.Entity(), key.Reveal())
	}
	return err
}

// stopAndRenewKeys stops daemons of a member, and replaces those of their keys that have an outdated type.
func (k *keyRenewal) stopAndRenewKeys(ctx context.Context, refs []config.Ref) error {
	reading, cancel := context.WithTimeout(ctx, monTimeout)
	defer cancel()
	c, err := k.access.connect(reading)
	if err != nil {
		return err
	}
	outdated, current, err := admin.OutdatedKeys(reading, c)
	if err != nil {
		return err
	}
	renew := slices.DeleteFunc(slices.Clone(refs), func(r config.Ref) bool { return !members.NeedsNewKey(r, outdated) })
	stopAgent := slices.ContainsFunc(renew, func(r config.Ref) bool { return slices.Contains(k.agentOSDs(), r) }) // it would start them
	if err := k.processes.stopGroups(ctx,
		func(name string) bool { return isNamed(refs, name) || stopAgent && name == child.Agent }); err != nil {
		return err
	}
	for _, r := range renew {
		if err := k.renewMemberKey(ctx, c, r, current); err != nil {
			return err
		}
	}
	return nil
}

// renewMemberKey fetches the key after a failure, because the monitors may have changed it all the same.
func (k *keyRenewal) renewMemberKey(ctx context.Context, c commands.Conn, r config.Ref, t config.KeyType) error {
	switch _, err := k.children.Find(r.Name(), k.config.Command(r)); {
	case err == nil:
		return fault.New(fault.Precondition, "%s started again before it had a new key: repeat the command, and check whether a second "+
			"agent runs on %s", r.Name(), k.state.Member)
	case !errors.Is(err, fault.NotFound):
		return fmt.Errorf("check that %s has stopped: %w", r.Name(), err)
	}
	ctx, cancel := context.WithTimeout(ctx, monTimeout)
	defer cancel()
	renewing, stop := context.WithTimeout(ctx, monTimeout/2)
	defer stop()
	err := k.renewKey(renewing, c, r, t)
	if err != nil && throughElections(k.fetchKeys)(ctx) != nil {
		return fmt.Errorf("%w; if %s does not start, run `holdfast down` and `holdfast up` on %s", err, r.Name(), k.state.Member)
	}
	return err
}

// remoteOSDs lists the OSDs that run on other machines. An OSD whose disk was moved still has a directory on this machine, but its key must
// not be renewed, because the remote daemon knows only the key that it started with.
func (k *keyRenewal) remoteOSDs(ctx context.Context) ([]config.Ref, error) {
	now, err := k.access.osdDump(ctx)
	if err != nil {
		return nil, err
	}
	var away []config.Ref
	for _, osd := range now.OSDs {
		address, _, _ := strings.Cut(osd.Address, "/")
		if host, _, err := net.SplitHostPort(address); osd.Up == 1 && (err != nil || host != k.state.Address) {
			away = append(away, config.OSDRef(osd.ID))
		}
	}
	return away, nil
}

// olderUsers lists Holdfast's users that still have a key of the older type although they could use the newer type.
func olderUsers(keys map[string]string) []string {
	var list []string
	for _, name := range []string{config.Admin, config.Coordinator, config.Provisioner} {
		if t, err := config.TypeOfKey(keys[name]); err == nil && t == config.AES {
			list = append(list, name)
		}
	}
	return list
}
