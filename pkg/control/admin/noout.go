package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// noOutPrefix is the prefix of the keys in the monitors' store that mark the hosts on which Holdfast set noout. The marks distinguish these
// hosts from hosts on which an administrator set the flag. A mark is stored before the flag is set, and removed after the flag is cleared.
const noOutPrefix = "holdfast/noout/"

// NoOut is the state of one host's noout flag.
type NoOut struct {
	Flagged bool // the host has the flag, whoever set it
	Marked  bool // Holdfast has set the flag, or was about to set it
}

// NoOuts returns the hosts that have the noout flag, or that are marked under noOutPrefix.
func NoOuts(ctx context.Context, c commands.Conn, m commands.OSDMap) (map[string]NoOut, error) {
	marks, err := commands.ConfigKeyDump(ctx, c, noOutPrefix)
	if err != nil {
		return nil, fmt.Errorf("list the hosts that have noout set: %w", err)
	}
	hosts := map[string]NoOut{}
	for host, flags := range m.NodeFlags {
		if slices.Contains(flags, "noout") {
			hosts[host] = NoOut{Flagged: true}
		}
	}
	for key := range marks {
		host := strings.TrimPrefix(key, noOutPrefix)
		hosts[host] = NoOut{Flagged: hosts[host].Flagged, Marked: true}
	}
	return hosts, nil
}

// EnsureNoOut sets or clears noout for the OSDs of a host. It never clears a flag that an administrator set.
func EnsureNoOut(ctx context.Context, c commands.Conn, host string, is NoOut, wanted bool) (err error) {
	switch {
	case wanted && !is.Flagged:
		if err = commands.ConfigKeySet(ctx, c, noOutPrefix+host, "drain"); err == nil {
			err = commands.SetNoOut(ctx, c, host, true)
		}
	case !wanted && is.Marked:
		if is.Flagged {
			err = commands.SetNoOut(ctx, c, host, false)
		}
		if err == nil {
			err = commands.ConfigKeyRemove(ctx, c, noOutPrefix+host)
		}
	}
	if err != nil {
		return fmt.Errorf("change the noout flag for the OSDs of host %s: %w", host, err)
	}
	return nil
}
