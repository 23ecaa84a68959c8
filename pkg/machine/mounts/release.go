package mounts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
)

// helperExitTimeout is how long an attacher may take to flush its data. Without --force it is never killed.
const helperExitTimeout = 60 * time.Second

// forcedExitTimeout replaces helperExitTimeout in a forced stop.
const forcedExitTimeout = 15 * time.Second

// ErrInUse means that a volume was mounted after the caller had checked the Usage.
var ErrInUse = fault.New(fault.Busy, "a volume has just been mounted")

// Visible lists the mount points that the user chose, without the staging paths below DIR.
func (u Usage) Visible() []string {
	list := slices.Clone(u.Chosen)
	if len(list) == 0 {
		list = append(list, u.mounts...)
	}
	for _, dev := range u.rawDevices {
		list = append(list, dev+" (attached, not mounted)")
	}
	if len(list) == 0 { // the mounts are invisible: in another namespace, or detached with files open
		for _, p := range u.Helpers {
			list = append(list, nameOf(p)+" still has a volume attached, but no mount of it is visible in this mount namespace")
		}
	}
	return list
}

// nameOf describes an attacher for messages.
func nameOf(p process.Process) string {
	return fmt.Sprintf("%s (pid %d)", filepath.Base(p.Args[0]), p.PID)
}

// InUse reports whether any volume is mounted or attached.
func (u Usage) InUse() bool {
	return len(u.mounts)+len(u.loops)+len(u.Mapped)+len(u.Helpers) > 0
}

// Release removes the remaining mounts, loop devices, mapped images and attachers. It unmounts lazily, so a process with an open file keeps
// the file and gets errors. Without force, the caller has verified that nothing remains except attachers that are exiting, and
// Release returns ErrInUse if a volume has been mounted since.
func (h Host) Release(ctx context.Context, force bool) error {
	u, err := h.Usage()
	if err != nil {
		return err
	}
	if !force && len(u.mounts)+len(u.loops)+len(u.Mapped) > 0 {
		return ErrInUse
	}
	csiclient.GuardAll(h.Dir) // mounts created by an older version have no guard yet
	flush(u.mounts)
	if force {
		defer time.AfterFunc(unmountTimeout, func() { h.killAttachers(u.Helpers) }).Stop()
	}
	devices, err := csiclient.DeviceTargets(h.Dir)
	errs := []error{err}
	for _, m := range slices.Backward(append(u.mounts, devices...)) {
		errs = append(errs, detachMount(m))
	}
	// A loop device that the node service was already detaching disappears with its last mount, and its number may be reused.
	attachDir := pathid.Find(h.AttachDir)
	loops := func() []string { return loopsBelow(attachDir) }
	for _, l := range loops() {
		_, err := h.Runner.Run(ctx, command.Cmd{Name: "losetup", Args: []string{"--detach", l}})
		if err != nil && slices.Contains(loops(), l) {
			errs = append(errs, err)
		}
	}
	for _, id := range u.Mapped {
		if err := os.WriteFile("/sys/bus/rbd/remove_single_major", []byte(id+" force"), 0o200); err != nil {
			errs = append(errs, fmt.Errorf("unmap /dev/rbd%s: %w", id, err))
		}
	}
	for _, m := range slices.Backward(u.roots) {
		errs = append(errs, detachMount(m))
	}
	return errors.Join(append(errs, h.stopHelpers(ctx, u.Helpers, force))...)
}

// unmountTimeout is how long a forced stop waits for the kernel to write volumes back as it unmounts them.
const unmountTimeout = 45 * time.Second

const notWrittenBack = "a volume cannot be flushed, because the cluster does not respond: data that was not synced is lost"

// killAttachers kills the attachers, which makes all I/O on user-space attachments fail. An unmount then no longer waits for a hung
// cluster.
func (h Host) killAttachers(attachers []process.Process) {
	h.Notify(notWrittenBack)
	for _, p := range attachers {
		if handle, err := process.Open(p); err == nil {
			_ = handle.Signal(unix.SIGKILL) // the attacher may have exited
			handle.Close()
		}
	}
}

func detachMount(path string) error {
	err := unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
	if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("unmount %s: %w", path, err)
	}
	return nil
}

// stopHelpers stops attachers in parallel. Nothing is mounted on them any more.
func (h Host) stopHelpers(ctx context.Context, helpers []process.Process, force bool) error {
	timeout := helperExitTimeout
	if force {
		timeout = forcedExitTimeout
	}
	errs := make([]error, len(helpers))
	var wg sync.WaitGroup
	for i, p := range helpers {
		wg.Go(func() { errs[i] = h.stopHelper(ctx, p, timeout, force) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// stopHelper sends SIGTERM, which makes an attacher flush its data. If force is true, the attacher is killed when the flush takes longer
// than timeout.
func (h Host) stopHelper(ctx context.Context, p process.Process, timeout time.Duration, force bool) error {
	handle, err := process.Open(p)
	if errors.Is(err, fault.NotFound) {
		return nil // the attacher has already exited
	}
	if err != nil {
		return err
	}
	defer handle.Close()
	h.Log.Info("stopping a volume's helper process", logging.KeyName, filepath.Base(p.Args[0]), "pid", p.PID)
	if err := handle.Signal(unix.SIGTERM); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = handle.Wait(limited)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded):
		return err
	case !force:
		return fault.New(fault.Busy, "%s has not exited after %s, and was not killed because it may still be writing a volume's data; "+
			"run `holdfast down` again, or add --force to kill it and lose the unwritten data", nameOf(p), timeout)
	}
	h.Log.Warn("the attach daemon did not exit after SIGTERM; killing it", "pid", p.PID)
	h.Notify(notWrittenBack)
	if err := handle.Signal(unix.SIGKILL); err != nil {
		return err
	}
	return handle.Wait(ctx)
}

// CheckUnused returns an error that lists the volumes in use, if there are any.
func (h Host) CheckUnused() error {
	u, err := h.Usage()
	if err == nil && u.InUse() {
		err = fault.New(fault.Busy, "volumes are in use on this machine; unmount them first with `holdfast volume umount NAME`:\n  %s",
			strings.Join(u.Visible(), "\n  "))
	}
	return err
}
