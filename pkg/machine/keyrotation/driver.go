package keyrotation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

const (
	reportTimeout = 5 * time.Second
	// pauseTimeout allows for writing back the volumes.
	pauseTimeout = 3 * time.Minute
)

// response is one machine's response to a step.
type response struct {
	state

	Name, Key, Address string
	err                error
}

type responses []response

func (all responses) any(holds func(state) bool) bool {
	return slices.ContainsFunc(all, func(m response) bool { return m.err == nil && holds(m.state) })
}

func (all responses) err() error {
	var errs []error
	for _, m := range all {
		if m.err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", m.Name, m.err))
		}
	}
	return errors.Join(errs...)
}

// machines returns the machines that take part, sorted by name.
func (r *Rotator) machines() []roster.Machine {
	if r.Members == nil {
		return []roster.Machine{{Name: r.Name}}
	}
	return slices.SortedFunc(slices.Values(r.Members.Roster().Members()), func(a, b roster.Machine) int { return cmp.Compare(a.Name, b.Name) })
}

// askAll requests a step of all machines at the same time, this one included.
func (r *Rotator) askAll(ctx context.Context, request stepRequest) responses {
	limit := cmp.Or(map[string]time.Duration{stepReport: reportTimeout, stepPause: pauseTimeout}[request.Step], cephTimeout)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var calls sync.WaitGroup
	machines := r.machines()
	all := make(responses, len(machines))
	for i, m := range machines {
		all[i].Name, all[i].Key, all[i].Address = m.Name, m.Key, m.Address
		calls.Go(func() {
			if m.Name == r.Name {
				all[i].state, all[i].err = r.takeStep(ctx, request)
			} else {
				all[i].state, all[i].err = callStep.Call(ctx, r.Members.ClientOf(m), request)
			}
		})
	}
	calls.Wait()
	return all
}

// Rotate starts a rotation, and returns once Ceph has the new keys. If a rotation has already got that far, Rotate only returns its ID.
func (r *Rotator) Rotate(ctx context.Context, request machineapi.RotationRequest) (plan machineapi.RotationPlan, err error) {
	all := r.askAll(ctx, stepRequest{Step: stepReport})
	if plan.ID = committedRotation(all); plan.ID != "" {
		return plan, nil
	}
	if err := r.checkMachines(all); err != nil {
		return plan, err
	}
	if first := r.machines()[0]; first.Name != r.Name { // two drivers could give the machines and Ceph different keys
		return callDrive.Call(ctx, r.Members.ClientOf(first), request)
	}
	return r.drive(ctx, request)
}

// committedRotation returns the ID of a rotation that the machines will finish automatically, or "".
func committedRotation(all responses) string {
	for _, m := range all {
		isBehind := func(s state) bool { return s.ID == m.ID && s.Stage != Finished }
		if m.err == nil && m.ID != "" && m.knowsCommit(m.ID) && all.any(isBehind) && !all.any(func(s state) bool { return s.HasFailed }) &&
			!all.any(func(s state) bool { return s.ID != m.ID && s.Stage == Prepared }) { // a later rotation has replaced it there
			return m.ID
		}
	}
	return ""
}

// checkMachines refuses unless every machine that has the old keys can get the new ones now.
func (r *Rotator) checkMachines(all responses) error {
	if r.Members != nil {
		for _, m := range r.Members.Roster().Machines {
			switch {
			case m.Stage == roster.Joining:
				return fault.New(fault.Busy, "%s has not finished its join: finish it, or run `holdfast nodes remove %s`", m.Name, shell.Quote(m.Name))
			case m.Stage != "":
				return fault.New(fault.Busy, "%s is still leaving the cluster: wait until `holdfast status` no longer lists it", m.Name)
			case m.InMaintenance():
				return fault.New(fault.Busy, "%s is in maintenance: run `holdfast nodes maintenance %s --end` first", m.Name, shell.Quote(m.Name))
			}
		}
	}
	for _, m := range all {
		switch {
		case errors.Is(m.err, fault.Unavailable):
			return fault.New(fault.Unavailable, "%s is down, and would keep the old keys: start it. If it is lost or stolen, run "+
				"`holdfast nodes remove %s` (%v)", m.Name, shell.Quote(m.Name), m.err)
		case m.err != nil:
			return fmt.Errorf("%s: %w", m.Name, m.err)
		case !m.IsUp:
			return fault.New(fault.Unavailable, "%s is starting or stopping: `%s` there shows the progress", m.Name, datadir.Command(r.Dir, "up"))
		}
	}
	return nil
}

