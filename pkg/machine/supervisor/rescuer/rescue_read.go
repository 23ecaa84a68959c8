package rescuer

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/placement/cephjson"
)

// read collects the monitors' database from the OSDs, and compares it with the data directory.
func (r *rescuer) read(ctx context.Context) (err error) {
	if r.stored, err = installation.StoredKeys(r.DataDir, r.fsid); err != nil {
		return err
	}
	if r.old != nil {
		if err := r.checkRelease(); err != nil {
			return err
		}
	}
	var stores []rescue.OSD
	var open []*installation.FoundOSD
	for i := range r.osds {
		o := &r.osds[i]
		if o.Encrypted && !r.unlock(ctx, o) {
			continue
		}
		if reason := r.node.WhyNotOpen(ctx, o.Store(), r.ceph); reason != "" {
			reason, _, _ = strings.Cut(reason, ": use an image")
			return fault.New(fault.Precondition, "the OSD %s was not opened: %s. Install the Ceph release that the cluster ran", o.Name(), reason)
		}
		stores, open = append(stores, o.Store()), append(open, o)
	}
	var failed []error
	if r.database, failed, err = r.node.Gather(ctx, stores); err != nil {
		return err
	}
	for i, o := range open {
		o.State = supervisorapi.OSDFound
		if failed[i] != nil {
			o.State, o.Why = supervisorapi.OSDUnreadable, failed[i].Error()
		}
	}
	if !slices.Contains(failed, nil) {
		var reasons []string
		for _, o := range r.osds {
			reasons = append(reasons, o.Name()+": "+o.Why)
		}
		return fault.New(fault.Precondition, "no OSD of the cluster %s can be read: %s", r.fsid, strings.Join(reasons, "; "))
	}
	if err := r.readMap(ctx, r.database); err != nil {
		return err
	}
	if _, ok := r.osdMap.Pool(config.PoolMeta); !ok {
		return fault.New(fault.Precondition,
			"the cluster %s was not created by `holdfast up` (it has no pool %s). On Kubernetes, set spec.adopt in a CephCluster instead",
			r.fsid, config.PoolMeta)
	}
	if err := r.checkOtherMachinesAreOff(ctx); err != nil {
		return err
	}
	return r.diagnose(ctx)
}

// checkRelease returns an error if the installed Ceph release must not open the monitors' stores.
func (r *rescuer) checkRelease() error {
	s := installation.Installation{Dir: r.DataDir, Paths: config.Paths{Dir: r.DataDir}, Config: r.old.Config(r.DataDir)}
	s.Config.Ceph = r.ceph
	last, err := s.LastRelease()
	if err == nil && last > r.ceph.Major {
		err = installation.CheckReleaseGap(r.ceph, last, r.DataDir)
	}
	return err
}

// unlock opens an encrypted OSD with the user's key, or with the key from the outdated monitor stores.
func (r *rescuer) unlock(ctx context.Context, o *installation.FoundOSD) bool {
	r.readOSDKey(ctx, o.UUID)
	key := cmp.Or(r.stored.OSDs[o.UUID], r.given.OSDs[o.UUID])
	if key == "" {
		o.State, o.Why = supervisorapi.OSDLocked, "the OSD is encrypted: pass the file from `holdfast keys export` with --keys"
		return false
	}
	lock, err := o.Unlock(ctx, r.tools.Runner, key)
	if err != nil {
		o.State, o.Why = supervisorapi.OSDUnreadable, err.Error()
		return false
	}
	r.cleanup = append(r.cleanup, lock)
	return true
}

func (r *rescuer) readMap(ctx context.Context, dir string) error {
	dump, tree, err := daemon.OfflineStore{Runner: r.tools.Runner, Dir: dir, Scratch: r.node.Paths.Dir}.OSDMap(ctx)
	if err != nil {
		return err
	}
	r.osdMap, r.tree = commands.OSDMap{}, tree
	if err := json.Unmarshal(cephjson.Repair(dump), &r.osdMap); err != nil {
		return fmt.Errorf("decode the OSD map: %w", err)
	}
	return nil
}
