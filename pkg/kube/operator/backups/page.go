package backups

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// ForPage lists the protected claims of all namespaces for the web page.
func (c *Controller) ForPage(ctx context.Context) ([]statusapi.Protected, error) {
	if c == nil {
		return nil, nil
	}
	if why := c.whyOff.Load(); why != nil {
		return nil, fault.New(fault.Unavailable, "%s", *why)
	}
	list, err := c.protections(ctx)
	return rowsOf(list), err
}

// rowsOf uses the name of the VolumeProtection as the target. Like checksOf, it omits the texts of errors.
// A suspended rule does not count as a schedule.
func rowsOf(list []v1alpha1.VolumeProtection) (rows []statusapi.Protected) {
	for _, p := range list {
		advice := func(failed bool) string {
			if !failed {
				return ""
			}
			return "to see the cause, run `kubectl " + shell.Join("-n", p.Namespace, "describe", "volumeprotection", p.Name) + "`"
		}
		if p.Spec.Suspend {
			p.Spec.Snapshots, p.Spec.Backups = nil, nil
		}
		for _, claim := range p.Status.Claims {
			rows = append(rows, statusapi.Protected{
				Volume: p.Namespace + "/" + claim.Name, Type: claim.Type, Bucket: claim.Bucket, Target: p.Name,
				Snapshots: RuleOf(p.Spec.Snapshots).String(), Backups: RuleOf(p.Spec.Backups).String(),
				LastSnapshot: timeOf(claim.LastSnapshot), LastBackup: timeOf(claim.LastBackup), LastTest: timeOf(claim.LastTest),
				Late: claim.BackupLate, Emptied: claim.Wiped, Error: advice(claim.BackupFailure != nil || len(stalledProblem(&p)) > 0),
				SnapshotError: advice(claim.SnapshotError != ""), TestError: advice(p.Status.Repository.TestFailure != nil),
			})
		}
	}
	return rows
}

// MirrorsForPage returns nothing while the mirrors are unknown.
func (c *Controller) MirrorsForPage() []statusapi.Mirror {
	rows, _, _ := c.mirrorStatus() // the cluster's status has the warning
	return rows
}
