package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// nearFull is the pool usage, in percent, at which a pool is reported as nearly full. It is Ceph's default mon_osd_nearfull_ratio.
const nearFull = 85

// Pending explains why each volume or snapshot that matches name is missing or unusable. The name may be a CSI name, an ID, a claim's
// NAMESPACE/NAME or NAME, or a claim's UID. A cluster that cannot be queried gets an entry too.
func (ad *Admin) Pending(ctx context.Context, name string) ([]volumeapi.Pending, error) {
	var found []volumeapi.Pending
	clusters, err := ad.Clusters.Clusters()
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for _, c := range clusters {
		site, err := ad.connect(ctx, c.ID, nil)
		var all recordSet
		if err == nil {
			all, err = ad.read(ctx, site)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			found = append(found, volumeapi.Pending{
				Name: name, Driver: ad.Backend.Driver(), Cluster: c.ID, State: "unknown",
				Reasons: []volumeapi.Reason{{What: fmt.Sprintf("cluster %s cannot be queried: %v", c.ID, err), Next: unreachableAdvice(err)}},
			})
			continue
		}
		for _, k := range all.list {
			if !ofCluster(k.record, c.ID) || !matchesName(name, k.record.Name, k.record.Handle(c.ID).String(), k.record.Owner) {
				continue
			}
			seen[k.record.Kind+" "+k.record.Name] = true
			p, err := ad.explain(ctx, k)
			if err != nil {
				return nil, err
			}
			found = append(found, p)
		}
	}
	for _, f := range ad.refused.all() {
		if seen[f.kind+" "+f.name] || !matchesName(name, f.name, "", f.owner) {
			continue
		}
		found = append(found, volumeapi.Pending{
			Name: f.name, Driver: ad.Backend.Driver(), Kind: f.kind, State: "unknown", Claim: claimOf(&record.Record{Owner: f.owner}),
			Reasons: []volumeapi.Reason{ad.refusalReason(f)},
		})
	}
	return found, nil
}

// matchesName reports whether a name that a user gave may refer to the object called csiName.
func matchesName(name, csiName, id string, owner map[string]string) bool {
	if name == csiName || name == id || csiName == "pvc-"+name {
		return name != ""
	}
	claim := claimOf(&record.Record{Owner: owner})
	return claim.Called(name) || claim != nil && name == claim.Name
}

func unreachableAdvice(err error) string {
	switch {
	case errors.Is(err, fault.Denied):
		return "the monitors rejected the controller's Ceph user: compare --credentials-dir with `ceph auth ls`"
	case errors.Is(err, fault.NotFound):
		return "give the CSI controller its own credentials for that cluster (--credentials-dir)"
	default:
		return "check that the cluster's monitors are running and are reachable from here: `holdfast status`, `ceph -s`; " +
			"pending requests then continue automatically"
	}
}

// refusalReason describes the last failed call.
func (ad *Admin) refusalReason(f refusal) volumeapi.Reason {
	ago := ad.Now().Sub(f.at).Round(time.Second)
	r := volumeapi.Reason{What: fmt.Sprintf("the last request, %s ago, failed: %v", ago, f.err)}
	switch {
	case errors.Is(f.err, fault.Invalid):
		r.Next = "correct the claim, or create a corrected StorageClass (parameters cannot be edited); then recreate the claim"
	case errors.Is(f.err, fault.Exhausted):
		r.Next = "add OSDs or delete volumes; " + retryAdvice(f.owner)
	case errors.Is(f.err, fault.Denied):
		r.Next = "check the Secret that the StorageClass refers to, and the user's caps (docs/reference/ceph-users.md)"
	case errors.Is(f.err, fault.NotFound):
		r.Next = "the source volume or snapshot no longer exists: specify another source"
	case errors.Is(f.err, fault.Exists):
		r.Next = "delete the existing volume with that name first, or choose another name"
	case isTransient(f.err):
		r.Next = retryAdvice(f.owner)
	}
	return r
}

// fromKubernetes reports whether an object's owner has any of the keys that Kubernetes' sidecars add.
func fromKubernetes(owner map[string]string) bool {
	for key := range owner {
		if !strings.HasPrefix(key, "holdfast/") {
			return true
		}
	}
	return false
}

// retryAdvice says who repeats a failed request.
func retryAdvice(owner map[string]string) string {
	if !fromKubernetes(owner) {
		return "repeat the command; only requests from Kubernetes are retried automatically"
	}
	return "the request is retried automatically"
}

// explain describes why a volume or snapshot that has a record may be unusable.
func (ad *Admin) explain(ctx context.Context, k storedRecord) (volumeapi.Pending, error) {
	r := k.record
	p := volumeapi.Pending{
		Name: r.Name, Driver: r.Driver, Cluster: k.site.Entry.ID, Kind: r.Kind, State: string(r.State), Claim: claimOf(r),
		Reasons: []volumeapi.Reason{},
	}
	add := func(what, next string) { p.Reasons = append(p.Reasons, volumeapi.Reason{What: what, Next: next}) }
	lease, err := k.store.Lease(ctx, k.key)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return p, err
	}
	full, err := ad.explainFullPools(ctx, k.site, r)
	if err != nil {
		return p, err
	}
	p.Reasons = append(p.Reasons, full...)
	if r.State != record.Ready {
		ad.explainUnfinished(ctx, k, lease, add)
		return p, nil
	}
	ad.explainReady(ctx, k, add)
	return p, nil
}

