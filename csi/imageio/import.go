package imageio

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// hole is the minimum length of a run of zeros that is skipped when a chunk is written. It equals BlueStore's largest allocation unit.
const hole = 64 << 10

// Import starts a session that fills an image, or resumes a partly filled one. The caller must call End.
func (s *Server) Import(ctx context.Context, r volumeapi.ImportRequest) (volumeapi.ImportSession, error) {
	p, err := s.find(ctx, r.Name)
	if err != nil {
		return volumeapi.ImportSession{}, err
	}
	if err := checkImport(p, r); err != nil {
		return volumeapi.ImportSession{}, err
	}
	created := &session{place: p, opened: p.partial(), request: r, size: int64(r.Disk)}
	if err := s.registerSession(ctx, created, p.String()); err != nil {
		return volumeapi.ImportSession{}, err
	}
	if err := created.prepare(ctx); err != nil {
		return volumeapi.ImportSession{}, errors.Join(err, s.End(created.id))
	}
	return volumeapi.ImportSession{Session: created.id, Mark: created.state.Mark}, nil
}

func checkImport(p place, r volumeapi.ImportRequest) error {
	switch {
	case r.Disk <= 0 || r.Bytes < r.Disk:
		return fault.New(fault.Invalid, "the disk (%d bytes) does not fit into the image (%d bytes)", r.Disk, r.Bytes)
	case !p.volume && strings.HasPrefix(p.name, "hf-"):
		return fault.New(fault.Invalid,
			"image names that start with hf- are reserved for volumes: use `holdfast volume create --from-image`, or choose another name")
	case p.volume && (r.Overwrite || r.Restart):
		return fault.New(fault.Invalid, "overwriting a volume is not supported")
	case strings.HasSuffix(p.name, ".partial"):
		return fault.New(fault.Invalid, "the name %q is reserved for incomplete imports: choose another", p.name)
	}
	return nil
}

// prepare finds or creates the target image, and opens it.
func (n *session) prepare(ctx context.Context) error {
	if err := n.checkNotFinished(ctx); err != nil {
		return err
	}
	if err := n.checkNameFree(ctx); err != nil {
		return err
	}
	state, err := readState(ctx, n.images, n.opened)
	switch {
	case errors.Is(err, fault.NotFound) && n.volume:
		return err
	case errors.Is(err, fault.NotFound):
		err = n.create(ctx)
	case err == nil && n.request.Restart && state != nil:
		if err = n.images.Remove(ctx, n.opened); err == nil {
			err = n.create(ctx)
		}
	case err == nil:
		err = n.resume(ctx, state)
	}
	if err != nil {
		return err
	}
	if n.open, err = n.images.Open(ctx, n.opened, ""); err != nil {
		n.open = nil // avoid a non-nil interface that holds a nil pointer
		return err
	}
	if n.open.Size() < n.request.Disk {
		return fault.New(fault.Range, "%s has size %s, which is too small for the imported disk of size %s",
			n.place, n.open.Size(), n.request.Disk)
	}
	return nil
}

// checkNotFinished returns fault.Exists if the caller already completed the import in an earlier session, so that the disk is not imported
// twice.
func (n *session) checkNotFinished(ctx context.Context) error {
	if !n.request.Finishing || n.volume {
		return nil
	}
	if _, err := n.images.Size(ctx, n.opened); !errors.Is(err, fault.NotFound) { // the image has not been renamed yet
		return err
	}
	state, err := readState(ctx, n.images, n.name)
	if errors.Is(err, fault.NotFound) || err == nil && state == nil {
		return nil
	}
	if err == nil && state.Complete && state.Source == n.request.Source && state.Size == int64(n.request.Disk) {
		return fault.New(fault.Exists, "image %s already contains the disk from %s", n.place, state.Source)
	}
	return err
}

// checkNameFree returns an error if another image already uses the name.
func (n *session) checkNameFree(ctx context.Context) error {
	if n.volume {
		return nil
	}
	watchers, err := n.images.Watchers(ctx, n.name)
	switch {
	case errors.Is(err, fault.NotFound):
		return nil
	case err != nil:
		return err
	case !n.request.Overwrite:
		return fault.New(fault.Exists, "image %s already exists: choose another name, or use --overwrite", n.place)
	case len(watchers) > 0:
		return fault.New(fault.Busy, "cannot overwrite image %s: it is in use by %s", n.place, watchers[0].Address)
	}
	return nil
}

func (n *session) create(ctx context.Context) error {
	n.state = volumeapi.Import{Source: n.request.Source, Size: int64(n.request.Disk)}
	pairs, err := encodeState(n.state)
	if err != nil {
		return err
	}
	return n.images.Create(ctx, n.opened, ceph.ImageSpec{Size: n.request.Bytes, DataPool: n.request.DataPool, Metadata: pairs})
}

// resume continues an interrupted import of the same disk. An empty image without an import record is either a new volume, or the result of
// an import that was interrupted right after creating the image.
func (n *session) resume(ctx context.Context, state *volumeapi.Import) error {
	if state == nil {
		nothing, err := empty(ctx, n.images, n.opened)
		if err != nil {
			return err
		}
		if !nothing && n.volume {
			return fault.New(fault.Exists, "the volume already contains data and cannot be overwritten: choose another name, or delete the volume")
		}
		if !nothing {
			return errNoImport(n.place)
		}
		n.state = volumeapi.Import{Source: n.request.Source, Size: int64(n.request.Disk)}
		if err := n.saveState(ctx); err != nil {
			return err
		}
		return n.resize(ctx)
	}
	switch {
	case state.Complete && n.volume:
		return fault.New(fault.Exists, "the volume already contains the disk from %s and cannot be overwritten", state.Source)
	case state.Source != n.request.Source || state.Size != int64(n.request.Disk):
		return fault.New(fault.Precondition, "an import of another disk into %s was interrupted (its source was %s; this source is %s): "+
			"resume that import, or use --restart to discard it", n.place, state.Source, n.request.Source)
	}
	n.state = *state
	return n.resize(ctx)
}

