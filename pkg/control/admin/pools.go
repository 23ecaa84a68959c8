package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Pool is the spec of a replicated pool with the cluster's default size and rule. Such a pool needs no plan, and no OSD has to be up.
type Pool struct {
	Name        string
	Application string // empty for the pools of a file system, which Ceph tags itself
	PGs         int
}

// EnsurePools creates the missing pools. An existing pool keeps its settings.
func EnsurePools(ctx context.Context, c commands.Conn, list []Pool) error {
	for _, p := range list {
		if err := commands.PoolCreate(ctx, c, p.Name, p.PGs); err != nil {
			return fmt.Errorf("create pool %s: %w", p.Name, err)
		}
		if p.Application == "" {
			continue
		}
		if err := enableApplication(ctx, c, p.Name, p.Application); err != nil {
			return err
		}
	}
	return nil
}

func enableApplication(ctx context.Context, c commands.Conn, pool, application string) error {
	if err := commands.PoolEnableApplication(ctx, c, pool, application); err != nil {
		return fmt.Errorf("set the application of pool %s: %w", pool, err)
	}
	return nil
}

// RecordCopies marks each listed pool that still has its initial number of copies as having a size that Holdfast manages. Marked pools get
// more copies when the cluster grows (placement.Follows).
func RecordCopies(ctx context.Context, c ceph.Cluster, list []Pool, initial placement.Copies) error {
	m, err := survey.ReadOSDs(ctx, c)
	if err != nil {
		return err
	}
	for _, p := range m.Pools {
		listed := slices.ContainsFunc(list, func(spec Pool) bool { return spec.Name == p.Name })
		if !listed || p.Copies != "" || p.Application == "" || p.Size != initial.Size || p.MinSize != initial.MinSize {
			continue
		}
		if err := commands.PoolSetApplicationKey(ctx, c, p.Name, p.Application, osdmap.CopiesKey, placement.Note(initial, initial)); err != nil {
			return fmt.Errorf("record the replica count of pool %s: %w", p.Name, err)
		}
	}
	return nil
}

// RecordsApplication tags the pool of the volumes' records.
const RecordsApplication = "holdfast"

// The cluster's capacity is divided by one of these constants to get the expected size of a pool. That size only determines the pool's PG
// count, and is not a limit.
const (
	MetadataShare = 50
	RecordsShare  = 1000
)

// DefaultPolicy returns the policy for a pool of unknown size. It expects the pool to use 1/share of the cluster's usable capacity at three
// copies. Pools of metadata and records are too small to fill OSDs unevenly, so they leave most PGs to the pools of data.
func DefaultPolicy(ctx context.Context, c commands.Conn, profile placement.Profile, share int) (placement.Policy, error) {
	raw, err := commands.RawCapacity(ctx, c)
	if err != nil {
		return placement.Policy{}, fmt.Errorf("read the cluster's capacity: %w", err)
	}
	pgsPerOSD := map[int]int{MetadataShare: 16, RecordsShare: 8}[share]
	return placement.Policy{Profile: profile, Bytes: max(1, raw/3/storage.Bytes(share)), PGsPerOSD: pgsPerOSD}, nil
}

const minRecordsPGs = 8

// EnsureRecordsPool runs a plan that creates the pool for the volume records. This is the first pool of a multi-machine cluster. From then
// on, new OSDs start without a weight, so that only plans move data.
func EnsureRecordsPool(ctx context.Context, c ceph.Cluster) error {
	if err := ensureZeroInitialWeight(ctx, c); err != nil {
		return err
	}
	if exists, err := hasRecordsPool(ctx, c); err != nil || exists {
		return err
	}
	policy, err := DefaultPolicy(ctx, c, placement.CephFS, RecordsShare) // this profile does not set an application on the pool
	if err != nil {
		return err
	}
	known, err := c.Pools(ctx)
	if err != nil {
		return fmt.Errorf("list the pools: %w", err)
	}
	if slices.ContainsFunc(known, func(p ceph.PoolInfo) bool { return !IsInternal(p.Name) }) { // a take-over; its pools have the OSDs' PGs
		policy.MaxPGs = minRecordsPGs
	}
	if err := ensurePlannedPool(ctx, c, config.PoolRecords, policy); err != nil {
		return err
	}
	return enableApplication(ctx, c, config.PoolRecords, RecordsApplication)
}

