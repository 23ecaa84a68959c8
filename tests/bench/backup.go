package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/tests/bench/osdperf"
)

// The volume of the part "backup" has 2 GiB in files of 1 MiB, which cannot be compressed.
const (
	backupFiles    = 2048
	backupFileSize = 1 << 20
)

// backup compares `holdfast backup run` with plain restic on the mounted volume. Both read the files from the cluster, not from a cache.
func (b *bench) backup(ctx context.Context) (err error) {
	for _, driver := range []storage.Driver{storage.RBD, storage.CephFS} {
		if err := b.backupOf(ctx, driver); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) holdfast(ctx context.Context, args ...string) ([]byte, error) {
	result, err := b.runner.Run(ctx, command.Cmd{Name: b.plan.program, Args: append([]string{"--data-dir", b.dir}, args...)})
	return result.Stdout, err
}

func (b *bench) restic(ctx context.Context, repository string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "restic", append([]string{"--cache-dir", filepath.Join(b.scratch, "cache"), "-r", repository}, args...)...)
	cmd.Env = append(os.Environ(), "RESTIC_PASSWORD=benchmark")
	return cmd
}

func (b *bench) backupOf(ctx context.Context, driver storage.Driver) (err error) {
	name := "backup-" + strings.Split(string(driver), ".")[0]
	v, err := b.client.Create(ctx, csiclient.Request{Name: name, Driver: driver, Bytes: 3 * storage.GiB})
	if err != nil {
		return err
	}
	mount := csiclient.MountOptions{Target: filepath.Join(b.scratch, name), Temporary: true}
	defer func() { err = errors.Join(err, b.client.Unmount(ctx, v, ""), b.client.Delete(ctx, v)) }()
	remount := func() error { return errors.Join(b.client.Unmount(ctx, v, ""), b.client.Mount(ctx, v, mount)) }
	if err := cmp.Or(b.client.Mount(ctx, v, mount), writeRandomFiles(mount.Target, 1)); err != nil {
		return err
	}
	var ours, alone []float64
	var target string
	for round := range min(b.rounds, 3) {
		target = fmt.Sprintf("%s-%d", name, round)
		ownRepository, bare := filepath.Join(b.scratch, "holdfast"), filepath.Join(b.scratch, "alone")
		if err := cmp.Or(os.RemoveAll(ownRepository), os.RemoveAll(bare), remount(), b.restic(ctx, bare, "init").Run()); err != nil {
			return err
		}
		if _, err := b.holdfast(ctx, "backup", "target", "add", target, ownRepository); err != nil {
			return err
		}
		started := time.Now()
		if err := b.restic(ctx, bare, "backup", mount.Target).Run(); err != nil {
			return fmt.Errorf("restic backup: %w", err)
		}
		alone, started = append(alone, time.Since(started).Seconds()), time.Now()
		if _, err := b.holdfast(ctx, "backup", "run", name, "--to", target); err != nil {
			return err
		}
		ours = append(ours, time.Since(started).Seconds())
	}
	slices.Sort(ours)
	slices.Sort(alone)
	first, bare := ours[len(ours)/2], alone[len(alone)/2]
	fmt.Printf("%s: first backup of 2 GiB: %.1f s, plain restic %.1f s, ratio %.2f\n", name, first, bare, first/bare)

	if err := writeRandomFiles(mount.Target, 100); err != nil {
		return err
	}
	if err := b.laterBackup(ctx, name, target, "after 1 % of the files changed"); err != nil {
		return err
	}
	if err := cmp.Or(writeRandomFiles(mount.Target, 100), b.client.Unmount(ctx, v, "")); err != nil {
		return err
	}
	return b.laterBackup(ctx, name, target, "the same, but unmounted")
}

func (b *bench) laterBackup(ctx context.Context, name, target, situation string) error {
	before, err := b.bytesRead(ctx)
	if err != nil {
		return err
	}
	started := time.Now()
	if _, err := b.holdfast(ctx, "backup", "run", name, "--to", target); err != nil {
		return err
	}
	took := time.Since(started)
	after, err := b.bytesRead(ctx)
	fmt.Printf("%s: %s: %.1f s, and the OSDs sent %.1f %% of the bytes\n",
		name, situation, took.Seconds(), 100*(after-before)/(backupFiles*backupFileSize))
	return err
}

// writeRandomFiles replaces every nth file.
func writeRandomFiles(dir string, nth int) error {
	data := make([]byte, backupFileSize)
	for i := 0; i < backupFiles; i += nth {
		_, _ = rand.Read(data) // never fails
		if err := os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), data, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// bytesRead returns the bytes that all OSDs have sent to clients.
func (b *bench) bytesRead(ctx context.Context) (total float64, err error) {
	sockets, _ := filepath.Glob(filepath.Join(b.dir, "run", "*osd.*.asok")) // fails only for a bad pattern
	if len(sockets) == 0 {
		return 0, errors.New("found no admin socket of an OSD")
	}
	for _, socket := range sockets {
		response, err := daemon.Ask(ctx, socket, "perf dump")
		if err != nil {
			return 0, err
		}
		sent, err := osdperf.BytesSent(response)
		if err != nil {
			return 0, err
		}
		total += sent
	}
	return total, nil
}

// backupMemory measures restic on a million small files. The supervisor's own memory does not depend on the files.
func (b *bench) backupMemory(ctx context.Context) error {
	files, repository := filepath.Join(b.scratch, "million"), filepath.Join(b.scratch, "million-repository")
	if err := os.Mkdir(files, 0o700); err != nil {
		return err
	}
	if err := unix.Mount("none", files, "tmpfs", 0, "nr_inodes=2m"); err != nil {
		return fmt.Errorf("mount a tmpfs: %w", err)
	}
	defer func() { _ = unix.Unmount(files, unix.MNT_DETACH) }()
	for i := range 1_000_000 {
		dir := filepath.Join(files, strconv.Itoa(i/1000))
		if i%1000 == 0 {
			_ = os.Mkdir(dir, 0o700) // the write reports a failure
		}
		if err := os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), []byte(strconv.Itoa(i)), 0o600); err != nil {
			return err
		}
	}
	for _, args := range [][]string{{"init"}, {"backup", files}, {"backup", files}} {
		cmd := b.restic(ctx, repository, args...)
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("restic %s: %w", args[0], err)
		}
		if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok && args[0] == "backup" {
			fmt.Printf("backup of a million files: restic's peak resident memory is %s\n", storage.Bytes(usage.Maxrss)*storage.KiB)
		}
	}
	return nil
}
