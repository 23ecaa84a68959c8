package tasks

import (
	"cmp"
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func (m Machine) mount(ctx context.Context, o volumeops.Volumes, v csiclient.Volume, _ action) (task, error) {
	run := m.onVolumes(func(ctx context.Context, o volumeops.Volumes, _ func(string)) (r result, _ error) {
		point, err := m.mountPoint(model.MountRoot, v.Name)
		if err == nil {
			_, err = o.Client.UnmountRemoved(ctx, v.Name, "", point) // after a rollback on another machine
		}
		if err == nil {
			err = o.Client.Mount(ctx, v, csiclient.MountOptions{Target: point, Confined: true})
		}
		if err != nil {
			return r, err
		}
		r.Warnings = append(volumeops.GuardWarnings(point), o.MountWarnings(ctx, v)...)
		if v.Driver == storage.CephFS && m.IsMember {
			response, err := machineapi.Mounted.Call(ctx, m.supervisor(), machineapi.MountedRequest{VolumeID: v.ID})
			if err != nil {
				r.Warnings = append(r.Warnings, err.Error())
			}
			for _, note := range response.Notes {
				r.Warnings = append(r.Warnings, note.Message)
			}
		}
		return r, nil
	})
	return task{Title: "mounted volume " + v.Name, Run: run}, m.requireFilesystem(ctx, o, v)
}

func (m Machine) unmount(_ context.Context, _ volumeops.Volumes, v csiclient.Volume, _ action) (task, error) {
	point := PageMount(v)
	if point == "" {
		return task{}, fault.New(fault.Denied, "volume %s is not mounted below %s, and the web page changes no other mount",
			v.Name, model.MountRoot)
	}
	run := m.onVolumes(func(ctx context.Context, o volumeops.Volumes, _ func(string)) (result, error) {
		return result{}, o.Client.Unmount(ctx, v, point)
	})
	return task{Title: "unmounted volume " + v.Name, Run: run}, nil
}

func (m Machine) deleteVolume(ctx context.Context, o volumeops.Volumes, v csiclient.Volume, _ action) (task, error) {
	warnings, err := o.CheckDeletion(ctx, v)
	return task{
		Title: "deleted volume " + v.Name, Loss: &model.Loss{Confirmation: v.Name, Volume: v.Name, Size: v.Bytes, Warnings: warnings},
		Run: m.onVolumes(func(ctx context.Context, o volumeops.Volumes, _ func(string)) (result, error) {
			return result{}, o.Client.Delete(ctx, v)
		}),
	}, err
}

func (m Machine) findSnapshot(ctx context.Context, id string) (volumeops.Snapshot, error) {
	return withVolumes(m, func(o volumeops.Volumes) (volumeops.Snapshot, error) {
		if id == "" {
			return volumeops.Snapshot{}, fault.New(fault.Invalid, "the request names no snapshot")
		}
		return volumeops.FindSnapshot(ctx, o.Client, "", id)
	})
}

func (m Machine) deleteSnapshot(ctx context.Context, a action) (task, error) {
	s, err := m.findSnapshot(ctx, a.From.Snapshot)
	var warnings []string
	if err == nil {
		warnings, err = withVolumes(m, func(o volumeops.Volumes) ([]string, error) {
			return o.SnapshotDeletionWarnings(ctx, s), s.CheckDeletion(ctx, o.Client)
		})
	}
	return task{
		Title: "deleted snapshot " + s.Name,
		Loss:  &model.Loss{Confirmation: s.Name, Snapshot: s.Name, Volume: s.Volume, Time: s.Created, Warnings: warnings},
		Run: m.onVolumes(func(ctx context.Context, o volumeops.Volumes, _ func(string)) (result, error) {
			_ = m.Backups.CloseSnapshots(ctx) // the deletion reports a volume that is in its way
			return result{}, o.Client.DeleteSnapshot(ctx, csiclient.Snapshot{ID: s.ID, Driver: s.Driver})
		}),
	}, err
}

func (m Machine) rollBack(ctx context.Context, a action) (task, error) {
	s, err := m.findSnapshot(ctx, a.From.Snapshot)
	if err != nil || s.Volume == "" {
		return task{}, cmp.Or(err, fault.New(fault.NotFound, "the volume of snapshot %s was deleted: restore it as a new volume", s.Name))
	}
	var warnings []string
	v, err := withVolumes(m, func(o volumeops.Volumes) (csiclient.Volume, error) {
		v, err := o.Client.Find(ctx, s.Volume, s.Driver)
		if err == nil {
			_, err = o.CheckRollback(ctx, v, s.ID)
			warnings = o.RollbackWarnings(ctx, v)
		}
		return v, err
	})
	return task{
		Title: fmt.Sprintf("rollback of volume %s to snapshot %s", v.Name, s.Name), IsJob: true, RunsToEnd: true,
		Args: []string{v.Name, s.Name},
		Loss: &model.Loss{Confirmation: v.Name, Volume: v.Name, Snapshot: s.Name, Time: s.Created, Warnings: warnings},
		Run: m.onVolumes(func(ctx context.Context, o volumeops.Volumes, progress func(string)) (result, error) {
			done, warnings, err := o.RollBack(ctx, v, s, progress)
			return result{Summary: "the previous content is in snapshot " + done.Saved, Args: []string{done.Saved}, Warnings: warnings}, err
		}),
	}, err
}
