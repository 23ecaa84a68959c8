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

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/health"
	cephcluster "github.com/holdfast-storage/holdfast/pkg/internal/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/shell"
	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// setDaemonStatus writes an observation's counts, and the resulting readiness, to a cluster's status. The skipped parameter lists the nodes
// without an agent, and approval is the message that requests approval of disks.
func setDaemonStatus(
	status *v1alpha1.CephClusterStatus, cluster *v1alpha1.CephCluster, monitors int, seen observation, skipped []v1alpha1.DiskLeft,
	approval string,
) {
	if !seen.attempted() && status.Mons != "" { // the operator has restarted, which does not affect the cluster
		return
	}
	quorum := len(seen.Status.Quorum)
	status.Mons = fmt.Sprintf("%d/%d", quorum, monitors)
	if !seen.At.IsZero() { // otherwise keep the previous figures
		status.OSDs, status.Ceph = fmt.Sprintf("%d/%d", seen.UpOSDs(), seen.totalOSDs()), seen.Versions
		status.DisksLeft, status.Usable, status.Used = slices.Concat(markAwaitingApproval(cluster.Spec.Storage, seen.Agents), skipped), "", ""
		if seen.Usable > 0 {
			status.Usable, status.Used = seen.Usable.String(), seen.Used.String()
		}
	}
	var r readiness
	switch {
	case !seen.attempted():
		r = readiness{v1alpha1.ReasonMonitorsStarting, "the monitors are starting"}
	case seen.Err != nil:
		r = readiness{v1alpha1.ReasonMonitorsUnreachable, seen.Err.Error()}
		if status.Usable != "" { // the cluster has worked before
			r.message += fmt.Sprintf(". If the stores of most monitors are permanently lost, run this to see what can be restored: kubectl -n %s "+
				"annotate --overwrite cephclusters.holdfast.io %s %s=%s",
				shell.Quote(cluster.Namespace), shell.Quote(cluster.Name), v1alpha1.Restore, v1alpha1.RestoreMonitors)
		}
	case quorum < monitors:
		r = readiness{v1alpha1.ReasonMonitorsOutOfQuorum, fmt.Sprintf("%d of %d monitors are in the quorum", quorum, monitors)}
	case monitors < cluster.Spec.Mon.Count:
		r = readiness{
			v1alpha1.ReasonMonitorsMissing, fmt.Sprintf("%d monitors are requested, but there are %d", cluster.Spec.Mon.Count, monitors),
		}
	case seen.UpOSDs() < seen.totalOSDs():
		r = readiness{v1alpha1.ReasonOSDsDown, fmt.Sprintf("%d of %d OSDs are up", seen.UpOSDs(), seen.totalOSDs())}
	case !seen.Status.MgrMap.Available:
		r = readiness{v1alpha1.ReasonManagerDown, "no manager is active"}
	case seen.totalOSDs() == 0:
		r = whyNoOSDs(cluster, status.DisksLeft, approval)
	}
	setReady(&status.Conditions, cluster.Generation, r)
}

func whyNoOSDs(cluster *v1alpha1.CephCluster, left []v1alpha1.DiskLeft, approval string) readiness {
	const none = "there are no OSDs"
	storage := cluster.Spec.Storage
	switch {
	case approval != "":
		return readiness{v1alpha1.ReasonDisksAwaitApproval, none + ": " + approval}
	case storage.Match+storage.DeviceFilter+storage.DevicePathFilter == "" && !storage.UseAllDevices &&
		len(storage.Devices)+len(storage.Nodes) == 0:
		return readiness{
			v1alpha1.ReasonNoDisksSelected, none + ": spec.storage selects no disks: select some with spec.storage.match, such as size=100GB..",
		}
	case len(left) == 0:
		return readiness{v1alpha1.ReasonOSDsPending, none + " yet"}
	}
	text := fmt.Sprintf("%s: %s on %s: %s", none, left[0].Disk, left[0].Node, left[0].Why)
	if len(left) > 1 {
		text += fmt.Sprintf("; and %d more disks: see `kubectl -n %s describe cephclusters.holdfast.io %s`",
			len(left)-1, shell.Quote(cluster.Namespace), shell.Quote(cluster.Name))
	}
	return readiness{v1alpha1.ReasonNoUsableDisks, text}
}

// lastOwnChecks returns the checks of certificates, backups and notifications that the last reconcile found.
func (c *clusterReconciler) lastOwnChecks(cluster string) []localapi.Check {
	stored, _ := c.ownChecks.Load(cluster)
	checks, _ := stored.([]localapi.Check)
	return checks
}

