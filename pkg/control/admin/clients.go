package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// Ceph is the only record of the clients. A client exists if the default pool has its RBD namespace, and it has access if its users
// exist. So the list of clients survives a rescue, which loses the users.

// EnsureClient creates a client's namespaces, subvolume group and users, and returns the provisioner and the node with their keys. A
// repeated call adds the pools that were created meanwhile, and keeps the keys unless they lack the wanted type. If that type is 0, new
// users get the type that all kernels and releases of Ceph support.
func EnsureClient(ctx context.Context, c ceph.Cluster, name config.Client, wanted config.KeyType) ([]config.Entity, error) {
	if err := name.Check(); err != nil {
		return nil, err
	}
	wanted, err := clientKeyType(ctx, c, name, wanted)
	if err != nil {
		return nil, err
	}
	created, err := imagePools(ctx, c)
	if err != nil {
		return nil, err
	}
	pools := sortedSet([]string{config.PoolRBD}, created)
	for _, pool := range pools {
		if err := c.EnsureImageNamespace(ctx, pool, name.Namespace()); err != nil && !errors.Is(err, fault.Unsupported) {
			return nil, err
		}
	}
	// The users come last: a subvolume that was created before the group has its namespace would be unreadable for the client.
	group := commands.Group{Filesystem: config.Filesystem, Name: name.Namespace()}
	if err := EnsureGroup(ctx, c, group, ""); err != nil {
		return nil, err
	}
	if err := c.SetGroupNamespace(ctx, group.Filesystem, group.Name, name.Namespace()); err != nil {
		return nil, err
	}
	users := name.Users(pools)
	for i, user := range users {
		if users[i], err = EnsureUser(ctx, c, user); err != nil {
			return nil, err
		}
		if has, _ := config.TypeOfKey(users[i].Key.Reveal()); wanted != 0 && has != wanted {
			if users[i].Key, err = ReplaceKey(ctx, c, user.Name, wanted); err != nil {
				return nil, err
			}
		}
	}
	return users, nil
}

// EnsureClientCaps gives the users of all clients this version's caps for the pools that they have, and returns the names of those whose
// caps changed. A revoked client stays revoked.
func EnsureClientCaps(ctx context.Context, c commands.Conn) (changed []string, err error) {
	users, err := commands.AuthList(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("list the Ceph users: %w", err)
	}
	for _, user := range users {
		name, isClient := config.ClientOfUser(user.Name)
		if !isClient {
			continue
		}
		var pools []string
		for _, grant := range config.Caps(user.Caps).RBDPools() {
			pools = append(pools, strings.Fields(grant)[0])
		}
		own := slices.DeleteFunc(name.Users(pools), func(e config.Entity) bool { return e.Name != user.Name })
		updated, err := EnsureCaps(ctx, c, own...)
		changed = append(changed, updated...)
		if err != nil && !errors.Is(err, fault.NotFound) {
			return changed, err
		}
	}
	return changed, nil
}

// clientKeyType returns the type that a client's keys must have, or 0 for any.
func clientKeyType(ctx context.Context, c commands.Conn, name config.Client, wanted config.KeyType) (config.KeyType, error) {
	types, err := ReadKeyTypes(ctx, c)
	switch {
	case err != nil:
		return 0, err
	case len(types.Allowed) == 0 && wanted <= config.AES: // this release has one type
		return 0, nil
	case wanted != 0 && !types.Allows(wanted):
		return 0, fault.New(fault.Precondition, "the cluster does not allow keys of the type %s: omit --key-type", wanted)
	case wanted != 0 || !types.Allows(config.AES):
		return wanted, nil
	}
	if _, err = commands.AuthGet(ctx, c, name.Node()); errors.Is(err, fault.NotFound) { // it is created last
		return config.AES, nil
	}
	return 0, err
}

// revocationCheckTimeout keeps OSDs that do not respond from holding up the list of clients.
const revocationCheckTimeout = 3 * time.Second

