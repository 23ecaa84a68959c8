package manifests

import (
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestOnlyEncryptedVolumesBringThePassphraseToANode(t *testing.T) {
	for isEarlier, want := range map[bool][]string{
		false: {"holdfast-csi-rbd-provisioner", "holdfast-csi-rbd-node-encrypted"},
		true:  {"holdfast-csi-rbd-provisioner", "holdfast-csi-rbd-node", "holdfast-csi-rbd-node-encrypted"},
	} {
		objects := Objects("f", nil, Users{Passphrase: storage.NewSecret("a\n---\nb"), AllNodesGetPassphrase: isEarlier})
		var got []string
		for _, o := range objects {
			if o.StringData[kms.Passphrase] != "" {
				got = append(got, o.Metadata.Name)
			}
		}
		manifest, err := Manifest(objects)
		if err != nil || !slices.Equal(got, want) || AllNodesGetPassphrase(manifest) != isEarlier {
			t.Errorf("an earlier installation: %t; the passphrase is in %q: %v", isEarlier, got, err)
		}
	}
}
