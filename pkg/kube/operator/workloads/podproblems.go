package workloads

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// PodProblem is Kubernetes' reason why a pod is not created, scheduled, pulled or started.
type PodProblem struct {
	Object string // "pod NAME", or the workload whose pod is missing
	daemon string // the label pods.LabelDaemon; "" for the CSI services
	Reason string
}

// PodProblems caches the last search. Pods and Events are not watched, so each search costs requests to the API server.
type PodProblems struct {
	client.Reader
	Namespace string
	Log       *slog.Logger

	mu   sync.Mutex
	at   time.Time
	list []PodProblem
	// affected has the names of the workloads that lack a pod, and of the objects that have a problem. changedAt is when this set of
	// names last changed.
	affected  []string
	changedAt time.Time
}

const (
	podSearchInterval = 4 * time.Second  // the search interval while problems are new; later ResyncInterval applies
	podSettleTime     = 2 * time.Minute  // how long problems count as new
	mountGracePeriod  = 30 * time.Second // kubelet reports failed mounts while a new pod's Secrets arrive
)

// partOfHoldfast selects all of Holdfast's workloads and pods.
var partOfHoldfast = client.MatchingLabels{"app.kubernetes.io/part-of": "holdfast"}

// Find returns the problems of Holdfast's pods, and reports whether a problem may appear or disappear soon. If the search fails,
// it returns the last known problems along with the error.
func (p *PodProblems) Find(ctx context.Context) (list []PodProblem, unsettled bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	affected, err := p.incompleteWorkloads(ctx)
	if err != nil {
		return p.list, true, err
	}
	for _, problem := range p.list {
		affected = append(affected, problem.Object)
	}
	slices.Sort(affected)
	if !slices.Equal(affected, p.affected) {
		p.affected, p.changedAt = affected, time.Now()
	}
	unsettled = len(affected) > 0 && time.Since(p.changedAt) < podSettleTime
	if age := time.Since(p.at); age < podSearchInterval || !unsettled && age < observe.ResyncInterval {
		return p.list, unsettled, nil
	}
	if list, err = p.searchPodProblems(ctx); err != nil {
		return p.list, true, err
	}
	unsettled = unsettled || len(list) != len(p.list)
	p.at, p.list = time.Now(), list
	return list, unsettled, nil
}

// incompleteWorkloads lists the cached workloads that lack an available pod.
func (p *PodProblems) incompleteWorkloads(ctx context.Context) (names []string, err error) {
	var deployments appsv1.DeploymentList
	var daemonSets appsv1.DaemonSetList
	if err := cmp.Or(p.List(ctx, &deployments, partOfHoldfast), p.List(ctx, &daemonSets, partOfHoldfast)); err != nil {
		return nil, fmt.Errorf("list the daemons: %w", err)
	}
	for _, d := range deployments.Items {
		if d.Status.UnavailableReplicas > 0 {
			names = append(names, d.Name)
		}
	}
	for _, d := range daemonSets.Items {
		if d.Status.NumberUnavailable > 0 {
			names = append(names, d.Name)
		}
	}
	return names, nil
}

func (p *PodProblems) searchPodProblems(ctx context.Context) (list []PodProblem, err error) {
	var deployments appsv1.DeploymentList
	var daemonSets appsv1.DaemonSetList
	var running corev1.PodList
	if err := cmp.Or(listUncached(ctx, p.Reader, p.Namespace, "Deployment", &deployments),
		listUncached(ctx, p.Reader, p.Namespace, "DaemonSet", &daemonSets),
		p.List(ctx, &running, client.InNamespace(p.Namespace), partOfHoldfast)); err != nil {
		return nil, fmt.Errorf("list the workloads and their pods: %w", err)
	}
	warnings := sync.OnceValue(func() []corev1.Event { return p.warningEvents(ctx) })
	add := func(kind string, object client.Object, reason string) {
		if reason != "" && object.GetDeletionTimestamp().IsZero() {
			list = append(list, PodProblem{kind + " " + object.GetName(), object.GetLabels()[pods.LabelDaemon], reason})
		}
	}
	for i := range deployments.Items {
		add("deployment", &deployments.Items[i], whyNoReplica(&deployments.Items[i]))
	}
	for i := range daemonSets.Items {
		// A DaemonSet has no condition for pods that cannot be created.
		if d := &daemonSets.Items[i]; d.Status.CurrentNumberScheduled < d.Status.DesiredNumberScheduled {
			add("daemonset", d, lastWarning(warnings(), d))
		}
	}
	for i := range running.Items {
		add("pod", &running.Items[i], whyPodDoesNotRun(&running.Items[i], warnings))
	}
	slices.SortFunc(list, func(a, b PodProblem) int { return strings.Compare(a.Object, b.Object) })
	return list, nil
}

