package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/tests/harness/loop"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// cacheDir returns the directory in which tests keep programs, images and Debian roots between runs.
func cacheDir() string {
	cache, _ := os.UserCacheDir() // without a home directory, Go cannot have built this program
	return filepath.Join(cache, "holdfast")
}

// removeLeftovers removes the clusters, disks and loop devices of earlier runs, and the caches that no run will use again. The caller must
// hold the lock of the state directory.
func removeLeftovers(ctx context.Context, state, cache string) error {
	state, err := filepath.EvalSymlinks(state) // the kernel reports resolved paths for mounts and loop devices
	if err != nil {
		return err
	}
	failures := []error{removeKubernetes(ctx, filepath.Join(state, "kube"))}
	for _, dir := range slices.Concat(glob(state, scratch.Prefix+"*", clusterPrefix+"*"), staleCaches(state, cache)) {
		if scratch.InUse(dir) { // by a test that was started by hand
			continue
		}
		if err := removeDir(ctx, dir); err != nil {
			failures = append(failures, fmt.Errorf("remove %s: %w", dir, err))
		}
	}
	return errors.Join(failures...)
}

// removeKubernetes removes the Kubernetes cluster of a killed run, which has also recorded its cgroups and networks.
func removeKubernetes(ctx context.Context, dir string) error {
	if _, err := os.Stat(filepath.Join(dir, "state.json")); err != nil {
		return nil //nolint:nilerr // no cluster was left
	}
	down := exec.CommandContext(ctx, filepath.Join(dir, "bin", "hfkube"), "down")
	down.Env = append(os.Environ(), "HOLDFAST_KUBE_DIR="+dir)
	if out, err := down.CombinedOutput(); err != nil {
		return fmt.Errorf("remove the Kubernetes cluster in %s: %w: %s", dir, err, out)
	}
	return nil
}

// The times after which the cache of another checkout is removed, and a build that has not finished.
const unusedFor, abandonedFor = 7 * 24 * time.Hour, 3 * time.Hour

// staleCaches lists the abandoned builds in the cache, and the Kubernetes programs and lint caches that have not been used recently.
func staleCaches(state, cache string) []string {
	current, _ := os.Readlink(filepath.Join(state, "kube", "bin")) // "" before the first build
	older := func(age time.Duration, patterns ...string) []string {
		return slices.DeleteFunc(glob(cache, patterns...), func(dir string) bool {
			return dir == current || changedSince(dir, time.Now().Add(-age))
		})
	}
	return append(older(abandonedFor, "image/root-*", "ceph/*.??????", "released/build*", "debian/*.new"),
		older(unusedFor, "kube-*", "lint-*")...)
}

// changedSince reports whether a directory or one of its entries was modified after a time.
func changedSince(dir string, since time.Time) bool {
	return slices.ContainsFunc(append(glob(dir, "*"), dir), func(path string) bool {
		info, err := os.Lstat(path)
		return err != nil || info.ModTime().After(since)
	})
}

// removeDir removes a directory and its loop devices. It refuses if a file system is mounted in the directory. The mounts of a killed
// run have disappeared with its mount namespace.
func removeDir(ctx context.Context, dir string) error {
	mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(dir))
	if err != nil {
		return err
	}
	if len(mounts) > 0 {
		return fmt.Errorf("%s is still mounted", mounts[0].Mountpoint)
	}
	if err := loop.DetachBelow(dir, func() {}); err != nil {
		return err
	}
	if err := os.RemoveAll(dir); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	// Holdfast makes the mount points of volumes immutable. chattr fails for every file that has no attributes.
	_ = exec.CommandContext(ctx, "chattr", "-R", "-f", "-i", dir).Run()
	return os.RemoveAll(dir)
}

// glob returns the paths below dir that match one of the patterns.
func glob(dir string, patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // fails only for a bad pattern
		for _, name := range names {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}
