package keyrotation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

//holdfast:checks one-machine members

// This file describes a rotation to the user: before it starts, while it runs, and in the status.

// staysOnMembers reports whether only the cluster's own machines use an entity. Its key can then have the newest type.
func staysOnMembers(entity string) bool {
	user, isUser := strings.CutPrefix(entity, "client.")
	own := []string{"rgw.", "bootstrap-", "osd-lockbox.", "hf-share-"}
	return !isUser || entity == config.Admin || entity == config.Coordinator ||
		slices.ContainsFunc(own, func(prefix string) bool { return strings.HasPrefix(user, prefix) })
}

func (r *Rotator) describe(
	ctx context.Context, c ceph.Cluster, users []commands.User, all responses,
) (plan machineapi.RotationPlan, err error) {
	own := []string{r.Address}
	for _, m := range all {
		plan.Machines, own = append(plan.Machines, m.Name), append(own, m.Address)
		for _, path := range m.Mounted {
			plan.Mounted = append(plan.Mounted, m.Name+": "+path)
		}
	}
	for _, u := range users {
		if client, ok := config.ClientOfUser(u.Name); ok {
			plan.Clients = append(plan.Clients, string(client))
		} else if !staysOnMembers(u.Name) && u.Name != config.Provisioner && u.Name != config.Node {
			plan.Users = append(plan.Users, u.Name)
		}
	}
	plan.Clients = slices.Compact(slices.Sorted(slices.Values(plan.Clients)))
	plan.ReplacesMemberKeys = true
	plan.ShareClients = r.Machine.ShareClients(ctx)
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	plan.Connected, err = admin.ConnectionsFromOutside(ctx, c, own)
	return plan, err
}

// Progress describes the rotation with this ID on all machines.
func (r *Rotator) Progress(ctx context.Context, id string) (progress machineapi.RotationProgress, err error) {
	for _, m := range r.askAll(ctx, stepRequest{Step: stepReport}) {
		for _, text := range m.MissingMounts {
			progress.MissingMounts = append(progress.MissingMounts, m.Name+": "+text)
		}
		progress.MissingShares = slices.Compact(slices.Sorted(slices.Values(append(progress.MissingShares, m.MissingShares...))))
		switch {
		case m.err != nil && !errors.Is(m.err, jsonrpc.ErrNoResponse):
			progress.Waits = append(progress.Waits, fmt.Sprintf("%s: %v", m.Name, m.err))
		case m.HasFailed:
			return progress, fault.New(fault.Aborted, "%s: repeat the command", m.Trouble)
		case m.err != nil || m.ID == id && !m.hasSwitched(id):
			progress.Waits = append(progress.Waits, m.Name+" restarts with the new keys")
		case m.ID == id && !m.IsUp:
			progress.Waits = append(progress.Waits, m.Name+" starts its daemons")
		case m.ID == id && m.Stage != Finished:
			progress.Waits = append(progress.Waits, m.Name+" verifies the keys")
		}
	}
	if len(progress.Waits) > 0 {
		return progress, nil
	}
	if r.Members != nil && len(r.Members.Roster().Exposed) > 0 {
		return progress, fault.New(fault.Aborted, "this rotation started before the removal of %s, which has the new keys too: "+
			"repeat the command", strings.Join(r.Members.Roster().ExposedTo(), ", "))
	}
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	c, err := r.Ceph.Connect(ctx)
	if err == nil {
		progress.TicketsExpire, err = admin.TicketExpiry(ctx, c, time.Now())
	}
	if err != nil {
		progress.Waits = []string{"the monitors do not respond: " + err.Error()}
	}
	progress.Done = err == nil
	return progress, nil
}

// Checks returns the status checks: the proposal of a rotation, and one that is unfinished on this machine.
func (r *Rotator) Checks(ctx context.Context) (list []health.Check) {
	rotate := datadir.Command(r.Dir, "keys", "rotate")
	list = r.exposureChecks(rotate)
	own, err := r.takeStep(ctx, stepRequest{Step: stepReport})
	check := health.Check{Code: string(codes.KeysRotating), Severity: health.Warn, Action: "run `" + rotate + "`"}
	switch {
	case err != nil:
		check.Message, check.Action = err.Error(), "repair that file"
	case own.ID == "" || own.Stage == Finished:
		return list
	case own.Stage == Prepared:
		check.Message = "a key rotation is starting or was interrupted, and the old keys may still work"
	case own.HasFailed:
		check.Message = "the key rotation has failed: " + own.Trouble
	default:
		check.Message, check.SelfClearing = strings.TrimSuffix("the key rotation is not finished: "+own.Trouble, ": "), true
		check.Action = "start all machines, or remove those that are lost; the rotation then finishes automatically"
	}
	return append(list, check)
}
