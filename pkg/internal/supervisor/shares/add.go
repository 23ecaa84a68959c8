package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
	"github.com/holdfast-storage/holdfast/pkg/internal/shares/shareapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// add makes all checks before it creates anything.
func (s *Service) add(ctx context.Context, r shareapi.AddRequest) (o shareapi.Overview, err error) {
	client, err := csiclient.Open(s.Dir)
	if err != nil {
		return o, err
	}
	defer client.Close()
	trial, err := s.store().Read(ctx)
	if err = cmp.Or(share.CheckName(r.Name), err); err != nil {
		return o, err
	}
	v, err := findVolume(ctx, client, cmp.Or(r.Volume, cmp.Or(trial.Share(r.Name), &share.Share{}).Volume.ID, r.Name), r.Size)
	if err = cmp.Or(err, s.CheckComplete(ctx, v)); err != nil {
		return o, err
	}
	earlier := (view{state: trial}).overview().Of(r.Name, "")
	defer func() { o.Earlier = earlier }()
	before, hasOtherOwners := trial.Protocols(), r.SMB != nil && v.ID != "" && trial.ShareOf(v.ID) == nil
	if err = s.put(&trial, r, locate(v, "")); err == nil && !slices.Equal(before, trial.Protocols()) {
		err = s.checkOn(ctx, trial.Holder, trial.Config) // only for a new server: a fault must not prevent a revocation
	}
	if err != nil || r.DryRun {
		if o = (view{state: trial}).overview(); v.ID == "" {
			o.Notes = append(o.Notes, fmt.Sprintf("the cephfs volume %q of %s would be created", v.Name, r.Size))
		}
		return o, err
	}
	if err := s.storeShare(ctx, client, v, r); err != nil {
		return o, err
	}
	if o, err = s.settle(ctx); hasOtherOwners {
		o.Notes = append(o.Notes, fmt.Sprintf("files that were not written over SMB need the users' group: mount the volume, and run "+
			"`chgrp -R %d DIR && chmod -R g+rwx DIR`", share.GID))
	}
	return o, err
}

func (s *Service) put(now *state, r shareapi.AddRequest, v share.Volume) error {
	if len(now.Shares) == 0 && !now.Address.IsValid() {
		now.Holder, now.Challenge = s.Machine, 0
	}
	return now.Put(share.Share{Name: r.Name, SMB: r.SMB, NFS: r.NFS, Volume: v})
}

// storeShare can be interrupted after it has published the volume. remove releases such a volume.
func (s *Service) storeShare(ctx context.Context, client *csiclient.Client, v csiclient.Volume, r shareapi.AddRequest) (err error) {
	if v.ID == "" {
		if v, err = client.Create(ctx, csiclient.Request{Name: v.Name, Driver: storage.CephFS, Bytes: r.Size}); err != nil {
			return err
		}
	}
	moved, err := client.PublishTo(ctx, v, share.Node)
	if err != nil {
		return err
	}
	if _, err := s.store().Configure(ctx, func(now *state) error { return s.put(now, r, locate(v, moved)) }); err != nil {
		return err
	}
	_, err = client.PublishTo(ctx, v, share.Node) // a concurrent removal may have undone the first publication
	return err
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
			return v, fault.New(fault.Invalid, "volume %q is an rbd volume, and only cephfs volumes can be shared: repeat the command with "+
				"--volume NEW-NAME --size SIZE, mount both volumes, and copy the files", name)
		case !errors.Is(err, fault.NotFound):
			return v, err
		case size == 0:
			return v, fault.New(fault.NotFound, "volume %q does not exist: add a size to create it, such as --size 100GiB", name)
		}
		return csiclient.Volume{Name: name}, nil
	}
	switch {
	case err != nil:
	case v.Context["readOnly"] == "true":
		err = fault.New(fault.Invalid, "volume %q only shows a snapshot, and cannot be shared: `holdfast volume clone` creates a copy", v.Name)
	case size > v.Bytes || size != 0 && v.Bytes-size >= 4*storage.MiB: // CephFS volumes are rounded up to that unit
		err = fault.New(fault.Exists, "volume %q exists with %s: leave --size out; `holdfast volume expand` enlarges it", v.Name, v.Bytes)
	}
	return v, err
}
