package controller

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// DefaultSize is a volume's size when the request names none.
const DefaultSize = storage.GiB

// maxName is CSI's limit for a name, in bytes.
const maxName = 128

// ownerPrefix marks parameters that external-provisioner adds (--extra-create-metadata).
const ownerPrefix = "csi.storage.k8s.io/"

// CreateVolume creates a volume, completes a partly created one, or returns the existing one.
func (s *Server) CreateVolume(ctx context.Context, request *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	response, err := s.createVolume(ctx, request)
	s.refused.recordOutcome(record.KindVolume, request.GetName(), request.GetParameters(), err, s.Now())
	return response, err
}

func (s *Server) createVolume(ctx context.Context, request *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	fresh, cluster, err := s.freshRecord(request)
	if err != nil {
		return nil, err
	}
	key := volumeid.Hash(fresh.Driver, fresh.Kind, fresh.Name)
	r, err := keylock.Do(ctx, s.flights, key, func(ctx context.Context) (*record.Record, error) {
		return retryWithNewCaps(ctx, s.catalog, cluster, request.GetSecrets(), func(site clustermap.Site) (*record.Record, error) {
			attempt := *fresh
			attempt.Incarnation = newIncarnation()
			return s.create(ctx, site, key, &attempt, request.GetCapacityRange())
		})
	})
	if err != nil {
		return nil, err
	}
	return &csi.CreateVolumeResponse{Volume: volumeOf(r, cluster)}, nil
}

// freshRecord validates the request, and builds a new record for the requested volume.
func (s *Server) freshRecord(request *csi.CreateVolumeRequest) (*record.Record, storage.ClusterID, error) {
	if err := checkName(request.GetName()); err != nil {
		return nil, "", err
	}
	block, err := checkCapabilities(s.Backend.Driver(), request.GetVolumeCapabilities())
	if err != nil {
		return nil, "", err
	}
	origin, err := s.origins.originOf(request.GetVolumeContentSource())
	if err != nil {
		return nil, "", err
	}
	if len(request.GetMutableParameters()) > 0 {
		return nil, "", fault.New(fault.Invalid, "mutable parameters are not supported: this driver does not have the MODIFY_VOLUME capability")
	}
	parameters, owner := splitParameters(request.GetParameters())
	places, err := s.placesFor(parameters, request.GetAccessibilityRequirements())
	if err != nil {
		return nil, "", err
	}
	cluster, err := s.clusterOf(parameters)
	if err != nil {
		return nil, "", err
	}
	if err := checkReadOnly(parameters, origin, request.GetVolumeCapabilities()); err != nil {
		return nil, "", err
	}
	size, err := s.sizeFor(request.GetCapacityRange())
	if err != nil {
		return nil, "", err
	}
	return &record.Record{
		Version: 1, Kind: record.KindVolume, Driver: s.Backend.Driver(), Name: request.GetName(),
		State: record.Creating, Size: size, Block: block,
		FsType:     request.GetVolumeCapabilities()[0].GetMount().GetFsType(),
		Parameters: parameters, Places: places, Owner: owner, Created: s.Now().UTC(),
		Origin: origin, ReadOnly: parameters[backingSnapshot] == "true",
	}, cluster, nil
}

func newIncarnation() string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // crypto/rand never returns an error; it exits the program
	return hex.EncodeToString(id[:])
}

func checkName(name string) error {
	switch {
	case name == "":
		return fault.New(fault.Invalid, "name is missing")
	case len(name) > maxName:
		return fault.New(fault.Invalid, "the requested name is %d bytes long; CSI allows at most %d", len(name), maxName)
	case !utf8.ValidString(name):
		return fault.New(fault.Invalid, "name is not valid UTF-8")
	}
	for _, r := range name {
		if r < ' ' || r == 0x7f {
			return fault.New(fault.Invalid, "the requested name %q contains a control character", name)
		}
	}
	return nil
}