// Clients lists the clients by name, including the revoked ones.
func Clients(ctx context.Context, c ceph.Cluster) ([]statusapi.ClientInfo, error) {
	names, err := clientNames(ctx, c)
	if err != nil || len(names) == 0 {
		return []statusapi.ClientInfo{}, err
	}
	users, err := commands.AuthList(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("list the Ceph users: %w", err)
	}
	sessions, err := MonitorSessions(ctx, c)
	if err != nil {
		return nil, err
	}
	blocked, unreadable := blocklisted(ctx, c)
	checking, cancel := context.WithTimeout(ctx, revocationCheckTimeout)
	defer cancel()
	var list []statusapi.ClientInfo
	for _, name := range names {
		info := statusapi.ClientInfo{Name: string(name), Namespace: name.Namespace()}
		connections := connectionsOf(name, sessions)
		if info.Revoked = !slices.ContainsFunc(users, func(u commands.User) bool { return isUserOf(name, u.Name) }); info.Revoked {
			if unreadable != nil {
				info.Unchecked = true
				list = append(list, info)
				continue
			}
			connections, info.Unconfirmed, err = notBlocklisted(checking, c, name, connections, blocked)
			info.Unchecked = err != nil
		}
		info.Machines = hostsOf(connections)
		list = append(list, info)
	}
	return list, nil
}

// blocklisted returns the connections in the blocklist. It needs no working OSD.
func blocklisted(ctx context.Context, c ceph.Cluster) (map[ceph.ClientAddress]bool, error) {
	osdMap, err := commands.OSDDump(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("read the blocklist: %w", err)
	}
	blocked := map[ceph.ClientAddress]bool{}
	for entry := range osdMap.Blocklist {
		if address, err := ceph.ParseClient(entry); err == nil {
			blocked[address] = true
		}
	}
	return blocked, nil
}

// notBlocklisted returns the open connections, and those of the client's attached volumes, that an interrupted revocation has left. It
// also returns the nodes that have a mount whose connection is unknown. With an error, it returns those that it could check.
func notBlocklisted(
	ctx context.Context, c ceph.Cluster, name config.Client, open []ceph.ClientAddress, blocked map[ceph.ClientAddress]bool,
) (left []ceph.ClientAddress, unknown []string, err error) {
	attached, unknown, err := attachmentsOf(ctx, c, name)
	return slices.DeleteFunc(slices.Concat(open, attached), func(a ceph.ClientAddress) bool { return blocked[a] }), sortedSet(unknown), err
}

// attachmentsOf returns the connections of a client's attached volumes, and the nodes that have a mount whose connection is unknown. With
// an error, it returns those that it could read.
func attachmentsOf(ctx context.Context, c ceph.Cluster, name config.Client) (attached []ceph.ClientAddress, unknown []string, err error) {
	notes, err := fence.Notes(c, name.Namespace()).List(ctx, "")
	for _, note := range notes {
		attached = append(attached, note.Value.Addresses()...)
		if note.Value.Unknown != "" {
			unknown = append(unknown, strings.TrimPrefix(string(note.Value.Node), fence.NodePrefix))
		}
	}
	return attached, unknown, err
}

func clientNames(ctx context.Context, c ceph.Cluster) (names []config.Client, err error) {
	namespaces, err := c.ImageNamespaces(ctx, config.PoolRBD)
	for _, namespace := range sortedSet(namespaces) {
		if name, ok := config.ClientOfNamespace(namespace); ok {
			names = append(names, name)
		}
	}
	return names, err
}

