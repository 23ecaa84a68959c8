package keyexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Volumes is the part of the CSI services' API that lists volumes and tests their keys. Neither call changes anything.
type Volumes interface {
	Records(ctx context.Context) (volumeapi.Inventory, error)
	CheckKey(ctx context.Context, request volumeapi.RewrapRequest) error
}

// Checker tests which volumes an export opens. Each test derives a key, which takes about a tenth of a second.
type Checker struct {
	Volumes Volumes
	Secrets map[string]string // the credentials for Ceph
}

// Records lists all volumes and snapshots, except standby copies whose keys belong to another cluster. It returns an error rather than an
// incomplete list.
func (c Checker) Records(ctx context.Context) ([]volumeapi.Record, error) {
	inventory, err := c.Volumes.Records(ctx)
	if err != nil {
		return nil, err
	}
	if len(inventory.Problems) > 0 {
		return nil, fault.New(fault.Unavailable, "cannot list all volumes: %s", strings.Join(inventory.Problems, "; "))
	}
	return slices.DeleteFunc(inventory.Records, func(r volumeapi.Record) bool { return r.Context[volumeid.SenderKey] != "" }), nil
}

// Encrypted lists the encrypted volumes and snapshots.
func (c Checker) Encrypted(ctx context.Context) (list []volumeapi.Record, err error) {
	all, err := c.Records(ctx)
	for _, r := range all {
		if r.Encryption != "" && r.State == "ready" {
			list = append(list, r)
		}
	}
	return list, err
}

// Request returns a request for a volume's key that has exactly these passphrases.
func (c Checker) Request(id, passphrase, oldPassphrase string) volumeapi.RewrapRequest {
	secrets := maps.Clone(c.Secrets)
	secrets[kms.Passphrase], secrets[kms.OldPassphrase] = passphrase, oldPassphrase
	return volumeapi.RewrapRequest{ID: id, Secrets: secrets}
}

// Locked returns those of the volumes and snapshots that need a passphrase that f lacks, or a KMS that the cluster lacks. If some cannot be
// tested, it also returns the first error.
func (c Checker) Locked(ctx context.Context, list []volumeapi.Record, f File) (locked []volumeapi.Record, failed error) {
	for _, r := range list {
		is, err := c.isLocked(ctx, r, f)
		failed = cmp.Or(failed, err)
		if is {
			locked = append(locked, r)
		}
	}
	return locked, failed
}

func (c Checker) isLocked(ctx context.Context, r volumeapi.Record, f File) (bool, error) {
	switch err := c.Volumes.CheckKey(ctx, c.Request(r.ID, string(f.Passphrase), string(f.OldPassphrase))); {
	case err == nil, errors.Is(err, fault.NotFound): // the volume may have been deleted since the listing
		return false, nil
	case r.Encryption == kms.Default && errors.Is(err, fault.Denied), r.Encryption != kms.Default && errors.Is(err, fault.Invalid):
		return true, nil
	case r.Encryption != kms.Default && errors.Is(err, fault.Denied): // no export has the secrets of such a KMS
		return false, nil
	default:
		return false, fmt.Errorf("check the key of %s %q: %w", r.Kind, r.Name, err)
	}
}

// FindOnlyOpenedBy returns a volume or snapshot that the passphrases of previous open, and those of f do not. If it finds none, it returns
// nil, and the first error if some could not be tested.
func (c Checker) FindOnlyOpenedBy(ctx context.Context, previous, f File) (found *volumeapi.Record, failed error) {
	all, err := c.Encrypted(ctx)
	if err != nil {
		return nil, err
	}
	for _, r := range all {
		if r.Encryption != kms.Default {
			continue
		}
		locked, err := c.isLocked(ctx, r, f)
		if locked {
			if locked, err = c.isLocked(ctx, r, previous); err == nil && !locked {
				return &r, nil
			}
		}
		failed = cmp.Or(failed, err)
	}
	return nil, failed
}
