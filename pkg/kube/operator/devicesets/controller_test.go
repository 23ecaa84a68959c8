package devicesets

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

const small, large = 10 * storage.GiB, 20 * storage.GiB

func TestTheOperatorMayCrashAfterEveryChange(t *testing.T) {
	for writes, hasCrashed := 1, true; hasCrashed && !t.Failed(); writes++ {
		synctest.Test(t, func(t *testing.T) {
			b := newBed(t, 2)
			set := &b.Sets[0]
			b.writesLeft, set.Portable = writes, true
			set.VolumeClaimTemplates = append(set.VolumeClaimTemplates, template("metadata", "2Gi"))
			b.expect(small, 0, 1)
			set.VolumeClaimTemplates[0] = template("data", "20Gi")
			b.approve()
			b.expect(large, 0, 1)
			b.find(0).isBroken = true
			must(t, annotate(t.Context(), b.kube, b.list()[0].Data, map[string]string{annotationRemove: "yes"}))
			b.approve()
			b.expect(large, 0, 1)
			set.Count = 0
			b.approve()
			b.expect(large)
			hasCrashed = b.writesLeft < 0
		})
	}
}

func TestWrongSetsAreRefusedAndChangeNothing(t *testing.T) {
	for want, change := range map[string]func(*v1alpha1.ClaimTemplate){
		"its own StorageClass": func(t *v1alpha1.ClaimTemplate) { t.Spec.StorageClassName = new("own") },
		"WaitForFirstConsumer": func(t *v1alpha1.ClaimTemplate) { t.Spec.StorageClassName = new("immediate") },
		"typo does not exist":  func(t *v1alpha1.ClaimTemplate) { t.Spec.StorageClassName = new("typo") },
		"no default":           func(t *v1alpha1.ClaimTemplate) { t.Spec.StorageClassName = nil },
		"invalid device class": func(t *v1alpha1.ClaimTemplate) { t.Metadata.Annotations = map[string]string{annotationClass: "a b"} },
		"cannot shrink":        func(t *v1alpha1.ClaimTemplate) { *t = template("data", "9Gi") },
		"allowVolumeExpansion": func(t *v1alpha1.ClaimTemplate) { *t = template("data", "11Gi") },
	} {
		b := newBed(t, 1)
		b.Sets[0].VolumeClaimTemplates[0].Spec.StorageClassName = new("fixed")
		b.expect(small, 0)
		b.Sets[0].Count++
		change(&b.Sets[0].VolumeClaimTemplates[0])
		if r, isIdle := b.step(); !isIdle || len(r.Plans) > 0 || !strings.Contains(fmt.Sprint(r.Refusal), want) {
			t.Errorf("%s: idle is %t: %+v", want, isIdle, r)
		}
	}
}

func TestALowerCountTakesFromTheLargestZoneUnlessAClaimIsChosen(t *testing.T) {
	b := newBed(t, 5)
	b.expect(small, 0, 1, 2, 3, 4)
	must(t, annotate(t.Context(), b.kube, b.list()[1].Data, map[string]string{annotationRemove: "yes"}))
	b.Sets[0].Count = 3
	if plan := b.approve(); plan.Capacity != "estimated" || len(b.osds) != 5 {
		t.Errorf("%d OSDs before the approval of %+v", len(b.osds), plan)
	}
	b.expect(small, 0, 2, 4)
}

func TestTheApprovalForALostOSDExpiresWhenItReturns(t *testing.T) {
	b := newBed(t, 1)
	b.expect(small, 0)
	must(t, annotate(t.Context(), b.kube, b.list()[0].Data, map[string]string{annotationRemove: "yes"}))
	o := b.find(0)
	o.isBroken = true
	b.approve()
	o.isBroken = false
	b.runPods()
	o.isBroken = true
	if r := b.settle(); len(r.Plans) != 1 || b.find(0) != o {
		t.Errorf("the OSD was removed: %+v", r)
	}
}

