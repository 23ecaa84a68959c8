package shares

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
	"github.com/holdfast-storage/holdfast/pkg/share/sharestore"
)

func errNoUser(name string) error {
	return fault.New(fault.NotFound, "user %q does not exist: `holdfast share user list` shows the users", name)
}

func (s *Service) listUsers(ctx context.Context, _ jsonrpc.None) ([]shareapi.User, error) {
	now, err := s.store().Read(ctx)
	if err != nil {
		return nil, err
	}
	hashes, err := s.hashes(ctx, now.Users)
	list := []shareapi.User{}
	for _, u := range now.Users {
		shown := shareapi.User{User: u, HasPassword: share.IsHash(hashes[u.UID])}
		shown.Write, shown.Read = now.SharesOf(u.Name)
		list = append(list, shown)
	}
	return list, err
}

// setPassword can be interrupted after it has added a user, who then cannot log in.
func (s *Service) setPassword(ctx context.Context, r shareapi.PasswordRequest) (o shareapi.Overview, err error) {
	if !r.DryRun && !share.IsHash(r.Hash) {
		return o, fault.New(fault.Invalid, "the request has no password")
	}
	now, err := s.store().Update(ctx, func(now *state) error {
		if r.IsNew {
			if err := now.AddUser(r.Name); err != nil || !r.DryRun {
				return err
			}
		}
		if now.User(r.Name) == nil {
			return errNoUser(r.Name)
		}
		return sharestore.ErrUnchanged
	})
	if err != nil {
		return o, err
	}
	if !r.IsNew {
		warnings := s.warnOfOldLogins(ctx, r.Name)
		defer func() { o.Warnings = warnings }()
	}
	if r.DryRun {
		return o, nil
	}
	if err := s.storeHash(ctx, *now.User(r.Name), r.Hash); err != nil {
		return o, err
	}
	if _, err := s.store().Configure(ctx, func(*state) error { return nil }); err != nil {
		return o, err
	}
	return s.settle(ctx)
}

// warnOfOldLogins names the machines on which a user is logged in. A mount with the option soft would fail instead, but also during each
// restart of the server.
func (s *Service) warnOfOldLogins(ctx context.Context, user string) []string {
	v, _ := s.observe(ctx, true) // the clients are unknown then
	var machines []string
	isUnknown := false
	for _, e := range v.overview().Of("", share.SMB) {
		isUnknown = isUnknown || e.Clients == nil
		for _, client := range e.Clients {
			if machine, isUser := strings.CutPrefix(client, user+"@"); isUser && !slices.Contains(machines, machine) {
				machines = append(machines, machine)
			}
		}
	}
	const effect = "a Linux client repeats the old password forever, and its programs hang until you unmount the share there with `umount -l`"
	switch {
	case len(machines) > 0:
		return []string{fmt.Sprintf("%s is logged in from %s: %s", user, plural.List(machines, 5), effect)}
	case isUnknown:
		return []string{fmt.Sprintf("%s may be logged in: %s", user, effect)}
	}
	return nil
}

func (s *Service) removeUser(ctx context.Context, r shareapi.UserRequest) (o shareapi.Overview, err error) {
	var key string
	remove := func(now *state) error {
		u := now.User(r.Name)
		if u == nil {
			return errNoUser(r.Name)
		}
		key = passwordKey(*u)
		now.RemoveUser(r.Name)
		return nil
	}
	_, warnings, err := s.try(ctx, remove)
	if err != nil {
		return o, err
	}
	warnings = append(warnings, s.warnOfOldLogins(ctx, r.Name)...)
	defer func() { o.Warnings = warnings }()
	c, err := s.Connect(ctx)
	if err != nil || r.DryRun {
		return o, err
	}
	_, err = s.store().Configure(ctx, func(now *state) error {
		if err := remove(now); err != nil {
			return err
		}
		return commands.ConfigKeyRemove(ctx, c, key)
	})
	if err != nil {
		return o, err
	}
	return s.settle(ctx)
}

// PasswordPrefix is followed by the UID. The hashes are in the monitors, because the CSI controller can read the pool of the state.
const PasswordPrefix = "holdfast-shares/password/"

func passwordKey(u share.User) string { return PasswordPrefix + strconv.Itoa(u.UID) }

// hashes returns the hashes of the users' passwords, by UID.
func (c Config) hashes(ctx context.Context, users []share.User) (map[int]string, error) {
	admin, err := c.Connect(ctx)
	if err != nil {
		return nil, err
	}
	stored, err := commands.ConfigKeyDump(ctx, admin, PasswordPrefix)
	if err != nil {
		return nil, fmt.Errorf("read the passwords of the shares' users: %w", err)
	}
	all := map[int]string{}
	for _, u := range users {
		all[u.UID] = stored[passwordKey(u)]
	}
	return all, nil
}

// passwordCache reads the hashes after each change of the configuration, and also every minute: an interrupted command may have changed a
// password without storing a new revision.
type passwordCache struct {
	hashes   map[int]string
	revision uint64
	read     time.Time
}

func (p *passwordCache) get(
	ctx context.Context, config share.Config, read func(context.Context, []share.User) (map[int]string, error),
) (map[int]string, error) {
	if config.Revision != p.revision || time.Since(p.read) > time.Minute {
		hashes, err := read(ctx, config.Users)
		if err != nil {
			return nil, err
		}
		*p = passwordCache{hashes, config.Revision, time.Now()}
	}
	return p.hashes, nil
}
