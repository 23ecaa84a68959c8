package controller

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// FenceObserver counts fences. It is called concurrently.
type FenceObserver interface {
	// Fenced reports that a node was fenced from a volume, or that the fence was lifted.
	Fenced(driver storage.Driver, lifted bool)
}

func (fe *Fencer) countFence(lifted bool) {
	if fe.Fences != nil {
		fe.Fences.Fenced(fe.Backend.Driver(), lifted)
	}
}

// fenceNode ensures that the node can never write to the volume again. The caller must hold the record's lease.
//
// If the node has unstaged the volume, it has no note (see package fence), and there is nothing to do. Otherwise fenceNode blocklists all
// clients in the note, even if they do not watch the image. A disconnected machine loses its watch after 30 s, but restores it when it
// reconnects.
func (fe *Fencer) fenceNode(ctx context.Context, site clustermap.Site, held *record.Held, h volumeid.Handle, node storage.NodeID) error {
	notes, name := site.Entry.Notes(site.Cluster), fence.Name(node, h.String())
	for {
		note, err := notes.Read(ctx, name)
		if err != nil || note == nil {
			return err
		}
		if mounter := note.Value.Unknown; mounter != "" {
			fe.log(held.Record).
				Warn("cannot fence the node's Ceph client, because its address is unknown; it can write to the volume until the node is powered off",
					logging.KeyNode, node, "mounter", mounter)
		}
		// The node is still attaching and has not used the attachment yet. Changing the node's note stops the node from ever using that
		// attachment.
		marked, since := note.Value, fe.Now().UTC()
		if len(note.Value.Clients) > 0 {
			if err := fe.recordFence(ctx, site, held, &note.Value); err != nil {
				return err
			}
			since = held.Record.Fences[node].Since
		}
		marked.Fenced, marked.Attaching = &since, ""
		_, err = notes.Write(ctx, name, note, marked)
		if errors.Is(err, fault.Aborted) && ctx.Err() == nil {
			continue // the node changed the note: read it again
		}
		if err != nil || len(note.Value.Clients) == 0 {
			return err
		}
		return fe.blocklistClients(ctx, site, held.Record, node)
	}
}

// recordFence records the clients to be fenced: first in the fence object, where SweepFences finds them, and then in the volume's record.
func (fe *Fencer) recordFence(ctx context.Context, site clustermap.Site, held *record.Held, note *fence.Note) error {
	f, err := fence.Record(ctx, site.Entry.Fences(site.Cluster), note, fe.Owner, fe.Now())
	if err != nil {
		return err
	}
	held.Record.SetFence(note.Node, &record.Fence{Clients: f.Clients, Since: f.Since, By: f.By})
	return held.Save(ctx)
}

// blocklistClients blocklists the clients of the record's fence, and returns when the cluster rejects all their writes.
func (fe *Fencer) blocklistClients(ctx context.Context, site clustermap.Site, r *record.Record, node storage.NodeID) error {
	f := r.Fences[node]
	for _, client := range f.Clients {
		if err := site.Cluster.Fence(ctx, client, fence.Lasting); err != nil {
			return err
		}
	}
	if err := fe.barrier(ctx, site, r); err != nil {
		return err
	}
	fe.log(r).Warn("fenced a node that did not release the volume", logging.KeyNode, node, "clients", f.Clients)
	fe.countFence(false)
	return nil
}

// barrier waits until the OSDs of an image's pools know of a fence. CephFS needs no barrier: the MDS passes a fenced client's capabilities
// only to clients that have the OSD map with the fence.
func (fe *Fencer) barrier(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if fe.Backend.Driver() != storage.RBD {
		return nil
	}
	pools, err := site.Cluster.Pools(ctx)
	if err != nil {
		return err
	}
	for _, p := range pools {
		if p.ID == r.PoolID {
			return fence.AwaitImage(ctx, site.Cluster, p.Name, r.Context["radosNamespace"], r.BackendName())
		}
	}
	return nil // the pool was removed manually, so no client can write to it
}

// nodeConfirmed reports whether the node has confirmed that the fenced clients are gone, by removing them from its note.
func nodeConfirmed(
	ctx context.Context, site clustermap.Site, node storage.NodeID, volume string, clients []ceph.ClientAddress,
) (bool, error) {
	note, err := site.Entry.Notes(site.Cluster).Read(ctx, fence.Name(node, volume))
	if err != nil || note == nil {
		return err == nil, err
	}
	for _, c := range note.Value.Addresses() {
		if slices.Contains(clients, c) {
			return false, nil
		}
	}
	return true, nil
}

// forget removes a node's note if the node has released the volume and the volume's record is gone. The note is no longer needed, because a
// late stage call cannot succeed without the record.
func (fe *Fencer) forget(ctx context.Context, site clustermap.Site, h volumeid.Handle, node storage.NodeID) error {
	if _, err := fe.store(site).Read(ctx, h.NameHash); !errors.Is(err, fault.NotFound) {
		return err
	}
	notes := site.Entry.Notes(site.Cluster)
	note, err := notes.Read(ctx, fence.Name(node, h.String()))
	if err != nil || note == nil {
		return err
	}
	if n := note.Value; len(n.Clients) > 0 || n.Attaching != "" || n.Unknown != "" {
		return nil
	}
	return notes.Remove(ctx, note)
}

