package members

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

// RosterTimeout limits a change of the roster. It allows for the election of a leader.
const RosterTimeout = 20 * time.Second

// Adopt stores a roster if it is newer than this machine's copy.
func (s *Member) Adopt(r *roster.Roster) error {
	s.adopting.Lock()
	defer s.adopting.Unlock()
	if r.Ceph.FSID != s.FSID {
		return fault.New(fault.Invalid, "the list of machines belongs to the cluster %s", r.Ceph.FSID)
	}
	if !r.After(s.Roster().Version) {
		return nil
	}
	if r.Rescued != s.Roster().Rescued && !r.WasRescuedOn(s.Name) {
		if err := (History{Paths: config.Paths{Dir: s.Dir}, Runner: s.Runner}).HoldAll(); err != nil {
			return err
		}
	}
	if own := s.Roster().ClusterVersion(); own > r.ClusterVersion() { // a machine that has missed the rise was rescued
		r = r.Clone()
		r.RaiseVersion(own)
	}
	if err := WriteRoster(s.Dir, r); err != nil {
		return err
	}
	s.peers.followKeys(s.Roster(), r)
	if old := s.current.Swap(r); dropsMonitor(old, r) {
		s.monitorRemoved.Store(new(time.Now()))
	}
	return nil
}

func (s *Member) adoptEncoded(data []byte) error {
	r, err := roster.Parse(data)
	if err != nil {
		return err
	}
	return s.Adopt(r)
}

// ChangeRoster changes the roster in the raft log, and adopts the result. The change may run several times. It records the action in
// the coordinators' history unless it is "".
func (s *Member) ChangeRoster(ctx context.Context, action string, change func(*roster.Roster) error) error {
	api, err := s.cluster.DialCoordinators()
	if err != nil {
		return err
	}
	defer api.Close()
	ctx, cancel := context.WithTimeout(ctx, RosterTimeout)
	defer cancel()
	for {
		err := s.tryChangeRoster(ctx, api, action, change)
		if errors.Is(err, fault.Unavailable) {
			return fmt.Errorf("the change needs most of the machines that have a monitor, see `%s`: %w", datadir.Command(s.Dir, "status"), err)
		}
		if !errors.Is(err, fault.Aborted) || ctx.Err() != nil {
			return err
		}
	}
}

func (s *Member) tryChangeRoster(
	ctx context.Context, api Coordinators, action string, change func(*roster.Roster) error,
) error {
	stored, err := api.Roster(ctx)
	if err != nil {
		return err
	}
	var inLog []byte
	if stored.Revision > 0 {
		r, err := roster.Parse(stored.Data)
		if err == nil {
			err = s.Adopt(r)
		}
		if err != nil {
			return err
		}
		inLog = r.Encode()
	}
	// The local copy is ahead of the log when the cluster is first shared, after a rescue, and after the log was restored from a backup.
	base := s.Roster()
	next := base.Clone()
	if err := change(next); err != nil {
		return err
	}
	if bytes.Equal(next.Encode(), inLog) {
		return nil
	}
	next.Revision = max(next.Revision, stored.Revision) + 1
	update := coordinatorapi.Roster{Revision: next.Revision, Data: next.Encode(), Revoked: next.Revoked}
	for _, m := range base.Machines {
		if now := next.Machine(m.Name); now == nil || !m.HasKey(now.Key) {
			update.Gone = append(update.Gone, m.Name)
		}
	}
	if err := api.SetRoster(ctx, stored.Revision, update, action); err != nil {
		return err
	}
	return s.Adopt(next)
}

// ChangeMachine changes one machine's entry in the roster.
func (s *Member) ChangeMachine(ctx context.Context, name, action string, change func(*roster.Roster, *roster.Machine) error) error {
	return s.ChangeRoster(ctx, action, ofMachine(name, change))
}

// ofMachine turns a change of one machine into a change of the roster.
func ofMachine(name string, change func(*roster.Roster, *roster.Machine) error) func(*roster.Roster) error {
	return func(r *roster.Roster) error {
		m := r.Machine(name)
		if m == nil {
			return UnknownMachine(name)
		}
		return change(r, m)
	}
}

// UnknownMachine returns the error for a name that the roster lacks.
func UnknownMachine(name string) error {
	return fault.New(fault.NotFound, "the cluster has no machine named %q: `holdfast nodes list` shows the names", name)
}

// RosterPath returns the path of the machine's copy of the roster.
func RosterPath(dir string) string { return filepath.Join(dir, "node.json") }

// ReadRoster reads the machine's copy of the roster.
func ReadRoster(dir string) (*roster.Roster, error) {
	data, err := os.ReadFile(RosterPath(dir))
	if err != nil {
		return nil, fmt.Errorf("read the list of machines: %w", err)
	}
	return roster.Parse(data)
}

// WriteRoster stores the machine's copy of the roster.
func WriteRoster(dir string, r *roster.Roster) error {
	return durable.WriteIfChanged(RosterPath(dir), r.Encode(), 0o644)
}

func dropsMonitor(old, next *roster.Roster) bool {
	return slices.ContainsFunc(old.Ceph.Monitors, func(m daemon.Monitor) bool {
		return !slices.ContainsFunc(next.Ceph.Monitors, func(kept daemon.Monitor) bool { return kept.ID == m.ID })
	})
}
