package osd

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func TestOSDsOfEachRelease(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		n := &Node{Cluster: c}
		all, err := n.entries(t.Context())
		if err != nil || len(all) != 5 {
			t.Fatalf("%d OSDs, %v", len(all), err)
		}
		for id, e := range all {
			in := 1
			if id == 4 {
				in = 0
			}
			if e.ID != id || e.Up != 1 || e.In != in || e.Destroyed() || addressOf(e).String() != "127.0.0.1" {
				t.Errorf("osd.%d is %+v", id, e)
			}
			if found, err := n.byUUID(t.Context(), e.UUID); err != nil || found.ID != id {
				t.Errorf("OSD %s is osd.%d, %v", e.UUID, found.ID, err)
			}
		}
		item, err := n.crush(t.Context(), 3)
		if err != nil || item.ID != 3 || item.Class != "hdd" || item.Weight < 0.003 || item.Weight > 0.004 { // 4 GiB
			t.Errorf("osd.3 is %+v in the CRUSH map, %v", item, err)
		}
		if _, err := n.crush(t.Context(), 7); !errors.Is(err, fault.NotFound) {
			t.Errorf("osd.7 is in the CRUSH map: %v", err)
		}
	})
}

func TestMayAnOSDOfEachReleaseGo(t *testing.T) {
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		n := &Node{Cluster: c}
		for id, want := range map[int]bool{0: false, 4: true} { // the response was recorded for osd.4
			if safe, err := falseDuringOutage(n.safeToDestroy(id))(t.Context()); err != nil || safe != want {
				t.Errorf("osd.%d is safe to destroy: %v, %v", id, safe, err)
			}
		}
		if err := n.growth().awaitStoppable(t.Context(), Growth{ID: 0}); err != nil {
			t.Errorf("osd.0 may not stop: %v", err)
		}
	})
	for state, want := range map[string]bool{"": true, "waiting": false} {
		recorded.Each(t, state, func(t *testing.T, c recorded.Cluster) {
			if rests, err := (&Node{Cluster: c}).allPGsClean(t.Context()); err != nil || rests != want {
				t.Errorf("all PGs are clean: %v, %v", rests, err)
			}
		})
	}
	for state, want := range map[string]bool{"": false, "moving": true} {
		recorded.Each(t, state, func(t *testing.T, c recorded.Cluster) {
			if status, err := commands.GetStatus(t.Context(), c); err != nil || status.PGMap.IsRecovering() != want {
				t.Errorf("data is copied: %+v, %v", status.PGMap, err)
			}
		})
	}
}
