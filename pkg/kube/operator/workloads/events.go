package workloads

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

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// maxEventNote is the API server's limit for the text of an Event, in bytes.
const maxEventNote = 1024

// Event holds the content of one Event.
type Event struct{ Type, Reason, Text string }

// NewEvent returns an Event about an object, and shortens a text that the API server would refuse.
func NewEvent(namespace string, regarding corev1.ObjectReference, action string, c Event, now time.Time) *eventsv1.Event {
	return &eventsv1.Event{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, GenerateName: ManagerName + "-"},
		EventTime:  metav1.NewMicroTime(now), ReportingController: "holdfast.io/operator", ReportingInstance: ManagerName,
		Type: c.Type, Reason: c.Reason, Action: action, Note: strings.ToValidUTF8(c.Text[:min(len(c.Text), maxEventNote)], ""),
		Regarding: regarding,
	}
}

// EventOn returns an Event about a node. Nodes have no namespace, so their Events are in the default one.
func EventOn(node, kind, reason, action, text string, now time.Time) *eventsv1.Event {
	regarding := corev1.ObjectReference{APIVersion: "v1", Kind: "Node", Name: node, UID: types.UID(node)} // as kubelets do
	return NewEvent(metav1.NamespaceDefault, regarding, action, Event{kind, reason, text}, now)
}

// Emit creates Events about one of Holdfast's objects. The status has the same information, so a failure is only logged.
func (c *Controller) Emit(ctx context.Context, kind string, object client.Object, changes []Event) {
	c.EmitAbout(ctx, v1alpha1.Version.String(), kind, object, changes)
}

// EmitAbout is Emit for an object of any API group.
func (c *Controller) EmitAbout(ctx context.Context, apiVersion, kind string, object client.Object, changes []Event) {
	regarding := corev1.ObjectReference{
		APIVersion: apiVersion, Kind: kind, Namespace: object.GetNamespace(), Name: object.GetName(), UID: object.GetUID(),
	}
	for _, one := range changes {
		if err := c.Create(ctx, NewEvent(regarding.Namespace, regarding, "Reconcile", one, time.Now()), FieldOwner); err != nil {
			c.Log.Error("cannot create an Event", "kind", kind, "name", object.GetName(), "reason", one.Reason, "error", err)
		}
	}
}

// ReadinessChanges reports a new reason of the Ready condition. A new message with the same reason is ignored, because it may contain a
// counter.
func ReadinessChanges(before, after []metav1.Condition) []Event {
	was, is := meta.FindStatusCondition(before, v1alpha1.Ready), meta.FindStatusCondition(after, v1alpha1.Ready)
	switch {
	case is == nil, was != nil && was.Reason == is.Reason:
		return nil
	case is.Reason == v1alpha1.ReasonWorks:
		return []Event{{corev1.EventTypeNormal, is.Reason, "ready"}}
	case is.Status == metav1.ConditionTrue:
		return []Event{{corev1.EventTypeNormal, is.Reason, is.Message}}
	}
	return []Event{{corev1.EventTypeWarning, is.Reason, "not ready: " + is.Message}}
}
