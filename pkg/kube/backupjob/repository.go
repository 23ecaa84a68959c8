package backupjob

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// lockWait exceeds the 30 minutes after which restic ignores the lock of a dead process on another host.
const lockWait = 45 * time.Minute

// openRepository checks that the environment names the expected repository. The first backup creates the repository if needed.
func (j *job) openRepository(ctx context.Context) error {
	if err := j.checkLocation(os.Getenv("RESTIC_REPOSITORY")); err != nil {
		return err
	}
	if os.Getenv("RESTIC_PASSWORD") == "" {
		return fault.New(fault.Invalid, "the Secret lacks RESTIC_PASSWORD")
	}
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	j.repo = restic.Repository{
		Runner: command.Child{}, CacheDir: j.path(ScratchDir, "cache"), LockWait: lockWait,
		Location: os.Getenv("RESTIC_REPOSITORY"), Password: storage.NewSecret(os.Getenv("RESTIC_PASSWORD")),
		// The Jobs of one object have the same host name, and run one at a time.
		Abandoned: func(l restic.Lock) bool { return l.Hostname == host },
	}
	if ca := j.path(SecretDir, "ca.crt"); exists(ca) {
		j.repo.Flags = []string{"--cacert=" + ca}
	}
	if err := j.configureSSH(); err != nil {
		return fmt.Errorf("configure ssh: %w", err)
	}
	id, err := j.unlock(ctx)
	const howToChange = "to start with another repository, put it into a Secret with a new name"
	switch {
	case errors.Is(err, fault.NotFound) && j.RepositoryID != "":
		return fmt.Errorf("the repository of the earlier backups is missing; %s: %w", howToChange, err)
	case err != nil:
		return err
	case j.RepositoryID != "" && id != j.RepositoryID:
		return fault.New(fault.Precondition, "it is not the repository of the earlier backups; %s", howToChange)
	}
	j.report.RepositoryID, j.report.S3 = id, backup.S3Endpoint(os.Getenv("RESTIC_REPOSITORY"))
	return nil
}

// unlock returns the repository's ID. The Secret's password and its plain form both open a repository after a backup.
func (j *job) unlock(ctx context.Context) (string, error) {
	id, err := j.repo.ID(ctx)
	if plain, differs := j.repo.WithPlainPassword(); differs && errors.Is(err, restic.ErrWrongPassword) {
		j.repo = plain
		return j.repo.ID(ctx)
	}
	if errors.Is(err, fault.NotFound) && j.Action == Backup && j.RepositoryID == "" {
		if err = j.repo.Init(ctx); err == nil {
			id, err = j.repo.ID(ctx)
		}
	}
	if err == nil && j.Action == Backup {
		if err := j.repo.EnsurePlainKey(ctx); err != nil { // the backup matters more, and the next one tries again
			j.log.Warn("cannot add the plain password as a second key", logging.KeyError, err)
		}
	}
	return id, err
}

// checkLocation refuses a directory that would be lost with the pod. Its errors omit the location, which may contain a password.
func (j *job) checkLocation(location string) error {
	scheme, _, hasScheme := strings.Cut(location, ":")
	dir := filepath.Clean(strings.TrimPrefix(location, "local:")) + "/"
	switch {
	case location == "":
		return fault.New(fault.Invalid, "the Secret does not exist in this namespace, or lacks RESTIC_REPOSITORY")
	case hasScheme && slices.Contains([]string{"s3", "sftp", "rest", "b2", "azure", "gs", "swift"}, scheme):
	case !j.HasDirectory || !strings.HasPrefix(dir, j.path(RepositoryDir)+"/"):
		return fault.New(fault.Invalid, "RESTIC_REPOSITORY must start with s3:, sftp:, rest:, b2:, azure:, gs: or swift:, "+
			"or be a directory in %s, where spec.repository.claimName is mounted", RepositoryDir)
	}
	return nil
}

// configureSSH copies the Secret's key, because ssh refuses a key that other users can read.
func (j *job) configureSSH() error {
	key, err := os.ReadFile(j.path(SecretDir, "ssh-privatekey"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	file := j.path(ScratchDir, "ssh-key")
	config := fmt.Sprintf("IdentityFile %s\nUserKnownHostsFile %s\nStrictHostKeyChecking yes\nBatchMode yes\nServerAliveInterval 60\n",
		file, j.path(SecretDir, "known_hosts"))
	return errors.Join(os.WriteFile(file, append(key, '\n'), 0o600),
		os.WriteFile(j.path(SSHConfigDir, "holdfast.conf"), []byte(config), 0o600))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
