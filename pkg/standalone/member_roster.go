package standalone

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/certs"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/roster"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi"
)

// rosterTimeout limits a change of the roster. It allows for the election of a leader.
const rosterTimeout = 20 * time.Second

// adopt stores a roster if it is newer than this machine's copy.
func (s *Supervisor) adopt(r *roster.Roster) error {
	s.member.adopting.Lock()
	defer s.member.adopting.Unlock()
	if r.Ceph.FSID != s.state.FSID {
		return fault.New(fault.Invalid, "the list of machines belongs to the cluster %s", r.Ceph.FSID)
	}
	if !r.After(s.roster().Version) {
		return nil
	}
	if r.Rescued != s.roster().Rescued && !r.WasRescuedOn(s.state.Member) {
		if err := historyOf(s).HoldAll(); err != nil {
			return err
		}
	}
	if err := writeRoster(s.dir, r); err != nil {
		return err
	}
	if old := s.member.roster.Swap(r); dropsMonitor(old, r) {
		s.member.monitorRemoved.Store(new(time.Now()))
	}
	return nil
}

func (s *Supervisor) adoptEncoded(data []byte) error {
	r, err := roster.Parse(data)
	if err != nil {
		return err
	}
	return s.adopt(r)
}

// dialCoordinators returns a client of all coordinators, which the caller must close.
func (s *Supervisor) dialCoordinators() (*coordinatorapi.Client, error) {
	store, err := certs.Open(s.coordinatorDir(adminDir))
	if err != nil {
		return nil, err
	}
	return coordinatorapi.New(store, s.coordinatorAddresses()), nil
}

// changeRoster changes the roster in the raft log, and adopts the result. The change may run several times. It records the action in
// the coordinators' history unless it is "".
func (s *Supervisor) changeRoster(ctx context.Context, action string, change func(*roster.Roster) error) error {
	api, err := s.dialCoordinators()
	if err != nil {
		return err
	}
	defer api.Close()
	ctx, cancel := context.WithTimeout(ctx, rosterTimeout)
	defer cancel()
	for {
		err := s.tryChangeRoster(ctx, api, action, change)
		if errors.Is(err, fault.Unavailable) {
			return fmt.Errorf("the change needs most of the machines that have a monitor, see `%s`: %w", facts{dir: s.dir}.command("status"), err)
		}
		if !errors.Is(err, fault.Aborted) || ctx.Err() != nil {
			return err
		}
	}
}

func (s *Supervisor) tryChangeRoster(
	ctx context.Context, api *coordinatorapi.Client, action string, change func(*roster.Roster) error,
) error {
	stored, err := api.Roster(ctx)
	if err != nil {
		return err
	}
	var inLog []byte
	if stored.Revision > 0 {
		r, err := roster.Parse(stored.Data)
		if err == nil {
			err = s.adopt(r)
		}
		if err != nil {
			return err
		}
		inLog = r.Encode()
	}
	// The local copy is ahead of the log when the cluster is first shared, after a rescue, and after the log was restored from a backup.
	base := s.roster()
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
		if now := next.Machine(m.Name); now == nil || now.Key != m.Key {
			update.Gone = append(update.Gone, m.Name)
		}
	}
	if err := api.SetRoster(ctx, stored.Revision, update, action); err != nil {
		return err
	}
	return s.adopt(next)
}

// changeMachine changes one machine's entry in the roster.
func (s *Supervisor) changeMachine(ctx context.Context, name, action string, change func(*roster.Roster, *roster.Machine) error) error {
	return s.changeRoster(ctx, action, ofMachine(name, change))
}

// ofMachine turns a change of one machine into a change of the roster.
func ofMachine(name string, change func(*roster.Roster, *roster.Machine) error) func(*roster.Roster) error {
	return func(r *roster.Roster) error {
		m := r.Machine(name)
		if m == nil {
			return unknownMachine(name)
		}
		return change(r, m)
	}
}

func unknownMachine(name string) error {
	return fault.New(fault.NotFound, "the cluster has no machine named %q: `holdfast nodes list` shows the names", name)
}
