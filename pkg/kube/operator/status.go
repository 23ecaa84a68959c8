package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// setDaemonStatus writes an observation's counts, and the resulting readiness, to a cluster's status. The skipped parameter lists the nodes
// without an agent, and approval is the message that requests approval of disks.
func setDaemonStatus(
	status *v1alpha1.CephClusterStatus, cluster *v1alpha1.CephCluster, monitors int, seen observe.Observation, skipped []v1alpha1.DiskLeft,
	approval string,
) {
	if !seen.Attempted() && status.Mons != "" { // the operator has restarted, which does not affect the cluster
		return
	}
	quorum := len(seen.Status.Quorum)
	status.Mons = fmt.Sprintf("%d/%d", quorum, monitors)
	status.OSDs = withUnknownUp(status.OSDs)
	if !seen.At.IsZero() { // otherwise keep the previous figures
		status.OSDs, status.Ceph = fmt.Sprintf("%d/%d", seen.WorkingOSDs(), seen.TotalOSDs()), seen.Versions
		status.DisksLeft, status.Usable, status.Used = slices.Concat(markAwaitingApproval(cluster, seen.Agents), skipped), "", ""
		if seen.Usable > 0 {
			status.Usable, status.Used = seen.Usable.String(), seen.Used.String()
		}
	}
	var r conditions.Readiness
	switch {
	case !seen.Attempted():
		r = conditions.Readiness{Reason: v1alpha1.ReasonMonitorsStarting, Message: "the monitors are starting"}
	case seen.Err != nil:
		r = conditions.Readiness{Reason: v1alpha1.ReasonMonitorsUnreachable, Message: seen.Err.Error()}
		if status.Usable != "" { // the cluster has worked before
			r.Message += fmt.Sprintf(". If the stores of most monitors are permanently lost, run this to see what can be restored: kubectl -n %s "+
				"annotate --overwrite cephclusters.holdfast.io %s %s=%s",
				shell.Quote(cluster.Namespace), shell.Quote(cluster.Name), v1alpha1.Restore, v1alpha1.RestoreMonitors)
		}
	case quorum < monitors:
		r = conditions.Readiness{Reason: v1alpha1.ReasonMonitorsOutOfQuorum,
			Message: fmt.Sprintf("%d of %d monitors are in the quorum", quorum, monitors)}
	case monitors < cluster.Spec.Mon.Count:
		r = conditions.Readiness{Reason: v1alpha1.ReasonMonitorsMissing,
			Message: fmt.Sprintf("%d monitors are requested, but there are %d", cluster.Spec.Mon.Count, monitors)}
	case seen.WorkingOSDs() < seen.TotalOSDs():
		r = describeOSDs(seen)
	case !seen.Status.MgrMap.Available:
		r = conditions.Readiness{Reason: v1alpha1.ReasonManagerDown, Message: "no manager is active"}
	case seen.TotalOSDs() == 0:
		r = whyNoOSDs(cluster, status.DisksLeft, approval)
	}
	conditions.SetReady(&status.Conditions, cluster.Generation, r)
}

// awaitTestWrite keeps a cluster from becoming Ready before a test write has completed. A test that started while OSDs were down would
// otherwise take that back a moment later.
func awaitTestWrite(status *v1alpha1.CephClusterStatus, cluster *v1alpha1.CephCluster, seen observe.Observation) {
	isReady := func(s *v1alpha1.CephClusterStatus) bool {
		return meta.IsStatusConditionTrue(s.Conditions, v1alpha1.Ready)
	}
	if isReady(status) && !isReady(&cluster.Status) && seen.IsProbed() && seen.Probe != health.ProbeWritten {
		conditions.SetReady(&status.Conditions, cluster.Generation,
			conditions.Readiness{Reason: v1alpha1.ReasonWaits, Message: "a test write has not completed yet"})
	}
}

// withUnknownUp turns "3/3" into "?/3". Only the monitors know which OSDs are up.
func withUnknownUp(osds string) string {
	if _, total, _ := strings.Cut(osds, "/"); total != "" && total != "0" {
		return "?/" + total
	}
	return osds
}