func TestADeletedClaimIsReplacedOnlyAfterAnApproval(t *testing.T) {
	b := newBed(t, 1)
	b.expect(small, 0)
	must(t, b.kube.Delete(t.Context(), b.list()[0].Data))
	b.find(0).Up, b.find(0).isBroken = 0, true
	b.approve()
	if b.list()[0].Data != nil || len(b.list()) != 1 {
		t.Error("a new claim was created")
	}
	b.expect(small, 0)
}

func TestASetThatLeavesTheSpecKeepsItsPods(t *testing.T) {
	b := newBed(t, 1)
	tolerate := func(key string) *v1alpha1.Placement {
		return &v1alpha1.Placement{Tolerations: []corev1.Toleration{{Key: key}}}
	}
	b.Sets[0].Placement, b.Sets[0].PreparePlacement = tolerate("a"), tolerate("b")
	b.expect(small, 0)
	before := b.list()[0].Deployment(b.Objects, b.Sets)
	b.Sets = nil
	r := b.settle()
	if len(r.Warnings) != 1 || len(r.Plans) > 0 || !equality.Semantic.DeepEqual(before, b.list()[0].Deployment(b.Objects, nil)) {
		t.Errorf("the pod has changed, or the result is wrong: %+v", r)
	}
}

func TestClaimsWithOldOrNoAnnotationsAreNotFormattedOrMoved(t *testing.T) {
	b := newBed(t, 2)
	b.Sets[0].Portable = true
	b.expect(small, 0, 1)
	restored, recreated := b.list()[0], b.list()[1]
	must(t, annotate(t.Context(), b.kube, restored.Data, map[string]string{annotationState: string(stateNew), annotationHost: ""}))
	recreated.Data.Annotations = nil
	must(t, b.kube.Update(t.Context(), recreated.Data))
	if r := b.settle(); !strings.Contains(fmt.Sprint(r.Warnings), "does not format them") || len(b.osds) != 2 {
		t.Errorf("%d OSDs: %+v", len(b.osds), r)
	}
	must(t, Identify(t.Context(), b.kube, recreated.Data, storage.OSD{UUID: recreated.UUID, FSID: "fsid"}))
	b.expect(small, 0, 1)
	if zone := b.list()[1].Deployment(b.Objects, b.Sets).Spec.Template.Spec.NodeSelector[corev1.LabelTopologyZone]; zone != "z1" {
		t.Errorf("osd.1 is bound to the zone %q", zone)
	}
}

func TestOnlyAVolumeThatWasCreatedForItsClaimMayHaveRandomBytes(t *testing.T) {
	for _, isProvisioned := range []bool{false, true} {
		b := newBed(t, 1)
		b.step()
		o, pod := b.list()[0], &corev1.Pod{}
		o.Data.Spec.VolumeName = "pvc-of-an-earlier-claim"
		if isProvisioned {
			o.Data.Spec.VolumeName = "pvc-" + string(o.Data.UID)
		}
		must(t, b.kube.Get(t.Context(), client.ObjectKey{Namespace: "ns", Name: o.UUID}, pod))
		pod.Status.ContainerStatuses[0] = corev1.ContainerStatus{Name: "osd", RestartCount: 1}
		must(t, errors.Join(b.kube.Update(t.Context(), o.Data), b.kube.Status().Update(t.Context(), pod)))
		b.settle()
		args := b.list()[0].Deployment(b.Objects, b.Sets).Spec.Template.Spec.Containers[0].Args
		if !slices.Contains(args, fmt.Sprint("--claim-fresh=", isProvisioned)) {
			t.Errorf("volume %s: %v", o.Data.Spec.VolumeName, args)
		}
	}
}

func TestALUKSKeySurvivesTheLossOfEitherCopy(t *testing.T) {
	b := newBed(t, 1)
	b.Sets[0].Encrypted = true
	b.expect(small, 0)
	o := b.list()[0]
	b.Sets[0].Encrypted = false
	must(t, b.kube.Delete(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: o.Claim()}}))
	b.settle()
	clear(b.keys)
	r := b.settle()
	if b.keys[osd.EncryptionKeyName(o.UUID)] != "luks of "+o.UUID || len(r.Warnings) != 1 || !b.list()[0].Devices().Encrypted {
		t.Errorf("the monitors have %v: %+v", b.keys, r)
	}
}

