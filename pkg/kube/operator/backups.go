package operator

import (
	"context"
	"log/slog"
	"time"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	runnables "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/backups"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// BackupJobCommand is the first argument of the operator's program in the Jobs of VolumeProtections and VolumeRestores.
const BackupJobCommand = backups.JobCommand

// RunBackupJob does the work of such a Job. request is the program's second argument.
func RunBackupJob(ctx context.Context, request string, log *slog.Logger) error {
	return backupjob.Main(ctx, request, log)
}

// setUpBackups adds the controllers of VolumeProtections and VolumeRestores. They need no CephCluster.
func setUpBackups(manager ctrl.Manager, api client.Client, c Config, copies backups.Mirrors) (*backups.Controller, error) {
	backups := &backups.Controller{
		Client: api, Image: c.Image, CephNamespace: c.Namespace, Log: c.Log, Now: time.Now, Mirrors: copies,
		Ceph: backups.CephAccess{Client: api, Namespace: c.Namespace, Dialer: c.Dialer},
		Emit: func(ctx context.Context, regarding corev1.ObjectReference, eventType, reason, text string) {
			event := workloads.NewEvent(regarding.Namespace, regarding, "Reconcile", workloads.Event{Type: eventType, Reason: reason, Text: text},
				time.Now())
			if err := api.Create(ctx, event); err != nil {
				c.Log.Error("cannot create an Event", "kind", regarding.Kind, "name", regarding.Name, "reason", reason, logging.KeyError, err)
			}
		},
	}
	return backups, manager.Add(runnables.RunnableFunc(func(ctx context.Context) error { return backups.Run(ctx, manager) }))
}
