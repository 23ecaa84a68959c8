package resources

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// policies returns the pool's own policy, and its inherited policies keyed by name. The number of failures to tolerate is set in an
// inherited policy and not in the pool's own, because an inherited policy never removes copies while hosts are missing.
func (s *Connection) policies(ctx context.Context, w poolSpec) (own placement.Policy, above map[string][]byte, err error) {
	own, err = policyOf(w.spec)
	if err != nil {
		return own, nil, err
	}
	cluster, err := readPolicy(s.clusterPolicy)
	if err != nil {
		return own, nil, fmt.Errorf("the CephCluster's spec.%w", err)
	}
	if own.Profile == "" {
		own.Profile = w.profile
	}
	room, err := admin.DefaultPolicy(ctx, s, own.Profile, w.share)
	if err != nil {
		return own, nil, err
	}
	if ratio := numberIn(w.spec, "target_size_ratio"); own.Bytes == 0 && ratio > 0 {
		own.Bytes = max(1, storage.Bytes(float64(room.Bytes)*float64(w.share)*ratio))
	}
	isSmall := room.PGsPerOSD > 0 && own.Bytes == 0 && own.Objects == 0 && own.MinPGs == 0
	if own.Bytes == 0 && (cluster.Bytes == 0 || w.share > 1) {
		own.Bytes = room.Bytes
	}
	if own.PGsPerOSD == 0 && cluster.PGsPerOSD == 0 {
		budget, err := s.pgBudget(ctx, w.name)
		if err != nil {
			return own, nil, err
		}
		own.PGsPerOSD = max(budget, minPoolPGBudget)
		if isSmall {
			own.PGsPerOSD = min(max(budget, minSmallPoolPGBudget), room.PGsPerOSD)
		}
	}
	failures := placement.Policy{Failures: own.Failures}
	own.Failures, above = 0, map[string][]byte{}
	for name, policy := range map[string]placement.Policy{"cluster": cluster, "pool " + w.name: failures} {
		if above[name], err = json.Marshal(policy); err != nil {
			return own, nil, fmt.Errorf("encode a policy: %w", err)
		}
	}
	return own, above, nil
}

// Monitors reject a pool that would give an OSD more than 250 PGs (mon_max_pg_per_osd). Each pool may use half of what remains of
// totalPGBudget after the other pools' PGs are subtracted.
const (
	totalPGBudget        = 200
	minPoolPGBudget      = 10
	minSmallPoolPGBudget = 4
)

// pgBudget returns how many PGs are left for a pool on each OSD. The result may be negative.
func (s *Connection) pgBudget(ctx context.Context, name string) (int, error) {
	list, err := s.Pools(ceph.Fresh(ctx)) // a resource creates its pools in quick succession
	if err != nil {
		return 0, fmt.Errorf("list the pools: %w", err)
	}
	taken := 0
	for _, p := range list {
		if p.Name != name {
			taken += p.PGs * p.Size
		}
	}
	return (totalPGBudget - taken/max(1, s.Observed.UpOSDs())) / 2, nil
}

// policyOf converts a pool's spec to a policy.
func policyOf(spec *v1alpha1.PoolSpec) (placement.Policy, error) {
	p, err := readPolicy(spec.Policy)
	if spec.FailureDomain != "" {
		p.Domain = spec.FailureDomain
	}
	if spec.DeviceClass != "" {
		p.Class = spec.DeviceClass
	}
	if r := spec.Replicated; r != nil {
		p.Size = r.Size
		if r.ReplicasPerFailureDomain > 1 {
			p.Grouping = placement.Grouping{Copies: r.ReplicasPerFailureDomain, SubDomain: cmp.Or(r.SubFailureDomain, "host")}
		}
	}
	p.MinPGs, p.MaxPGs = int(numberIn(spec, "pg_num_min")), int(numberIn(spec, "pg_num_max"))
	if spec.ErasureCoded != nil {
		p.DataChunks, p.CodingChunks = spec.ErasureCoded.DataChunks, spec.ErasureCoded.CodingChunks
	}
	return p, err
}

// numberIn returns a numeric parameter of a pool, or 0 if it is not set. The API server has checked its form.
func numberIn(spec *v1alpha1.PoolSpec, parameter string) float64 {
	value, _ := strconv.ParseFloat(string(spec.Parameters[parameter]), 64)
	return value
}

func readPolicy(spec *v1alpha1.PolicySpec) (p placement.Policy, err error) {
	if spec == nil {
		return p, nil
	}
	p = placement.Policy{
		Profile: placement.Profile(spec.Profile), Objects: spec.Objects, Failures: spec.Failures, Domain: spec.FailureDomain,
		Class: spec.DeviceClass, PGsPerOSD: spec.PGsPerOSD,
	}
	for _, size := range []struct {
		field, text string
		to          *storage.Bytes
	}{{"bytes", spec.Bytes, &p.Bytes}, {"pg_bytes", spec.PGBytes, &p.PGBytes}, {"osd_memory", spec.OSDMemory, &p.OSDMemory}} {
		if size.text == "" {
			continue
		}
		if *size.to, err = storage.ParseBytes(size.text); err != nil {
			return p, fault.New(fault.Invalid, "policy.%s: %w", size.field, err)
		}
	}
	return p, nil
}

// noteMissingPGs reports a pg_num_min that the pool does not reach. No plan gives a reason if the pool already has all the PGs that fit.
func noteMissingPGs(now *v1alpha1.PoolStatus, spec *v1alpha1.PoolSpec) {
	const reason = "the pool has fewer PGs than parameters.pg_num_min: add OSDs, or raise policy.pgs_per_osd or parameters.pg_num_max"
	now.Reasons = slices.DeleteFunc(slices.Clone(now.Reasons), func(earlier string) bool { return earlier == reason })
	if now.Plan == nil && float64(now.PGs) < numberIn(spec, "pg_num_min") {
		now.Reasons = append(now.Reasons, reason)
	}
}

// noteUnusedZones reports a pool that names no failure domain, and ignores the zones of its OSDs.
func noteUnusedZones(now *v1alpha1.PoolStatus, namedDomain string, zones int) {
	const reason = "warning: the OSDs are in several zones, but one zone may have all copies of some data, so the pool does not survive the " +
		"loss of a zone: set failureDomain: zone, or failureDomain: host to accept that"
	now.Reasons = slices.DeleteFunc(slices.Clone(now.Reasons), func(earlier string) bool { return earlier == reason })
	if namedDomain == "" && zones >= minZonesForDefault && admin.Wider("zone", now.FailureDomain) {
		now.Reasons = append(now.Reasons, reason)
	}
}

// countZones counts the zones whose nodes have OSDs.
func countZones(nodes []decide.Node, seen observe.Observation) int {
	zones, used := map[string]bool{}, slices.Collect(maps.Values(seen.Nodes))
	for _, n := range nodes {
		if n.Zone != "" && slices.Contains(used, n.Name) {
			zones[n.Zone] = true
		}
	}
	return len(zones)
}