// RevokeClient removes a client's users, and returns when its open connections can no longer write. The client's volumes stay. An
// interrupted call can be repeated.
//
// Removing a user only prevents new connections. The open ones are therefore blocklisted: those that the monitors list, and those in the
// notes of attached volumes, which include machines that are suspended or disconnected.
func RevokeClient(ctx context.Context, c ceph.Cluster, name config.Client) (info statusapi.ClientInfo, err error) {
	if err := name.Check(); err != nil {
		return info, err
	}
	for _, user := range []string{name.Provisioner(), name.Node()} {
		if err := commands.AuthRemove(ctx, c, user); err != nil && !errors.Is(err, fault.NotFound) {
			return info, fmt.Errorf("remove the Ceph user %s: %w", user, err)
		}
	}
	sessions, err := MonitorSessions(ctx, c)
	if err != nil {
		return info, err
	}
	// The sessions are blocklisted first, because reading the notes needs working OSDs.
	open := connectionsOf(name, sessions)
	if err := blocklist(ctx, c, open); err != nil {
		return info, err
	}
	attached, unconfirmed, err := attachmentsOf(ctx, c, name)
	attached = slices.DeleteFunc(attached, func(a ceph.ClientAddress) bool { return slices.Contains(open, a) })
	if err := errors.Join(err, blocklist(ctx, c, attached)); err != nil {
		return info, err
	}
	if names, err := clientNames(ctx, c); err != nil || !slices.Contains(names, name) { // last, because it needs working OSDs too
		return info, cmp.Or(err, fault.New(fault.NotFound, "there is no client %s: `holdfast client list` shows the clients", name))
	}
	return statusapi.ClientInfo{
		Name: string(name), Namespace: name.Namespace(), Revoked: true, Machines: hostsOf(append(open, attached...)),
		Unconfirmed: sortedSet(unconfirmed),
	}, awaitBlocklist(ctx, c)
}

func blocklist(ctx context.Context, c ceph.Fencer, addresses []ceph.ClientAddress) error {
	for _, address := range addresses {
		if err := c.Fence(ctx, address, fence.Lasting); err != nil {
			return fmt.Errorf("blocklist %s: %w", address, err)
		}
	}
	return nil
}

// awaitBlocklist waits until the OSDs of every pool that a client can write to know the current blocklist.
func awaitBlocklist(ctx context.Context, c ceph.Cluster) error {
	pools, err := c.Pools(ceph.Fresh(ctx))
	if err != nil {
		return err
	}
	for _, p := range pools {
		if p.MayHoldImages() || p.Name == config.PoolData || p.Name == config.PoolRecords {
			if err := c.Barrier(ctx, p.Name); err != nil {
				return err
			}
		}
	}
	return nil
}

// MonitorSessions returns the sessions of the monitors in the quorum. A monitor outside of the quorum closes its sessions.
func MonitorSessions(ctx context.Context, c commands.TellerConn) (all []commands.Session, err error) {
	quorum, err := commands.QuorumStatus(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("list the monitors: %w", err)
	}
	for _, id := range quorum.Members {
		sessions, err := commands.MonSessions(ctx, c, id)
		if err != nil {
			return nil, fmt.Errorf("list the open connections: %w", err)
		}
		all = append(all, sessions...)
	}
	// This connection is one of them. Without it, the list is in a form that this version cannot read, and would look empty.
	if !slices.ContainsFunc(all, func(s commands.Session) bool {
		_, err := ceph.ParseClient(s.Address())
		return err == nil && s.User == config.Admin
	}) {
		return nil, fault.New(fault.Unavailable, "the monitors' list of open connections is incomplete or unreadable: try again")
	}
	return all, nil
}

func isUserOf(client config.Client, user string) bool {
	owner, ok := config.ClientOfUser(user)
	return ok && owner == client
}

func connectionsOf(client config.Client, sessions []commands.Session) (list []ceph.ClientAddress) {
	for _, s := range sessions {
		if address, err := ceph.ParseClient(s.Address()); err == nil && isUserOf(client, s.User) {
			list = append(list, address)
		}
	}
	return list
}

func hostsOf(addresses []ceph.ClientAddress) []string {
	var hosts []string
	for _, a := range addresses {
		hosts = append(hosts, a.Host())
	}
	return append([]string{}, sortedSet(hosts)...)
}
