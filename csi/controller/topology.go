package controller

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/request/topology"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// placesFor validates the parameters, and returns the places where a volume may be created, best first. It returns no places if the
// parameters define no topology-constrained pools; the volume is then accessible everywhere. The error is fault.Exhausted if no place fits.
func (s *Server) placesFor(parameters map[string]string, need *csi.TopologyRequirement) ([]topology.Place, error) {
	text, constrained := parameters[topology.Parameter]
	if !constrained {
		return nil, s.Backend.Check(parameters)
	}
	pools, err := topology.Parse(text)
	if err != nil {
		return nil, err
	}
	for _, place := range topology.Choose(pools, nil) { // validate every place, not only the matching places
		if err := s.Backend.Check(place.Apply(parameters)); err != nil {
			return nil, err
		}
	}
	places := topology.Choose(pools, need)
	if len(places) == 0 {
		return nil, fault.New(fault.Exhausted, "parameter %q: none of the pools matches the requested topology: %s",
			topology.Parameter, topology.Describe(need))
	}
	return places, nil
}

// planPlace calls Backend.Plan for each candidate place in turn, and uses the first one whose pool is not full.
func (s *Server) planPlace(ctx context.Context, site clustermap.Site, fresh *record.Record) error {
	if len(fresh.Places) == 0 {
		return s.planAt(ctx, site, fresh)
	}
	var err error
	for i := range fresh.Places {
		fresh.Place = &fresh.Places[i]
		if err = s.planAt(ctx, site, fresh); !errors.Is(err, fault.Exhausted) {
			return err
		}
	}
	return err
}

// planAt asks the backend to plan the volume. If the backend rejects a parameter, planAt queries the monitors and tries again, because the
// pool or file system may be newer than the cached list.
func (s *Server) planAt(ctx context.Context, site clustermap.Site, r *record.Record) error {
	err := s.Backend.Plan(ctx, site, r)
	if errors.Is(err, fault.Invalid) {
		return s.Backend.Plan(ceph.Fresh(ctx), site, r)
	}
	return err
}

// fits reports whether an existing volume is in one of the requested places.
func fits(have, want *record.Record) bool {
	if have.Place == nil || len(want.Places) == 0 {
		return have.Place == nil && len(want.Places) == 0
	}
	return slices.ContainsFunc(want.Places, func(p topology.Place) bool {
		return p.Pool == have.Place.Pool && p.DataPool == have.Place.DataPool &&
			(len(p.Segments) == 0 || maps.Equal(p.Segments, have.Place.Segments))
	})
}

// accessibleFrom returns the topology in which a volume can be used. nil means everywhere.
func accessibleFrom(r *record.Record) []*csi.Topology {
	if r.Place == nil || len(r.Place.Segments) == 0 {
		return nil
	}
	return []*csi.Topology{{Segments: r.Place.Segments}}
}

// capacity returns the size of the largest volume that can be created with the parameters in the given topology. A nil topology means
// anywhere.
func (s *Server) capacity(
	ctx context.Context, site clustermap.Site, parameters map[string]string, at *csi.Topology,
) (storage.Bytes, error) {
	var need *csi.TopologyRequirement
	if at != nil {
		need = &csi.TopologyRequirement{Requisite: []*csi.Topology{at}}
	}
	text, constrained := parameters[topology.Parameter]
	if !constrained {
		return s.Backend.Capacity(ctx, site, parameters)
	}
	pools, err := topology.Parse(text)
	if err != nil {
		return 0, err
	}
	var most storage.Bytes
	for _, place := range topology.Choose(pools, need) {
		available, err := s.Backend.Capacity(ctx, site, place.Apply(parameters))
		if err != nil {
			return 0, err
		}
		most = max(most, available)
	}
	return most, nil
}
