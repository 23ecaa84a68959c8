package native

import (
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// explainKey adds a hint about the key's type to the error for a refused connection, because neither librados nor the monitors give such a
// hint.
func explainKey(err error, key storage.Secret) error {
	if !errors.Is(err, fault.Denied) && !errors.Is(err, fault.Invalid) {
		return err
	}
	switch t, _ := config.TypeOfKey(key.Reveal()); t {
	case config.AES256K:
		return fmt.Errorf("%w (check that the key is correct. Keys of type %s need client libraries of Ceph 19.2.6, 20.2.4 or newer on this "+
			"machine; for older libraries, create a compatible key with `ceph auth rotate --key-type %s`)", err, t, config.AES)
	case config.AES:
		return fmt.Errorf("%w (the cluster refuses the key: it is wrong, or was replaced or revoked, so get the current one. A cluster of "+
			"Ceph 19.2.6, 20.2.4 or newer may also reject all keys of type %s: `ceph mon dump` lists auth_allowed_ciphers)", err, t)
	default:
		return err
	}
}