func hasRecordsPool(ctx context.Context, c ceph.Cluster) (bool, error) {
	known, err := c.Pools(ctx)
	if err != nil {
		return false, fmt.Errorf("list the pools: %w", err)
	}
	return slices.ContainsFunc(known, func(p ceph.PoolInfo) bool { return p.Name == config.PoolRecords && len(p.Applications) > 0 }), nil
}

// RestoreInitialWeight repeats the setting of EnsureRecordsPool if the pool exists. Monitors that were rebuilt from the OSDs have the
// pools, but no options.
func RestoreInitialWeight(ctx context.Context, c ceph.Cluster) error {
	if exists, err := hasRecordsPool(ctx, c); err != nil || !exists {
		return err
	}
	return ensureZeroInitialWeight(ctx, c)
}

func ensureZeroInitialWeight(ctx context.Context, c commands.Conn) error {
	const section, name = "osd", "osd_crush_initial_weight"
	options, err := commands.ConfigDump(ctx, c)
	isSet := func(o commands.Option) bool {
		weight, err := strconv.ParseFloat(o.Value, 64)
		return o.Section == section && o.Name == name && o.Mask == "" && err == nil && weight == 0
	}
	if err == nil && !slices.ContainsFunc(options, isSet) {
		err = commands.ConfigSet(ctx, c, section, name, "0")
	}
	if err != nil {
		return fmt.Errorf("set the initial CRUSH weight of new OSDs to 0: %w", err)
	}
	return nil
}

// ensurePlannedPool creates a pool from a policy, or completes an interrupted creation. A new pool moves no data, so its plan runs at once.
func ensurePlannedPool(ctx context.Context, c ceph.Cluster, name string, policy placement.Policy) error {
	encoded, err := json.Marshal(policy)
	if err != nil {
		return fmt.Errorf("encode the policy of pool %s: %w", name, err)
	}
	request := &coordinatorv1.PlanPoolRequest{Name: name, Policy: encoded}
	p, err := planPool(ctx, c, request)
	if errors.Is(err, fault.Exists) {
		request.Set = true
		if p, err = planPool(ctx, c, request); errors.Is(err, pools.ErrAsWanted) {
			return nil
		}
	}
	if err != nil {
		return err
	}
	return RunPoolPlan(ctx, c, p)
}

func keeperOf(c ceph.Cluster) pools.Keeper {
	return pools.Keeper{Connected: func() (ceph.Cluster, error) { return c, nil }}
}

// planPool plans without the policies that coordinators store.
func planPool(ctx context.Context, c ceph.Cluster, request *coordinatorv1.PlanPoolRequest) (plan.Plan, error) {
	keeper := keeperOf(c)
	p, _, err := keeper.Plan(ctx, request, func(string) []byte { return nil })
	return p, err
}

// RunPoolPlan runs a plan of package pools. Its steps detect their own progress, so the journal is not stored.
func RunPoolPlan(ctx context.Context, c ceph.Cluster, p plan.Plan) error {
	return (&executor.Executor{Registry: pools.Steps(c), Now: time.Now}).Run(ctx, p, &memoryJournal{})
}

type memoryJournal struct{ records []executor.Record }

func (j *memoryJournal) Append(r executor.Record) error {
	j.records = append(j.records, r)
	return nil
}

func (j *memoryJournal) Records() []executor.Record { return j.records }

// AllowSingleCopy lets the monitors accept pools of size 1.
func AllowSingleCopy(ctx context.Context, c commands.Conn) error {
	if err := commands.ConfigSet(ctx, c, "mon", "mon_allow_pool_size_one", "true"); err != nil {
		return fmt.Errorf("allow pools with a single replica: %w", err)
	}
	return nil
}
