package controller

import (
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// tokenPattern matches <cluster>/<name hash>, the start of the next page.
var tokenPattern = regexp.MustCompile(`^([A-Za-z0-9_-]{1,40})/([0-9a-f]{32})$`)

// ListVolumes lists the volumes of all clusters in the map, ordered by cluster and name hash, with the service's own credentials. A volume
// that is created or deleted between two pages may be missed. Every other volume is listed exactly once.
func (s *Server) ListVolumes(ctx context.Context, request *csi.ListVolumesRequest) (*csi.ListVolumesResponse, error) {
	entries, next, err := list(ctx, s, request.GetMaxEntries(), request.GetStartingToken(), record.KindVolume, s.entries)
	if err != nil {
		return nil, err
	}
	return &csi.ListVolumesResponse{Entries: entries, NextToken: next}, nil
}

// maxPage is the maximum number of entries in one response. gRPC clients accept 4 MiB, and an entry takes up to 2 KiB.
const maxPage = 1000

// batch is the number of records that are read at a time.
const batch = 256

// converter turns records into entries. Some records produce no entry.
type converter[E any] func(context.Context, clustermap.Site, []*record.Record, *cursor) []E

// pager collects the entries of one page.
type pager[E any] struct {
	server    *Server
	kind      string
	convert   converter[E]
	remaining int
	entries   []E
	next      string
}

// list returns the page that starts at token, and the token of the next page. The page has at most the given number of entries, or maxPage
// if that number is 0.
func list[E any](ctx context.Context, s *Server, most int32, token, kind string, convert converter[E]) ([]E, string, error) {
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
	p := pager[E]{server: s, kind: kind, convert: convert, remaining: int(most)}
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
	store, cursors := p.server.storeFor(site, p.kind), &p.server.cursors
	c := cursors.take(p.kind+" "+string(id)+"/"+from, p.server.Now())
	if c == nil {
		if c, err = newCursor(ctx, store, from, p.server.Now()); err != nil {
			return err
		}
	}
	for len(c.keys) > 0 {
		if len(p.entries) >= p.remaining {
			p.next = string(id) + "/" + c.keys[0]
			cursors.put(p.kind+" "+p.next, c, p.server.Now())
			return nil
		}
		n := min(len(c.keys), batch, p.remaining-len(p.entries))
		records, err := store.ReadAll(ctx, c.keys[:n], p.server.logDamaged)
		if err != nil {
			return err
		}
		c.keys = c.keys[n:]
		p.entries = append(p.entries, p.convert(ctx, site, records, c)...)
	}
	return nil
}

// logDamaged logs a record that is skipped because it cannot be read.
func (cat *catalog) logDamaged(key string, err error) {
	cat.Log.Error("skipped a volume record that cannot be read", logging.KeyDriver, cat.Backend.Driver(), "key", key, logging.KeyError, err)
}

// entries converts records to list entries. It skips volumes that are being created, or that belong to another entry of the cluster map.
func (s *Server) entries(ctx context.Context, site clustermap.Site, records []*record.Record, c *cursor) []*csi.ListVolumesResponse_Entry {
	created := slices.DeleteFunc(slices.Clone(records), func(r *record.Record) bool {
		return r == nil || r.State == record.Creating || !ofCluster(r, site.Entry.ID)
	})
	existing := c.present(ctx, s.Backend, site, created)
	entries := make([]*csi.ListVolumesResponse_Entry, len(created))
	for i, r := range created {
		entries[i] = &csi.ListVolumesResponse_Entry{
			Volume: volumeOf(r, site.Entry.ID),
			Status: &csi.ListVolumesResponse_VolumeStatus{PublishedNodeIds: publishedNodes(r), VolumeCondition: listedCondition(r, existing[i])},
		}
	}
	return entries
}

// listedCondition returns a volume's condition from the result of Backend.Present. A volume that could not be checked is abnormal.
func listedCondition(r *record.Record, existing error) *csi.VolumeCondition {
	c := &csi.VolumeCondition{Abnormal: true}
	switch {
	case r.State == record.Deleting:
		c.Message = "the volume is being deleted"
	case errors.Is(existing, record.ErrMissing):
		c.Message = "lost: " + r.BackendName() + " is missing: it was removed outside of Holdfast"
	case existing != nil:
		c.Message = "unknown: " + existing.Error()
	case refuseStandby(r) != nil:
		c.Abnormal, c.Message = false, "a standby copy"
	default:
		c.Abnormal, c.Message = false, "the volume exists"
	}
	return withFences(r, c)
}

func publishedNodes(r *record.Record) []string {
	var nodes []string
	for _, n := range slices.Sorted(maps.Keys(r.Published)) {
		nodes = append(nodes, string(n))
	}
	return nodes
}

// condition returns a volume's condition, from its record and from the backend.
func (cat *catalog) condition(ctx context.Context, site clustermap.Site, r *record.Record) (*csi.VolumeCondition, error) {
	if r.State == record.Deleting {
		return &csi.VolumeCondition{Abnormal: true, Message: "the volume is being deleted"}, nil
	}
	c, err := cat.Backend.Condition(ctx, site, r)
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
