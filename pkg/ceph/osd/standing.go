package osd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// Standing is an OSD's state in the cluster.
type Standing struct {
	ID     int
	UUID   string
	Up, In bool
	// Here is true if the OSD last ran on this node. It is only set for an OSD that is down.
	Here bool
	// Data is the amount of data that the OSD stores.
	Data storage.Bytes
	// Repaired counts the failed reads that Ceph has served from other copies since the OSD started.
	Repaired int
}

// statOf returns the statistics of an OSD; the zero value if there are none.
func statOf(stats []commands.OSDStat, id int) commands.OSDStat {
	if i := slices.IndexFunc(stats, func(o commands.OSDStat) bool { return o.ID == id }); i >= 0 {
		return stats[i]
	}
	return commands.OSDStat{ID: id}
}

// Standings returns the state of the OSDs with the given UUIDs. Removed and destroyed OSDs are omitted.
func (n *Env) Standings(ctx context.Context, uuids []string) ([]Standing, error) {
	if len(uuids) == 0 {
		return nil, nil
	}
	all, err := n.entries(ctx)
	if err != nil {
		return nil, err
	}
	stats, err := commands.OSDStats(ctx, n.Cluster)
	if err != nil {
		return nil, err
	}
	var list []Standing
	for _, e := range all {
		if e.Destroyed() || !slices.Contains(uuids, e.UUID) {
			continue
		}
		of := statOf(stats, e.ID)
		s := Standing{ID: e.ID, UUID: e.UUID, Up: e.Up == 1, In: e.In == 1, Data: storage.Bytes(of.DataKB) * storage.KiB, Repaired: of.Repaired}
		if !s.Up {
			if s.Here, err = n.RanHere(ctx, e.ID); err != nil {
				return nil, err
			}
		}
		list = append(list, s)
	}
	return list, nil
}

// RanHere reports whether an OSD reported this node's name at its last start.
func (n *Env) RanHere(ctx context.Context, id int) (bool, error) {
	host, err := commands.OSDHostname(ctx, n.Cluster, id)
	if errors.Is(err, fault.NotFound) { // rebuilt monitors do not know the host until the OSD starts
		return false, nil
	}
	if err != nil {
		return false, err
	}
	own, err := os.Hostname()
	if err != nil {
		return false, fmt.Errorf("get the host name: %w", err)
	}
	return host == cmp.Or(n.Host, own), nil
}

// OutAndSafe reports whether an OSD is out and safe to destroy, which means that every PG has all its copies elsewhere.
func OutAndSafe(ctx context.Context, cluster Cluster, id int) (bool, error) {
	n := &Node{Cluster: cluster}
	e, err := n.byID(ctx, id)
	if err != nil || e.In == 1 {
		return false, err
	}
	return falseDuringOutage(n.safeToDestroy(id))(ctx)
}
