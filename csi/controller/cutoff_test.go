package controller_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// scenario is a call that is interrupted at each of its cluster operations in turn. The prepare function creates the prerequisites, and act
// makes the call.
type scenario struct {
	name    string
	prepare func(*testing.T, *bench)
	act     func(*testing.T, *bench) error
}

func scenarios() []scenario {
	nothing := func(*testing.T, *bench) {}
	volume := func(t *testing.T, b *bench) { b.make(t, "v") }
	snapshot := func(t *testing.T, b *bench) { b.snapshot(t, "s", b.make(t, "v")) }
	two := func(t *testing.T, b *bench) { b.make(t, "v"); b.make(t, "w") }
	group := func(t *testing.T, b *bench) error { _, err := b.group(t, "g", b.id("v"), b.id("w")); return err }
	return []scenario{
		{"create", nothing, func(t *testing.T, b *bench) error { return b.create(t, b.request("v", storage.GiB)) }},
		{"delete", volume, func(t *testing.T, b *bench) error { return b.remove(t, b.id("v")) }},
		{"snapshot", volume, func(t *testing.T, b *bench) error {
			request := b.snapshotRequest("s", b.id("v"))
			b.asked.snapshotRequests["s"] = request
			_, err := b.CreateSnapshot(t.Context(), request)
			return err
		}},
		{"delete snapshot", snapshot, func(t *testing.T, b *bench) error { return b.dropSnapshot(t, b.snapshotID("s")) }},
		{"delete a volume that has a snapshot", snapshot, func(t *testing.T, b *bench) error { return b.remove(t, b.id("v")) }},
		{"snapshots of two volumes", two, group},
		{"delete the snapshots of two volumes", func(t *testing.T, b *bench) {
			two(t, b)
			b.must(t, group(t, b))
		}, func(t *testing.T, b *bench) error { return b.dropGroup(t, "g") }},
		{"restore", snapshot, func(t *testing.T, b *bench) error {
			return b.create(t, b.copyRequest("r", 2*storage.GiB, b.snapshotID("s"), ""))
		}},
		{"clone", volume, func(t *testing.T, b *bench) error {
			return b.create(t, b.copyRequest("r", 2*storage.GiB, "", b.id("v")))
		}},
		{"delete a clone", func(t *testing.T, b *bench) {
			b.mustCreate(t, b.copyRequest("r", storage.GiB, "", b.make(t, "v").GetVolumeId()))
		}, func(t *testing.T, b *bench) error { return b.remove(t, b.id("r")) }},
	}
}

// operations counts the cluster operations that the scenario's call performs.
func (c scenario) operations(t *testing.T, driver storage.Driver) int {
	b := newBench(t, driver, cephtest.NewFake())
	c.prepare(t, b)
	count := 0
	b.fake.Hook(func(string) error { count++; return nil })
	b.must(t, c.act(t, b))
	b.fake.Hook(nil)
	return count
}

func TestCutOffAnywhereARetryFinishesAndADeleteLeavesNothing(t *testing.T) {
	for _, driver := range []storage.Driver{storage.RBD, storage.CephFS} {
		for _, c := range scenarios() {
			for n := range c.operations(t, driver) {
				t.Run(fmt.Sprintf("%s/%s/retried after a cut at %d", driver, c.name, n), func(t *testing.T) {
					t.Parallel()
					b := c.cutAt(t, driver, n)
					b.must(t, c.act(t, b))
					b.clear(t)
				})
				t.Run(fmt.Sprintf("%s/%s/given up after a cut at %d", driver, c.name, n), func(t *testing.T) {
					t.Parallel()
					c.cutAt(t, driver, n).clear(t)
				})
			}
		}
	}
}

// cutAt interrupts the scenario's call at its n-th operation, and returns a second controller on the same cluster.
func (c scenario) cutAt(t *testing.T, driver storage.Driver, n int) *bench {
	b := newBench(t, driver, cephtest.NewFake())
	c.prepare(t, b)
	failAt(b.fake, n)
	_ = c.act(t, b)
	b.fake.Hook(nil)
	b.expireLeases()
	return b.another(t)
}

// clear deletes everything as a provisioner does: it first repeats each request that got no response. It fails the test if anything
// remains.
func (b *bench) clear(t *testing.T) {
	t.Helper()
	for name := range b.asked.groups {
		b.must(t, b.dropGroup(t, name))
	}
	b.removeVolumes(t)
	for name, request := range b.asked.snapshotRequests {
		if _, err := b.CreateSnapshot(t.Context(), request); err != nil && !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Aborted) {
			t.Fatalf("ask for snapshot %s again: %v", name, err)
		}
	}
	list, err := b.ListSnapshots(t.Context(), &csi.ListSnapshotsRequest{})
	b.must(t, err)
	for _, e := range list.GetEntries() {
		b.must(t, b.dropSnapshot(t, e.GetSnapshot().GetSnapshotId()))
	}
	for _, id := range b.asked.snapshots { // the partly deleted snapshots
		b.must(t, b.dropSnapshot(t, id))
	}
	if left := b.left(t); len(left) != 0 {
		t.Fatalf("left %v", left)
	}
}

// removeVolumes deletes the sources before their copies. Only a CephFS volume with an unfinished clone may refuse, and that clone must then
// succeed.
func (b *bench) removeVolumes(t *testing.T) {
	t.Helper()
	refused := map[string]bool{}
	for _, isCopy := range []bool{false, true} {
		for name, request := range b.asked.volumes {
			source := request.GetVolumeContentSource()
			if (source != nil) != isCopy {
				continue
			}
			response, err := b.CreateVolume(t.Context(), request)
			if errors.Is(err, fault.NotFound) && isCopy && !refused[source.GetVolume().GetVolumeId()] {
				continue // the volume's source was already deleted
			}
			if err != nil {
				t.Fatalf("ask for volume %s again: %v", name, err)
			}
			id := response.GetVolume().GetVolumeId()
			err = b.remove(t, id)
			if refused[id] = errors.Is(err, fault.Busy) && b.driver == storage.CephFS && b.isCloned(id); !refused[id] {
				b.must(t, err)
			}
		}
	}
	for id, wasRefused := range refused {
		if wasRefused {
			b.must(t, b.remove(t, id))
		}
	}
}

func (b *bench) isCloned(id string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(b.asked.volumes)), func(r *csi.CreateVolumeRequest) bool {
		return r.GetVolumeContentSource().GetVolume().GetVolumeId() == id
	})
}

// A creation that was interrupted during rollback leaves an image that opens but is not listed. Such an image cannot be cloned.
func TestUnlistedImageIsRecreated(t *testing.T) {
	b := newBench(t, storage.RBD, cephtest.NewFake())
	var created atomic.Value
	b.fake.Hook(func(op string) error {
		if created.Load() != nil {
			return fault.New(fault.Unavailable, "injected")
		}
		if name, ok := strings.CutPrefix(op, "Images.Create "); ok {
			created.Store(name)
		}
		return nil
	})
	if err := b.create(t, b.request("v", storage.GiB)); err == nil {
		t.Fatal("it was not cut off")
	}
	b.fake.Hook(nil)
	b.fake.Unlist(t, "rbd", created.Load().(string))
	b.expireLeases()
	other := b.another(t)
	other.snapshot(t, "s", other.make(t, "v"))
	other.mustCreate(t, other.copyRequest("r", storage.GiB, other.snapshotID("s"), ""))
	other.clear(t)
}