// withDeadNode sets an observation's DeadNode.
func (c *clusterReconciler) withDeadNode(ctx context.Context, seen observation) observation {
	nodes, _ := c.listMembers(ctx, nil) // without them, the advice is only less specific
	for _, osd := range seen.OSDMap.OSDs {
		if osd.Up == 1 || osd.In == 0 {
			continue
		}
		if i := slices.IndexFunc(nodes, func(m fleet.Member) bool { return m.Name == seen.Nodes[osd.ID] && !m.Ready }); i >= 0 {
			seen.DeadNode = nodes[i]
			break
		}
	}
	return seen
}

// healthReport evaluates an observation and the operator's own checks, for the status and for the web page.
func healthReport(cluster *v1alpha1.CephCluster, seen observation, own ...localapi.Check) cephcluster.Report {
	return cephcluster.Evidence{
		Snapshot: seen.Snapshot, Err: errors.Unwrap(seen.Err), Probe: seen.Probe, Effects: own,
		Action: func(code codes.Code) string { return nextStep(cluster, seen, code) },
	}.Report()
}

// setHealthStatus puts the verdict and the health checks into a cluster's status. A cluster whose health is HEALTH_ERR or unknown is not
// Ready.
func setHealthStatus(status *v1alpha1.CephClusterStatus, cluster *v1alpha1.CephCluster, seen observation, own ...localapi.Check) {
	report := healthReport(cluster, seen, own...)
	v := report.Verdict
	status.Health, status.Checks = string(report.Health), nil
	status.Verdict = &v1alpha1.Verdict{Data: v.Data, Writes: v.Writes, Spare: v.Spare, Next: v.Next}
	for _, f := range v.Findings {
		status.Verdict.Findings = append(status.Verdict.Findings, v1alpha1.Finding{Key: string(f.Key), Text: f.Text})
	}
	for _, c := range report.Checks {
		status.Checks = append(status.Checks, v1alpha1.StatusCheck(c))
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
			setReady(&status.Conditions, cluster.Generation, readiness{healthy.Reason, describeProblem(raised[0])})
		}
	}
	healthy.ObservedGeneration = cluster.Generation
	meta.SetStatusCondition(&status.Conditions, healthy)
}

func moreSevereFirst(a, b string) int {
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

// nextStep returns the suggested action for the health codes that need Kubernetes-specific steps.
func nextStep(cluster *v1alpha1.CephCluster, seen observation, code codes.Code) string {
	kubectl := "kubectl -n " + shell.Quote(cluster.Namespace)
	listPods := func(kind daemon.Kind) string {
		return fmt.Sprintf("find the pods that are not ready: `%s get pods -o wide -l %s=%s`. A dead node's pods may still look ready: see "+
			"`kubectl get nodes`", kubectl, pods.LabelKind, shell.Quote(string(kind)))
	}
	daemonDown := slices.Contains([]codes.Code{codes.MonDown, codes.MgrDown, codes.MDSDown, codes.OSDDown, codes.DataDegraded}, code)
	if daemonDown && seen.DeadNode.Name != "" {
		return deadNodeStep(seen.DeadNode)
	}
	switch code {
	case codes.MonUnreachable, codes.MonDown:
		return listPods(daemon.Mon)
	case codes.MgrDown:
		return listPods(daemon.Mgr)
	case codes.MDSDown:
		return listPods(daemon.MDS)
	case codes.OSDDown:
		for _, osd := range seen.OSDMap.OSDs {
			if node := seen.Nodes[osd.ID]; osd.Up == 0 && osd.In == 1 && node != "" {
				deployment := pods.Cluster{Name: cluster.Name}.ObjectName(daemon.OSDRef(osd.ID))
				return fmt.Sprintf("check node %s and the disk of osd.%d; to see the OSD's log, run `%s logs deploy/%s`",
					node, osd.ID, kubectl, shell.Quote(deployment))
			}
		}
		return listPods(daemon.OSD)
	case codes.DataDegraded:
		return "Ceph restores the missing copies when the OSD returns or is marked out; no action is needed while the degraded counts are " +
			"decreasing"
	case codes.PoolFull:
		return "delete unneeded claims or snapshots, or add disks; for details, see `holdfast explain " + string(codes.PoolFull) + "`"
	default:
		return ""
	}
}

func deadNodeStep(node fleet.Member) string {
	step := "node " + node.Name + " is not ready: bring it back"
	if node.Taken {
		return step
	}
	return fmt.Sprintf("%s. If it is powered off and its pods must move, run `kubectl taint nodes %s %s`, and remove the taint "+
		"when it is back", step, shell.Quote(node.Name), shell.Quote(corev1.TaintNodeOutOfService+"=nodeshutdown:NoExecute"))
}