func whyNoOSDs(cluster *v1alpha1.CephCluster, left []v1alpha1.DiskLeft, approval string) conditions.Readiness {
	const none = "there are no OSDs"
	storage := cluster.Spec.Storage
	switch {
	case approval != "":
		return conditions.Readiness{Reason: v1alpha1.ReasonDisksAwaitApproval, Message: none + ": " + approval}
	case slices.ContainsFunc(storage.DeviceSets, func(s v1alpha1.DeviceSet) bool { return s.Count > 0 }):
		return conditions.Readiness{Reason: v1alpha1.ReasonOSDsPending, Message: none + " yet"}
	case storage.Match+storage.DeviceFilter+storage.DevicePathFilter == "" && !storage.UseAllDevices &&
		len(storage.Devices)+len(storage.Nodes) == 0:
		return conditions.Readiness{Reason: v1alpha1.ReasonNoDisksSelected, Message: none +
			": spec.storage selects no disks: select some with spec.storage.match, such as size=100GB.."}
	case len(left) == 0:
		return conditions.Readiness{Reason: v1alpha1.ReasonOSDsPending, Message: none + " yet"}
	}
	text := fmt.Sprintf("%s: %s on %s: %s", none, left[0].Disk, left[0].Node, left[0].Why)
	if len(left) > 1 {
		text += fmt.Sprintf("; and %d more disks: see `kubectl -n %s describe cephclusters.holdfast.io %s`",
			len(left)-1, shell.Quote(cluster.Namespace), shell.Quote(cluster.Name))
	}
	return conditions.Readiness{Reason: v1alpha1.ReasonNoUsableDisks, Message: text}
}

// lastOwnChecks returns the checks of volumes, certificates, backups and notifications that the last reconcile found.
func (c *clusterReconciler) lastOwnChecks(cluster string) []health.Check {
	stored, _ := c.ownChecks.Load(cluster)
	checks, _ := stored.([]health.Check)
	return checks
}

// healthReport evaluates an observation and the operator's own checks, for the status, notifications and the web page.
func (c *clusterReconciler) healthReport(ctx context.Context, cluster *v1alpha1.CephCluster, seen observe.Observation) admin.Report {
	nodes, _ := observe.Members(ctx, c.Client, nil) // without them, the advice is only less specific
	seen.Jobs = c.waiting.jobsOf(client.ObjectKeyFromObject(cluster))
	seen.Stalls = c.failover.Findings().Stalls
	return evaluateHealth(cluster, seen, nodes, c.lastOwnChecks(cluster.Name)...)
}

func evaluateHealth(
	cluster *v1alpha1.CephCluster, seen observe.Observation, nodes []decide.Member, own ...health.Check,
) admin.Report {
	e := admin.Evidence{
		Snapshot: seen.Snapshot, Err: errors.Unwrap(seen.Err), Probe: seen.Probe, Stalls: seen.Stalls,
		Action: func(code codes.Code) string { return nextStep(cluster, seen, nodes, code) },
	}
	for _, check := range own {
		if check.Code == string(codes.MachineDown) {
			e.Causes = append(e.Causes, check)
		} else {
			e.Effects = append(e.Effects, check)
		}
	}
	return e.Report()
}

// setHealthStatus puts the verdict and the health checks into a cluster's status. A cluster whose health is HEALTH_ERR or unknown is not
// Ready.
func setHealthStatus(status *v1alpha1.CephClusterStatus, cluster *v1alpha1.CephCluster, report admin.Report) {
	v := report.Verdict
	status.Health, status.Checks = string(report.Health), nil
	status.Verdict = &v1alpha1.Verdict{Data: v.Data, Writes: v.Writes, Spare: v.Spare, Next: v.Next}
	for _, f := range v.Findings {
		status.Verdict.Findings = append(status.Verdict.Findings, v1alpha1.Finding{Key: string(f.Key), Text: f.Text})
	}
	for _, j := range v.Jobs {
		status.Verdict.Jobs = append(status.Verdict.Jobs, v1alpha1.Job{
			Plan: j.Plan, What: j.What, Phase: string(j.Phase), Stage: string(j.Stage), Done: int64(j.Done), Total: int64(j.Total),
			Rate: int64(j.Rate), Left: j.Left, Waits: j.Waits, Text: j.Text,
		})
	}
	for _, c := range report.Checks {
		status.Checks = append(status.Checks, v1alpha1.StatusCheck{
			Code: c.Code, Severity: string(c.Severity), Message: c.Message, Action: c.Action, Ceph: c.Ceph,
		})
	}
	slices.SortStableFunc(status.Checks, func(a, b v1alpha1.StatusCheck) int { return moreSevereFirst(a.Severity, b.Severity) })

	healthy := metav1.Condition{Type: v1alpha1.Healthy, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonHealthOK, Message: "none"}
	if raised := problems(status.Checks); len(raised) > 0 {
		healthy.Status, healthy.Reason, healthy.Message = metav1.ConditionFalse, reasonOfCode(raised[0].Code), ""
		for _, p := range raised {
			healthy.Message = strings.TrimPrefix(healthy.Message+","+problemName(p), ",")
		}
		if report.Health == health.Unknown {
			healthy.Status = metav1.ConditionUnknown
		}
		if report.Health != health.Warn && meta.IsStatusConditionTrue(status.Conditions, v1alpha1.Ready) {
			conditions.SetReady(&status.Conditions, cluster.Generation,
				conditions.Readiness{Reason: healthy.Reason, Message: describeProblem(raised[0])})
		}
	}
	healthy.ObservedGeneration = cluster.Generation
	meta.SetStatusCondition(&status.Conditions, healthy)
}

