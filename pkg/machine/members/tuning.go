package members

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// Tuning changes options of this machine's running daemons through their admin sockets. That needs no quorum and no restart, and overrides
// the ceph.conf that a daemon has read at its start. It is not safe for concurrent use.
type Tuning struct {
	Paths config.Paths

	applied map[config.Ref]Wanted
}

// Wanted describes a running daemon and the options that change over time. Only a monitor has such options.
type Wanted struct {
	PID       int
	Reporters int  // see Witnesses
	Retrying  bool // the monitor is new, and has not joined the quorum at once
}

// A removed monitor that returns leaves a connection in the other monitors. They then take the connections of a new monitor at that
// address for stale ones, until it has made more attempts than its predecessor (ProtocolV2::handle_existing_connection). With the default
// pause between attempts, that takes longer than a new monitor may wait.
const retryingBackoff = "0.005"

// usualBackoff is the longest pause, in seconds, between a monitor's attempts to reach another. A restarted monitor may be unable to join
// until the others have reconnected to it, and Ceph's default is 15.
const usualBackoff = "2"

// Apply gives a daemon the timeouts for several machines if it was started with those for one, and a monitor the wanted options. It
// contacts the daemon only if something has changed.
func (t *Tuning) Apply(ctx context.Context, r config.Ref, wanted Wanted) error {
	last := t.applied[r]
	if last == wanted {
		return nil
	}
	options := map[string]string{}
	if last.PID != wanted.PID {
		grace, err := daemon.GetOption(ctx, t.Paths, r, config.HeartbeatGrace)
		if err != nil {
			return err
		}
		options = config.MemberOptions(r.Kind, grace)
	}
	if r.Kind == config.Mon {
		options["mon_osd_min_down_reporters"] = strconv.Itoa(wanted.Reporters)
		options["osd_heartbeat_stale"] = strconv.Itoa(int(StaleReport.Seconds()))
	}
	if wanted.Retrying {
		options["ms_max_backoff"] = retryingBackoff
	} else if r.Kind == config.Mon && (last.Retrying || last.PID != wanted.PID) {
		options["ms_max_backoff"] = usualBackoff
	}
	// The grace is last, because it shows that the daemon has all options.
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(options)), func(name string) bool { return name == config.HeartbeatGrace })
	if options[config.HeartbeatGrace] != "" {
		names = append(names, config.HeartbeatGrace)
	}
	var refused error
	for _, name := range names {
		err := daemon.SetOption(ctx, t.Paths, r, name, options[name])
		if errors.Is(err, fault.Unavailable) {
			return err
		}
		refused = errors.Join(refused, err)
	}
	if t.applied == nil {
		t.applied = map[config.Ref]Wanted{}
	}
	t.applied[r] = wanted
	return refused
}
