package node

import (
	"context"
	"encoding/json"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// volumeKey returns the key of an encrypted volume. It unwraps the key using the call's secrets or a KMS from the node's own config.
func (s *Server) volumeKey(ctx context.Context, st *staging) (storage.Secret, error) {
	meta, err := st.conn.Images(st.context.Pool, st.context.RadosNamespace).Metadata(ctx, st.context.Image)
	if err != nil {
		return storage.Secret{}, err
	}
	var wrapped kms.Wrapped
	if err := json.Unmarshal([]byte(meta[kms.ImageMetadata]), &wrapped); err != nil {
		return storage.Secret{}, fault.New(fault.Precondition, "image %s/%s should be encrypted, but its wrapped key (metadata entry %q) was "+
			"removed outside of Holdfast; the controller's record of the volume still has a copy of the key",
			st.context.Pool, st.context.Image, kms.ImageMetadata)
	}
	return s.cfg.KMS.Keyring(st.secrets).Unwrap(ctx, wrapped)
}