// splitParameters separates the StorageClass's parameters from the claim's metadata that the provisioner adds.
func splitParameters(all map[string]string) (parameters, owner map[string]string) {
	parameters, owner = map[string]string{}, map[string]string{}
	for key, value := range all {
		if rest, ok := strings.CutPrefix(key, ownerPrefix); ok {
			owner[rest] = value
		} else {
			parameters[key] = value
		}
	}
	return parameters, owner
}

// clusterOf returns the cluster that the parameters name. The name may be omitted if exactly one cluster in the map does not have WhenNamed
// set.
func (s *Server) clusterOf(parameters map[string]string) (storage.ClusterID, error) {
	if id := parameters["clusterID"]; id != "" {
		cluster, err := s.Clusters.Cluster(storage.ClusterID(id))
		return cluster.ID, err
	}
	list, err := s.Clusters.Clusters()
	if err != nil {
		return "", err
	}
	list = slices.DeleteFunc(list, func(c clustermap.Cluster) bool { return c.WhenNamed })
	if len(list) != 1 {
		return "", fault.New(fault.Invalid, "parameter \"clusterID\" is missing, and the cluster map has %d clusters to choose from", len(list))
	}
	return list[0].ID, nil
}

// sizeFor returns the size for a capacity range, rounded up as the backend needs.
func (s *Server) sizeFor(r *csi.CapacityRange) (storage.Bytes, error) {
	required, limit := storage.Bytes(r.GetRequiredBytes()), storage.Bytes(r.GetLimitBytes())
	switch {
	case required < 0 || limit < 0:
		return 0, fault.New(fault.Range, "capacity range %d to %d must not contain a negative value", required, limit)
	case limit > 0 && required > limit:
		return 0, fault.New(fault.Range, "required_bytes %d is above limit_bytes %d", required, limit)
	case required == 0 && limit > 0 && limit < DefaultSize:
		required = 1
	case required == 0:
		required = DefaultSize
	}
	size := s.Backend.Round(required)
	if size < required || limit > 0 && size > limit {
		return 0, fault.New(fault.Range, "a volume of %d bytes would round up to %d, which is above limit_bytes %d", required, size, limit)
	}
	return size, nil
}

// create leases the record and brings the volume to Ready.
func (s *Server) create(
	ctx context.Context, site clustermap.Site, key string, fresh *record.Record, requested *csi.CapacityRange,
) (*record.Record, error) {
	work, held, existing, err := createRecord(ctx, s.store(site), key, fresh, func() error { return s.plan(ctx, site, fresh, requested) })
	if err != nil {
		return nil, err
	}
	if existing != nil {
		return existing, compatible(existing, fresh, requested)
	}
	if held.Record.State == record.Deleting {
		// A deletion was interrupted and never retried: finish it, then start over.
		err := held.Outcome(s.Cleaner.finishDelete(work, site, held))
		held.Release(ctx)
		if err != nil {
			return nil, err
		}
		// If the response to an earlier Create was lost, the deleted record may have used the current incarnation.
		fresh.Incarnation = newIncarnation()
		return s.create(ctx, site, key, fresh, requested)
	}
	defer held.Release(ctx)
	if err := compatible(held.Record, fresh, requested); err != nil {
		return nil, err
	}
	if held.Record.State == record.Ready {
		return held.Record, nil
	}
	if err := held.Outcome(s.finishCreate(work, site, held)); err != nil {
		s.Cleaner.recheckCreation(ctx, site, key, held)
		return nil, s.origins.explainMissingSource(ctx, site, fresh.Origin, err)
	}
	if held.Record.Flatten {
		s.Cleaner.flattener.enqueue(site, key)
	}
	s.log(held.Record).Info("volume created")
	return held.Record, nil
}

// plan completes the record of a new volume.
func (s *Server) plan(ctx context.Context, site clustermap.Site, fresh *record.Record, requested *csi.CapacityRange) error {
	if fresh.Origin != nil {
		if err := s.origins.resolve(ctx, site, fresh, requested); err != nil {
			return err
		}
	}
	if err := s.planPlace(ctx, site, fresh); err != nil {
		return err
	}
	for key, value := range fresh.Owner { // informational: it appears in the PersistentVolume
		fresh.Context[ownerPrefix+key] = value
	}
	if fresh.CopiesFiles() {
		fresh.MarkOwnCopy(true)
	}
	return nil
}

