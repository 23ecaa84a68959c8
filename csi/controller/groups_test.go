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

// group takes snapshots of volumes together.
func (b *bench) group(t *testing.T, name string, volumes ...string) (*csi.VolumeGroupSnapshot, error) {
	t.Helper()
	request := &csi.CreateVolumeGroupSnapshotRequest{Name: name, SourceVolumeIds: volumes, Secrets: secrets}
	b.asked.groups[name] = request
	response, err := b.Groups.CreateVolumeGroupSnapshot(t.Context(), request)
	return response.GetGroupSnapshot(), err
}

// dropGroup deletes the group snapshot requested under name. Like Kubernetes, it first repeats the create request to get a response.
func (b *bench) dropGroup(t *testing.T, name string) error {
	t.Helper()
	request := b.asked.groups[name]
	created, err := b.group(t, name, request.GetSourceVolumeIds()...)
	if errors.Is(err, fault.NotFound) { // the volumes are gone
		return nil
	}
	if err != nil {
		return err
	}
	return b.deleteGroup(t, created)
}

func (b *bench) deleteGroup(t *testing.T, created *csi.VolumeGroupSnapshot) error {
	t.Helper()
	request := &csi.DeleteVolumeGroupSnapshotRequest{GroupSnapshotId: created.GetGroupSnapshotId(), Secrets: secrets}
	for _, s := range created.GetSnapshots() {
		request.SnapshotIds = append(request.SnapshotIds, s.GetSnapshotId())
	}
	_, err := b.Groups.DeleteVolumeGroupSnapshot(t.Context(), request)
	return err
}

func TestSnapshotsTakenTogetherOutliveTheirVolumesAndGoTogether(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		one, two := b.make(t, "하나"), b.make(t, "two")
		created, err := b.group(t, "밤 🌙", two.GetVolumeId(), one.GetVolumeId())
		b.must(t, err)
		if !created.GetReadyToUse() || len(created.GetSnapshots()) != 2 {
			t.Fatalf("group snapshot %v", created)
		}
		again, err := b.another(t).group(t, "밤 🌙", one.GetVolumeId(), two.GetVolumeId())
		b.must(t, err)
		if again.GetGroupSnapshotId() != created.GetGroupSnapshotId() {
			t.Error("asked again, another group came")
		}
		for i, s := range created.GetSnapshots() {
			if s.GetGroupSnapshotId() != created.GetGroupSnapshotId() || !s.GetReadyToUse() ||
				again.GetSnapshots()[i].GetSnapshotId() != s.GetSnapshotId() {
				t.Errorf("member %v", s)
			}
			wantClass(t, b.dropSnapshot(t, s.GetSnapshotId()), fault.Invalid)
		}
		found, err := b.Groups.GetVolumeGroupSnapshot(t.Context(), &csi.GetVolumeGroupSnapshotRequest{
			GroupSnapshotId: created.GetGroupSnapshotId(), Secrets: secrets,
		})
		b.must(t, err)
		if len(found.GetGroupSnapshot().GetSnapshots()) != 2 {
			t.Errorf("found %v", found)
		}
		for _, v := range []*csi.Volume{one, two} {
			b.must(t, b.remove(t, v.GetVolumeId()))
		}
		b.Tidy(t.Context())
		restored := b.mustCreate(t, b.copyRequest("r", storage.GiB, created.GetSnapshots()[0].GetSnapshotId(), ""))
		b.must(t, b.deleteGroup(t, created))
		b.must(t, b.deleteGroup(t, created))
		_, err = b.Groups.GetVolumeGroupSnapshot(t.Context(), &csi.GetVolumeGroupSnapshotRequest{
			GroupSnapshotId: created.GetGroupSnapshotId(), Secrets: secrets,
		})
		wantClass(t, err, fault.NotFound)
		b.must(t, b.remove(t, restored.GetVolumeId()))
		if left := b.left(t); len(left) != 0 {
			t.Fatalf("left %v", left)
		}
	})
}

func TestGroupSnapshotsThatCannotBeAreRefused(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		one, two := b.make(t, "one"), b.make(t, "two")
		gone := one.GetVolumeId()[:len(one.GetVolumeId())-4] + "0000"
		_, err := b.group(t, "")
		wantClass(t, err, fault.Invalid)
		_, err = b.group(t, "none")
		wantClass(t, err, fault.Invalid)
		_, err = b.group(t, "gone", one.GetVolumeId(), gone)
		wantClass(t, err, fault.NotFound)
		created, err := b.group(t, "g", one.GetVolumeId(), one.GetVolumeId())
		b.must(t, err)
		if len(created.GetSnapshots()) != 1 {
			t.Errorf("a volume that was named twice has the snapshots %v", created.GetSnapshots())
		}
		_, err = b.group(t, "g", one.GetVolumeId(), two.GetVolumeId())
		wantClass(t, err, fault.Exists)
		_, err = b.Groups.DeleteVolumeGroupSnapshot(t.Context(), &csi.DeleteVolumeGroupSnapshotRequest{
			GroupSnapshotId: created.GetGroupSnapshotId(), SnapshotIds: []string{"another"}, Secrets: secrets,
		})
		wantClass(t, err, fault.Invalid)
	})
}

// If two groups referred to the same volumes by different handles, they would take their leases in different orders and deadlock.
func TestVolumeWithTwoHandlesIsOneMemberOfAGroup(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		b.edit(t, `[{"clusterID":"`+cluster+`","monitors":["127.0.0.1:1"],"cephCSI":{"clusterIDs":["xx"]}}]`)
		v := b.legacy(t, nil)
		other := strings.Replace(v.id, "-"+cluster+"-", "-xx-", 1)
		created, err := b.group(t, "g", v.id, b.make(t, "v").GetVolumeId(), other)
		b.must(t, err)
		if len(created.GetSnapshots()) != 2 {
			t.Errorf("snapshots %v", created.GetSnapshots())
		}
		b.must(t, b.deleteGroup(t, created))
	})
}

// A controller that dies while it takes the snapshots leaves an RBD group with members, which could not be deleted.
func TestVolumeIsDeletedAfterInterruptedGroupSnapshot(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	one, two := b.make(t, "one"), b.make(t, "two")
	dead := false
	b.fake.Hook(func(op string) error {
		if dead = dead || strings.HasPrefix(op, "ImageGroups.Snapshot "); dead {
			return fault.New(fault.Unavailable, "injected")
		}
		return nil
	})
	if _, err := b.group(t, "g", one.GetVolumeId(), two.GetVolumeId()); err == nil {
		t.Fatal("it was not cut off")
	}
	b.fake.Hook(nil)
	b.expireLeases()
	next := b.another(t)
	b.must(t, next.remove(t, one.GetVolumeId()))
	again, err := next.group(t, "h", two.GetVolumeId())
	b.must(t, err)
	b.must(t, next.deleteGroup(t, again))
}
