package attachd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// start attaches a volume, or returns the existing attachment. It cleans up and recreates a dead attachment. The error is fault.Exists if
// the ID is in use with other settings.
func (k *server) start(ctx context.Context, s Spec) (Status, error) {
	if err := s.validate(); err != nil {
		return Status{}, err
	}
	unlock, err := k.locks.Lock(ctx, s.ID)
	if err != nil {
		return Status{}, err
	}
	defer unlock()
	old, err := k.load(s.ID)
	switch {
	case errors.Is(err, fault.NotFound):
	case err != nil:
		return Status{}, err
	case k.healthy(old) == nil && k.mounted(old.Spec) && !old.Stopping:
		if !old.Spec.same(s) {
			return Status{}, fault.New(fault.Exists, "attachment %s of volume %s already exists with different settings", s.ID, old.Spec.Volume)
		}
		if old, err = k.recordMount(ctx, old); err != nil {
			return Status{}, fmt.Errorf("attach %s: %w", s.Volume, err)
		}
		return k.status(old), nil
	default:
		if err := k.clear(ctx, old, false); err != nil {
			return Status{}, err
		}
	}
	r, err := k.launch(s)
	if err == nil {
		err = k.await(ctx, r)
	}
	if err == nil {
		r, err = k.recordMount(ctx, r)
	}
	if err != nil {
		return Status{}, errors.Join(fmt.Errorf("attach %s: %w", s.Volume, err), k.abandon(ctx, r))
	}
	k.cfg.Log.Info("attached", logging.KeyVolume, s.Volume, "kind", s.Kind, "pid", r.Process.PID)
	return k.status(r), nil
}

