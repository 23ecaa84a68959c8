package controller

import (
	"context"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// behind is a backend whose cached pool list does not include the newest pool yet.
type behind struct{ Backend }

func (behind) Plan(ctx context.Context, _ clustermap.Site, r *record.Record) error {
	if !ceph.WantsFresh(ctx) {
		return fault.New(fault.Invalid, "the pool does not exist")
	}
	r.PoolID = 7
	return nil
}

func TestPoolThatWasJustMadeIsNotRefused(t *testing.T) {
	s := New(Config{Backend: behind{}})
	var r record.Record
	if err := s.planPlace(t.Context(), clustermap.Site{}, &r); err != nil || r.PoolID != 7 {
		t.Errorf("pool %d, %v", r.PoolID, err)
	}
}