// explainUnfinished explains why the creation or deletion of a volume or snapshot has not finished.
func (ad *Admin) explainUnfinished(ctx context.Context, k storedRecord, lease ceph.LeaseState, add func(what, next string)) {
	r := k.record
	what, _ := ad.work(ctx, k)
	state := "it is " + what.What
	if !strings.HasPrefix(what.What, "being ") { // the condition of a copy is a whole sentence
		state = what.What
	}
	if lease.Held {
		add(fmt.Sprintf("%s (handled by the %s)", state, lease.Holder),
			"wait: the operation will continue automatically, even if that controller fails")
		return
	}
	text := fmt.Sprintf("%s, and no controller has worked on it since %s", state, lease.Changed.UTC().Format(time.RFC3339))
	next := retryAdvice(r.Owner)
	if ad.Now().Sub(lease.Changed) >= orphanMinAge {
		if fromKubernetes(r.Owner) {
			next = "check that the provisioner is running"
		}
		next += "; if the volume is no longer needed, run `holdfast volume orphans --delete`"
	}
	add(text, next)
	for _, f := range ad.refused.all() {
		if f.kind == r.Kind && f.name == r.Name {
			reason := ad.refusalReason(f)
			add(reason.What, reason.Next)
		}
	}
}

const lossAdvice = "`holdfast volume orphans` shows whether missing data can be recovered; otherwise restore it from a backup"

// explainSnapshot reports whether the data of a ready snapshot exists.
func (ad *Admin) explainSnapshot(ctx context.Context, k storedRecord) (what, next string) {
	if k.record.GroupSnapshot != "" {
		return "the snapshot was completed with its group; its data was not checked", ""
	}
	switch err := ad.Backend.Present(ctx, k.site, []*record.Record{k.record})[0]; {
	case errors.Is(err, record.ErrMissing):
		return "the snapshot is missing: it was removed outside of Holdfast", lossAdvice
	case err != nil:
		return "the snapshot's condition is unknown: " + err.Error(), "check `holdfast status`"
	default:
		return "the snapshot exists and can be restored", ""
	}
}

// explainReady explains why a volume or snapshot may be unusable although it is ready.
func (ad *Admin) explainReady(ctx context.Context, k storedRecord, add func(what, next string)) {
	r := k.record
	if r.Kind == record.KindSnapshot {
		add(ad.explainSnapshot(ctx, k))
		return
	}
	c, err := ad.condition(ctx, k.site, r)
	if err != nil {
		add("the volume's condition is unknown: "+err.Error(), unreachableAdvice(err))
	} else if c.GetAbnormal() {
		add(c.GetMessage(), "inspect it with `rbd info` or `ceph fs subvolume info`; "+lossAdvice)
	}
	for _, n := range slices.Sorted(maps.Keys(r.Published)) {
		p := r.Published[n]
		next := ""
		if strings.HasPrefix(p.Mode, "SINGLE_NODE") {
			next = "the volume must be detached from its current node before another node can use it. Delete the pod there; if the node is dead, " +
				"taint it with node.kubernetes.io/out-of-service"
		}
		add(fmt.Sprintf("the volume is published to node %s with access mode %s since %s", n, p.Mode, p.Since.UTC().Format(time.RFC3339)), next)
	}
	if fenced := r.Fenced(); fenced != "" {
		add(fenced, "other nodes can use the volume; the fenced node is unblocked automatically when it is back and has detached the volume")
	}
	if r.Flatten {
		add("the volume is being flattened in the background and can be used meanwhile", "")
	}
	if len(r.Published) == 0 && err == nil && !c.GetAbnormal() {
		add("the volume exists and is not published to any node",
			"if a pod is waiting for the volume, check kubectl describe pod and the log of the node service on the pod's node")
	}
}

// explainFullPools reports the volume's pools that are full or nearly full.
func (ad *Admin) explainFullPools(ctx context.Context, site clustermap.Site, r *record.Record) ([]volumeapi.Reason, error) {
	pools, err := site.Cluster.Pools(ctx)
	if err != nil {
		return nil, err
	}
	names := []string{r.Settings()["pool"], r.Settings()["dataPool"]}
	if r.Driver == storage.CephFS {
		filesystems, err := site.Cluster.Filesystems(ctx)
		if err != nil {
			return nil, err
		}
		for _, f := range filesystems {
			if f.ID == r.PoolID && names[0] == "" && len(f.DataPools) > 0 {
				names = append(names, f.DataPools[0], f.MetadataPool)
			}
		}
	}
	var reasons []volumeapi.Reason
	for _, p := range pools {
		if !slices.Contains(names, p.Name) && (r.Driver != storage.RBD || p.ID != r.PoolID) {
			continue
		}
		used := int64(0)
		if total := p.Stored + p.MaxAvail; total > 0 {
			used = int64(p.Stored) * 100 / int64(total)
		}
		switch {
		case p.Full:
			reasons = append(reasons, volumeapi.Reason{
				What: fmt.Sprintf("pool %q is full: nothing can be written",
					p.Name), Next: "add OSDs, or delete volumes: deleting works in a full pool",
			})
		case used >= nearFull:
			reasons = append(reasons, volumeapi.Reason{
				What: fmt.Sprintf("pool %q is nearly full: %d %%", p.Name, used), Next: "add OSDs or delete volumes before it is full",
			})
		}
	}
	return reasons, nil
}
