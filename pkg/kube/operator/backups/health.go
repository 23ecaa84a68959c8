package backups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

//holdfast:checks kubernetes

// problem is one reason why a claim is less protected than its VolumeProtection specifies.
type problem struct {
	code            codes.Code
	reason, message string
	claim           string // "" if the problem concerns all claims
}

func describeLate(c v1alpha1.ProtectedClaim) string {
	if c.LastBackup == nil {
		return "the first backup is overdue"
	}
	return "the backup is overdue; the last good one is from " + c.LastBackup.UTC().Format(time.RFC3339)
}

// problemsOf returns the problems in a status, the most urgent first.
func problemsOf(p *v1alpha1.VolumeProtection) []problem {
	var failed, late, snapshots, mirrors []problem
	for _, c := range p.Status.Claims {
		if m := c.Mirror; m != nil && m.Reason != "" && p.Spec.Mirror != nil { // Mirrors has the checks of those that have started
			cannotStart := m.Role == "" && m.Reason == v1alpha1.ReasonMirrorFailed
			mirrors = append(mirrors, problem{map[bool]codes.Code{true: codes.MirrorFailed}[cannotStart], m.Reason, m.Message, c.Name})
		}
		if c.BackupFailure != nil {
			failed = append(failed, problem{codes.BackupFailed, v1alpha1.ReasonBackupFailed, c.BackupFailure.Message, c.Name})
		}
		if c.BackupLate {
			message := describeLate(c)
			if r := p.Status.Run; r != nil {
				message += "; the current run waits for " + r.Waits
			}
			late = append(late, problem{codes.BackupLate, v1alpha1.ReasonBackupLate, message, c.Name})
		}
		if c.SnapshotError != "" {
			snapshots = append(snapshots, problem{codes.SnapshotFailed, v1alpha1.ReasonSnapshotFailed, c.SnapshotError, c.Name})
		}
	}
	if f := p.Status.Repository.TestFailure; f != nil {
		failed = append(failed, problem{codes.BackupTestFailed, v1alpha1.ReasonBackupTestFailed, f.Message, ""})
	}
	return slices.Concat(failed, late, snapshots, mirrors)
}

// noticesOf returns the problems that leave the object ready, because its backups work.
func noticesOf(p *v1alpha1.VolumeProtection) (list []problem) {
	for _, c := range p.Status.Claims {
		if c.Wiped {
			list = append(list, problem{code: codes.BackupEmpty, claim: c.Name})
		}
	}
	if p.Status.Repository.Local {
		list = append(list, problem{code: codes.BackupLocal})
	}
	return list
}

// runRetryLimit is the age of a run up to which a failed step is retried without a health code.
const runRetryLimit = time.Hour

// stalledProblem returns a problem if the reconcile cannot even attempt snapshots.
func stalledProblem(p *v1alpha1.VolumeProtection) []problem {
	ready := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.Ready)
	stalled := ready != nil && (ready.Reason == v1alpha1.ReasonSnapshotsUnavailable || ready.Reason == v1alpha1.ReasonInvalidSpec ||
		ready.Reason == v1alpha1.ReasonReconcileFailed && (p.Status.Run == nil || time.Since(p.Status.Run.Started.Time) > runRetryLimit))
	switch {
	case !stalled || p.Spec.Suspend:
		return nil
	case p.Spec.Backups != nil:
		return []problem{{code: codes.BackupFailed}}
	case p.Spec.Snapshots == nil && p.Spec.Mirror != nil:
		return []problem{{code: codes.MirrorFailed}}
	}
	return []problem{{code: codes.SnapshotFailed}}
}

func checkMessages() map[codes.Code]string {
	return map[codes.Code]string{
		codes.BackupFailed: "the last backup failed", codes.BackupLate: "the backup is overdue",
		codes.BackupTestFailed: "the test of the backups failed", codes.SnapshotFailed: "a scheduled snapshot failed",
		codes.BackupEmpty:  "the last backup found a volume empty that had files before",
		codes.BackupLocal:  "the backups are stored in this cluster, and would be lost with it",
		codes.MirrorFailed: "the mirror cannot start",
	}
}

// maxNamed limits the claims that a health check names.
const maxNamed = 5

// checksOf returns one health check for each code. The checks contain only names, because tenants control the texts of the errors.
func checksOf(list []v1alpha1.VolumeProtection) (checks []health.Check) {
	subjects, first := map[codes.Code][]string{}, map[codes.Code]*v1alpha1.VolumeProtection{}
	for _, p := range list {
		for _, found := range slices.Concat(problemsOf(&p), stalledProblem(&p), noticesOf(&p)) {
			subject := "claim " + p.Namespace + "/" + found.claim
			if found.claim == "" {
				subject = "VolumeProtection " + p.Namespace + "/" + p.Name
			}
			subjects[found.code], first[found.code] = append(subjects[found.code], subject), cmp.Or(first[found.code], &p)
		}
	}
	delete(subjects, "")
	for _, code := range slices.Sorted(maps.Keys(subjects)) {
		names := subjects[code]
		message := checkMessages()[code] + ": " + strings.Join(names[:min(len(names), maxNamed)], ", ")
		if len(names) > maxNamed {
			message += fmt.Sprintf(", and %d more", len(names)-maxNamed)
		}
		severity := health.Warn
		if code == codes.BackupLocal {
			severity = health.Info
		}
		checks = append(checks, health.Check{
			Code: string(code), Severity: severity, Message: message, Subjects: names,
			Action: fmt.Sprintf("to see the cause, run `kubectl -n %s describe volumeprotection %s`",
				shell.Quote(first[code].Namespace), shell.Quote(first[code].Name)),
		})
	}
	return checks
}