// recordMount records the client address and the device number of a mounted ceph-fuse. These values identify the process after the node
// plugin has moved the mount to its own path.
func (k *server) recordMount(ctx context.Context, r record) (record, error) {
	if r.Spec.Kind != KindCephFS || r.Device != "" {
		return r, nil
	}
	client, err := clientAddress(ctx, filepath.Join(k.dir(r.Spec.ID), "asok"))
	if err != nil {
		return r, err
	}
	var st unix.Stat_t
	if err := unix.Stat(k.target(r.Spec), &st); err != nil {
		return r, fmt.Errorf("check the mount: %w", err)
	}
	r.Client, r.Device = client, fmt.Sprintf("%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev))
	return r, k.save(r)
}

// launch prepares the attachment's directory and starts its helper.
func (k *server) launch(s Spec) (record, error) {
	r := record{Spec: s, Current: true}
	if err := os.MkdirAll(k.dir(s.ID), 0o700); err != nil {
		return r, fmt.Errorf("make directory: %w", err)
	}
	conf, err := k.config(s)
	if err != nil {
		return r, err
	}
	argv, err := k.arguments(s)
	if err != nil {
		return r, err
	}
	target := k.target(s)
	if s.Kind == KindCephFS {
		err = os.MkdirAll(target, 0o700)
	} else {
		err = os.WriteFile(target, nil, 0o600)
	}
	err = errors.Join(err, durable.WriteFile(filepath.Join(k.dir(s.ID), "ceph.conf"), conf, 0o600), k.save(r))
	if err != nil {
		return r, fmt.Errorf("prepare directory: %w", err)
	}
	logPath := filepath.Join(k.dir(s.ID), "log")
	_ = os.Remove(logPath) // remove the log of an earlier helper
	if r.Process, err = launch(argv, secrets(s), logPath); err != nil {
		return r, err
	}
	return r, k.save(r)
}

// await waits until the helper has mounted its target.
func (k *server) await(ctx context.Context, r record) error {
	ctx, cancel := context.WithTimeout(ctx, 60*time.Second)
	defer cancel()
	err := wait.Until(ctx, 5*time.Millisecond, func() (bool, error) {
		if !r.Process.alive() {
			return false, fault.New(fault.Unavailable, "%s ended: %s", r.Process.Name, tail(filepath.Join(k.dir(r.Spec.ID), "log")))
		}
		return k.mounted(r.Spec), nil
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return fault.As(fault.Unavailable, fmt.Errorf("%s did not start; the cluster may be unreachable: %w: %s",
			r.Process.Name, err, tail(filepath.Join(k.dir(r.Spec.ID), "log"))))
	}
	return err
}

// mounted reports whether the helper's FUSE mount is on the target.
func (k *server) mounted(s Spec) bool {
	var parent, self unix.Stat_t
	if unix.Stat(k.dir(s.ID), &parent) != nil || unix.Stat(k.target(s), &self) != nil {
		return false
	}
	return parent.Dev != self.Dev
}

// abandon cleans up after a failed start, even if ctx is done.
func (k *server) abandon(ctx context.Context, r record) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if r.Spec.Kind == KindRBD { // it has no data yet, and would ignore SIGTERM while it waits for an OSD
		if err := r.Process.stop(ctx, syscall.SIGKILL); err != nil {
			return err
		}
	}
	return k.clear(ctx, r, false)
}

// stop removes an attachment. A missing one counts as stopped. The error is fault.Busy if the mount is still bound elsewhere or the helper
// does not exit. If dead is set, the caller knows that the mount no longer works, and the helper is stopped even while the mount is in use.
func (k *server) stop(ctx context.Context, id string, dead bool) error {
	unlock, err := k.locks.Lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	r, err := k.load(id)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	r.Stopping = true
	if err := k.save(r); err != nil {
		return err
	}
	if err := k.clear(ctx, r, dead); err != nil {
		if r.Spec.Kind == KindCephFS && r.Process.alive() { // ceph-fuse keeps running, so a later exit must be logged as unexpected
			r.Stopping = false
			err = errors.Join(err, k.save(r))
		}
		return fmt.Errorf("detach %s: %w", r.Spec.Volume, err)
	}
	k.cfg.Log.Info("detached", logging.KeyVolume, r.Spec.Volume, "kind", r.Spec.Kind)
	return nil
}

// clear stops the helper, which flushes its data, and removes all its files. The error is fault.Busy if a ceph-fuse keeps running after the
// node plugin took over its mount, which means that the mount is still in use.
func (k *server) clear(ctx context.Context, r record, dead bool) error {
	target := k.target(r.Spec)
	if r.Process.alive() {
		// ceph-fuse flushes and exits after its last unmount. qemu-storage-daemon flushes and unmounts on SIGTERM.
		signal := syscall.SIGTERM
		if r.Spec.Kind == KindCephFS {
			if err := unmountAll(target); err != nil {
				return err
			}
			short, cancel := context.WithTimeout(ctx, cmp.Or(k.exitTimeout, 15*time.Second))
			var err error
			if !dead {
				err = r.Process.wait(short)
			}
			cancel()
			switch {
			case err != nil && k.hangsWithoutData(r):
				k.cfg.Log.Warn("killing a ceph-fuse process that is hanging after its read-only mount was removed", logging.KeyVolume, r.Spec.Volume)
				signal = syscall.SIGKILL // ceph-fuse's SIGTERM handler only stops the FUSE loop
			case err != nil && r.Client != "":
				return fault.New(fault.Busy, "%s (pid %d) is still running: its mount is in use, or the cluster does not accept its pending writes. "+
					"A container may have a copy of the mount: `grep -l %s /proc/*/mountinfo` lists such processes",
					r.Process.Name, r.Process.PID, shell.Quote(Source(r.Spec.ID)))
			}
		}
		short, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		if err := r.Process.stop(short, signal); err != nil {
			return err
		}
	}
	k.abortIfHung(r)
	if err := errors.Join(unmountAll(filepath.Join(k.dir(r.Spec.ID), "mnt")),
		unmountAll(filepath.Join(k.dir(r.Spec.ID), "image"))); err != nil {
		return err
	}
	return removeFiles(k.dir(r.Spec.ID))
}

// hangsWithoutData reports whether a hung ceph-fuse can be killed safely. That is the case if the mount is read-only and the log shows that
// the kernel has released it. ceph-fuse 16 sometimes hangs at that point, for example on a snapshot whose subvolume was deleted.
func (k *server) hangsWithoutData(r record) bool {
	log, err := os.ReadFile(filepath.Join(k.dir(r.Spec.ID), "log"))
	return r.Spec.ReadOnly && err == nil && bytes.Contains(log, []byte("]: fuse finished with error"))
}

// removeFiles removes an attachment's directory and the daemon's own files in it. RemoveAll would delete a volume's files if something were
// still mounted there.
func removeFiles(dir string) error {
	in := func(name string) string { return filepath.Join(dir, name) }
	paths, err := durable.Leftovers(in("ceph.conf"), in("state.json"))
	if err != nil {
		return fmt.Errorf("clean up: %w", err)
	}
	// Earlier versions wrote a .tmp file.
	for _, name := range []string{
		"mnt", "image", "qmp.sock", "asok", "ceph.conf", "log", "state.json.tmp", "ceph.conf.tmp", "state.json", ".",
	} {
		paths = append(paths, in(name))
	}
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("clean up: %w", err)
		}
	}
	return nil
}

