package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// tokenPattern matches <cluster>/<name hash>, the start of the next page.
var tokenPattern = regexp.MustCompile(`^([A-Za-z0-9_-]{1,40})/([0-9a-f]{32})$`)

// ListVolumes lists the volumes of all clusters in the map, ordered by cluster and name hash, with the service's own credentials. A volume
// that is created or deleted between two pages may be missed. Every other volume is listed exactly once.
func (s *Server) ListVolumes(ctx context.Context, request *csi.ListVolumesRequest) (*csi.ListVolumesResponse, error) {
	entries, next, err := list(ctx, s, request.GetMaxEntries(), request.GetStartingToken(), s.store, s.entries)
	if err != nil {
		return nil, err
	}
	return &csi.ListVolumesResponse{Entries: entries, NextToken: next}, nil
}

// maxPage is the maximum number of entries in one response. gRPC clients accept 4 MiB, and an entry takes up to 2 KiB.
const maxPage = 1000

// batch is how many records are read at a time.
const batch = 256

// pager collects the entries of one page.
type pager[E any] struct {
	server    *Server
	store     func(clustermap.Site) *record.Store
	convert   func(context.Context, clustermap.Site, []*record.Record) []E // some records produce no entry
	remaining int
	entries   []E
	next      string
}

// list returns the page that starts at token, and the token of the next page. The page has at most the given number of entries, or maxPage
// if that number is 0.
func list[E any](ctx context.Context, s *Server, most int32, token string, store func(clustermap.Site) *record.Store,
	convert func(context.Context, clustermap.Site, []*record.Record) []E,
) ([]E, string, error) {
	if most < 0 {
		return nil, "", fault.New(fault.Invalid, "max_entries %d is negative", most)
	}
	var fromCluster, fromKey string
	if token != "" {
		parts := tokenPattern.FindStringSubmatch(token)
		if parts == nil {
			return nil, "", fault.New(fault.Token, "starting_token %q was not issued by this service", token)
		}
		fromCluster, fromKey = parts[1], parts[2]
	}
	clusters, err := s.Clusters.Clusters()
	if err != nil {
		return nil, "", err
	}
	p := pager[E]{server: s, store: store, convert: convert, remaining: int(most)}
	if p.remaining == 0 || p.remaining > maxPage {
		p.remaining = maxPage
	}
	for _, c := range clusters {
		if string(c.ID) < fromCluster || p.next != "" {
			continue
		}
		from := ""
		if string(c.ID) == fromCluster {
			from = fromKey
		}
		if err := p.add(ctx, c.ID, from); err != nil {
			return nil, "", err
		}
	}
	return p.entries, p.next, nil
}

// add appends a cluster's entries to the page, starting at the given key.
func (p *pager[E]) add(ctx context.Context, id storage.ClusterID, from string) error {
	site, err := p.server.connect(ctx, id, nil)
	if err != nil {
		return err
	}
	store := p.store(site)
	keys, err := store.Keys(ctx)
	if err != nil {
		return err
	}
	start, _ := slices.BinarySearch(keys, from)
	keys = keys[start:]
	for len(keys) > 0 {
		if len(p.entries) >= p.remaining {
			p.next = string(id) + "/" + keys[0]
			return nil
		}
		n := min(len(keys), batch, p.remaining-len(p.entries))
		records, err := store.ReadAll(ctx, keys[:n], p.server.logDamaged)
		if err != nil {
			return err
		}
		keys = keys[n:]
		p.entries = append(p.entries, p.convert(ctx, site, records)...)
	}
	return nil
}

// logDamaged logs a record that is skipped because it cannot be read.
func (s *Server) logDamaged(key string, err error) {
	s.Log.Error("record skipped", obs.KeyDriver, s.Backend.Driver(), "key", key, obs.KeyError, err)
}