// createRecord calls plan to complete the new record, stores the record under key, and returns it with its lease. If a record already
// exists, createRecord uses that record instead, even if its pool or source is gone by now. An existing record that is Ready is returned
// without a lease. An unfinished record is leased, so that the caller can finish it.
func createRecord(
	ctx context.Context, store *record.Store, key string, fresh *record.Record, plan func() error,
) (work context.Context, held *record.Held, existing *record.Record, err error) {
	if err = plan(); err == nil { // most names are new, so try that first
		work, held, err = store.Create(ctx, key, fresh)
	}
	if err == nil {
		return work, held, nil, nil
	}
	current, unread := store.Read(ctx, key)
	switch {
	case errors.Is(unread, fault.NotFound) && errors.Is(err, fault.Exists):
		return nil, nil, nil, abortIfRolledBack(fresh, unread)
	case errors.Is(unread, fault.NotFound):
		return nil, nil, nil, err
	case unread != nil: // a record may already exist, so the error from plan could be misleading
		return nil, nil, nil, unread
	case current.State == record.Ready:
		return nil, nil, current, nil
	}
	work, held, err = store.Hold(ctx, key)
	if err != nil {
		return nil, nil, nil, abortIfRolledBack(fresh, err)
	}
	held.Record.Resumed = true
	return work, held, nil, nil
}

// abortIfRolledBack returns fault.Aborted if the record is gone, which means that another controller has just rolled the creation back.
func abortIfRolledBack(fresh *record.Record, err error) error {
	if errors.Is(err, fault.NotFound) {
		return fault.New(fault.Aborted, "the creation of %s %q was rolled back by another controller; retry", fresh.Kind, fresh.Name)
	}
	return err
}

// finalIfExhausted gives an error of the class fault.Exhausted the code FAILED_PRECONDITION. Kubernetes' resizer and snapshotter take
// RESOURCE_EXHAUSTED to mean that the operation may still be in progress (external-resizer: IsFinalError; external-snapshotter:
// isCSIFinalError). The user could then neither reduce the claim's size again nor delete the refused snapshot. The sidecars do not clean up
// after a final error, so the failed call must have left nothing behind.
func finalIfExhausted(err error) error {
	if errors.Is(err, fault.Exhausted) && !isTransient(err) {
		return fault.As(fault.Precondition, err)
	}
	return err
}

// finishCreate creates the record's volume. After a permanent error it removes the partial result, because the caller will not retry.
func (s *Server) finishCreate(ctx context.Context, site clustermap.Site, held *record.Held) error {
	var err error
	if held.Record.ReadOnly {
		err = s.origins.addSnapshotUser(ctx, site, held.Record)
	}
	if err == nil {
		err = s.build(ctx, site, held)
	}
	if err == nil {
		held.Record.State = record.Ready
		held.Record.MarkOwnCopy(false)
		return held.Finish(ctx)
	}
	if isTransient(err) {
		return err
	}
	if undo := s.Cleaner.finishDelete(ctx, site, held); undo != nil {
		// Return a transient error so that the caller retries. Otherwise the partly created volume would never be removed.
		return fault.New(fault.Unavailable, "%v; rollback: %v", err, undo)
	}
	return err
}

