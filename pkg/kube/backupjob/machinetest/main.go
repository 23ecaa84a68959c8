// Command machinetest saves a backup as a machine without Kubernetes does, for tests that cannot import package backup. Its arguments are
// the volume's name and a directory that has the files in "data". The environment names a new repository.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func main() {
	if err := save(context.Background(), os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func save(ctx context.Context, name, dir string) error {
	repo := restic.Repository{Runner: command.Child{}}
	if err := repo.Init(ctx); err != nil {
		return err
	}
	volume := backup.Volume{Cluster: "0b6f6f52-3d0c-4a53-9a55-7c1d2f0e8a11", Name: name, Type: "rbd", Bytes: storage.GiB, Filesystem: "ext4"}
	_, err := backup.Save(ctx, repo, backup.Request{Backup: backup.Backup{Time: time.Now(), Volume: volume}, Source: dir})
	return err
}
