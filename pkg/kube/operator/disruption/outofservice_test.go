package disruption

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

// silent returns a node whose kubelet has not responded for the given time.
func silent(name string, since time.Duration, uses ...string) *corev1.Node {
	n := operatortest.Node(name)
	n.Status.Conditions[0].Status, n.Status.Conditions[0].LastTransitionTime = corev1.ConditionUnknown, metav1.NewTime(time.Now().Add(-since))
	for _, volume := range uses {
		n.Status.VolumesInUse = append(n.Status.VolumesInUse, corev1.UniqueVolumeName(volume))
		n.Status.VolumesAttached = append(n.Status.VolumesAttached, corev1.AttachedVolume{Name: corev1.UniqueVolumeName(volume)})
	}
	return n
}

// volume is a volume that n1 has attached.
func volume(name, driver string) []client.Object {
	return []client.Object{
		&corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PersistentVolumeSpec{
			PersistentVolumeSource: corev1.PersistentVolumeSource{
				CSI: &corev1.CSIPersistentVolumeSource{Driver: driver, VolumeHandle: "handle-" + name},
			},
		}},
		&storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "of-" + name}, Spec: storagev1.VolumeAttachmentSpec{
			Attacher: driver, NodeName: "n1", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &name},
		}},
	}
}

func listed(driver, volume string) string {
	return observe.AttachedPrefix + driver + "^handle-" + volume
}

func TestADeadNodeLosesItsVolumesOnlyIfAllCanBeFenced(t *testing.T) {
	const rbd, other = string(storage.RBD), "ebs.csi.aws.com"
	named, nameless := []fence.Client{{Address: "10.0.0.1:0/7", Mounter: "krbd"}}, "kernel"
	for _, c := range []struct {
		name    string
		objects []client.Object
		note    *fence.Note
		seen    observe.Observation
		keeps   string // why the node keeps its volumes; "" if it loses them
	}{
		{name: "its clients are known", objects: append(volume("a", rbd),
			silent("n1", time.Hour, listed(rbd, "a"))), note: &fence.Note{Clients: named}},
		{name: "it has not come to using the volume", objects: append(volume("a", rbd), silent("n1", time.Hour))},
		{name: "it has told of no client", objects: append(volume("a", rbd),
			silent("n1", time.Hour, listed(rbd, "a"))), keeps: "a cannot be fenced"},
		{name: "it could not name its client", objects: append(volume("a", rbd),
			silent("n1", time.Hour, listed(rbd, "a"))), note: &fence.Note{Unknown: nameless}, keeps: "could not identify its Ceph client"},
		{name: "another driver's volume", objects: append(volume("a", other),
			silent("n1", time.Hour, listed(other, "a"))), keeps: "a is managed by the driver " + other},
		{name: "a volume of Kubernetes' own kinds", objects: append(volume("a", rbd),
			silent("n1", time.Hour, "kubernetes.io/iscsi/x")), keeps: "kubernetes.io/iscsi/x, which is not managed by Holdfast"},
		{name: "its OSD works", objects: append(volume("a", rbd), silent("n1", time.Hour)),
			seen:  operatortest.WithDown(operatortest.WithOSDs(operatortest.Observed(), "", "", "", "n1", "n2"), 4),
			keeps: "its osd.3 is still running"},
		{name: "its monitor works", objects: append(volume("a", rbd), silent("n1", time.Hour)), seen: operatortest.Observed("a",
			"b"), keeps: "its mon.a is still running"},
	} {
		t.Run(c.name, func(t *testing.T) {
			clusters := newDisruptions(t, append(c.objects, operatortest.Node("n2"), operatortest.Node("n3"))...)
			reached := fakeCeph(t)
			if c.note != nil {
				c.note.Version, c.note.Node, c.note.Volume = 1, "hf1:n1", "handle-a"
				if _, err := fence.Notes(reached, "").Write(t.Context(), fence.Name("hf1:n1", "handle-a"), nil, *c.note); err != nil {
					t.Fatal(err)
				}
			}
			u := &outOfServiceMarker{
				Controller: clusters, Cluster: reached, observed: c.seen, monitors: []daemon.Monitor{{ID: "a", Node: "n1"}},
				gracePeriod: 5 * time.Minute,
			}
			err := u.reconcile(t.Context(), time.Now())
			if c.keeps == "" && err != nil || c.keeps != "" && (!errors.Is(err, fault.Busy) || !strings.Contains(err.Error(), c.keeps)) {
				t.Errorf("it says %v, want %q", err, c.keeps)
			}
			if out := outOfService(t, clusters, "n1"); out != (c.keeps == "") {
				t.Errorf("out of service: %v", out)
			}
		})
	}
}

func outOfService(t *testing.T, c client.Reader, name string) bool {
	t.Helper()
	var n corev1.Node
	if err := c.Get(t.Context(), client.ObjectKey{Name: name}, &n); err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(n.Spec.Taints, func(taint corev1.Taint) bool {
		return taint.Key == corev1.TaintNodeOutOfService && taint.Effect == corev1.TaintEffectNoExecute
	})
}

func fakeCeph(t *testing.T) ceph.Cluster {
	t.Helper()
	fake := cephtest.NewFake()
	reached, err := fake.Dialer().Dial(t.Context(), ceph.Endpoint{}, ceph.Credentials{})
	if err != nil {
		t.Fatal(err)
	}
	return reached
}

func TestANodeThatIsBackGetsPodsAgainUnlessAPersonHasTaintedIt(t *testing.T) {
	ours, theirs, away := operatortest.Node("n1"), operatortest.Node("n2"), silent("n3", time.Hour)
	for n, value := range map[*corev1.Node]string{ours: observe.OperatorTaintValue, theirs: "nodeshutdown", away: observe.OperatorTaintValue} {
		n.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeOutOfService, Value: value, Effect: corev1.TaintEffectNoExecute}}
	}
	ours.Spec.Taints = append(ours.Spec.Taints, corev1.Taint{Key: "mine", Effect: corev1.TaintEffectNoSchedule})
	c := newDisruptions(t, ours, theirs, away)
	if err := c.UntaintReturnedNodes(t.Context()); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{"n1": false, "n2": true, "n3": true} {
		if out := outOfService(t, c, name); out != want {
			t.Errorf("%s is out of service: %v, want %v", name, out, want)
		}
	}
	var n corev1.Node
	if err := c.Get(t.Context(), client.ObjectKey{Name: "n1"}, &n); err != nil || len(n.Spec.Taints) != 1 {
		t.Errorf("%+v, %v", n.Spec.Taints, err)
	}
	var events eventsv1.EventList
	if err := c.List(t.Context(), &events); err != nil || len(events.Items) != 1 || events.Items[0].Reason != "InService" ||
		events.Items[0].Regarding.Name != "n1" {
		t.Errorf("%+v, %v", events.Items, err)
	}
}

func newDisruptions(t *testing.T, objects ...client.Object) *Controller {
	t.Helper()
	return &Controller{Client: operatortest.NewClient(t, objects...), Log: slog.New(slog.DiscardHandler)}
}