// resize resizes an image that is not a volume to the currently requested size.
func (n *session) resize(ctx context.Context) error {
	if n.volume {
		return nil
	}
	size, err := n.images.Size(ctx, n.opened)
	if err == nil && size != n.request.Bytes {
		err = n.images.Resize(ctx, n.opened, n.request.Bytes)
	}
	return err
}

func (n *session) saveState(ctx context.Context) error {
	pairs, err := encodeState(n.state)
	if err != nil {
		return err
	}
	return n.images.SetMetadata(ctx, n.opened, pairs)
}

// Write writes the non-zero parts of a chunk to a session's image. sum is the chunk's SHA-256.
func (s *Server) Write(ctx context.Context, id string, offset int64, data []byte, sum string) error {
	return s.with(id, func(n *session) error {
		if err := n.checkRange(offset, len(data)); err != nil {
			return err
		}
		if hexSum(data) != sum {
			return mismatch("was received over the socket", offset)
		}
		image, err := n.image()
		if err != nil {
			return err
		}
		for _, piece := range content.Pack(data, hole, nil) {
			if err := image.WriteAt(ctx, piece.Data, uint64(offset)+uint64(piece.At)); err != nil {
				return err
			}
		}
		return nil
	})
}

func hexSum(p []byte) string {
	sum := sha256.Sum256(p)
	return hex.EncodeToString(sum[:])
}

// Keep records a session's progress. No flush is needed: librbd's cache is off, so every completed write has already reached the OSDs.
func (s *Server) Keep(ctx context.Context, r volumeapi.KeepRequest) error {
	return s.with(r.Session, func(n *session) error {
		state := n.state
		state.Mark = r.Mark
		pairs, err := encodeState(state)
		if err != nil {
			return err
		}
		return n.images.SetMetadata(ctx, n.opened, pairs)
	})
}

// Compare reads a range of the image back and verifies its checksums.
func (s *Server) Compare(ctx context.Context, r volumeapi.CompareRequest) error {
	return s.with(r.Session, func(n *session) error {
		if r.From < 0 || r.To > n.size || r.From > r.To {
			return fault.New(fault.Range, "byte range %d to %d is outside the disk's %d bytes", r.From, r.To, n.size)
		}
		image, err := n.image()
		if err != nil {
			return err
		}
		chunks := map[int64]bool{}
		buffer := make([]byte, volumeapi.ImageChunkLimit)
		for _, c := range r.Chunks {
			if err := n.checkRange(c.Offset, c.Length); err != nil {
				return err
			}
			chunks[c.Offset] = true
			p := buffer[:c.Length]
			if err := image.ReadAt(ctx, p, uint64(c.Offset)); err != nil {
				return err
			}
			if hexSum(p) != c.Sum {
				return mismatch("was read back", c.Offset)
			}
		}
		return n.verifyZeros(ctx, image, r.From, r.To, chunks, buffer)
	})
}

// verifyZeros verifies that all allocated parts of a range outside the given chunks contain only zeros.
func (n *session) verifyZeros(ctx context.Context, image ceph.OpenImage, from, to int64, chunks map[int64]bool, p []byte) error {
	const step = volumeapi.ImageChunkLimit
	if from == to {
		return nil
	}
	return n.images.Diff(ctx, n.opened, "", "", uint64(from), uint64(to), func(e ceph.Extent) error {
		if e.Zero {
			return nil
		}
		for at, end := int64(e.Offset), int64(e.Offset+e.Length); at < end; {
			begin := at / step * step
			next := min(begin+step, end)
			if !chunks[begin] {
				if err := image.ReadAt(ctx, p[:next-at], uint64(at)); err != nil {
					return err
				}
				if !content.IsZero(p[:next-at]) {
					return mismatch("should be zeros", at)
				}
			}
			at = next
		}
		return nil
	})
}

// Finish renames a completely imported image, or removes the snapshot that an export took.
func (s *Server) Finish(ctx context.Context, id string) (volumeapi.ImageFinished, error) {
	var done volumeapi.ImageFinished
	err := s.with(id, func(n *session) (err error) {
		if n.snapshot != "" {
			return s.finishExport(ctx, n)
		}
		done, err = n.finish(ctx)
		return err
	})
	return done, err
}

func (n *session) finish(ctx context.Context) (volumeapi.ImageFinished, error) {
	done := volumeapi.ImageFinished{Name: n.place.String()}
	state, err := readState(ctx, n.images, n.opened)
	if err != nil {
		return done, err
	}
	if state == nil || state.Mark.UpTo != n.size {
		return done, fault.New(fault.Precondition, "the disk was not completely written to %s", n.place)
	}
	n.state = *state
	n.state.Complete = true
	if err := n.saveState(ctx); err != nil || n.volume {
		return done, err
	}
	if err := n.close(); err != nil { // an open image delays the rename
		return done, err
	}
	if err := n.checkNameFree(ctx); err != nil {
		return done, err
	}
	if n.request.Overwrite {
		switch err := n.images.Trash(ctx, n.name); {
		case err == nil:
			done.Trashed = n.name
		case !errors.Is(err, fault.NotFound):
			return done, fmt.Errorf("move the existing image to the trash: %w", err)
		}
	}
	return done, n.images.Rename(ctx, n.opened, n.name)
}
