package controller_test

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

// The manager creates the first volume. If direct creation fails, the volume gets a new name, because leftovers may exist under the old
// name.
func TestVolumesAreMadeDirectlyWhereTheMapSaysSo(t *testing.T) {
	b := newBench(t, storage.CephFS, cephtest.NewFake())
	b.edit(t, `[{"clusterID":"`+cluster+`","monitors":["127.0.0.1:1"],"cephFS":{"createDirectly":true}}]`)
	var requests []string // requests to the manager
	fails := ""
	b.fake.Hook(func(op string) error {
		if rest, ok := strings.CutPrefix(op, "Subvolumes.Create "); ok {
			requests = append(requests, rest)
		}
		if rest, ok := strings.CutPrefix(op, "Subvolumes.CreateDirectly "); ok && fails == "next" {
			fails = rest
			return fault.New(fault.Unavailable, "injected")
		}
		return nil
	})
	for _, name := range []string{"first", "second"} {
		if path := b.make(t, name).GetVolumeContext()["subvolumePath"]; !strings.HasPrefix(path, "/volumes/csi/hf-") {
			t.Errorf("volume %s is at %q", name, path)
		}
	}
	if len(requests) != 1 {
		t.Errorf("the manager was asked for %v, want the first volume alone", requests)
	}
	fails = "next"
	path := b.make(t, "third").GetVolumeContext()["subvolumePath"]
	if fails == "next" || strings.Contains(path, fails) {
		t.Errorf("the volume is at %q, after its creation as %s had failed", path, fails)
	}
	for _, name := range []string{"first", "second", "third"} {
		b.must(t, b.remove(t, b.id(name)))
	}
	if left := b.left(t); len(left) != 0 {
		t.Errorf("left %v", left)
	}
}
