package restic

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// A password that was saved by an editor may start with a byte order mark, and end with a line break. restic removes both from a password
// file, but not from RESTIC_PASSWORD. Without a second key, neither typing the password nor giving restic that file opens such a
// repository.

// PlainPassword returns a password as restic reads it from a file.
func PlainPassword(password string) string {
	return strings.TrimSpace(strings.TrimPrefix(password, userfile.ByteOrderMark))
}

// WithPlainPassword returns the repository with its PlainPassword, and whether that is another one.
func (r Repository) WithPlainPassword() (plain Repository, differs bool) {
	password := PlainPassword(r.Password.Reveal())
	if password == "" || password == r.Password.Reveal() {
		return r, false
	}
	r.Password = storage.NewSecret(password)
	return r, true
}

// EnsurePlainKey lets the PlainPassword open the repository too. It does not wait for locks.
func (r Repository) EnsurePlainKey(ctx context.Context) error {
	plain, differs := r.WithPlainPassword()
	if !differs {
		return nil
	}
	_, err := plain.ID(ctx)
	if errors.Is(err, ErrWrongPassword) {
		return r.WithoutWaiting().AddKey(ctx, plain.Password)
	}
	return err
}