func whyNoReplica(d *appsv1.Deployment) string {
	for _, condition := range d.Status.Conditions {
		if condition.Type == appsv1.DeploymentReplicaFailure && condition.Status == corev1.ConditionTrue {
			return condition.Reason + ": " + condition.Message
		}
	}
	return ""
}

func whyPodDoesNotRun(pod *corev1.Pod, warnings func() []corev1.Event) string {
	if pod.Status.Phase != corev1.PodPending && pod.Status.Phase != corev1.PodRunning { // an evicted pod has already been replaced
		return ""
	}
	for _, condition := range pod.Status.Conditions {
		if condition.Type == corev1.PodScheduled && condition.Status == corev1.ConditionFalse {
			reason, _, _ := strings.Cut(condition.Message, " preemption: ")
			return condition.Reason + ": " + reason
		}
	}
	for _, status := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		waiting, last := status.State.Waiting, cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
		switch {
		case status.State.Running != nil, status.State.Terminated != nil && last.ExitCode == 0:
		case last != nil && status.RestartCount > 0 && (waiting == nil || waiting.Reason == "CrashLoopBackOff"):
			message := strings.TrimSpace(last.Message)
			return fmt.Sprintf("CrashLoopBackOff: container %s exited with code %d (%s)", status.Name, last.ExitCode,
				cmp.Or(message[strings.LastIndexByte(message, '\n')+1:], last.Reason))
		case waiting != nil && waiting.Reason != "ContainerCreating" && waiting.Reason != "PodInitializing":
			return waiting.Reason + ": " + waiting.Message
		}
	}
	if pod.Status.Phase == corev1.PodPending && time.Since(pod.CreationTimestamp.Time) > mountGracePeriod {
		return lastWarning(warnings(), pod) // only Events report failed mounts and a failed pod network
	}
	return ""
}

// warningEvents returns the warnings in the operator's namespace, or none if they cannot be read.
func (p *PodProblems) warningEvents(ctx context.Context) []corev1.Event {
	var list corev1.EventList
	if err := p.List(ctx, &list, client.InNamespace(p.Namespace), client.MatchingFields{"type": corev1.EventTypeWarning}); err != nil {
		p.Log.Warn("cannot list Events", "error", err)
	}
	return list.Items
}

// unrelatedWarnings are reasons of Events that do not explain why a pod is stuck. The scheduler's Events may be outdated.
var unrelatedWarnings = []string{"FailedScheduling", "MissingClusterDNS", "DNSConfigForming"}

// lastWarning returns the latest warning that explains why an object is stuck, or "".
func lastWarning(events []corev1.Event, object client.Object) (text string) {
	var at time.Time
	for _, e := range events {
		if e.InvolvedObject.UID == object.GetUID() && !slices.Contains(unrelatedWarnings, e.Reason) && !e.LastTimestamp.Time.Before(at) {
			at, text = e.LastTimestamp.Time, e.Reason+": "+e.Message
		}
	}
	return text
}

// PodProblemsIntro starts the part of a message that describes pods.
const PodProblemsIntro = "Kubernetes reports for "

// DescribePodProblems describes the first problem and counts the others. It returns "" if there is none.
func DescribePodProblems(list []PodProblem) string {
	if len(list) == 0 {
		return ""
	}
	text := fmt.Sprintf("%s%s: %.400s", PodProblemsIntro, list[0].Object, list[0].Reason)
	if len(list) > 1 {
		text += " (and " + plural.Count(len(list)-1, "more problem") + ", such as " + list[1].Object + ")"
	}
	return text
}

// Explain describes the problems of the pods whose daemon name starts with prefix. The result is meant to be appended to a message.
func (p *PodProblems) Explain(ctx context.Context, prefix string) string {
	list, _, _ := p.Find(ctx) // the cluster's reconcile logs an error
	list = slices.DeleteFunc(slices.Clone(list), func(p PodProblem) bool { return !strings.HasPrefix(p.daemon, prefix) })
	if len(list) == 0 {
		return ""
	}
	return "; " + DescribePodProblems(list)
}

// ShowPodProblems writes the problems to the Ready condition, replacing any problems shown earlier. A cluster that works without the
// affected pods stays Ready.
func ShowPodProblems(all *[]metav1.Condition, list []PodProblem) {
	ready := meta.FindStatusCondition(*all, v1alpha1.Ready)
	if ready == nil {
		return
	}
	text := DescribePodProblems(list)
	switch {
	case ready.Status != metav1.ConditionTrue:
		own, _, _ := strings.Cut(ready.Message, "; "+PodProblemsIntro)
		ready.Message = conditions.JoinTasks(own, text)
	case text != "":
		ready.Reason, ready.Message = v1alpha1.ReasonPodsNotRunning, text
	case ready.Reason == v1alpha1.ReasonPodsNotRunning:
		conditions.SetReady(all, ready.ObservedGeneration, conditions.Readiness{})
	}
}