// entries converts records to list entries. It skips volumes that are being created, or that belong to another entry of the cluster map.
func (s *Server) entries(ctx context.Context, site clustermap.Site, records []*record.Record) []*csi.ListVolumesResponse_Entry {
	created := slices.DeleteFunc(slices.Clone(records), func(r *record.Record) bool {
		return r == nil || r.State == record.Creating || !ofCluster(r, site.Entry.ID)
	})
	conditions := s.present(ctx, site, created)
	entries := make([]*csi.ListVolumesResponse_Entry, len(created))
	for i, r := range created {
		entries[i] = &csi.ListVolumesResponse_Entry{
			Volume: volumeOf(r, site.Entry.ID),
			Status: &csi.ListVolumesResponse_VolumeStatus{PublishedNodeIds: publishedNodes(r), VolumeCondition: withFences(r, conditions[i])},
		}
	}
	return entries
}

// present checks whether the volumes exist, using a single listing for many volumes. A volume that could not be checked is reported as
// abnormal.
func (s *Server) present(ctx context.Context, site clustermap.Site, records []*record.Record) []*csi.VolumeCondition {
	conditions := make([]*csi.VolumeCondition, len(records))
	existing := s.Backend.Present(ctx, site, records)
	for i, r := range records {
		switch {
		case r.State == record.Deleting:
			conditions[i] = &csi.VolumeCondition{Abnormal: true, Message: "the volume is being deleted"}
		case errors.Is(existing[i], record.ErrMissing):
			conditions[i] = &csi.VolumeCondition{
				Abnormal: true, Message: fmt.Sprintf("%s is missing: it was removed outside of Holdfast", r.BackendName()),
			}
		case existing[i] != nil:
			conditions[i] = &csi.VolumeCondition{Abnormal: true, Message: "unknown: " + existing[i].Error()}
		default:
			conditions[i] = &csi.VolumeCondition{Message: "the volume exists"}
		}
	}
	return conditions
}

func publishedNodes(r *record.Record) []string {
	var nodes []string
	for _, n := range slices.Sorted(maps.Keys(r.Published)) {
		nodes = append(nodes, string(n))
	}
	return nodes
}

// condition returns a volume's condition, from its record and from the backend.
func (s *Server) condition(ctx context.Context, site clustermap.Site, r *record.Record) (*csi.VolumeCondition, error) {
	if r.State == record.Deleting {
		return &csi.VolumeCondition{Abnormal: true, Message: "the volume is being deleted"}, nil
	}
	c, err := s.Backend.Condition(ctx, site, r)
	if err != nil {
		return nil, err
	}
	return &csi.VolumeCondition{Abnormal: c.Abnormal, Message: c.Message}, nil
}

// ControllerGetVolume returns one volume with its condition and nodes.
func (s *Server) ControllerGetVolume(
	ctx context.Context, request *csi.ControllerGetVolumeRequest,
) (*csi.ControllerGetVolumeResponse, error) {
	h, err := s.handle(request.GetVolumeId())
	if err != nil {
		return nil, err
	}
	site, r, err := s.find(ctx, h, nil)
	if err != nil {
		return nil, err
	}
	condition, err := s.condition(ctx, site, r)
	if err != nil {
		return nil, err
	}
	return &csi.ControllerGetVolumeResponse{
		Volume: volumeOf(r, h.Cluster),
		Status: &csi.ControllerGetVolumeResponse_VolumeStatus{PublishedNodeIds: publishedNodes(r), VolumeCondition: withFences(r, condition)},
	}, nil
}

// GetCapacity returns how much can still be provisioned with the given parameters.
func (s *Server) GetCapacity(ctx context.Context, request *csi.GetCapacityRequest) (*csi.GetCapacityResponse, error) {
	if len(request.GetVolumeCapabilities()) > 0 {
		if _, err := checkCapabilities(s.Backend.Driver(), request.GetVolumeCapabilities()); err != nil {
			return &csi.GetCapacityResponse{}, nil // no capacity for unsupported capabilities
		}
	}
	parameters, _ := splitParameters(request.GetParameters())
	cluster, err := s.clusterOf(parameters)
	if err != nil {
		return nil, err
	}
	site, err := s.connect(ctx, cluster, nil)
	if err != nil {
		return nil, err
	}
	available, err := s.capacity(ctx, site, parameters, request.GetAccessibleTopology())
	if err != nil {
		return nil, err
	}
	return &csi.GetCapacityResponse{AvailableCapacity: int64(available)}, nil
}
