package diskcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

const (
	// maxFillAfterRaise is the share of the usable space that the data may take with more copies. It stays below Ceph's warning.
	maxFillAfterRaise = 0.85
	// raiseOfferTimeout is how long the supervisor may need to notice a new OSD.
	raiseOfferTimeout = time.Minute
)

// diskOutlook is the effect of one more disk on the pools with automatic replication. Its sizes are estimates.
type diskOutlook struct {
	copies, newCopies int
	usable, newUsable storage.Bytes
	// whyNoCopies is set if the disks allow more copies, but the data would not fit.
	whyNoCopies string
}

// outlookOf returns false if the status has no pool with automatic replication, or does not know the size of an OSD.
func outlookOf(s *statusapi.Status, added storage.Bytes, keepsCopies bool) (o diskOutlook, ok bool) {
	var sizes []storage.Bytes
	disks := 1
	for _, osd := range s.OSDs.List {
		if osd.Up && osd.In {
			sizes = append(sizes, storage.Bytes(osd.Size))
			if osd.Store != (config.Paths{Dir: s.DataDir}).Block(osd.ID) { // a copy in a trial's file would tie the cluster to that file
				disks++
			}
		}
	}
	var stored storage.Bytes
	for _, p := range s.Pools {
		stored += storage.Bytes(p.Stored)
		if p.Automatic {
			o.copies = max(o.copies, p.Size)
		}
	}
	if o.copies == 0 || len(sizes) < o.copies || slices.Contains(sizes, 0) {
		return o, false
	}
	grown := append(slices.Clone(sizes), added)
	o.newCopies, o.usable, o.newUsable = o.copies, usableSpace(sizes, o.copies), usableSpace(grown, o.copies)
	possible := placement.CopiesFor([]int{disks}).Size
	switch space := usableSpace(grown, possible); {
	case keepsCopies || possible <= o.copies:
	case float64(stored) > maxFillAfterRaise*float64(space):
		o.whyNoCopies = fmt.Sprintf("with %d copies, only about %s would be usable, and %s are stored", possible, space, stored)
	default:
		o.newCopies, o.newUsable = possible, space
	}
	return o, true
}

func usableSpace(sizes []storage.Bytes, copies int) storage.Bytes {
	capacity := placement.RawCapacity(sizes, copies)
	return storage.Bytes(float64(capacity) * placement.FullRatioFor(capacity))
}

func (o diskOutlook) String() (text string) {
	if o.newCopies > o.copies {
		text = fmt.Sprintf("~ then the pools get more copies of the data: %d -> %d (--keep-copies leaves them)\n", o.copies, o.newCopies)
	} else if o.whyNoCopies != "" {
		text = "! the pools get no more copies: " + o.whyNoCopies + "\n"
	}
	return text + fmt.Sprintf("~ usable space: about %s -> %s\n", o.usable, o.newUsable)
}

// readStatus returns the status of the supervisor in --data-dir.
func readStatus(cmd *cobra.Command) (*statusapi.Status, error) {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return nil, err
	}
	return supervisorapi.NewClient(dir).Status(cmd.Context())
}

// previewNewDisk prints what a new disk does for the pools, and reports whether they get more copies. Without a supervisor, as on
// Kubernetes, the pools are another program's business.
func previewNewDisk(cmd *cobra.Command, size storage.Bytes) (raises bool) {
	status, err := readStatus(cmd)
	if err != nil {
		return false
	}
	keepsCopies, _ := cmd.Flags().GetBool("keep-copies")
	o, ok := outlookOf(status, size, keepsCopies)
	if ok && o.newCopies > o.copies && policiesNameCopies(cmd, status.Pools) {
		o, ok = outlookOf(status, size, true)
	}
	if ok {
		fmt.Fprint(cmd.ErrOrStderr(), o)
	}
	return ok && o.newCopies > o.copies
}

// policiesNameCopies reports whether policies fix the copies of all pools with automatic replication.
func policiesNameCopies(cmd *cobra.Command, list []statusapi.Pool) bool {
	var policies map[string]*v1.Policy
	_ = connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) (err error) { // the plan reports silent coordinators
		policies, err = c.Policies(ctx)
		return err
	})
	return !slices.ContainsFunc(list, func(p statusapi.Pool) bool {
		isNamed, _ := pools.Named(p.Name, "", func(name string) []byte { return policies[name].GetSpec() })
		return p.Automatic && !isNamed
	})
}

// raiseForNewDisk gives the pools the copies that the user has confirmed with a new disk.
func raiseForNewDisk(cmd *cobra.Command) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), raiseOfferTimeout)
	defer cancel()
	_ = wait.Until(ctx, time.Second, func() (bool, error) { // the plan explains why no pool can get more copies
		status, err := readStatus(cmd)
		return err == nil && slices.ContainsFunc(status.Checks, func(c health.Check) bool { return c.Code == string(codes.CopiesFew) }), nil
	})
	m, err := plancmd.PlanPool(cmd, &v1.PlanPoolRequest{Raise: true})
	if err == nil {
		err = plancmd.FollowPlan(cmd, m)
	}
	if err != nil {
		return fmt.Errorf("the OSD runs, but the pools do not have their new copies yet; `%s pool raise` continues: %w", console.Self(cmd), err)
	}
	return nil
}
