// Package uitasks performs the web page's actions on a machine. It makes the calls of the commands, on the same sockets, so their checks
// apply. Its own rules only limit what the page may request.
//
// Invariant: no request gives root on the machine, even if it comes from a page that an attacker controls. confine.go has those limits.
//
// It must not import the supervisor.
package uitasks

import (
	"context"
	"net/http"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/browse"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/protect"
	"github.com/holdfast-storage/holdfast/pkg/internal/disks/usbdisk"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/datadir"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/uibackend"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/unixhttp"
)

// Backups has the methods of protect.Service that have no call on the supervisor's socket.
type Backups interface {
	Browse(ctx context.Context, from protect.Source, work func(context.Context, protect.Content) error) error
	RestoreInto(ctx context.Context, from protect.Source, names []string, v csiclient.Volume, to browse.Destination) (protect.Restored, error)
	USBDisks(ctx context.Context) ([]usbdisk.Disk, error)
	CloseSnapshots(ctx context.Context) error
	CheckRestored(ctx context.Context, volume backupapi.Marked) error
}

// Machine implements overview.Reader, and uibackend.Config.Prepare.
type Machine struct {
	Dir          string
	Name         string
	Executable   string // holdfastd
	IsMember     bool
	Backups      Backups
	Coordinators func(ctx context.Context, user string) (*coordinatorapi.Client, error)
}

type (
	task   = uibackend.Task
	action = overview.Action
	result = overview.Result
)

// Prepare checks an action, and changes nothing.
func (m Machine) Prepare(ctx context.Context, a overview.Action) (uibackend.Task, error) {
	ofVolume := map[overview.Verb]func(context.Context, volumeops.Volumes, csiclient.Volume, action) (task, error){
		overview.MountVolume: m.mount, overview.UnmountVolume: m.unmount, overview.DeleteVolume: m.deleteVolume,
		overview.SetSchedule: m.setSchedule, overview.BackUp: m.backUp, overview.RestoreFiles: m.restoreFiles,
	}[a.Verb]
	if ofVolume != nil {
		return withVolumes(m, func(o volumeops.Volumes) (task, error) {
			v, err := o.Client.Find(ctx, a.Volume, "")
			if err != nil {
				return task{}, err
			}
			return ofVolume(ctx, o, v, a)
		})
	}
	other := map[overview.Verb]func(context.Context, action) (task, error){
		overview.DeleteSnapshot: m.deleteSnapshot, overview.RollBack: m.rollBack, overview.RestoreVolume: m.restoreVolume,
		overview.AddBackupTarget: m.addBackupTarget, overview.RemoveBackupTarget: m.removeBackupTarget, overview.TestBackups: m.testBackups,
		overview.DeleteBackup: m.deleteBackup,
		overview.AddShare:     m.putShare, overview.ChangeShare: m.putShare, overview.RemoveShare: m.removeShare,
		overview.AddShareUser: m.setSharePassword, overview.SetSharePassword: m.setSharePassword, overview.RemoveShareUser: m.removeShareUser,
		overview.SetShareGroup: m.changeShareGroup, overview.RemoveShareGroup: m.changeShareGroup, overview.PrepareShare: m.prepareShare,
		overview.PlanFormat: m.checkFormat, overview.CreateBucket: m.createBucket, overview.DeleteBucket: m.deleteBucket,
		overview.AddBucketUser: m.addBucketUser, overview.RotateBucketKey: m.rotateBucketKey, overview.RevokeBucketKey: m.revokeBucketKey,
		overview.RemoveBucketUser: m.removeBucketUser,
		overview.AddTarget:        m.addNotifyTarget, overview.RemoveTarget: m.removeNotifyTarget,
		overview.CancelInvitation: m.cancelInvitation, overview.StartMaintenance: m.maintain, overview.EndMaintenance: m.maintain,
	}[a.Verb]
	if other == nil {
		return task{}, uibackend.ErrNoTask
	}
	return other(ctx, a)
}

func (m Machine) command() string { return strings.TrimSpace(datadir.Command(m.Dir)) }

func (m Machine) supervisor() *http.Client { return unixhttp.NewClient(localapi.Socket(m.Dir)) }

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
