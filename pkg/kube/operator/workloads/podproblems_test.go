package workloads_test

import (
	"log/slog"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

func TestTheStatusGivesKubernetesReasonForAPod(t *testing.T) {
	own := metav1.ObjectMeta{
		Namespace: name.Namespace, Name: "x", UID: "x",
		Labels: map[string]string{"app.kubernetes.io/part-of": "holdfast", pods.LabelDaemon: "mds.files-a"},
	}
	warning := func(reason, message string) *corev1.Event {
		return &corev1.Event{
			ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: "e"}, InvolvedObject: corev1.ObjectReference{UID: "x"},
			Type: corev1.EventTypeWarning, Reason: reason, Message: message,
		}
	}
	pod := func(phase corev1.PodPhase, state, last corev1.ContainerState) *corev1.Pod {
		status := corev1.ContainerStatus{Name: "mds", State: state, LastTerminationState: last}
		if last.Terminated != nil {
			status.RestartCount = 1
		}
		return &corev1.Pod{ObjectMeta: own, Status: corev1.PodStatus{Phase: phase, ContainerStatuses: []corev1.ContainerStatus{status}}}
	}
	waiting := func(reason, message string) corev1.ContainerState {
		return corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}
	}
	var none corev1.ContainerState
	killed := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled"}}
	for want, objects := range map[string][]client.Object{
		"deployment x: FailedCreate: failed quota": {&appsv1.Deployment{ObjectMeta: own, Status: appsv1.DeploymentStatus{
			Conditions: []appsv1.DeploymentCondition{
				{Type: appsv1.DeploymentReplicaFailure, Status: corev1.ConditionTrue, Reason: "FailedCreate", Message: "failed quota"},
			},
		}}},
		"daemonset x: FailedCreate: violates PodSecurity": {
			&appsv1.DaemonSet{ObjectMeta: own, Status: appsv1.DaemonSetStatus{DesiredNumberScheduled: 1}},
			warning("FailedCreate", "violates PodSecurity"),
		},
		"pod x: Unschedulable: 1 Insufficient cpu.": {&corev1.Pod{ObjectMeta: own, Status: corev1.PodStatus{
			Phase: corev1.PodPending, Conditions: []corev1.PodCondition{
				{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: "Unschedulable", Message: "1 Insufficient cpu. preemption: no"},
			},
		}}},
		"pod x: ErrImagePull: unauthorized": {pod(corev1.PodPending, waiting("ErrImagePull", "unauthorized"), none)},
		"pod x: FailedMount: read-only": {pod(corev1.PodPending, waiting("ContainerCreating", ""), none),
			warning("FailedMount", "read-only")},
		"pod x: CrashLoopBackOff: container mds exited with code 137 (OOMKilled)": {
			pod(corev1.PodRunning, waiting("CrashLoopBackOff", "back-off 10s"), killed),
		},
		"": {pod(corev1.PodRunning, corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}, killed), warning("BackOff", "earlier")},
	} {
		c := &workloads.PodProblems{Reader: operatortest.NewClient(t, objects...), Namespace: name.Namespace, Log: slog.New(slog.DiscardHandler)}
		list, _, err := c.Find(t.Context())
		if got := strings.TrimPrefix(workloads.DescribePodProblems(list), workloads.PodProblemsIntro); err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
		if own, other := c.Explain(t.Context(), "mds.files-"), c.Explain(t.Context(), "rgw."); !strings.HasSuffix(own, want) ||
			other != "" {
			t.Errorf("the file system says %q, and an object store %q", own, other)
		}
	}
}

func TestPodProblemsReplaceEarlierOnesInTheReadyCondition(t *testing.T) {
	first := []workloads.PodProblem{{Object: "pod a", Reason: "first"}}
	second := []workloads.PodProblem{{Object: "pod b", Reason: "second"}, {Object: "pod c"}}
	for _, start := range []conditions.Readiness{{}, {Reason: v1alpha1.ReasonOSDsDown, Message: "1 of 2 OSDs are up"}} {
		var list []metav1.Condition
		conditions.SetReady(&list, 1, start)
		before := list[0]
		workloads.ShowPodProblems(&list, first)
		workloads.ShowPodProblems(&list, second)
		want := conditions.JoinTasks(start.Message, "Kubernetes reports for pod b: second (and 1 more problem, such as pod c)")
		if now := list[0]; now.Message != want || now.Status != before.Status || now.Reason == v1alpha1.ReasonWorks {
			t.Errorf("with problems: %+v", now)
		}
		workloads.ShowPodProblems(&list, nil)
		if list[0] != before {
			t.Errorf("afterwards: %+v, want %+v", list[0], before)
		}
	}
}
