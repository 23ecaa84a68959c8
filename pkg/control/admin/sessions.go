package admin

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// ConnectionsFromOutside lists the open connections to the monitors that come from other hosts than the given ones, as "USER from IP".
func ConnectionsFromOutside(ctx context.Context, c ceph.Cluster, own []string) ([]string, error) {
	sessions, err := MonitorSessions(ctx, c)
	var list []string
	for _, s := range sessions {
		address, unreadable := ceph.ParseClient(s.Address())
		if unreadable != nil || s.User == "" {
			continue
		}
		if ip, _ := netip.ParseAddr(address.Host()); !ip.IsLoopback() && !slices.Contains(own, address.Host()) {
			list = append(list, s.User+" from "+address.Host())
		}
	}
	return sortedSet(list), err
}

// rotatingSecrets is the number of secrets with which the monitors seal tickets: the previous, the current and the next one. Each is
// replaced after one lifetime of a ticket (KEY_ROTATE_NUM in Ceph's auth/Auth.h).
const rotatingSecrets = 3

// TicketExpiry returns when Ceph will refuse all tickets that exist now, and those that can be created from a copy of a monitor's store
// that is taken now. A ticket for the monitors yields new tickets for the other daemons without the user's key.
func TicketExpiry(ctx context.Context, c commands.Conn, now time.Time) (time.Time, error) {
	options, err := commands.ConfigDump(ctx, c)
	if err != nil {
		return time.Time{}, fmt.Errorf("read the lifetime of tickets: %w", err)
	}
	lifetime := func(name string, longest time.Duration) time.Duration { // a lower value does not shorten the existing secrets
		for _, o := range options {
			if seconds, err := strconv.ParseFloat(o.Value, 64); o.Name == name && err == nil {
				longest = max(longest, time.Duration(seconds)*time.Second)
			}
		}
		return longest
	}
	service, monitor := lifetime("auth_service_ticket_ttl", time.Hour), lifetime("auth_mon_ticket_ttl", 72*time.Hour)
	return now.Add(rotatingSecrets*max(service, monitor) + service), nil
}
