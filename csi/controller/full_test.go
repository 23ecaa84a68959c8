package controller_test

import (
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// wantFinal checks that an error is about space, and has a code that Kubernetes' resizer and snapshotter treat as final.
func wantFinal(t *testing.T, err error) {
	t.Helper()
	wantClass(t, err, fault.Exhausted)
	if code := fault.Code(err); code != codes.FailedPrecondition {
		t.Errorf("got %v, want FailedPrecondition: %v", code, err)
	}
}

func TestFullPoolRefusesSnapshotsFinallyAndKeepsNothing(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		v := b.make(t, "v")
		b.fake.SetFull(true)
		_, err := b.CreateSnapshot(t.Context(), b.snapshotRequest("s", v.GetVolumeId()))
		wantFinal(t, err)
		_, err = b.group(t, "g", v.GetVolumeId())
		wantFinal(t, err)
		// The provisioner needs RESOURCE_EXHAUSTED to try another node.
		if _, err := b.CreateVolume(t.Context(), b.request("other", storage.GiB)); fault.Code(err) != codes.ResourceExhausted {
			t.Errorf("a new volume: %v", err)
		}
		b.must(t, b.remove(t, v.GetVolumeId()))
		if left := b.left(t); len(left) != 0 {
			t.Errorf("left %v", left)
		}
	})
}

func TestFullPoolRefusesAnExpansionFinally(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	request := &csi.ControllerExpandVolumeRequest{
		VolumeId: b.make(t, "v").GetVolumeId(), Secrets: secrets, CapacityRange: &csi.CapacityRange{RequiredBytes: int64(8 * storage.GiB)},
	}
	b.fake.SetFull(true)
	_, err := b.ControllerExpandVolume(t.Context(), request)
	wantFinal(t, err)
	b.fake.SetFull(false)
	request.CapacityRange.RequiredBytes = int64(2 * storage.GiB) // the user has reduced the claim
	response, err := b.ControllerExpandVolume(t.Context(), request)
	if err != nil || response.GetCapacityBytes() != int64(2*storage.GiB) {
		t.Errorf("%v, %v", response, err)
	}
}