// lift removes a fence if the node has confirmed that the fenced clients are gone. It returns false if the node has not confirmed that yet.
// The record is nil if the volume no longer exists.
func (fe *Fencer) lift(ctx context.Context, site clustermap.Site, held *record.Held, node storage.NodeID, volume string) (bool, error) {
	fences := site.Entry.Fences(site.Cluster)
	stored, err := fences.Read(ctx, fence.Name(node, volume))
	if err != nil {
		return false, err
	}
	var clients []ceph.ClientAddress
	if stored != nil {
		clients = append(clients, stored.Value.Clients...)
	}
	if held != nil {
		clients = append(clients, held.Record.Fences[node].Clients...)
	}
	if ok, err := nodeConfirmed(ctx, site, node, volume, clients); err != nil || !ok {
		return false, err
	}
	slices.Sort(clients)
	clients = slices.Compact(clients)
	for _, client := range clients {
		if err := site.Cluster.Unfence(ctx, client); err != nil {
			return false, err
		}
	}
	if held != nil {
		held.Record.SetFence(node, nil)
		if err := held.Save(ctx); err != nil {
			return false, err
		}
	}
	if stored != nil { // remove this object last, because the sweep uses it to find the fence
		if err := fences.Remove(ctx, stored); err != nil && !errors.Is(err, fault.Aborted) {
			return false, err
		}
	}
	fe.Log.Info("unfenced a node that has released the volume", logging.KeyNode, node, logging.KeyVolume, volume, "clients", clients)
	fe.countFence(true)
	return true, nil
}

// fenceSweepInterval is the interval between sweeps. A sweep lists one small pool, and usually finds no fence.
const fenceSweepInterval = 10 * time.Second

// WatchFences lifts the fences of nodes that have returned, until ctx is done.
func (fe *Fencer) WatchFences(ctx context.Context) error {
	ticker := time.NewTicker(fenceSweepInterval)
	defer ticker.Stop()
	for {
		if err := fe.SweepFences(ctx); err != nil && ctx.Err() == nil {
			fe.Log.Warn("cannot check the fenced nodes; they remain fenced", logging.KeyDriver, fe.Backend.Driver(), logging.KeyError, err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// SweepFences checks the fences of all clusters once, with the service's own credentials.
func (fe *Fencer) SweepFences(ctx context.Context) error {
	clusters, err := fe.Clusters.Clusters()
	if err != nil {
		return err
	}
	var problems []error
	for _, c := range clusters {
		site, err := fe.connect(ctx, c.ID, nil)
		if err != nil {
			problems = append(problems, err)
			continue
		}
		list, err := site.Entry.Fences(site.Cluster).List(ctx, "")
		problems = append(problems, err)
		for _, f := range list {
			h, err := fe.handle(f.Value.Volume)
			if err == nil && h.Cluster == c.ID {
				problems = append(problems, fe.sweepFence(ctx, site, h, f))
			}
		}
	}
	return errors.Join(problems...)
}

// sweepFence checks one fence. If the volume exists, it renews the fence until the node confirms that the fenced clients are gone. If the
// volume was deleted, it removes the fence when the blocklist entries expire.
func (fe *Fencer) sweepFence(ctx context.Context, site clustermap.Site, h volumeid.Handle, f *fence.Stored[fence.Fence]) error {
	node := f.Value.Node
	age := fe.Now().Sub(f.Value.Since)
	// There is rarely anything to do, so check before locking the record.
	if ok, err := nodeConfirmed(ctx, site, node, h.String(), f.Value.Clients); err != nil || !ok && age < fence.Lasting/2 {
		return err
	}
	if other, err := fe.isOtherDriver(ctx, site, h); err != nil || other {
		return err
	}
	_, err := edit(ctx, fe.catalog, h, nil, func(ctx context.Context, site clustermap.Site, held *record.Held) (bool, error) {
		lifted, err := fe.lift(ctx, site, held, node, h.String())
		if err != nil {
			return false, err
		}
		if !lifted {
			renewed := f.Value
			renewed.Since = fe.Now().UTC()
			if _, err := site.Entry.Fences(site.Cluster).Write(ctx, fence.Name(node, h.String()), f, renewed); err != nil {
				return false, err
			}
			return false, fe.blocklistClients(ctx, site, held.Record, node)
		}
		return true, nil
	})
	if !errors.Is(err, fault.NotFound) {
		return err
	}
	if err := fe.forget(ctx, site, h, node); err != nil {
		return err
	}
	lifted, err := fe.lift(ctx, site, nil, node, h.String())
	if err == nil && !lifted && age > fence.Lasting {
		err = site.Entry.Fences(site.Cluster).Remove(ctx, f)
	}
	return err
}

// isOtherDriver reports whether a volume belongs to the other driver, which sweeps the same fences. A ceph-csi handle does not name the
// driver, so the volume's record decides. A fenced volume always has a record until it is deleted.
func (fe *Fencer) isOtherDriver(ctx context.Context, site clustermap.Site, h volumeid.Handle) (bool, error) {
	if h.Foreign.IsZero() {
		return false, nil
	}
	other := storage.RBD
	if fe.Backend.Driver() == storage.RBD {
		other = storage.CephFS
	}
	records := record.NewStore(site.Cluster.Objects(record.Pool, record.Namespace(other, site.Entry.RadosNamespace)), fe.Owner)
	_, err := records.Read(ctx, h.Foreign.Handle(other, h.Cluster).NameHash)
	if errors.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil, err
}

// withFences adds the fenced nodes to a condition's message. Fences do not make a volume abnormal.
func withFences(r *record.Record, c *csi.VolumeCondition) *csi.VolumeCondition {
	if fenced := r.Fenced(); fenced != "" {
		c.Message += "; " + fenced
	}
	return c
}
