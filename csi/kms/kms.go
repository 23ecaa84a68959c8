// Package kms wraps the keys of encrypted volumes. Each volume has its own random key, which is stored only in wrapped form, in the
// volume's record and in the image's metadata. The key-encryption key comes from the CSI call's secrets, from a file or from HashiCorp
// Vault. The package knows nothing about volumes.
package kms

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Default is the KMS for volumes whose StorageClass does not name one. It uses the passphrase in the call's secrets.
const Default = "secret"

// ImageMetadata is the image metadata key under which the wrapped key is stored, as JSON.
const ImageMetadata = "holdfast.encryption"

// Wrapped is a volume's key in encrypted form, which is safe to store.
type Wrapped struct {
	KMS string `json:"kms"`
	Key string `json:"key"`
}

// Backend wraps keys. Its errors are classified by package fault, and never contain a key.
type Backend interface {
	Wrap(ctx context.Context, key storage.Secret) (string, error)
	// Unwrap returns fault.Denied if and only if the backend's key cannot decrypt the wrapped key.
	Unwrap(ctx context.Context, wrapped string) (storage.Secret, error)
}

// source is a configured KMS.
type source interface {
	// backends returns the backends to try. The first is used to wrap new keys.
	backends() ([]Backend, error)
	// lookFor returns the advice that the user gets when no backend can unwrap a volume's key.
	lookFor() string
}

// Keyring holds the key management services that one call can use.
type Keyring struct {
	config  Config
	secrets map[string]string
}

// Wrap wraps a key using the KMS with the given ID. An empty ID means Default.
func (k Keyring) Wrap(ctx context.Context, id string, key storage.Secret) (Wrapped, error) {
	if id == "" {
		id = Default
	}
	_, list, err := k.open(id)
	if err != nil {
		return Wrapped{}, err
	}
	text, err := list[0].Wrap(ctx, key)
	if err != nil {
		return Wrapped{}, fmt.Errorf("wrap the volume's key with KMS %q: %w", id, err)
	}
	return Wrapped{id, text}, nil
}

// Unwrap returns the key. A fault.Denied error explains the consequence and the next step.
func (k Keyring) Unwrap(ctx context.Context, w Wrapped) (storage.Secret, error) {
	from, list, err := k.open(w.KMS)
	if _, isUnknown := errors.AsType[unknownError](err); isUnknown {
		return storage.Secret{}, fault.New(fault.Invalid, "the volume's key is wrapped by KMS %q, which does not exist in kms.json: "+
			"restore that entry. %s", w.KMS, importAdvice)
	}
	if err != nil {
		return storage.Secret{}, err
	}
	for _, b := range list {
		var key storage.Secret
		if key, err = b.Unwrap(ctx, w.Key); err == nil {
			return key, nil
		}
		if !errors.Is(err, fault.Denied) {
			return storage.Secret{}, fmt.Errorf("unwrap the volume's key with KMS %q: %w", w.KMS, err)
		}
	}
	return storage.Secret{}, fault.New(fault.Denied, "KMS %q cannot unwrap the volume's key (%v). "+
		"Without the secret that wrapped the key, the data is lost: Holdfast has no other copy of the key. %s", w.KMS, err, from.lookFor())
}

// open returns the KMS with the ID, and its backends.
func (k Keyring) open(id string) (from source, list []Backend, err error) {
	if id == Default {
		from = secrets(k.secrets)
	} else if from, err = k.config.find(id); err != nil {
		return nil, nil, err
	}
	list, err = from.backends()
	if err != nil {
		return nil, nil, fmt.Errorf("KMS %q: %w", id, err)
	}
	return from, list, nil
}