// healthy returns an error if an attachment does not work. For CephFS it checks only the process: the node plugin has moved the mount
// elsewhere, and ceph-fuse exits after its last unmount.
func (k *server) healthy(r record) error {
	switch {
	case !r.Process.alive():
		return fault.New(fault.Unavailable, "the process that serves the volume (%s, pid %d) is no longer running", r.Process.Name, r.Process.PID)
	case r.Spec.Kind == KindRBD && !k.mounted(r.Spec):
		return fault.New(fault.Unavailable, "the FUSE mount at %s is gone", k.target(r.Spec))
	}
	return nil
}

func (k *server) status(r record) Status {
	s := Status{
		Spec: r.Spec, PID: r.Process.PID, Path: k.target(r.Spec), Alive: true, Running: r.Process.alive(), Client: r.Client, Device: r.Device,
		Current: r.Current,
	}
	s.Spec.Key, s.Spec.Passphrase = "", ""
	if err := k.healthy(r); err != nil {
		s.Alive, s.Message = false, err.Error()
	}
	return s
}

func (k *server) describe(id string) (Status, error) {
	r, err := k.load(id)
	if err != nil {
		return Status{}, err
	}
	return k.status(r), nil
}

func (k *server) list() []Status {
	list := []Status{}
	for _, r := range k.records() {
		list = append(list, k.status(r))
	}
	return list
}

// resize sets an export's image to size bytes, including the header of an encrypted image. QEMU truncates the image to that size, so a
// smaller size is refused.
func (k *server) resize(ctx context.Context, id string, size int64) (Status, error) {
	unlock, err := k.locks.Lock(ctx, id)
	if err != nil {
		return Status{}, err
	}
	defer unlock()
	r, err := k.load(id)
	if err != nil {
		return Status{}, err
	}
	if err := k.healthy(r); err != nil {
		return Status{}, err
	}
	if r.Spec.Kind != KindRBD {
		return Status{}, fault.New(fault.Unsupported, "attachment %s is not a block device", id)
	}
	path := k.target(r.Spec)
	now, err := knownSize(path)
	now += r.Spec.Header
	switch {
	case err != nil:
		return Status{}, fmt.Errorf("resize: %w", err)
	case size < now:
		return Status{}, fault.New(fault.Range, "shrinking from %d to %d bytes would lose data", now, size)
	case size == now:
		return k.status(r), nil
	}
	arguments := map[string]any{"node-name": diskNode, "size": size}
	if err := qmp(ctx, filepath.Join(k.dir(id), "qmp.sock"), "block_resize", arguments); err != nil {
		return Status{}, fmt.Errorf("resize %s: %w", r.Spec.Volume, err)
	}
	err = wait.Until(ctx, 50*time.Millisecond, func() (bool, error) {
		now, err := knownSize(path)
		return now+r.Spec.Header >= size, err
	})
	if err != nil {
		return Status{}, fmt.Errorf("resize %s: wait for the new size: %w", r.Spec.Volume, err)
	}
	k.cfg.Log.Info("resized", logging.KeyVolume, r.Spec.Volume, "bytes", size)
	return k.status(r), nil
}

// knownSize returns the size that the kernel uses for reads and writes of a FUSE file. stat(2) may report a newer size, because it always
// returns the FUSE server's response. The kernel, however, ignores a response that races with concurrent I/O. Both sizes are up to a second
// old.
func knownSize(path string) (int64, error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	return file.Seek(0, io.SeekEnd)
}
