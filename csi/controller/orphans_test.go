package controller_test

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// stray is an object name that belongs to no record.
var stray = volumeid.BackendName(strings.Repeat("5", 32))

// drop creates an image or subvolume that has no record.
func (b *bench) drop(t *testing.T) {
	t.Helper()
	if b.driver == storage.RBD {
		b.must(t, b.fake.Connect().Images("rbd", "").Create(t.Context(), stray, ceph.ImageSpec{Size: storage.GiB}))
	} else {
		_, err := b.fake.Connect().Subvolumes("cephfs", "csi").Create(t.Context(), stray, ceph.SubvolumeSpec{Size: storage.GiB})
		b.must(t, err)
	}
}

// patient returns a controller whose clock is an hour ahead, so that all records are old enough to count as orphans.
func (b *bench) patient(t *testing.T) *bench {
	other := b.another(t)
	other.Now = func() time.Time { return time.Now().Add(time.Hour) }
	return other
}

func (b *bench) orphans(t *testing.T) []volumeapi.Orphan {
	t.Helper()
	found, err := b.Orphans.Orphans(t.Context())
	b.must(t, err)
	if len(found.Problems) > 0 {
		t.Fatalf("problems: %v", found.Problems)
	}
	return found.Orphans
}

// sweep deletes all orphans and returns the errors of the failed deletions, by id.
func (b *bench) sweep(t *testing.T) map[string]string {
	t.Helper()
	var ids []string
	for _, o := range b.orphans(t) {
		ids = append(ids, o.ID)
	}
	done, err := b.Orphans.DeleteOrphans(t.Context(), ids)
	b.must(t, err)
	stays := map[string]string{}
	for _, d := range done {
		if d.Error != "" {
			stays[d.ID] = d.Error
		}
	}
	return stays
}

func TestOrphanWithoutRecordIsFoundAndDeleted(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		v := b.make(t, "v")
		b.snapshot(t, "s", v)
		b.mustCreate(t, b.copyRequest("c", storage.GiB, b.snapshotID("s"), ""))
		if found := b.patient(t).orphans(t); len(found) != 0 {
			t.Fatalf("orphans among what is in use: %+v", found)
		}
		b.drop(t)
		found := b.orphans(t)
		if len(found) != 1 || found[0].Name != stray || found[0].Why == "" || found[0].Effect == "" || found[0].Kept != "" {
			t.Fatalf("orphans %+v", found)
		}
		if stays := b.sweep(t); len(stays) != 0 {
			t.Fatalf("stays: %v", stays)
		}
		b.Tidy(t.Context())
		if found := b.orphans(t); len(found) != 0 {
			t.Errorf("left: %+v", found)
		}
		inventory, err := b.Admin.Inventory(t.Context())
		b.must(t, err)
		if len(inventory.Records) != 3 {
			t.Errorf("records %+v", inventory.Records)
		}
	})
}

func TestOrphanThatAClientHasOpenStays(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	b.drop(t)
	id := b.orphans(t)[0].ID
	b.fake.Watch("rbd", "", stray, ceph.Watcher{Address: "10.0.0.9:0/1", Client: 7})
	if kept := b.orphans(t)[0].Kept; !strings.Contains(kept, "10.0.0.9:0/1") {
		t.Errorf("kept because %q", kept)
	}
	done, err := b.Orphans.DeleteOrphans(t.Context(), []string{id, "rbd.csi.holdfast.io/image/other", "cephfs.csi.holdfast.io/x"})
	b.must(t, err)
	if len(done) != 2 || done[0].Error == "" || done[1].Error == "" {
		t.Errorf("deletions %+v", done)
	}
	if _, err := b.fake.Connect().Images("rbd", "").Info(t.Context(), stray); err != nil {
		t.Error(err)
	}
}

func TestUnfinishedRecordBecomesAnOrphan(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		b.fake.Hook(func(op string) error {
			if strings.HasPrefix(op, "Images.Create ") || strings.HasPrefix(op, "Subvolumes.Create ") {
				return fault.New(fault.Unavailable, "the cluster is away")
			}
			return nil
		})
		wantClass(t, b.create(t, b.request("v", storage.GiB)), fault.Unavailable)
		b.fake.Hook(nil)
		if found := b.orphans(t); len(found) != 0 {
			t.Fatalf("who made it comes back: %+v", found)
		}
		pending, err := b.Admin.Pending(t.Context(), "v")
		b.must(t, err)
		if len(pending) != 1 || pending[0].State != "creating" || !strings.Contains(pending[0].Reasons[1].What, "the cluster is away") {
			t.Fatalf("pending %+v", pending)
		}
		for _, reason := range pending[0].Reasons {
			if !strings.HasPrefix(reason.Next, "repeat the command") {
				t.Errorf("nothing retries a request without a claim, but the advice is %q", reason.Next)
			}
		}
		later := b.patient(t)
		found := later.orphans(t)
		if len(found) != 1 || found[0].Kind != volumeapi.OrphanRecord || found[0].Name != "v" {
			t.Fatalf("orphans %+v", found)
		}
		if stays := later.sweep(t); len(stays) != 0 {
			t.Fatalf("stays: %v", stays)
		}
		later.Tidy(t.Context())
		if left := b.left(t); len(left) != 0 {
			t.Errorf("left: %v", left)
		}
	})
}

