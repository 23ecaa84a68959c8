package ceph_test

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest/recorded"
)

func TestPGsOfEachRelease(t *testing.T) {
	look := func(t *testing.T, c recorded.Cluster) ceph.PGs {
		t.Helper()
		pgs, err := ceph.LookAtPGs(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		return pgs
	}
	recorded.Each(t, "", func(t *testing.T, c recorded.Cluster) {
		if pgs := look(t, c); pgs != (ceph.PGs{}) {
			t.Errorf("all PGs are clean, got %+v", pgs)
		}
	})
	recorded.Each(t, "waiting", func(t *testing.T, c recorded.Cluster) {
		pgs := look(t, c)
		if !strings.Contains(pgs.Restless, "backfill_wait") || pgs.Misplaced+pgs.Degraded == 0 || (pgs.Lacking > 0) != (pgs.Degraded > 0) ||
			pgs.Lacking > 0.5 {
			t.Errorf("PGs wait, got %+v", pgs)
		}
	})
}