// protections returns all VolumeProtections. Until the cache is ready it queries the API server, so that a new leader does not report the
// problems as cleared.
func (c *Controller) protections(ctx context.Context) ([]v1alpha1.VolumeProtection, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	list := untypedList("VolumeProtection")
	if watched := c.watched.Load(); watched == nil || (*watched).List(ctx, list) != nil {
		if err := c.Client.List(ctx, list); err != nil {
			return nil, fmt.Errorf("list the VolumeProtections: %w", err)
		}
	}
	all := make([]v1alpha1.VolumeProtection, len(list.Items))
	for i, item := range list.Items {
		if p := &all[i]; runtime.DefaultUnstructuredConverter.FromUnstructured(item.Object, p) != nil { // it cannot be reconciled either
			*p = v1alpha1.VolumeProtection{}
			p.Namespace, p.Name, p.Spec.Backups = item.GetNamespace(), item.GetName(), &v1alpha1.RetentionRule{}
			setCondition(&p.Status.Conditions, 0, v1alpha1.Ready, false, v1alpha1.ReasonInvalidSpec, "")
		}
	}
	slices.SortFunc(all, func(a, b v1alpha1.VolumeProtection) int {
		return cmp.Or(strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name))
	})
	return all, nil
}

// Checks returns the health checks of the snapshots and backups in all namespaces. A nil Controller has none.
func (c *Controller) Checks(ctx context.Context) ([]health.Check, error) {
	all, err := c.checks(ctx)
	return slices.DeleteFunc(all, isOfMirror), err
}

func (c *Controller) checks(ctx context.Context) ([]health.Check, error) {
	if c == nil || c.whyOff.Load() != nil {
		return nil, nil
	}
	list, err := c.protections(ctx)
	if err != nil {
		return nil, err
	}
	return checksOf(list), nil
}

func (c *Controller) mirrorStatus() ([]statusapi.Mirror, []health.Check, error) {
	if c == nil || c.Mirrors == nil {
		return nil, nil, nil
	}
	return c.Mirrors.Status()
}

// joinChecks keeps the first check of each code.
func joinChecks(first, second []health.Check) []health.Check {
	return append(first, slices.DeleteFunc(second, func(c health.Check) bool {
		return slices.ContainsFunc(first, func(other health.Check) bool { return other.Code == c.Code })
	})...)
}

// Codes returns the health codes that Checks can report.
func Codes() []codes.Code {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(checkMessages())), func(c codes.Code) bool { return c == codes.MirrorFailed })
}

// Metrics returns the metrics of each claim's backups, and the health checks from which the alerts are computed, including those of
// the caller. It returns none in a standby operator.
func (c *Controller) Metrics(ctx context.Context, others ...health.Check) (metrics.Families, error) {
	if c.watched.Load() == nil {
		return metrics.Families{}, nil
	}
	list, err := c.protections(ctx)
	if err != nil {
		return nil, err
	}
	mirrors, ofMirrors, _ := c.mirrorStatus() // a new leader has no series of mirrors until it knows them
	return metricsOf(ctx, list, mirrors, append(ofMirrors, others...)...)
}

// metricsOf uses the name of the VolumeProtection as the label target.
func metricsOf(
	ctx context.Context, list []v1alpha1.VolumeProtection, mirrors []statusapi.Mirror, others ...health.Check,
) (metrics.Families, error) {
	page, err := metrics.Own(func(_ context.Context, v metrics.Values) {
		metrics.Cluster{Checks: joinChecks(others, checksOf(list))}.Tell(v)
		for _, m := range mirrors {
			metrics.TellMirror(v, m)
		}
		for _, p := range list {
			for _, claim := range p.Status.Claims {
				if p.Spec.Repository != nil {
					metrics.Backup{
						Volume: p.Namespace + "/" + claim.Name, Type: claim.Type, Target: p.Name, LastSuccess: timeOf(claim.LastBackup),
						LastTest: timeOf(claim.LastTest), Late: claim.BackupLate, Failed: claim.BackupFailure != nil,
					}.Tell(v)
				}
			}
		}
	})(ctx)
	for name := range page { // the coordinators export the cluster's other metrics
		if strings.HasPrefix(name, "holdfast_cluster_") && name != "holdfast_cluster_check" {
			delete(page, name)
		}
	}
	return page, err
}
