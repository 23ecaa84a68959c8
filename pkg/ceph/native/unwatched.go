package native

import (
	"context"
	"fmt"
	"time"

	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

func (i *images) Unused(ctx context.Context, name string) error {
	return i.do(ctx, "check for clients using", name, func(ioctx *rados.IOContext) error {
		image, err := rbd.OpenImageReadOnly(ioctx, name, rbd.NoSnapshot)
		if err != nil {
			return err
		}
		return thenClose(image, i.checkUnused(ctx, ioctx, image))
	})
}

func (i *images) checkUnused(ctx context.Context, ioctx *rados.IOContext, image *rbd.Image) error {
	if err := i.checkNotInGroup(image); err != nil {
		return err
	}
	return i.checkNoWatchers(ctx, ioctx, image)
}

// checkNotInGroup returns an error if the image belongs to an RBD group, as librbd does in Ceph 20. Older versions move such an image to
// the trash and can then never remove it. Holdfast does not take the image out of the group, because that would break rollbacks. Ceph can
// roll back to a group snapshot only while the group still has its original members.
func (i *images) checkNotInGroup(image *rbd.Image) error {
	at, err := i.groupOf(image)
	if err != nil || at.Group == "" {
		return err
	}
	in := &images{pool: at.Pool, namespace: i.namespace}
	return fault.New(fault.Precondition, "the image cannot be deleted while it is in the RBD group %[1]s. If the group does not need it, "+
		"run `rbd group image remove %[1]s %[2]s`; the deletion then continues", shell.Quote(in.path(at.Group)),
		shell.Quote(i.path(image.GetName())))
}

// checkNoWatchers returns fault.Busy if a client has the image open, and makes the OSD drop stale watches.
//
// An OSD of 16.2 stores a watch even if the client's connection has closed meanwhile, and then never times it out:
// PrimaryLogPG::do_osd_op_effects returns early when the connection has no session. A client that is killed at that moment blocks the image
// until the OSD rereads the object's state from disk, which on an idle cluster may be never. Repeering the PG forces that, and the watch
// disappears a moment later.
func (i *images) checkNoWatchers(ctx context.Context, ioctx *rados.IOContext, image *rbd.Image) error {
	watchers, err := i.watchers(image)
	if err != nil || len(watchers) == 0 {
		return err
	}
	busy := fault.New(fault.Busy, "client %s has the image open", watchers[0].Address)
	id, err := image.GetId()
	if err != nil {
		return busy
	}
	header := "rbd_header." + id
	if alive(ioctx, header, watchers) {
		return busy
	}
	if err := i.repeer(ctx, header); err != nil {
		return fault.New(fault.Busy, "client %s is gone, but the OSD still lists it as a watcher, and repeering the PG of %s failed: %w",
			watchers[0].Address, header, err)
	}
	err = wait.Until(ctx, 100*time.Millisecond, func() (bool, error) {
		watchers, err := i.watchers(image)
		return len(watchers) == 0, err
	})
	return fault.As(fault.Unavailable, err)
}

// watcherTimeout is how long a watcher may take to respond. A watcher that times out still counts as alive.
const watcherTimeout = 3 * time.Second

// alive reports whether the OSD has or expects a connection to any of the watchers. It notifies them and waits for the responses. librbd
// and krbd treat an empty notification as a request to reread the header.
func alive(ioctx *rados.IOContext, header string, watchers []ceph.Watcher) bool {
	acks, late, err := ioctx.NotifyWithTimeout(header, nil, watcherTimeout)
	if err != nil && len(late) == 0 {
		return true // the state is unknown, so assume that a watcher is alive
	}
	heard := map[int64]bool{}
	for _, a := range acks {
		heard[int64(a.NotifierID)] = true
	}
	for _, l := range late {
		heard[int64(l.NotifierID)] = true
	}
	for _, w := range watchers {
		if heard[w.Client] {
			return true
		}
	}
	return false
}

// repeer repeers an object's PG. In a pool of size 1, `pg repeer` reports success and changes nothing. Only marking the OSD down helps
// then, which the provisioner may not do.
func (i *images) repeer(ctx context.Context, object string) error {
	place := map[string]any{"prefix": "osd map", "pool": i.pool, "object": object, "format": "json"}
	if i.namespace != "" {
		place["nspace"] = i.namespace
	}
	data, err := i.cluster.Mon(ctx, place, nil)
	if err != nil {
		return err
	}
	pg, err := decodePG(data)
	if err != nil {
		return fmt.Errorf("find the PG of object %s: %w", object, err)
	}
	_, err = i.cluster.Mon(ctx, map[string]any{"prefix": "pg repeer", "pgid": pg}, nil)
	if only, single := decodeOnlyOSD(data); single {
		return fault.New(fault.Precondition, "the PG is only on osd.%[1]d, so run `ceph osd down %[1]d`; the OSD reports itself up again "+
			"within seconds", only)
	}
	return err
}