func (r *Rotator) drive(ctx context.Context, request machineapi.RotationRequest) (plan machineapi.RotationPlan, err error) {
	if !request.DryRun {
		if !r.isDriving.CompareAndSwap(false, true) {
			return plan, fault.New(fault.Busy, "%s: repeat the command to follow it", machineapi.RotationIsStarting)
		}
		defer r.isDriving.Store(false)
		ctx = context.WithoutCancel(ctx) // the volumes must not stay unmounted because the command was interrupted
	}
	if plan.ID, err = r.adoptCommit(func(j Journal) bool { return r.isInCeph(ctx, j) }); err != nil || plan.ID != "" {
		return plan, err
	}
	all := r.askAll(ctx, stepRequest{Step: stepCheck})
	if plan.ID = committedRotation(all); plan.ID != "" {
		return plan, nil
	}
	if err := r.checkMachines(all); err != nil {
		return plan, err
	}
	c, users, err := r.users(ctx)
	if err != nil {
		return plan, err
	}
	if plan.ID, err = r.adoptCommit(func(j Journal) bool { return j.isIn(users) }); err != nil || plan.ID != "" { // the login may time out
		return plan, err
	}
	if plan, err = r.describe(ctx, c, users, all); err != nil || request.DryRun {
		return plan, err
	}
	if len(plan.Mounted) > 0 && !request.Remount {
		return plan, fault.New(fault.Busy, "a mounted volume cannot change its key:\n  %s\nStop the programs that use these volumes, and add "+
			"--remount, which mounts the volumes again afterwards", strings.Join(plan.Mounted, "\n  "))
	}
	j, err := r.newSecrets(ctx, c, users, all)
	if err == nil {
		err = r.replace(ctx, j, request.Remount)
	}
	if err == nil {
		plan.ID = j.ID
	}
	return plan, err
}

// replace gives the secrets to the machines, and then to Ceph.
func (r *Rotator) replace(ctx context.Context, j Journal, remount bool) error {
	if err := r.prepareAll(ctx, j, remount); err != nil {
		r.askAll(ctx, stepRequest{Step: stepAbort, Journal: Journal{ID: j.ID}}) // a machine that misses this resumes after driverTimeout
		return fmt.Errorf("the keys were not replaced: %w", err)
	}
	if err := r.commit(ctx, j); err != nil {
		return fmt.Errorf("it is unknown whether Ceph has the new keys; repeat the command: %w", err)
	}
	r.Log.Info("replaced the keys in Ceph")
	r.askAll(ctx, stepRequest{Step: stepCommit, Journal: Journal{ID: j.ID}}) // a machine that misses this learns it from the others
	return nil
}

// adoptCommit returns the ID of a commit whose response an earlier attempt has missed, or "". A new journal would otherwise replace the
// only copies of Ceph's keys.
func (r *Rotator) adoptCommit(isCommitted func(Journal) bool) (string, error) {
	j, err := r.journal()
	if err != nil || j.Stage != Prepared || !isCommitted(j) {
		return "", err
	}
	return j.ID, r.recordCommit(j.ID)
}

func (r *Rotator) newSecrets(ctx context.Context, c commands.Conn, users []commands.User, all responses) (Journal, error) {
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	types, err := admin.ReadKeyTypes(ctx, c)
	if err != nil {
		return Journal{}, err
	}
	j, err := newJournal(r.FSID, users, types.OfDaemons())
	if r.Members != nil {
		j.Revoked = r.Members.Roster().Revoked
		for _, m := range all {
			j.Members = append(j.Members, cmp.Or(m.Keys.Current, m.Key))
		}
	}
	return j, err
}

// prepareAll does everything before the commit.
func (r *Rotator) prepareAll(ctx context.Context, j Journal, remount bool) error {
	prepared := r.askAll(ctx, stepRequest{Step: stepPrepare, Journal: j})
	if err := prepared.err(); err != nil {
		return err
	}
	if err := r.announce(ctx, prepared); err != nil {
		return err
	}
	pause := stepRequest{Step: stepPause, Remount: remount}
	if r.Members != nil {
		pause.Roster = r.Members.Roster()
	}
	if err := r.askAll(ctx, pause).err(); err != nil {
		return err
	}
	if err := r.Ceph.ReplaceServiceKeys(ctx, j.ID); err != nil {
		return err
	}
	all := r.askAll(ctx, stepRequest{Step: stepReport})
	for _, m := range all {
		if m.err == nil && (m.ID != j.ID || !m.IsPaused) {
			return fault.New(fault.Aborted, "%s has restarted or joined meanwhile: repeat the command", m.Name)
		}
	}
	if len(all) < len(j.Members) { // the removed machine has the new secrets
		return fault.New(fault.Aborted, "a machine was removed meanwhile: repeat the command")
	}
	return r.checkMachines(all)
}

// commit reads the users again, so that it restores neither a user nor caps that were removed during the pause.
func (r *Rotator) commit(ctx context.Context, j Journal) error {
	c, users, err := r.users(ctx)
	if err != nil {
		return err
	}
	users = slices.DeleteFunc(users, func(u commands.User) bool { return j.Keys[u.Name] == "" })
	for i, u := range users {
		users[i].Key = storage.NewSecret(j.Keys[u.Name])
	}
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	return commands.AuthImport(ctx, c, users...)
}
