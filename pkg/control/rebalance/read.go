// Package rebalance moves the PGs of a running cluster. It reads the inputs for package placement, creates a plan, and executes its waves.
//
// Invariant: a wave only changes the upmaps of the PGs that it names, from their recorded value to the planned one. It stops if it finds
// any other value.
//
// It must not import the packages that run plans.
package rebalance

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Subject is the subject of this package's plans.
const Subject = "placement"

// State holds the parts of the cluster's state that invalidate a plan when they change.
type State struct {
	CRUSH string            `json:"crush"` // SHA-256 of the map
	OSDs  map[string]string `json:"osds"`  // the reweight, by name such as "osd.3"
	Pools map[string]string `json:"pools"`
	// Upmaps are pg_upmap_items: pairs of the OSD that CRUSH chose and its replacement.
	Upmaps map[string][][2]int32 `json:"upmaps"`
}

// Read fetches the inputs of a plan from the cluster.
func Read(ctx context.Context, c ceph.Cluster) (placement.Cluster, State, error) {
	p, err := survey.ReadMaps(ctx, c)
	if err != nil {
		return p, State{}, err
	}
	if err := survey.ReadPGs(ctx, c, &p); err != nil {
		return p, State{}, err
	}
	s, err := stateOf(p)
	return p, s, err
}

func stateOf(p placement.Cluster) (State, error) {
	hash, err := crushHash(p.Crush)
	if err != nil {
		return State{}, err
	}
	s := State{CRUSH: hash, Upmaps: upmapsOf(p.OSDs)}
	s.OSDs, s.Pools = namesOf(p.OSDs)
	return s, nil
}

// namesOf returns the reweight of each OSD and a description of each pool, keyed by name.
func namesOf(m *osdmap.Map) (osds, pools map[string]string) {
	osds, pools = map[string]string{}, map[string]string{}
	for id, o := range m.OSDs {
		if o.Exists {
			osds[fmt.Sprint("osd.", id)] = fmt.Sprint(o.Weight)
		}
	}
	for _, pool := range m.Pools {
		pools[fmt.Sprint(pool.ID)] = fmt.Sprintf("size %d, %d PGs, rule %d", pool.Size, pool.PGs, pool.Rule)
	}
	return osds, pools
}

func plainPairs(pairs []osdmap.Pair) [][2]int32 {
	list := make([][2]int32, 0, len(pairs))
	for _, p := range pairs {
		list = append(list, [2]int32{int32(p.From), int32(p.To)})
	}
	return list
}

// upmaps reads the current pg_upmap_items.
func upmaps(ctx context.Context, c ceph.Cluster) (map[string][][2]int32, error) {
	m, err := survey.ReadOSDs(ctx, c)
	if err != nil {
		return nil, err
	}
	return upmapsOf(m), nil
}

// upmapsOf returns a map's pg_upmap_items.
func upmapsOf(m *osdmap.Map) map[string][][2]int32 {
	all := map[string][][2]int32{}
	for pg, pairs := range m.UpmapItems {
		all[pg.String()] = plainPairs(pairs)
	}
	return all
}

// hasNorebalance reports whether norebalance is set.
func hasNorebalance(m *osdmap.Map) bool { return slices.Contains(m.Flags, flagNorebalance) }
