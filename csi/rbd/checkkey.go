package rbd

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/luks"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// CheckKey verifies that an encrypted volume can be unlocked. The wrapped key is stored twice: in the volume's record, and in the image's
// metadata for the nodes. CheckKey unwraps both copies and tests each against the LUKS header. A snapshot has only the copy in its record.
// CheckKey returns fault.Denied if the site's passphrases do not unlock the volume.
func (b *Backend) CheckKey(ctx context.Context, site clustermap.Site, r *record.Record) error {
	key, err := site.Keys.Unwrap(ctx, *r.Encryption)
	if err != nil || r.Kind == record.KindSnapshot {
		return err
	}
	images, err := images(ctx, site, r)
	if err != nil {
		return err
	}
	meta, err := images.Metadata(ctx, r.BackendName())
	if err != nil {
		return err
	}
	var recorded kms.Wrapped
	if json.Unmarshal([]byte(meta[kms.ImageMetadata]), &recorded) != nil {
		return fault.New(fault.Denied, "the image's metadata has no wrapped key: `holdfast volume rewrap` restores it")
	}
	if recorded != *r.Encryption { // a rewrap was interrupted
		other, err := site.Keys.Unwrap(ctx, recorded)
		if err != nil {
			return err
		}
		if other.Reveal() != key.Reveal() {
			return fault.New(fault.Precondition,
				"the wrapped key in the RBD image's metadata differs from the copy in the controller's record of the volume")
		}
	}
	image, err := images.Open(ctx, r.BackendName(), "")
	if err != nil {
		return err
	}
	header := make([]byte, luks.HeaderSize)
	if err := errors.Join(image.ReadAt(ctx, header, 0), image.Close()); err != nil {
		return err
	}
	return luks.Check(ctx, b.Runner, header, key)
}