func TestAnOSDStopsForADriverThatExpandsOnlyUnusedVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1)
		b.expect(small, 0)
		b.offlineOnly, b.Sets[0].VolumeClaimTemplates[0] = true, template("data", "20Gi")
		b.approve()
		b.settle()
		if b.find(0).UpFrom != 1 || b.find(0).size != small {
			t.Fatalf("the OSD has not waited: %+v", b.find(0))
		}
		<-time.After(onlineTimeout + time.Second)
		b.expect(large, 0)
	})
}

func TestAnExpansionStopsAtAnOSDWithoutNewFreeSpace(t *testing.T) {
	b := newBed(t, 2)
	b.expect(small, 0, 1)
	b.keepsOldFree, b.Sets[0].VolumeClaimTemplates[0] = true, template("data", "20Gi")
	b.approve()
	r := b.settle()
	if !isStalledBy(r, "as used") || requested(b.list()[1].Data) != small || b.find(0).weight != b.find(1).weight {
		t.Errorf("%+v", r)
	}
}

func TestMonitorClaimsGrowAndOnlyReplacedOnesAreDeleted(t *testing.T) {
	b, ctx := newBed(t, 0), t.Context()
	monitors, store := []daemon.Monitor{{ID: "a", Node: "n1"}, {ID: "b"}}, template("", "10Gi")
	for i := range monitors {
		must(t, b.PlaceMonitor(ctx, &monitors[i], &store, []decide.Node{{Name: "n1", Zone: "z1"}}))
	}
	earlier := b.Owner
	earlier.Objects.FSID = "earlier"
	must(t, earlier.EnsureMonitorClaims(ctx, []daemon.Monitor{{Claim: "of-an-earlier-cluster"}}, &store))
	must(t, errors.Join(b.EnsureMonitorClaims(ctx, monitors, &store), b.RetireMonitor(ctx, monitors[1]), b.DeleteRetiredClaims(ctx, nil)))
	all, err := List(ctx, b.kube, b.Objects)
	if err != nil || len(all.MonitorWarnings(nil)) != 1 || len(all.Monitors) != 1 || len(all.Foreign) != 1 || monitors[0].Zone != "z1" {
		t.Fatalf("%+v, %+v, %v", monitors, all, err)
	}
	claim := &all.Monitors[0]
	claim.Status.Phase = corev1.ClaimBound
	must(t, errors.Join(b.kube.Status().Update(ctx, claim), b.EnsureMonitorClaims(ctx, monitors[:1], new(template("", "20Gi")))))
	must(t, b.kube.Get(ctx, client.ObjectKeyFromObject(claim), claim))
	if requested(claim) != large || claim.OwnerReferences != nil {
		t.Errorf("%+v", claim)
	}
}

func TestALowerCountSparesAClaimThatCephDoesNotKnow(t *testing.T) {
	b := newBed(t, 2)
	b.expect(small, 0, 1)
	b.osds, b.Sets[0].Count = b.osds[:1], 1
	if r := b.settle(); len(r.Plans) > 0 || len(r.Warnings) != 1 || len(b.osds) != 1 {
		t.Errorf("%d OSDs: %+v", len(b.osds), r)
	}
}

func TestARecordKeepsUnknownFields(t *testing.T) {
	b := newBed(t, 1)
	b.settle()
	o := b.entries()[0]
	key := recordPrefix + strconv.Itoa(o.ID)
	b.keys[key] = `{"uuid":"` + o.UUID + `","later":1}`
	b.settle()
	if ParseRecords(b.keys, b.entries())[o.ID].Claim == "" || !strings.Contains(b.keys[key], `"later":1`) {
		t.Errorf("got %s", b.keys[key])
	}
}
