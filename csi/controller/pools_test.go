package controller_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// A Ceph user that is restricted to Kubernetes' pool can still see other RBD pools. Despite them, a single run must both move a tombstone
// to the trash and free it.
func TestForeignPoolDoesNotBlockCleanup(t *testing.T) {
	fake := cephtest.NewFake()
	fake.AddPool("vms", "rbd")
	fake.Deny("vms")
	b := newBench(t, storage.RBD, fake)
	v := b.make(t, "v")
	b.snapshot(t, "s", v)
	b.must(t, b.remove(t, v.GetVolumeId()))
	b.must(t, b.dropSnapshot(t, b.snapshotID("s")))
	b.Tidy(t.Context())
	if left := b.there(t); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

// Ceph creates images in a pool that has no application tag. Holdfast does too, and must also free them there.
func TestDeletedVolumesAreFreedInAPoolWithoutAnApplication(t *testing.T) {
	fake := cephtest.NewFake()
	fake.AddPool("plain")
	fake.AddPool("empty")
	b := newBench(t, storage.RBD, fake)
	request := b.request("v", storage.GiB)
	request.Parameters["pool"] = "plain"
	v := b.mustCreate(t, request)
	b.must(t, b.remove(t, v.GetVolumeId()))
	b.Tidy(t.Context())
	trash, err := fake.Connect().Images("plain", "").Trashed(t.Context())
	b.must(t, err)
	if len(trash) != 0 {
		t.Errorf("in the trash: %v", trash)
	}
	if created := mustList(t, fake.Connect().Objects("empty", "").List); len(created) != 0 {
		t.Errorf("written to a pool that never had an image: %v", created)
	}
}

// A connection keeps the caps that its user had when it connected, so a denial may be out of date.
func TestNewCapsApplyImmediately(t *testing.T) {
	fake := cephtest.NewFake()
	fake.AddPool("new", "rbd")
	fake.Deny("new")
	fake.Permit("new")
	b := newBench(t, storage.RBD, fake)
	request := b.request("v", storage.GiB)
	request.Parameters["pool"] = "new"
	b.must(t, b.remove(t, b.mustCreate(t, request).GetVolumeId()))
}

func TestVolumeThatAPoolRefusesLeavesNothing(t *testing.T) {
	fake := cephtest.NewFake()
	fake.AddPool("others", "rbd")
	fake.Deny("others")
	b := newBench(t, storage.RBD, fake)
	request := b.request("v", storage.GiB)
	request.Parameters["pool"] = "others"
	err := b.create(t, request)
	if !errors.Is(err, fault.Denied) || !strings.Contains(err.Error(), "profile rbd pool=others") {
		t.Errorf("got %v, want the right that is missing", err)
	}
	if list := entriesOf(t, b); len(list) != 0 {
		t.Errorf("left: %v", list)
	}
}

// One inaccessible pool does not affect the status of volumes in other pools.
func TestPoolThatRefusesHidesNoOtherVolume(t *testing.T) {
	fake := cephtest.NewFake()
	fake.AddPool("lost", "rbd")
	b := newBench(t, storage.RBD, fake)
	request := b.request("hidden", storage.GiB)
	request.Parameters["pool"] = "lost"
	b.mustCreate(t, request)
	b.make(t, "seen")
	fake.Deny("lost")
	for _, e := range entriesOf(t, b) {
		name, condition := e.GetVolume().GetVolumeContext()["name"], e.GetStatus().GetVolumeCondition()
		if condition.GetAbnormal() != (name == "hidden") {
			t.Errorf("%s: %v", name, condition)
		}
	}
}

func entriesOf(t *testing.T, b *bench) []*csi.ListVolumesResponse_Entry {
	t.Helper()
	list, err := b.ListVolumes(t.Context(), &csi.ListVolumesRequest{})
	b.must(t, err)
	return list.GetEntries()
}
