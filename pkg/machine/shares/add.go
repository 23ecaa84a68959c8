package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// add makes all checks before it creates anything.
func (s *Service) add(ctx context.Context, r shareapi.AddRequest) (o shareapi.Overview, err error) {
	client, err := csiclient.Open(s.Dir)
	if err != nil {
		return o, err
	}
	defer client.Close()
	stored, err := s.store().Read(ctx)
	if err = cmp.Or(share.CheckName(r.Name), err); err != nil {
		return o, err
	}
	v, err := findVolume(ctx, client, cmp.Or(r.Volume, cmp.Or(stored.Share(r.Name), &share.Share{}).Volume.ID, r.Name), r.Size)
	if err = cmp.Or(err, s.CheckComplete(ctx, v)); err != nil {
		return o, err
	}
	if err := checkNFSWriters(client, v, stored.Share(r.Name), r.NFS); err != nil {
		return o, err
	}
	put := func(now *state, located share.Volume) error {
		s.claimIfUnused(now)
		wanted := share.Share{Name: r.Name, SMB: r.SMB, NFS: r.NFS, Volume: located, Default: share.IfEmpty}
		if r.KeepFiles {
			wanted.Default = share.Unprepared
		}
		return now.Put(wanted)
	}
	trial, warnings, err := s.tryShare(ctx, func(now *state) error { return put(now, locate(v, "")) })
	if err != nil && (!r.DryRun || !r.IgnorePorts || !errors.Is(err, fault.Busy)) {
		return o, err
	}
	if v.ID == "" {
		warnings = append(warnings, volumeops.SpaceWarnings(ctx, client, csiclient.Request{Driver: storage.CephFS, Bytes: r.Size})...)
	}
	defer func() { o.Earlier, o.Warnings = (view{state: stored}).overview().Of(r.Name, ""), warnings }()
	if r.DryRun {
		o = (view{state: trial}).overview()
		if v.ID == "" {
			o.Notes = append(o.Notes, fmt.Sprintf("the cephfs volume %q of %s would be created", v.Name, r.Size))
		}
		return o, nil
	}
	if v.ID == "" {
		if v, err = client.Create(ctx, csiclient.Request{Name: v.Name, Driver: storage.CephFS, Bytes: r.Size}); err != nil {
			return o, err
		}
	}
	if err := s.admitNewClients(ctx, client, v, r, stored.Share(r.Name), trial.Share(r.Name)); err != nil {
		return o, err
	}
	if err := s.publish(ctx, client, v, put); err != nil {
		return o, err
	}
	return s.settle(ctx)
}

// checkNFSWriters refuses the first NFS writers of a volume on which they could create setuid programs for this machine.
func checkNFSWriters(client *csiclient.Client, v csiclient.Volume, before *share.Share, wanted *share.NFSAccess) error {
	if wanted == nil || wanted.ReadOnly || clientsOf(before).nfsWriters {
		return nil
	}
	allows, err := client.HasUnrequestedSetuid(v)
	if allows {
		return fault.New(fault.Precondition, "volume %q is mounted without nosuid, and NFS clients could create programs that run as other "+
			"users: run `holdfast volume umount %s`, mount it again, and repeat this command", v.Name, shell.Quote(v.Name))
	}
	return err
}

// tryShare is try for a change that may need a new server. Only then does it check the holder: a fault must not prevent a revocation.
func (s *Service) tryShare(ctx context.Context, change func(*state) error) (after state, warnings []string, err error) {
	var before []share.Protocol
	after, warnings, err = s.try(ctx, func(now *state) error {
		before = now.Protocols()
		return change(now)
	})
	if err == nil && !slices.Equal(before, after.Protocols()) {
		err = s.checkOn(ctx, after.Holder, after.Config)
	}
	return after, warnings, err
}

// claimIfUnused makes this machine the holder of the first share.
func (s *Service) claimIfUnused(now *state) {
	if len(now.Shares)+len(now.Paused) == 0 && !now.Address.IsValid() {
		now.Holder, now.Challenge = s.Machine, 0
	}
}

// publish publishes a volume, and stores its share. It can be interrupted in between; remove releases such a volume.
func (s *Service) publish(ctx context.Context, client *csiclient.Client, v csiclient.Volume, put func(*state, share.Volume) error) error {
	earlier, err := earlierIDs(ctx, client, v)
	if err != nil {
		return err
	}
	moved, err := client.PublishTo(ctx, v, share.Node)
	if err != nil {
		return err
	}
	located := locate(v, moved)
	for _, id := range earlier {
		if h, err := volumeid.Parse(id); err == nil { // only Holdfast's own volumes can be rolled back
			located.Earlier = append(located.Earlier, volumeid.BackendName(h.Incarnation))
		}
	}
	if _, err := s.store().Configure(ctx, func(now *state) error { return put(now, located) }); err != nil {
		return err
	}
	_, err = client.PublishTo(ctx, v, share.Node) // a concurrent removal may have undone the first publication
	return err
}

// earlierIDs returns the IDs that a volume had before its rollbacks.
func earlierIDs(ctx context.Context, client *csiclient.Client, v csiclient.Volume) ([]string, error) {
	r, err := volumeops.RecordOf(ctx, client, "volume", v.Driver, v.ID)
	return r.Earlier, err
}

// locate uses a made-up path for a volume that does not exist yet.
func locate(v csiclient.Volume, moved string) share.Volume {
	if v.ID == "" {
		return share.Volume{Name: v.Name, Filesystem: "new", Path: "/new"}
	}
	return share.Volume{ID: v.ID, Name: v.Name, Filesystem: v.Context["fsName"], Path: cmp.Or(moved, v.Context["subvolumePath"])}
}

// findVolume returns a volume without an ID if it should be created.
func findVolume(ctx context.Context, client *csiclient.Client, name string, size storage.Bytes) (csiclient.Volume, error) {
	v, err := client.Find(ctx, name, storage.CephFS)
	if errors.Is(err, fault.NotFound) {
		switch _, err := client.Find(ctx, name, storage.RBD); {
		case err == nil:
			return v, fault.Advise(fault.New(fault.Invalid, "volume %q is an rbd volume, and only cephfs volumes can be shared", name),
				"other-name", ": repeat the command with --volume NEW-NAME --size SIZE, mount both volumes, and copy the files")
		case !errors.Is(err, fault.NotFound):
			return v, err
		case size == 0:
			return v, fault.Advise(fault.New(fault.NotFound, "volume %q does not exist", name), "share-size",
				": add a size to create it, such as --size 100GiB")
		}
		return csiclient.Volume{Name: name}, nil
	}
	switch {
	case err != nil:
	case v.Context["readOnly"] == "true":
		err = fault.New(fault.Invalid, "volume %q only shows a snapshot, and cannot be shared: `holdfast volume clone` creates a copy", v.Name)
	case size > v.Bytes || size != 0 && v.Bytes-size >= 4*storage.MiB: // CephFS volumes are rounded up to that unit
		err = fault.Advise(fault.New(fault.Exists, "volume %q exists with %s", v.Name, v.Bytes), "other-name",
			": leave --size out; `holdfast volume expand` enlarges it")
	}
	return v, err
}
