package devicesets

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
)

func (b *bed) setSize(size string) { b.Sets[0].VolumeClaimTemplates[0] = template("data", size) }

func (b *bed) expectRequests(want ...storage.Bytes) {
	b.t.Helper()
	var got []storage.Bytes
	for _, o := range b.list() {
		got = append(got, requested(o.Data))
	}
	if !slices.Equal(got, want) {
		b.t.Fatalf("the claims request %v, want %v", got, want)
	}
}

// startExpansion returns three OSDs, of which the first is waiting for its larger volume.
func startExpansion(t *testing.T) *bed {
	t.Helper()
	b := newBed(t, 3)
	b.expect(small, 0, 1, 2)
	b.stuckVolumes = true
	b.setSize("20Gi")
	if text := b.settle().Unapplied(); !strings.Contains(text, "waiting for approval") {
		t.Errorf("before the approval: %q", text)
	}
	b.approve()
	if text := b.settle().Unapplied(); !strings.Contains(text, "0 of 3 OSDs are expanded") {
		t.Errorf("after the approval: %q", text)
	}
	b.expectRequests(large, small, small)
	return b
}

func TestUndoingALargerSizeEnlargesNoFurtherClaim(t *testing.T) {
	b := startExpansion(t)
	b.setSize("10Gi")
	b.stuckVolumes = false
	if r := b.settle(); r.Unapplied() != "" || r.Refusal != nil || len(r.Warnings) != 1 {
		t.Errorf("%+v", r)
	}
	b.expectRequests(large, small, small)
	b.setSize("20Gi") // the old approval is still there
	b.settle()
	b.expectRequests(large, small, small)
	b.approve()
	b.expect(large, 0, 1, 2)
}

func TestUndoingALargerSizeEndsTheExpansionOfADeviceThatStaysSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startExpansion(t)
		b.stuckVolumes, b.staysSmall = false, true
		if text := b.settle().Unapplied(); !strings.Contains(text, "or undo the edit") {
			t.Errorf("after the restart: %q", text)
		}
		b.setSize("10Gi")
		time.Sleep(onlineTimeout + time.Minute)
		if r := b.settle(); r.Unapplied() != "" || r.Refusal != nil {
			t.Errorf("%+v", r)
		}
		b.expectRequests(large, small, small)
	})
}

func TestAnEditDuringAPassStopsTheStepsThatCannotBeUndone(t *testing.T) {
	for name, edit := range map[string]func(*bed){
		"size": func(b *bed) { b.setSize("20Gi") }, "count": func(b *bed) { b.Sets[0].Count = 1 },
	} {
		b := newBed(t, 2)
		b.expect(small, 0, 1)
		edit(b)
		b.approve()
		b.ReadSets = func(context.Context) ([]v1alpha1.DeviceSet, error) { return nil, nil }
		for range 5 {
			_, _ = b.Reconcile(t.Context())
		}
		b.expectRequests(small, small)
		if len(b.osds) != 2 {
			t.Errorf("%s: %d OSDs are left", name, len(b.osds))
		}
	}
}

func TestRestoringTheCountKeepsTheOSDWhereverTheRemovalIs(t *testing.T) {
	for writes := 1; ; writes++ {
		b := newBed(t, 2)
		b.expect(small, 0, 1)
		claim := b.list()[1].Claim()
		b.Sets[0].Count = 1
		must(t, annotate(t.Context(), b.kube, b.list()[1].Data, map[string]string{annotationRemove: "yes"}))
		b.approve()
		for b.writesLeft = writes; b.writesLeft > 0; {
			b.step()
		}
		if len(b.osds) < 2 {
			return
		}
		b.Sets[0].Count = 2
		b.settle()
		must(t, annotate(t.Context(), b.kube, b.list()[1].Data, map[string]string{annotationRemove: ""}))
		b.expect(small, 0, 1)
		if b.list()[1].Claim() != claim || b.find(1).In != 1 {
			t.Fatalf("after %d changes: %s replaces %s, or is out", writes, b.list()[1], claim)
		}
		b.Sets[0].Count = 1
		if r := b.settle(); len(r.Plans) != 1 {
			t.Fatalf("after %d changes, the old approval still counts: %+v", writes, r)
		}
	}
}

func isStalledBy(r Result, cause string) bool {
	ready := conditions.ReadinessOf(r.Refusal)
	return ready.Reason == v1alpha1.ReasonInvalidSpec && strings.Contains(ready.Message, cause)
}

