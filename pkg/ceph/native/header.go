package native

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The object class "rbd" has methods on an image's header "rbd_header.ID" (Ceph: src/include/rbd_types.h, src/cls/rbd/cls_rbd.cc).
const (
	headerObject = "rbd_header."
	// head is the snapshot ID that means the current image (CEPH_NOSNAP).
	head = ^uint64(1)
)

// header returns the name of the image's header object.
func header(ioctx *rados.IOContext, name string) (string, error) {
	data, err := idObject(ioctx, name)
	if err != nil {
		return "", err
	}
	id, ok := decodeText(data)
	if !ok {
		return "", fmt.Errorf("object %s contains no image id", ceph.ImageObject(name))
	}
	return headerObject + id, nil
}

// callHeader calls a read-only method of the class.
func callHeader(ioctx *rados.IOContext, object, method string, in []byte) ([]byte, error) {
	op := rados.CreateReadOp()
	defer op.Release()
	step := op.Exec("rbd", method, in)
	if err := op.Operate(ioctx, object, rados.OperationNoFlag); err != nil {
		return nil, err
	}
	return step.Bytes()
}

// Size calls get_size (u64 snapshot -> u8 order, u64 bytes).
func (i *images) Size(ctx context.Context, name string) (storage.Bytes, error) {
	response, err := i.queryHeader(ctx, "size", name, "get_size", binary.LittleEndian.AppendUint64(nil, head), 9)
	if err != nil {
		return 0, err
	}
	return storage.Bytes(binary.LittleEndian.Uint64(response[1:])), nil
}

// SnapshotCount calls get_snapcontext (-> u64 newest, u32 count, the IDs).
func (i *images) SnapshotCount(ctx context.Context, name string) (int, error) {
	response, err := i.queryHeader(ctx, "number of snapshots", name, "get_snapcontext", nil, 12)
	if err != nil {
		return 0, err
	}
	return int(binary.LittleEndian.Uint32(response[8:])), nil
}

// HasLock calls get_features (u64 snapshot, bool read-only -> u64 features, u64 incompatible ones).
func (i *images) HasLock(ctx context.Context, name string) (bool, error) {
	response, err := i.queryHeader(ctx, "features", name, "get_features", append(binary.LittleEndian.AppendUint64(nil, head), 1), 8)
	return err == nil && binary.LittleEndian.Uint64(response)&rbd.FeatureExclusiveLock != 0, err
}

func (i *images) EnableLock(ctx context.Context, name string) error {
	return i.open(ctx, "enable the exclusive lock of", name, false, func(image *rbd.Image) error {
		return image.UpdateFeatures(rbd.FeatureExclusiveLock, true)
	})
}

// queryHeader calls a method on an image's header, and checks the minimum length of the response.
func (i *images) queryHeader(ctx context.Context, what, name, method string, in []byte, least int) ([]byte, error) {
	return call(ctx, i.cluster, "query the "+what+" of image "+i.path(name), func() (response []byte, err error) {
		err = i.cluster.withPool(i.pool, i.namespace, func(ioctx *rados.IOContext) error {
			object, err := header(ioctx, name)
			if err != nil {
				return err
			}
			response, err = callHeader(ioctx, object, method, in)
			if err == nil && len(response) < least {
				err = fmt.Errorf("the reply for object %s is too short: the %s has %d bytes, expected %d", object, what, len(response), least)
			}
			return err
		})
		return response, err
	})
}

// metadataPage is the number of pairs per request. The class itself reads 64 at a time.
const metadataPage = 64

// Metadata calls metadata_list (string last key, u64 count -> pairs sorted by key).
func (i *images) Metadata(ctx context.Context, name string) (map[string]string, error) {
	return call(ctx, i.cluster, "read metadata of image "+i.path(name), func() (pairs map[string]string, err error) {
		err = i.cluster.withPool(i.pool, i.namespace, func(ioctx *rados.IOContext) error {
			object, err := header(ioctx, name)
			if err != nil {
				return err
			}
			pairs = map[string]string{}
			for last := ""; ; {
				var in encoder
				in.text(last)
				in.body = binary.LittleEndian.AppendUint64(in.body, metadataPage)
				response, err := callHeader(ioctx, object, "metadata_list", in.body)
				if err != nil {
					return err
				}
				page, ok := decodePairs(response)
				if !ok {
					return fmt.Errorf("%s: cannot decode the metadata", object)
				}
				for key, value := range page {
					pairs[key], last = value, max(last, key)
				}
				if len(page) < metadataPage {
					return nil
				}
			}
		})
		return pairs, err
	})
}

// SetMetadata calls the class method metadata_set directly, which writes all pairs at once. Going through librbd would open the image,
// write the pairs one by one and notify all watchers. The notification is unnecessary, because only keys that start with "conf_" affect
// librbd.
func (i *images) SetMetadata(ctx context.Context, name string, pairs map[string]string) error {
	return i.do(ctx, "set metadata of", name, func(ioctx *rados.IOContext) error {
		return setMetadata(ioctx, name, pairs)
	})
}

func setMetadata(ioctx *rados.IOContext, name string, pairs map[string]string) error {
	if len(pairs) == 0 {
		return nil
	}
	object, err := header(ioctx, name)
	if err != nil {
		return err
	}
	op := rados.CreateWriteOp()
	defer op.Release()
	op.AssertExists()
	op.Exec("rbd", "metadata_set", encodePairs(pairs))
	return op.Operate(ioctx, object, rados.OperationNoFlag)
}

// encodePairs and decodePairs use Ceph's encoding of a map: a u32 count, then each key and value with a length prefix.
func encodePairs(pairs map[string]string) []byte {
	var e encoder
	e.u32(uint32(len(pairs)))
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		e.text(key)
		e.text(pairs[key])
	}
	return e.body
}

func decodePairs(data []byte) (pairs map[string]string, ok bool) {
	all := decoder{rest: data}
	pairs = map[string]string{}
	for range all.u32() {
		key, value := all.text(), all.text()
		if all.err != nil {
			break
		}
		pairs[key] = value
	}
	return pairs, all.err == nil
}
