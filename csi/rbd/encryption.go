package rbd

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/luks"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The image of an encrypted volume starts with a LUKS2 header, so the image is larger than the volume. Each volume has a random key.
// Only a wrapped (encrypted) copy of the key is stored: see csi/kms. The node plugin reads the wrapped key from the image's metadata.

// imageSize returns the image size needed for a volume of the given size.
func imageSize(r *record.Record, size storage.Bytes) storage.Bytes {
	if r.Encryption != nil {
		return size + luks.HeaderSize
	}
	return size
}

// planEncryption generates the key of a new encrypted volume. A copy has its source's key.
func planEncryption(ctx context.Context, site clustermap.Site, r *record.Record) error {
	wanted := r.Parameters["encrypted"] == "true"
	switch {
	case r.Origin != nil && wanted != (r.Encryption != nil):
		return fault.New(fault.Invalid, "parameter \"encrypted\" is %v for the source, but %v in the request; "+
			"a clone cannot change this setting: create an empty volume, and copy the files through a pod that mounts both volumes",
			r.Encryption != nil, wanted)
	case r.Origin != nil || !wanted:
		return nil
	}
	var key [32]byte
	_, _ = rand.Read(key[:]) // crypto/rand never returns an error; it exits the program
	wrapped, err := site.Keys.Wrap(ctx, r.Parameters["encryptionKMSID"], storage.NewSecret(hex.EncodeToString(key[:])))
	if err != nil {
		return err
	}
	r.Encryption = &wrapped
	return nil
}

// writeLUKSHeader writes the header. The volume is not Ready yet, so no data was written under an earlier header.
func (b *Backend) writeLUKSHeader(ctx context.Context, site clustermap.Site, images ceph.Images, r *record.Record) error {
	key, err := site.Keys.Unwrap(ctx, *r.Encryption)
	if err != nil {
		return err
	}
	if err := storeWrappedKey(ctx, images, r); err != nil {
		return err
	}
	header, err := luks.Header(ctx, b.Runner, key)
	if err != nil {
		return err
	}
	return images.Write(ctx, r.BackendName(), 0, header)
}

// storeWrappedKey stores the wrapped key in the image's metadata, where nodes read it.
func storeWrappedKey(ctx context.Context, images ceph.Images, r *record.Record) error {
	data, err := json.Marshal(r.Encryption)
	if err != nil {
		return fmt.Errorf("encode the wrapped key: %w", err)
	}
	return images.SetMetadata(ctx, r.BackendName(), map[string]string{kms.ImageMetadata: string(data)})
}

// Rewrap wraps the key of a volume or snapshot again, with its KMS's current key. The data and its key do not change. To replace a key that
// may have leaked, copy the data to a new volume.
func (b *Backend) Rewrap(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if r.Encryption == nil {
		return fault.New(fault.Precondition, "%s %q is not encrypted", r.Kind, r.Name)
	}
	key, err := site.Keys.Unwrap(ctx, *r.Encryption)
	if err != nil {
		return err
	}
	wrapped, err := site.Keys.Wrap(ctx, r.Encryption.KMS, key)
	if err != nil {
		return err
	}
	r.Encryption = &wrapped
	if r.Kind == record.KindSnapshot {
		return nil // volumes restored from a snapshot take the key from its record
	}
	images, err := images(ctx, site, r)
	if err != nil {
		return err
	}
	return storeWrappedKey(ctx, images, r)
}

// grow extends a volume's image to size bytes. It never shrinks it.
func grow(ctx context.Context, images ceph.Images, r *record.Record, size storage.Bytes) error {
	if r.Encryption != nil && r.Origin != nil {
		if err := growSeam(ctx, images, r.BackendName(), size); err != nil {
			return err
		}
	}
	return images.Grow(ctx, r.BackendName(), size)
}

// growSeam allocates the objects at the end of the parent's data, before an encrypted clone grows to size bytes. This works around a bug in
// librbd 16.2, which subtracts the header from an encrypted image's offsets but compares them with the parent's full size. It therefore
// reads up to one header's length beyond the parent's end, and fails with EINVAL. If the clone has its own object there, librbd does not
// read the parent.
//
// A node may be using the volume now, or may start using it after an interruption. So growSeam creates each object by growing the image by
// one block and writing that block. No file system would expand into a single added block, so the write cannot destroy data.
func growSeam(ctx context.Context, images ceph.Images, name string, size storage.Bytes) error {
	info, err := images.Info(ctx, name)
	if err != nil || info.Parent.Image == "" {
		return err
	}
	end := min(size, info.Overlap+luks.HeaderSize)
	for at := info.Overlap; at < end; at = (at/info.StripeUnit + 1) * info.StripeUnit {
		if info.Size > at+luks.BlockSize {
			continue // the object was created during an earlier expansion
		}
		if err := images.Grow(ctx, name, at+luks.BlockSize); err != nil {
			return err
		}
		if err := ownObject(ctx, images, name, at); err != nil {
			return err
		}
	}
	return nil
}

// ownObject writes zeros to the block at the given offset, so that the clone gets its own object there. It skips a block that already
// contains data, because the user of a raw device may have noticed the new size and written to it.
func ownObject(ctx context.Context, images ceph.Images, name string, at storage.Bytes) error {
	exists := false
	err := images.Diff(ctx, name, "", "", uint64(at), uint64(at+luks.BlockSize), func(ceph.Extent) error {
		exists = true
		return nil
	})
	if err != nil || exists {
		return err
	}
	return images.Write(ctx, name, uint64(at), make([]byte, luks.BlockSize))
}