// build asks the backend to create the volume. If an interrupted call left the volume in an unknown state, build starts over with a new
// incarnation. It saves the new incarnation first. That write fails if the lease was lost, so a controller without the lease cannot remove
// anything.
func (s *Server) build(ctx context.Context, site clustermap.Site, held *record.Held) error {
	hasSource, err := s.origins.addReader(ctx, site, held.Record)
	if err == nil {
		err = s.Cleaner.discard(ctx, site, held.Record)
	}
	// A snapshot of a volume that is being deleted could move to the trash with it.
	isSourceGone := held.Record.CopiesFiles() && !hasSource && held.Record.Origin.Kind == record.KindVolume
	switch r := held.Record; {
	case err != nil:
	case isSourceGone && !r.Resumed:
		err = record.ErrUnsure
	case hasSource && !r.IsOwnCopy(): // Ceph's manager has started it, whose copy would lack attributes
		r.MarkOwnCopy(true)
		err = record.ErrUnsure
	default:
		err = s.callCreate(ctx, site, r)
	}
	if !errors.Is(err, record.ErrUnsure) {
		return err
	}
	if isSourceGone {
		return fault.New(fault.NotFound, "the source of volume %q has been deleted", held.Record.Name)
	}
	held.Record.Abandon(newIncarnation())
	if err := held.Save(ctx); err != nil {
		return err
	}
	if err := s.Cleaner.discard(ctx, site, held.Record); err != nil {
		return err
	}
	return s.callCreate(ctx, site, held.Record)
}

// callCreate calls the backend's Create. To clone an RBD volume, it leases the source so that the source cannot be deleted meanwhile; see
// withVolumeLease.
func (s *Server) callCreate(ctx context.Context, site clustermap.Site, r *record.Record) error {
	work := func(ctx context.Context) error { return s.Backend.Create(ctx, site, r) }
	if r.Driver != storage.RBD || r.Origin == nil || r.Origin.Kind != record.KindVolume {
		return work(ctx)
	}
	return s.withVolumeLease(ctx, site, r, work)
}

// discard removes the remains of abandoned incarnations.
func (cl *Cleaner) discard(ctx context.Context, site clustermap.Site, r *record.Record) error {
	for _, incarnation := range r.Abandoned {
		old := *r
		old.Incarnation, old.Unmade = incarnation, true
		if err := cl.Backend.Delete(ctx, site, &old); err != nil {
			return fault.New(fault.Unavailable, "cannot clean up %s, which an earlier call left behind; retry the request: %v",
				old.BackendName(), err)
		}
		cl.janitor.wake(site, incarnation)
	}
	r.Abandoned = nil
	return nil
}

// isTransient reports whether a retry of the same call may succeed. After such an error, external-provisioner keeps retrying, because the
// volume may have been created.
func isTransient(err error) bool {
	for _, class := range []error{fault.Unavailable, fault.Aborted, context.DeadlineExceeded, context.Canceled} {
		if errors.Is(err, class) {
			return true
		}
	}
	return false
}

// compatible returns a fault.Exists error that names the difference if the existing volume does not match the request.
func compatible(have, want *record.Record, requested *csi.CapacityRange) error {
	differs := func(what string, is, request any) error {
		return fault.New(fault.Exists, "volume %q already exists with %s %v, but the request specifies %v", want.Name, what, is, request)
	}
	required, limit := storage.Bytes(requested.GetRequiredBytes()), storage.Bytes(requested.GetLimitBytes())
	switch {
	case have.Size < required:
		return differs("size in bytes", int64(have.Size), int64(required))
	case limit > 0 && have.Size > limit:
		return differs("size in bytes", int64(have.Size), int64(limit))
	case have.FsType != want.FsType && have.FsType != "" && want.FsType != "":
		return differs("file system", have.FsType, want.FsType)
	case have.Block != want.Block:
		return differs("raw block access", have.Block, want.Block)
	case have.Origin.Source() != want.Origin.Source():
		return differs("source", have.Origin.Source(), want.Origin.Source())
	case !fits(have, want):
		return differs("place", have.Place, want.Places)
	case !maps.Equal(have.Requested(), want.Requested()):
		return differs("parameters", have.Requested(), want.Requested())
	}
	return nil
}

// volumeOf converts the record of a ready volume to CSI's type.
func volumeOf(r *record.Record, cluster storage.ClusterID) *csi.Volume {
	return &csi.Volume{
		VolumeId: r.Handle(cluster).String(), CapacityBytes: int64(r.Size), VolumeContext: r.Context,
		ContentSource: contentSource(r.Origin), AccessibleTopology: accessibleFrom(r),
	}
}
