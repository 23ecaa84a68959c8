package operator

import (
	"context"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
)

// maxEventNote is the API server's limit for the text of an Event, in bytes.
const maxEventNote = 1024

// change holds the content of one Event.
type change struct{ kind, reason, text string }

func newEvent(namespace string, regarding corev1.ObjectReference, action string, c change, now time.Time) *eventsv1.Event {
	return &eventsv1.Event{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, GenerateName: managerName + "-"},
		EventTime:  metav1.NewMicroTime(now), ReportingController: "holdfast.io/operator", ReportingInstance: managerName,
		Type: c.kind, Reason: c.reason, Action: action, Note: strings.ToValidUTF8(c.text[:min(len(c.text), maxEventNote)], ""),
		Regarding: regarding,
	}
}

// eventOn returns an Event about a node. Nodes have no namespace, so their Events are in the default one.
func eventOn(node, kind, reason, action, text string, now time.Time) *eventsv1.Event {
	regarding := corev1.ObjectReference{APIVersion: "v1", Kind: "Node", Name: node, UID: types.UID(node)} // as kubelets do
	return newEvent(metav1.NamespaceDefault, regarding, action, change{kind, reason, text}, now)
}

// emit creates Events about one of Holdfast's objects. The status has the same information, so a failure is only logged.
func (c *clusterReconciler) emit(ctx context.Context, kind string, object client.Object, changes []change) {
	c.emitAbout(ctx, v1alpha1.Version.String(), kind, object, changes)
}

func (c *clusterReconciler) emitAbout(ctx context.Context, apiVersion, kind string, object client.Object, changes []change) {
	regarding := corev1.ObjectReference{
		APIVersion: apiVersion, Kind: kind, Namespace: object.GetNamespace(), Name: object.GetName(), UID: object.GetUID(),
	}
	for _, one := range changes {
		if err := c.Create(ctx, newEvent(regarding.Namespace, regarding, "Reconcile", one, time.Now()), fieldOwner); err != nil {
			c.Log.Error("cannot create an Event", "kind", kind, "name", object.GetName(), "reason", one.reason, "error", err)
		}
	}
}

// readinessChanges reports a new reason of the Ready condition. A new message with the same reason is ignored, because it may contain a
// counter.
func readinessChanges(before, after []metav1.Condition) []change {
	was, is := meta.FindStatusCondition(before, v1alpha1.Ready), meta.FindStatusCondition(after, v1alpha1.Ready)
	switch {
	case is == nil, was != nil && was.Reason == is.Reason:
		return nil
	case is.Reason == v1alpha1.ReasonWorks:
		return []change{{corev1.EventTypeNormal, is.Reason, "ready"}}
	case is.Status == metav1.ConditionTrue:
		return []change{{corev1.EventTypeNormal, is.Reason, is.Message}}
	}
	return []change{{corev1.EventTypeWarning, is.Reason, "not ready: " + is.Message}}
}

// healthChanges reports each problem that appeared or cleared. While the health is unknown, no problem counts as cleared.
func healthChanges(before, after *v1alpha1.CephClusterStatus) (changes []change) {
	was, is := problems(before.Checks), problems(after.Checks)
	for _, p := range is {
		if !hasProblem(was, p) {
			changes = append(changes, change{corev1.EventTypeWarning, reasonOfCode(p.Code), describeProblem(p)})
		}
	}
	if meta.IsStatusConditionPresentAndEqual(after.Conditions, v1alpha1.Healthy, metav1.ConditionUnknown) {
		return changes
	}
	for _, p := range was {
		if !hasProblem(is, p) {
			changes = append(changes, change{corev1.EventTypeNormal, "ProblemCleared", problemName(p) + " has cleared"})
		}
	}
	return changes
}
