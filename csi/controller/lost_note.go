package controller

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// The operator cannot call the controllers, so they list the lost volumes and snapshots in the cluster. Each controller adds what it has
// found, and removes only what it has checked. A controller that has just started, or cannot read everything, therefore hides no loss.

// notedLoss is the stored form of a lostRecord.
type notedLoss struct {
	Kind        string `json:"kind"`
	Key         string `json:"key"`
	Incarnation string `json:"incarnation"`
}

// noteLost updates a cluster's list of losses. After a failure, or while the list is not empty, WatchOrphans repeats that.
func (search *OrphanSearch) noteLost(ctx context.Context, site clustermap.Site) {
	cluster := site.Entry.ID
	notes := site.Cluster.Notes(config.PoolRecords, config.NamespaceLost)
	name := string(search.Backend.Driver()) + "/" + site.Entry.RadosNamespace // not the entry's ID, which the administrator may change
	lost := search.census.lostByCluster()[cluster]
	old, err := notes.Read(ctx, name)
	if err == nil || errors.Is(err, fault.NotFound) {
		if lost, err = withNoted(lost, old, cluster), nil; len(lost) > 0 {
			lost, _ = search.recheckLost(ctx, site, lost) // a record that cannot be checked stays listed
		}
		if now := encodeLosses(lost); !bytes.Equal(now, old) {
			err = notes.Swap(ctx, name, old, now)
		}
	}
	if errors.Is(err, fault.Denied) { // the user is limited to its own namespace, and the cluster is not an operator's
		lost, err = nil, nil
	}
	if err != nil && ctx.Err() == nil {
		search.Log.Warn("cannot list the lost volumes in the cluster; will retry", logging.KeyDriver, search.Backend.Driver(), logging.KeyError,
			err)
	}
	search.census.setNoted(cluster, err != nil || len(lost) > 0)
}

// withNoted adds the entries of a stored list. A damaged list counts as empty, and is replaced.
func withNoted(lost []lostRecord, stored []byte, cluster storage.ClusterID) []lostRecord {
	var noted []notedLoss
	_ = json.Unmarshal(stored, &noted)
	for _, n := range noted {
		if l := (lostRecord{cluster: cluster, kind: n.Kind, key: n.Key, incarnation: n.Incarnation}); !slices.Contains(lost, l) {
			lost = append(lost, l)
		}
	}
	return lost
}

// encodeLosses returns nil for no loss, which removes the list.
func encodeLosses(lost []lostRecord) []byte {
	if len(lost) == 0 {
		return nil
	}
	var noted []notedLoss
	for _, l := range lost {
		noted = append(noted, notedLoss{Kind: l.kind, Key: l.key, Incarnation: l.incarnation})
	}
	slices.SortFunc(noted, func(a, b notedLoss) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key)) })
	data, _ := json.Marshal(noted) // strings always encode
	return data
}

// refreshLostNotes updates the lists that are not known to be empty.
func (search *OrphanSearch) refreshLostNotes(ctx context.Context) {
	search.census.mu.Lock()
	clusters := slices.Clone(search.census.noted)
	search.census.mu.Unlock()
	for _, cluster := range clusters {
		if site, err := search.connect(ctx, cluster, nil); err == nil { // otherwise the search reports the error
			search.noteLost(ctx, site)
		}
	}
}

func (c *census) setNoted(cluster storage.ClusterID, isNoted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noted = slices.DeleteFunc(c.noted, func(id storage.ClusterID) bool { return id == cluster })
	if isNoted {
		c.noted = append(c.noted, cluster)
	}
}
