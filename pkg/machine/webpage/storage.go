package webpage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/machine/webpage/tasks"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// listStorage lists volumes, snapshots, shares and buckets for the page.
func (p *Page) listStorage(ctx context.Context) (all model.Storage, err error) {
	if p.HasCSI {
		if all, err = p.listVolumes(ctx); err != nil {
			return all, err
		}
		p.tasks().AddShares(ctx, &all)
		for _, shared := range p.SharedVolumes() {
			if i := slices.IndexFunc(all.Volumes, func(v model.Volume) bool { return v.ID == shared.ID }); i >= 0 {
				all.Volumes[i].Used, all.Volumes[i].IsMeasured = shared.Space.Total-shared.Space.Free, true
			}
		}
	}
	buckets, err := p.storage.Buckets(ctx)
	for _, b := range buckets {
		all.Buckets = append(all.Buckets, tasks.BucketOf(b))
	}
	if err != nil {
		all.BucketsError = err.Error()
	}
	return all, nil
}

func (p *Page) listVolumes(ctx context.Context) (all model.Storage, err error) {
	client, err := csiclient.Open(p.Dir)
	if err != nil {
		return all, err
	}
	defer client.Close()
	volumes, err := client.List(ctx)
	if err != nil {
		return all, err
	}
	inventory, err := client.Admin().Records(ctx)
	if err == nil {
		err = volumeapi.Incomplete(inventory.Problems)
	}
	lineages, created := map[string]string{}, map[string]time.Time{}
	for _, r := range inventory.Records {
		lineages[r.ID], created[r.ID] = tasks.LinkID(r), r.Created
	}
	for _, v := range volumes {
		isLeftOver := func(r volumeapi.Record) bool { return r.ID == v.ID && backups.IsLeftOver(r, time.Now()) }
		if !backups.IsTemporary(v) || slices.ContainsFunc(inventory.Records, isLeftOver) {
			shown := describeVolume(ctx, client, v)
			shown.Created, shown.Lineage = created[v.ID], lineages[v.ID]
			all.Volumes = append(all.Volumes, shown)
		}
	}
	all.Snapshots = tasks.Snapshots(inventory.Records)
	return all, err
}

func describeVolume(ctx context.Context, client *csiclient.Client, v csiclient.Volume) model.Volume {
	shown := model.Volume{ID: v.ID, Name: v.Name, Claim: v.Claim, Shared: v.Driver == storage.CephFS, Size: v.Bytes, Mounts: v.Mounts}
	shown.PageMount = tasks.PageMount(v)
	if len(v.Mounts) == 0 {
		shown.Mounts = csiclient.MachineNames(slices.DeleteFunc(v.Nodes, func(node string) bool { return node == share.Node })...)
	} else {
		ctx, cancel := context.WithTimeout(ctx, statsTimeout)
		defer cancel()
		if usage, mounted, err := client.Stats(ctx, v); err == nil && mounted {
			shown.Used, shown.IsMeasured = usage.Used, !usage.Abnormal || usage.Used > 0
			if usage.Abnormal {
				shown.Fault = usage.Condition
			}
		}
	}
	switch {
	case len(v.Missing) > 0:
		shown.Fault = "it should be mounted at " + strings.Join(v.Missing, ", ") + ", but is not"
	case v.Unmounting:
		shown.Fault = "its unmount is not finished, because a process or a container was still using it: unmount it again"
	case v.Abnormal:
		shown.Fault = v.Condition
	}
	return shown
}

// changeVolume creates, expands or snapshots a volume.
func (p *Page) changeVolume(ctx context.Context, a model.Action) (none model.Result, _ error) {
	client, err := csiclient.Open(p.Dir)
	if err != nil {
		return none, err
	}
	defer client.Close()
	if a.Verb == model.CreateVolume {
		request := csiclient.Request{Name: a.Name, Driver: storage.RBD, Bytes: a.Size}
		if a.Shared {
			request.Driver = storage.CephFS
		}
		if err = client.CheckNameFree(ctx, "volume", "", a.Name); err == nil {
			_, err = client.Create(ctx, request)
		}
		return none, err
	}
	v, err := tasks.FindVolume(ctx, client, a.Volume)
	if err == nil {
		err = p.Backups.CheckRestored(ctx, backupapi.MarkOf(v.Name, v.Driver, v.Context))
	}
	switch {
	case err != nil:
	case a.Verb == model.SnapshotVolume:
		return takeSnapshot(ctx, client, v, a.Name)
	case a.Size == v.Bytes: // unlike the command, the page would report that as a growth
		err = fault.New(fault.Invalid, "volume %s is already %s: enter a larger size", v.Name, v.Bytes)
	default:
		if err = v.CheckNewSize(a.Size); err == nil {
			_, err = client.Expand(ctx, v, a.Size)
		}
	}
	return none, err
}

// takeSnapshot puts the volume's name in front if another volume has a snapshot of that name. In CSI, a name is unique in the cluster.
func takeSnapshot(ctx context.Context, client *csiclient.Client, v csiclient.Volume, name string) (r model.Result, _ error) {
	other, _ := client.Admin().Ready(ctx, "snapshot", "", name) // CheckNameFree reports the error
	if other != nil && other.Origin != nil && other.Origin.Name != v.Name {
		name = v.Name + "-" + name
		r.Summary, r.Args = fmt.Sprintf("it is named %s, because another volume has a snapshot %s", name, other.Name), []string{name}
	}
	err := client.CheckNameFree(ctx, "snapshot", "", name)
	if err == nil {
		_, err = client.Snapshot(ctx, v, name)
	}
	return r, err
}