func TestRecordOfALostVolumeIsAnOrphanUnlessANodeHasIt(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	v := b.make(t, "v")
	b.must(t, b.fake.Connect().Images("rbd", "").Remove(t.Context(), v.GetVolumeContext()["image"]))
	if found := b.orphans(t); len(found) != 1 || found[0].Kept == "" || !strings.Contains(found[0].Why, "missing") {
		t.Fatalf("right after its last use: %+v", found)
	}
	publish := &csi.ControllerPublishVolumeRequest{
		VolumeId: v.GetVolumeId(), NodeId: "hf1:n", VolumeCapability: mount(writer), Secrets: secrets,
	}
	if _, err := b.ControllerPublishVolume(t.Context(), publish); err != nil {
		t.Fatal(err)
	}
	later := b.patient(t)
	if found := later.orphans(t); len(found) != 1 || !strings.Contains(found[0].Kept, "hf1:n") || !strings.Contains(found[0].Why, "missing") {
		t.Fatalf("orphans %+v", found)
	}
	if stays := later.sweep(t); len(stays) != 1 {
		t.Fatalf("stays: %v", stays)
	}
	if _, err := b.ControllerUnpublishVolume(t.Context(),
		&csi.ControllerUnpublishVolumeRequest{VolumeId: v.GetVolumeId(), NodeId: "hf1:n", Secrets: secrets}); err != nil {
		t.Fatal(err)
	}
	if stays := later.sweep(t); len(stays) != 0 || len(b.left(t)) != 0 {
		t.Errorf("stays: %v, left: %v", stays, b.left(t))
	}
}

// The test runs an orphan sweep before each operation of a creation, and a whole creation before each operation of a sweep. The volume must
// survive in every case.
func TestOrphanSearchIgnoresRunningCreation(t *testing.T) {
	for _, driver := range []storage.Driver{storage.RBD, storage.CephFS} {
		for _, within := range []string{"create", "search"} {
			t.Run(string(driver)+" within "+within, func(t *testing.T) {
				for at := 0; raced(t, driver, within, at); at++ {
				}
			})
		}
	}
}

// raced runs the inner call before the outer call's operation with the given index. It returns false if there is no such operation.
func raced(t *testing.T, driver storage.Driver, within string, at int) bool {
	t.Helper()
	b := newBench(t, driver, cephtest.NewFake())
	other := b.patient(t)
	b.drop(t)
	outer, inner := func() { b.make(t, "v") }, func() { other.sweep(t) }
	if within == "search" {
		outer, inner = inner, outer
	}
	n, met := 0, false
	b.fake.Hook(func(string) error {
		if n++; n > at {
			b.fake.Hook(nil)
			met = true
			inner()
		}
		return nil
	})
	outer()
	b.fake.Hook(nil)
	if !met {
		return false
	}
	b.Tidy(t.Context())
	other.Tidy(t.Context())
	response, err := b.ControllerGetVolume(t.Context(), &csi.ControllerGetVolumeRequest{VolumeId: b.id("v")})
	if err != nil || response.GetStatus().GetVolumeCondition().GetAbnormal() {
		t.Fatalf("before operation %d: %v, %v", at, response.GetStatus(), err)
	}
	return true
}

