package members

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// Tuning changes options of this machine's running daemons through their admin sockets. That needs no quorum and no restart, and overrides
// the ceph.conf that a daemon has read at its start. It is not safe for concurrent use.
type Tuning struct {
	Paths daemon.Paths

	applied map[daemon.Ref]tuned
}

type tuned struct{ pid, reporters int }

// Apply gives a daemon the timeouts for several machines if it was started with those for one. A monitor also gets the number of
// reporters. Apply contacts the daemon only if its process or that number has changed.
func (t *Tuning) Apply(ctx context.Context, r daemon.Ref, pid, reporters int) error {
	if r.Kind != daemon.Mon {
		reporters = 0
	}
	last, wanted := t.applied[r], tuned{pid, reporters}
	if last == wanted {
		return nil
	}
	options := map[string]string{}
	if last.pid != pid {
		grace, err := cephd.GetOption(ctx, t.Paths, r, daemon.HeartbeatGrace)
		if err != nil {
			return err
		}
		options = daemon.MemberOptions(r.Kind, grace)
	}
	if r.Kind == daemon.Mon {
		options["mon_osd_min_down_reporters"] = strconv.Itoa(reporters)
		options["osd_heartbeat_stale"] = strconv.Itoa(int(StaleReport.Seconds()))
	}
	// The grace is last, because it shows that the daemon has all options.
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(options)), func(name string) bool { return name == daemon.HeartbeatGrace })
	if options[daemon.HeartbeatGrace] != "" {
		names = append(names, daemon.HeartbeatGrace)
	}
	var refused error
	for _, name := range names {
		err := cephd.SetOption(ctx, t.Paths, r, name, options[name])
		if errors.Is(err, fault.Unavailable) {
			return err
		}
		refused = errors.Join(refused, err)
	}
	if t.applied == nil {
		t.applied = map[daemon.Ref]tuned{}
	}
	t.applied[r] = wanted
	return refused
}
