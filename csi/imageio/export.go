package imageio

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Export starts a session that reads a snapshot of an image, and takes the snapshot if it does not exist. The caller must call End.
func (s *Server) Export(ctx context.Context, r volumeapi.ExportRequest) (_ volumeapi.ExportSession, err error) {
	p, err := s.find(ctx, r.Name)
	if err != nil {
		return volumeapi.ExportSession{}, err
	}
	created := &session{place: p, opened: p.name, snapshot: r.Name.Snapshot}
	if created.snapshot == "" {
		if !strings.HasPrefix(r.Take, volumeapi.SnapshotPrefix) {
			return volumeapi.ExportSession{}, fault.New(fault.Invalid, "%q is not a valid name for an export snapshot", r.Take)
		}
		created.snapshot, created.taken = r.Take, true
	}
	defer func() {
		if err != nil && !r.Taken {
			err = errors.Join(err, s.dropTransient(created))
		}
	}()
	if created.taken && !r.Taken {
		if err := p.images.CreateSnapshot(ctx, p.name, r.Take); err != nil && !errors.Is(err, fault.Exists) {
			return volumeapi.ExportSession{}, err
		}
	}
	if created.open, err = p.images.Open(ctx, p.name, created.snapshot); err != nil {
		return volumeapi.ExportSession{}, err
	}
	of, err := identity(ctx, p, created.snapshot)
	if err != nil {
		return volumeapi.ExportSession{}, errors.Join(err, created.open.Close())
	}
	created.size = int64(created.open.Size())
	if err := s.registerSession(ctx, created, ""); err != nil {
		return volumeapi.ExportSession{}, errors.Join(err, created.open.Close())
	}
	return volumeapi.ExportSession{Session: created.id, Bytes: created.open.Size(), Of: of}, nil
}

// identity returns Ceph's IDs of the image and the snapshot. They change if the snapshot is removed and recreated.
func identity(ctx context.Context, p place, snapshot string) (string, error) {
	info, err := p.images.Info(ctx, p.name)
	if err != nil {
		return "", err
	}
	list, err := p.images.Snapshots(ctx, p.name)
	if err != nil {
		return "", err
	}
	for _, s := range list {
		if s.Name == snapshot && !s.Removed {
			return fmt.Sprintf("image %s, snapshot %d", info.ID, s.ID), nil
		}
	}
	return "", fault.New(fault.NotFound, "image %s has no snapshot %s", p, snapshot)
}

func (s *Server) finishExport(ctx context.Context, n *session) error {
	if !n.taken {
		return nil
	}
	return s.removeSnapshot(ctx, n.images, n.name, n.snapshot)
}

// Read returns a range of a session's image, and its SHA-256 in hex.
func (s *Server) Read(ctx context.Context, id string, offset int64, length int) (data []byte, sum string, err error) {
	err = s.with(id, func(n *session) error {
		if err := n.checkRange(offset, length); err != nil {
			return err
		}
		image, err := n.image()
		if err != nil {
			return err
		}
		data = make([]byte, length)
		if err := image.ReadAt(ctx, data, uint64(offset)); err != nil {
			return err
		}
		sum = hexSum(data)
		return nil
	})
	return data, sum, err
}

// extentLimit is the maximum number of extents in a response. Additional extents are merged into the last one.
const extentLimit = 100_000

// Extents lists the allocated parts of a range of a session's image, in order even if the image is striped.
func (s *Server) Extents(ctx context.Context, id string, offset, length int64) ([]volumeapi.ImageExtent, error) {
	list := []volumeapi.ImageExtent{}
	err := s.with(id, func(n *session) error {
		if offset < 0 || length <= 0 || length > volumeapi.ImageExtentsLimit || offset > n.size-length {
			return fault.New(fault.Range, "a request for %d bytes at offset %d exceeds the disk size (%d bytes) or the maximum request size",
				length, offset, n.size)
		}
		return n.images.Diff(ctx, n.opened, "", n.snapshot, uint64(offset), uint64(offset+length), func(e ceph.Extent) error {
			if !e.Zero {
				list = append(list, volumeapi.ImageExtent{Offset: int64(e.Offset), Length: int64(e.Length)})
			}
			return nil
		})
	})
	return mergeExtents(list, extentLimit), err
}

// mergeExtents sorts and merges adjacent extents. Extents beyond the limit are merged into a single extent that includes the gaps between
// them.
func mergeExtents(list []volumeapi.ImageExtent, limit int) []volumeapi.ImageExtent {
	slices.SortFunc(list, func(a, b volumeapi.ImageExtent) int { return cmp.Compare(a.Offset, b.Offset) })
	n := 0
	for _, e := range list {
		if n > 0 && (list[n-1].Offset+list[n-1].Length >= e.Offset || n == limit) {
			list[n-1].Length = max(list[n-1].Length, e.Offset+e.Length-list[n-1].Offset)
			continue
		}
		list[n] = e
		n++
	}
	return list[:n]
}