func TestWhyPendingNamesTheObstacle(t *testing.T) {
	both(t, func(t *testing.T, b *bench) {
		parameter := map[storage.Driver]string{storage.RBD: "pool", storage.CephFS: "fsName"}[b.driver]
		bad := b.request("pvc-0815", storage.GiB)
		bad.Parameters[parameter] = "nope"
		bad.Parameters["csi.storage.k8s.io/pvc/name"], bad.Parameters["csi.storage.k8s.io/pvc/namespace"] = "data", "shop"
		wantClass(t, b.create(t, bad), fault.Invalid)
		for _, name := range []string{"pvc-0815", "0815", "data", "shop/data"} {
			found, err := b.Admin.Pending(t.Context(), name)
			b.must(t, err)
			if len(found) != 1 || found[0].State != "unknown" || !strings.Contains(found[0].Reasons[0].What, "nope") ||
				found[0].Reasons[0].Next == "" {
				t.Errorf("%s: %+v", name, found)
			}
		}
		good := b.request("pvc-0815", storage.GiB)
		good.Parameters["csi.storage.k8s.io/pvc/name"], good.Parameters["csi.storage.k8s.io/pvc/namespace"] = "data", "shop"
		v := b.mustCreate(t, good)
		if _, err := b.ControllerPublishVolume(t.Context(), &csi.ControllerPublishVolumeRequest{
			VolumeId: v.GetVolumeId(), NodeId: "hf1:n", VolumeCapability: mount(writer), Secrets: secrets,
		}); err != nil {
			t.Fatal(err)
		}
		b.fake.SetFull(true)
		defer b.fake.SetFull(false)
		found, err := b.Admin.Pending(t.Context(), "shop/data")
		b.must(t, err)
		if len(found) != 1 || found[0].State != "ready" || found[0].Claim.String() != "shop/data" {
			t.Fatalf("pending %+v", found)
		}
		output := ""
		for _, r := range found[0].Reasons {
			output += r.What + "\n"
		}
		for _, want := range []string{"is full", "published to node hf1:n"} {
			if !strings.Contains(output, want) {
				t.Errorf("%q is not among:\n%s", want, output)
			}
		}
	})
}

func TestRewrappedKeyOpensWithTheNewPassphraseAlone(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	v := b.mustCreate(t, encrypted(b.request("v", storage.GiB)))
	s := b.snapshot(t, "s", v)
	fresh := maps.Clone(secrets)
	fresh[kms.Passphrase] = "another"
	_, err := b.Admin.Rewrap(t.Context(), v.GetVolumeId(), fresh)
	wantClass(t, err, fault.Denied)
	withOld := maps.Clone(fresh)
	withOld[kms.OldPassphrase] = "correct horse"
	for _, id := range []string{v.GetVolumeId(), s.GetSnapshotId()} {
		if _, err := b.Admin.Rewrap(t.Context(), id, withOld); err != nil {
			t.Fatal(err)
		}
		if _, err := b.Admin.Rewrap(t.Context(), id, fresh); err != nil {
			t.Errorf("the new passphrase alone: %v", err)
		}
	}
	_, err = b.Admin.Rewrap(t.Context(), b.make(t, "plain").GetVolumeId(), fresh)
	wantClass(t, err, fault.Precondition)
	for _, c := range []struct {
		pass string
		want error
	}{{"correct horse", fault.Denied}, {"another", nil}} {
		r := encrypted(b.copyRequest("copy-"+c.pass[:4], storage.GiB, s.GetSnapshotId(), ""))
		r.Secrets[kms.Passphrase] = c.pass
		if err := b.create(t, r); c.want == nil && !errors.Is(err, c.want) {
			t.Errorf("%s: %v", c.pass, err)
		}
	}
}

func TestSparsifyLeavesVolumesThatNodesHaveAlone(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	v := b.make(t, "v")
	if _, err := b.Admin.Sparsify(t.Context(), v.GetVolumeId()); err != nil {
		t.Fatal(err)
	}
	b.Admin.SparsifyAll(t.Context())
	if _, err := b.ControllerPublishVolume(t.Context(), &csi.ControllerPublishVolumeRequest{
		VolumeId: v.GetVolumeId(), NodeId: "hf1:n", VolumeCapability: mount(writer), Secrets: secrets,
	}); err != nil {
		t.Fatal(err)
	}
	_, err := b.Admin.Sparsify(t.Context(), v.GetVolumeId())
	wantClass(t, err, fault.Busy)
	e := b.mustCreate(t, encrypted(b.request("e", storage.GiB)))
	_, err = b.Admin.Sparsify(t.Context(), e.GetVolumeId())
	wantClass(t, err, fault.Unsupported)
}

// The entry's RADOS namespace separates records, but not subvolumes.
func TestSubvolumesAreNoOrphansWhenTheirEntryGetsANamespace(t *testing.T) {
	b := newBench(t, storage.CephFS, cephtest.NewFake())
	b.make(t, "v")
	b.drop(t)
	write(t, b.config, `[{"clusterID":"`+cluster+`","monitors":["127.0.0.1:1"],"radosNamespace":"team"}]`)
	if found := b.orphans(t); len(found) != 1 || found[0].Name != stray {
		t.Errorf("orphans: %+v", found)
	}
}
