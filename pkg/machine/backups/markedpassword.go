package backups

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
)

// Earlier versions made the byte order mark of a password file a part of the password. restic ignores the mark in a file, and nobody can
// type it. Such a target keeps its stored password, which also opens older copies of the repository.

// openWithEitherPassword returns the repository's ID. If only the password with a byte order mark opens it, it changes repo.Password.
func openWithEitherPassword(ctx context.Context, repo *restic.Repository) (string, error) {
	id, err := repositoryID(ctx, *repo)
	if !errors.Is(err, restic.ErrWrongPassword) {
		return id, err
	}
	marked := *repo
	marked.Password = storage.NewSecret(userfile.ByteOrderMark + repo.Password.Reveal())
	if id, failed := repositoryID(ctx, marked); failed == nil {
		*repo = marked
		return id, nil
	}
	return "", err
}

// ensurePlainKey lets the plain password open a repository whose password has a byte order mark. It only logs a failure, because the
// repository may be read-only, and the next use tries again.
func (m *machine) ensurePlainKey(ctx context.Context, name string, repo restic.Repository) {
	ctx, cancel := context.WithTimeout(ctx, 2*openTimeout)
	defer cancel()
	if err := repo.EnsurePlainKey(ctx); err != nil {
		m.Log.Warn("cannot add the password without its byte order mark as a second key; will retry", "target", name, logging.KeyError, err)
	}
}