func moreSevereFirst[L ~string](a, b L) int {
	switch {
	case a == b:
		return 0
	case health.Worse(health.Level(a), health.Level(b)) == health.Level(a):
		return -1
	}
	return 1
}

// problems returns the checks that affect the health, with one check per name.
func problems(checks []v1alpha1.StatusCheck) (list []v1alpha1.StatusCheck) {
	for _, c := range checks {
		if c.Severity != string(health.Info) && !hasProblem(list, c) {
			list = append(list, c)
		}
	}
	return list
}

func hasProblem(list []v1alpha1.StatusCheck, c v1alpha1.StatusCheck) bool {
	return slices.ContainsFunc(list, func(other v1alpha1.StatusCheck) bool { return problemName(other) == problemName(c) })
}

// problemName returns the health code, or Ceph's name for a check that has no code of its own.
func problemName(c v1alpha1.StatusCheck) string {
	if c.Code == string(codes.CephOther) {
		return cmp.Or(c.Ceph, c.Code)
	}
	return c.Code
}

func describeProblem(c v1alpha1.StatusCheck) string {
	text := problemName(c) + ": " + c.Message
	if c.Action != "" {
		text += ". Next step: " + c.Action
	}
	return text
}

// reasonOfCode writes a health code in CamelCase: HF-OSD-DOWN becomes OSDDown.
func reasonOfCode(code string) (reason string) {
	for word := range strings.SplitSeq(strings.TrimPrefix(code, "HF-"), "-") {
		if word != "" && word != "OSD" && word != "MDS" {
			word = word[:1] + strings.ToLower(word[1:])
		}
		reason += word
	}
	return reason
}

// healthChanges reports each problem that appeared or cleared. While the health is unknown, no problem counts as cleared.
func healthChanges(before, after *v1alpha1.CephClusterStatus) (changes []workloads.Event) {
	was, is := problems(before.Checks), problems(after.Checks)
	for _, p := range is {
		if !hasProblem(was, p) {
			changes = append(changes, workloads.Event{Type: corev1.EventTypeWarning, Reason: reasonOfCode(p.Code), Text: describeProblem(p)})
		}
	}
	if meta.IsStatusConditionPresentAndEqual(after.Conditions, v1alpha1.Healthy, metav1.ConditionUnknown) {
		return changes
	}
	for _, p := range was {
		if !hasProblem(is, p) {
			changes = append(changes, workloads.Event{Type: corev1.EventTypeNormal, Reason: "ProblemCleared", Text: problemName(p) + " has cleared"})
		}
	}
	return changes
}

// statusChecks returns the checks that a cluster's status gets for an observation.
func (c *clusterReconciler) statusChecks(
	ctx context.Context, cluster *v1alpha1.CephCluster, seen observe.Observation,
) []health.Check {
	checks := c.healthReport(ctx, cluster, seen).Checks
	slices.SortStableFunc(checks, func(a, b health.Check) int { return moreSevereFirst(a.Severity, b.Severity) })
	return checks
}

// setRescueStatus reports the progress of a rescue, which err describes.
func setRescueStatus(status *v1alpha1.CephClusterStatus, cluster *v1alpha1.CephCluster, err error) {
	status.Task, status.Mons, status.OSDs = "the monitors are being restored", "", withUnknownUp(status.OSDs)
	waits := status.Task
	if err != nil {
		waits = err.Error()
	}
	conditions.SetReady(&status.Conditions, cluster.Generation, conditions.Readiness{Reason: v1alpha1.ReasonMonitorsRestoring, Message: waits})
}

// describeOSDs returns the readiness of a cluster whose OSDs are not all up.
func describeOSDs(seen observe.Observation) conditions.Readiness {
	r := conditions.Readiness{Reason: v1alpha1.ReasonOSDsDown,
		Message: fmt.Sprintf("%d of %d OSDs are up", seen.WorkingOSDs(), seen.TotalOSDs())}
	if n := seen.TotalOSDs() - seen.StartedOSDs(); n > 0 {
		r.Message += fmt.Sprintf(", and %d never started", n)
	}
	return r
}
