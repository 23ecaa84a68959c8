package imageio

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// stateKey is the image metadata key under which an import is recorded.
const stateKey = "holdfast.import"

// readState returns an image's record of an import, or nil if it has none. The error is fault.NotFound if the image is missing.
func readState(ctx context.Context, images ceph.Images, name string) (*volumeapi.Import, error) {
	pairs, err := images.Metadata(ctx, name)
	if err != nil || pairs[stateKey] == "" {
		return nil, err
	}
	var state volumeapi.Import
	if err := json.Unmarshal([]byte(pairs[stateKey]), &state); err != nil {
		return nil, fault.New(fault.Precondition,
			"image %s: its import progress metadata (%s) cannot be read: remove the image, and import again",
			name, stateKey)
	}
	return &state, nil
}

// Incomplete reports whether an image's metadata shows an unfinished import.
func Incomplete(metadata map[string]string) bool {
	var state volumeapi.Import
	return json.Unmarshal([]byte(metadata[stateKey]), &state) == nil && !state.Complete
}

func encodeState(state volumeapi.Import) (map[string]string, error) {
	text, err := json.Marshal(state)
	return map[string]string{stateKey: string(text)}, err
}

// empty reports whether an image has no data.
func empty(ctx context.Context, images ceph.Images, name string) (bool, error) {
	full := errors.New("the image contains data")
	err := images.Diff(ctx, name, "", "", 0, 0, func(e ceph.Extent) error {
		if e.Zero {
			return nil
		}
		return full
	})
	if errors.Is(err, full) {
		return false, nil
	}
	return err == nil, err
}
