package services

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

//holdfast:checks one-machine members

// IsNamed reports whether one of the daemons has the name.
func IsNamed(refs []config.Ref, name string) bool {
	return slices.ContainsFunc(refs, func(r config.Ref) bool { return r.Name() == name })
}

// ThroughElections repeats a step whose command has timed out. The monitors elect again when one of them returns, which may be after this
// machine has seen their quorum.
func ThroughElections(do func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for deadline := time.Now().Add(installation.MonTimeout); ; {
			err := do(ctx)
			if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, fault.Unavailable) || time.Now().After(deadline) ||
				!wait.For(ctx, time.Second) {
				return err
			}
		}
	}
}

// KeyRenewal keeps the key files of the machine's daemons in line with the monitors, and replaces keys of an outdated type.
type KeyRenewal struct {
	*installation.Installation
	Children  *child.Table
	Life      *installation.Lifecycle
	Access    *installation.CephAccess
	Processes *Processes
}

// renewKeys gives stopped daemons keys of the newest type, after an upgrade to a Ceph version that supports that type. Each key is used
// only by its daemon, so nothing else needs an update. If renewKeys is interrupted, the next FetchKeys gets the current key from the
// monitors.
func (k *KeyRenewal) renewKeys(ctx context.Context, c commands.Conn, keys map[string]string) error {
	newest := k.Config.Ceph.KeyType()
	types, err := admin.ReadKeyTypes(ctx, c)
	if err != nil || !types.Allows(newest) {
		return err
	}
	away, err := k.RemoteOSDs(ctx)
	if err != nil {
		return err
	}
	var renewed []string
	daemons := append(k.Daemons(), k.AgentOSDs()...)
	if k.EnabledGateway() != nil {
		daemons = append(daemons, gateway.Ref())
	}
	for _, r := range daemons {
		key, found := keys[r.Entity()]
		if t, err := config.TypeOfKey(key); !found || err != nil || t == newest || slices.Contains(away, r) {
			continue
		}
		if _, err := k.Children.Find(r.Name(), k.Config.Command(r)); !errors.Is(err, fault.NotFound) {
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
	k.Life.Notify(fmt.Sprintf("%s now have cephx keys of the newer type %s", strings.Join(renewed, ", "), newest))
	if users := olderUsers(keys); len(users) > 0 {
		k.Life.Notify(
			fmt.Sprintf("%s still have cephx keys of an older type, because clients may be using them: `holdfast explain %s` shows how to renew "+
				"the keys",
				strings.Join(users, ", "), codes.KeysOld))
	}
	return types.Prefer(ctx, c, newest)
}

func (k *KeyRenewal) renewKey(ctx context.Context, c commands.Conn, r config.Ref, t config.KeyType) error {
	key, err := admin.ReplaceKey(ctx, c, r.Entity(), t)
	if err == nil {
		_, err = k.UpdateKeyFile(r.Entity(), key.Reveal())
	}
	return err
}

// StopAndRenewKeys stops daemons of a member, and replaces those of their keys that have an outdated type.
func (k *KeyRenewal) StopAndRenewKeys(ctx context.Context, refs []config.Ref) error {
	reading, cancel := context.WithTimeout(ctx, installation.MonTimeout)
	defer cancel()
	c, err := k.Access.Connect(reading)
	if err != nil {
		return err
	}
	outdated, current, err := admin.OutdatedKeys(reading, c)
	if err != nil {
		return err
	}
	renew := slices.DeleteFunc(slices.Clone(refs), func(r config.Ref) bool { return !members.NeedsNewKey(r, outdated) })
	stopAgent := slices.ContainsFunc(renew, func(r config.Ref) bool { return slices.Contains(k.AgentOSDs(), r) }) // it would start them
	if err := k.Processes.StopGroups(ctx,
		func(name string) bool { return IsNamed(refs, name) || stopAgent && name == child.Agent }); err != nil {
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
func (k *KeyRenewal) renewMemberKey(ctx context.Context, c commands.Conn, r config.Ref, t config.KeyType) error {
	switch _, err := k.Children.Find(r.Name(), k.Config.Command(r)); {
	case err == nil:
		return fault.New(fault.Precondition, "%s started again before it had a new key: repeat the command, and check whether a second "+
			"agent runs on %s", r.Name(), k.State.Member)
	case !errors.Is(err, fault.NotFound):
		return fmt.Errorf("check that %s has stopped: %w", r.Name(), err)
	}
	ctx, cancel := context.WithTimeout(ctx, installation.MonTimeout)
	defer cancel()
	renewing, stop := context.WithTimeout(ctx, installation.MonTimeout/2)
	defer stop()
	err := k.renewKey(renewing, c, r, t)
	if err != nil && ThroughElections(k.FetchKeys)(ctx) != nil {
		return fmt.Errorf("%w; if %s does not start, run `holdfast down` and `holdfast up` on %s", err, r.Name(), k.State.Member)
	}
	return err
}

// RemoteOSDs lists the OSDs that run on other machines. An OSD whose disk was moved still has a directory on this machine, but its key must
// not be renewed, because the remote daemon knows only the key that it started with.
func (k *KeyRenewal) RemoteOSDs(ctx context.Context) ([]config.Ref, error) {
	now, err := k.Access.OSDDump(ctx)
	if err != nil {
		return nil, err
	}
	var away []config.Ref
	for _, osd := range now.OSDs {
		address, _, _ := strings.Cut(osd.Address, "/")
		if host, _, err := net.SplitHostPort(address); osd.Up == 1 && (err != nil || host != k.State.Address) {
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

// FetchKeys fetches the keys of the cluster's own daemons and users from the monitors, and writes them to their files. An administrator may
// have changed the keys (`ceph auth rotate`), and a daemon that starts with an old key is rejected.
func (k *KeyRenewal) FetchKeys(ctx context.Context) error {
	c, err := k.Access.Connect(ctx)
	if err != nil {
		return err
	}
	users, err := commands.AuthList(ctx, c)
	if err != nil {
		return fmt.Errorf("read the keys: %w", err)
	}
	own, keys := config.Entities(k.Daemons()), map[string]string{}
	for _, e := range users {
		keys[e.Name] = e.Key.Reveal()
		if e.Name == config.Monitors || !slices.ContainsFunc(own, func(o config.Entity) bool { return o.Name == e.Name }) {
			continue
		}
		changed, err := k.UpdateKeyFile(e.Name, e.Key.Reveal())
		if err != nil {
			return err
		}
		if changed {
			k.Life.Notify("the key of " + e.Name + " was changed: its key file has been updated")
		}
	}
	if k.IsMember() { // its daemons are already starting, so `holdfast upgrade` renews their keys
		return nil
	}
	return k.renewKeys(ctx, c, keys)
}