func TestAnImpossibleSizeEndsThePlanAndCanBeCorrected(t *testing.T) {
	for want, fail := range map[string]func(*corev1.PersistentVolumeClaim){
		"the driver cannot expand": func(c *corev1.PersistentVolumeClaim) {
			c.Status.AllocatedResources = requestOf(large)
			c.Status.AllocatedResourceStatuses = map[corev1.ResourceName]corev1.ClaimResourceStatus{
				corev1.ResourceStorage: corev1.PersistentVolumeClaimControllerResizeInfeasible,
			}
		},
		"was lowered": func(c *corev1.PersistentVolumeClaim) { c.Spec.Resources.Requests = requestOf(11 * storage.GiB) },
	} {
		synctest.Test(t, func(t *testing.T) {
			b := startExpansion(t)
			claim := b.list()[0].Data
			fail(claim)
			must(t, b.kube.Update(t.Context(), claim))
			fail(claim)
			must(t, b.kube.Status().Update(t.Context(), claim))
			b.settle()
			<-time.After(2 * offlineRetry)
			if r := b.settle(); !isStalledBy(r, want) || len(r.Plans) != 1 || b.find(0).UpFrom != 1 || b.find(0).Up != 1 {
				t.Errorf("%s: osd.0 is %+v: %+v", want, b.find(0), r)
			}
			b.expectRequests(requested(claim), small, small)
			b.setSize("15Gi")
			b.approve()
			b.settle()
			b.stuckVolumes = false
			b.expect(15*storage.GiB, 0, 1, 2)
		})
	}
}

func TestAQuotaEndsTheExpansionUntilItIsApprovedAgain(t *testing.T) {
	b := newBed(t, 2)
	b.expect(small, 0, 1)
	b.quota = small
	b.setSize("20Gi")
	b.approve()
	if r := b.settle(); !isStalledBy(r, "exceeded quota") || len(r.Plans) != 1 || len(r.Plans[0].Disks) != 2 {
		t.Errorf("%+v", r)
	}
	b.quota = 0
	b.approve()
	b.expect(large, 0, 1)
}

func TestDBClaimsGrowWithTheirTemplate(t *testing.T) {
	b := newBed(t, 2)
	b.Sets[0].VolumeClaimTemplates = append(b.Sets[0].VolumeClaimTemplates, template("metadata", "2Gi"))
	b.expect(small, 0, 1)
	b.Sets[0].VolumeClaimTemplates[1] = template("metadata", "4Gi")
	b.approve()
	b.expect(small, 0, 1)
	if b.find(0).db != 4*storage.GiB || b.find(1).db != 4*storage.GiB {
		t.Errorf("%+v", b.find(0))
	}
}

func TestUnboundClaimsLeaveWithTheEditThatCreatedThem(t *testing.T) {
	for _, edit := range []func(*v1alpha1.DeviceSet){
		func(s *v1alpha1.DeviceSet) { s.Name = "data" }, func(s *v1alpha1.DeviceSet) { s.Count = 4 },
	} {
		b := newBed(t, 2)
		b.expect(small, 0, 1)
		before := b.Sets[0]
		b.noVolumes = true
		edit(&b.Sets[0])
		b.settle()
		if len(b.osds) != 4 {
			t.Fatalf("%d OSDs", len(b.osds))
		}
		b.Sets[0] = before
		b.expect(small, 0, 1)
	}
}

func TestAPortableOSDLeavesASharedNodeOnceAnotherIsFree(t *testing.T) {
	b := newBed(t, 4) // osd.0 and osd.3 are on n0
	b.Sets[0].Portable = true
	restarts := func() (n int) {
		b.expect(small, 0, 1, 2, 3)
		for _, o := range b.list() {
			n += strings.Count(fmt.Sprint(o.Deployment(b.Objects, b.Sets).Spec.Template.Annotations), "from n0 to free")
		}
		return n
	}
	free := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "free"}, Spec: corev1.NodeSpec{Unschedulable: true}}
	free.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	must(t, b.kube.Create(t.Context(), free))
	if n := restarts(); n != 0 {
		t.Errorf("%d OSDs move to a cordoned node", n)
	}
	free.Spec.Unschedulable = false
	must(t, b.kube.Update(t.Context(), free))
	if n := restarts(); n != 1 {
		t.Errorf("%d OSDs move", n)
	}
}
