// Package tasks performs the web page's actions on a machine. It makes the calls of the commands, on the same sockets, so their checks
// apply. Its own rules only limit what the page may request.
//
// Invariant: no request gives root on the machine, even if it comes from a page that an attacker controls. confine.go has those limits.
//
// It must not import the supervisor.
package tasks

import (
	"context"
	"net/http"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/browse"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/disk/usb"
	"github.com/holdfast-storage/holdfast/pkg/machine/backups"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/web/backend"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// Backups has the methods of backups.Service that have no call on the supervisor's socket.
type Backups interface {
	Browse(ctx context.Context, from backups.Source, work func(context.Context, backups.Content) error) error
	RestoreInto(ctx context.Context, from backups.Source, names []string, v csiclient.Volume, to browse.Destination) (backups.Restored, error)
	USBDisks(ctx context.Context) ([]usb.Disk, error)
	CloseSnapshots(ctx context.Context) error
	CheckRestored(ctx context.Context, volume backupapi.Marked) error
}

// Machine implements model.Reader, and backend.Config.Prepare.
type Machine struct {
	Dir          string
	Name         string
	Executable   string // holdfastd
	IsMember     bool
	Backups      Backups
	Coordinators func(ctx context.Context, user string) (*coordinatorapi.Client, error)
}

type (
	task   = backend.Task
	action = model.Action
	result = model.Result
)

// Prepare checks an action, and changes nothing.
func (m Machine) Prepare(ctx context.Context, a model.Action) (backend.Task, error) {
	if a.Volume == "" && (a.Verb == model.SetSchedule || a.Verb == model.BackUp) {
		return m.protect(ctx, protectable{id: a.Name, name: a.Name, kind: backup.TypeBucket}, a)
	}
	ofVolume := map[model.Verb]func(context.Context, volumeops.Volumes, csiclient.Volume, action) (task, error){
		model.MountVolume: m.mount, model.UnmountVolume: m.unmount, model.DeleteVolume: m.deleteVolume,
		model.SetSchedule: m.protectVolume, model.BackUp: m.protectVolume, model.RestoreFiles: m.restoreFiles,
	}[a.Verb]
	if ofVolume != nil {
		return withVolumes(m, func(o volumeops.Volumes) (task, error) {
			v, err := FindVolume(ctx, o.Client, a.Volume)
			if err != nil {
				return task{}, err
			}
			return ofVolume(ctx, o, v, a)
		})
	}
	other := map[model.Verb]func(context.Context, action) (task, error){
		model.DeleteSnapshot: m.deleteSnapshot, model.RollBack: m.rollBack, model.RestoreVolume: m.restoreVolume,
		model.AddBackupTarget: m.addBackupTarget, model.RemoveBackupTarget: m.removeBackupTarget, model.TestBackups: m.testBackups,
		model.DeleteBackup: m.deleteBackup,
		model.RunMirror:    m.runMirror, model.CompareMirror: m.runMirror,
		model.PromoteMirror: m.promoteMirror, model.ForceMirror: m.promoteMirror,
		model.AddShare: m.putShare, model.ChangeShare: m.putShare, model.RemoveShare: m.removeShare,
		model.AddShareUser: m.setSharePassword, model.SetSharePassword: m.setSharePassword, model.RemoveShareUser: m.removeShareUser,
		model.AddShareGroup: m.addShareGroup, model.ChangeTarget: m.changeNotifyTarget,
		model.SetShareGroup: m.changeShareGroup, model.RemoveShareGroup: m.changeShareGroup, model.PrepareShare: m.prepareShare,
		model.PlanFormat: m.checkFormat, model.CreateBucket: m.createBucket, model.DeleteBucket: m.deleteBucket,
		model.AddBucketUser: m.addBucketUser, model.RotateBucketKey: m.rotateBucketKey, model.RevokeBucketKey: m.revokeBucketKey,
		model.RemoveBucketUser: m.removeBucketUser,
		model.AddTarget:        m.addNotifyTarget, model.RemoveTarget: m.removeNotifyTarget,
		model.CancelInvitation: m.cancelInvitation, model.StartMaintenance: m.maintain, model.EndMaintenance: m.maintain,
	}[a.Verb]
	if other == nil {
		return task{}, backend.ErrNoTask
	}
	return other(ctx, a)
}

func (m Machine) command() string { return strings.TrimSpace(datadir.Command(m.Dir)) }

func (m Machine) supervisor() *http.Client { return jsonrpc.NewUnixClient(supervisorapi.Socket(m.Dir)) }

func withVolumes[T any](m Machine, do func(volumeops.Volumes) (T, error)) (none T, _ error) {
	client, err := csiclient.Open(m.Dir)
	if err != nil {
		return none, err
	}
	defer client.Close()
	return do(volumeops.Volumes{Client: client, Command: m.command(), Supervisor: m.supervisor()})
}

// onVolumes returns a task's Run. It has its own client, because a job outlives its checks.
func (m Machine) onVolumes(
	do func(context.Context, volumeops.Volumes, func(string)) (result, error),
) func(context.Context, func(string)) (result, error) {
	return func(ctx context.Context, progress func(string)) (result, error) {
		return withVolumes(m, func(o volumeops.Volumes) (result, error) { return do(ctx, o, progress) })
	}
}

func noProgress(string) {}
