package rollout

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

// fuseFinder is implemented by the subvolumes of a real cluster.
type fuseFinder interface {
	HasFuseClients(ctx context.Context) (bool, error)
}

// protectFuseClients turns the early replies of the MDS off once a client uses ceph-fuse: see admin.TurnOffEarlyReplies.
func (u *Upkeep) protectFuseClients(ctx context.Context, round Round) error {
	if u.hasDurableReplies || !round.Seen.Status.HasActiveMDS() || time.Since(u.repliesChecked) < upkeepInterval/2 {
		return nil
	}
	u.repliesChecked = time.Now()
	ctx, cancel := context.WithTimeout(ctx, dutyTimeout)
	defer cancel()
	all, err := commands.FSDump(ctx, round.Ceph)
	for _, fs := range all {
		finder, is := round.Ceph.Subvolumes(fs.MDSMap.Name, "").(fuseFinder)
		if !is {
			continue
		}
		if hasFuse, _ := finder.HasFuseClients(ctx); hasFuse { // the status reports a server that does not respond
			_, err = admin.TurnOffEarlyReplies(ctx, round.Ceph)
			u.hasDurableReplies = err == nil
			return err
		}
	}
	return err
}
