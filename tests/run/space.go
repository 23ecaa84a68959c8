package main

import (
	"context"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// space is the disk space that a tier needs.
type space struct {
	run    storage.Bytes // for clusters and temporary files, at the peak
	caches storage.Bytes // for the caches that the first run fills
	warns  bool          // a shortage is only a warning
}

// checkSpace returns an error if the disk of the state directory has too little free space.
func checkSpace(ctx context.Context, need space, state string) error {
	var stat unix.Statfs_t
	if err := unix.Statfs(state, &stat); err != nil {
		return fmt.Errorf("read the free space of %s: %w", state, err)
	}
	free := storage.Bytes(stat.Bavail) * storage.Bytes(stat.Bsize)
	if free >= need.run+need.caches {
		return nil
	}
	goCache, err := exec.CommandContext(ctx, "go", "env", "GOCACHE").Output()
	if err != nil {
		return fmt.Errorf("find Go's build cache: %w", err)
	}
	return need.shortage(state, free, sizeOf(strings.TrimSpace(string(goCache))), sizeOf(cacheDir()))
}

// shortage returns an error that names the files to delete, if the free space is not enough with caches of the given sizes.
func (s space) shortage(state string, free, goCache, ownCache storage.Bytes) error {
	cached := min(goCache+ownCache, s.caches)
	need := s.run + s.caches - cached
	if free >= need {
		return nil
	}
	advice := "delete other files, or set HOLDFAST_TEST_STATE to a short path on another disk"
	if free+goCache+ownCache >= s.run+s.caches { // the caches have grown beyond what the tests need
		advice = fmt.Sprintf("run `go clean -cache` (%s) and delete %s (%s); the next run then takes longer", goCache, cacheDir(), ownCache)
	}
	return fmt.Errorf("the disk of %s has %s free, and the tests need %s: %s", state, free, need, advice)
}

// sizeOf returns the size of the files below a directory that can be read.
func sizeOf(dir string) (size storage.Bytes) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil {
			if info, err := entry.Info(); err == nil {
				size += storage.Bytes(info.Size())
			}
		}
		return nil
	})
	return size
}
