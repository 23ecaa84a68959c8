package standalone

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

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/pathid"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/process"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// helperExitTimeout is how long an attacher may take to flush its data. Without --force it is never killed.
const helperExitTimeout = 60 * time.Second

// visible lists the mount points that the user chose, without the staging paths below DIR.
func (u usage) visible() []string {
	list := slices.Clone(u.chosen)
	if len(list) == 0 {
		list = append(list, u.mounts...)
	}
	for _, dev := range u.rawDevices {
		list = append(list, dev+" (attached, not mounted)")
	}
	if len(list) == 0 { // the mounts are invisible: in another namespace, or detached with files open
		for _, p := range u.helpers {
			list = append(list, nameOf(p)+" still has a volume attached, but no mount of it is visible in this mount namespace")
		}
	}
	return list
}

// nameOf describes an attacher for messages.
func nameOf(p process.Process) string {
	return fmt.Sprintf("%s (pid %d)", filepath.Base(p.Args[0]), p.PID)
}

func (u usage) inUse() bool {
	return len(u.mounts)+len(u.loops)+len(u.mapped)+len(u.helpers) > 0
}

// checkMounts refuses to stop the cluster while a volume is mounted.
func (s *Supervisor) checkMounts(request localapi.DownRequest) error {
	if request.Force {
		return nil
	}
	u, err := s.usage()
	if err != nil {
		return err
	}
	if !u.inUse() {
		return nil
	}
	later := ", and the next `holdfast up` mounts the volumes again"
	if request.Wipe {
		later = ""
	}
	if s.isMember() && !request.All && len(s.otherMembers()) > 0 {
		later += ". --force also skips the check whether the other machines need this one, so it can block writes on all of them"
	}
	return fault.New(fault.Busy, "volumes are in use on this machine:\n  %s\n"+
		"unmount them first with `holdfast volume umount NAME` (`holdfast volume list` shows the names); if Kubernetes or another CSI client "+
		"mounted a volume, unmount it through that client. Or add --force: programs that use the volumes get I/O errors%s",
		strings.Join(u.visible(), "\n  "), later)
}

// release removes the remaining mounts, loop devices, mapped images and attachers. It unmounts lazily, so a process with an open file keeps
// the file and gets errors. If the request is not forced, checkMounts has already verified that nothing remains except attachers that are
// exiting. In that case, release returns an error if a volume has been mounted since the check.
func (s *Supervisor) release(ctx context.Context, request localapi.DownRequest) error {
	u, err := s.usage()
	if err != nil {
		return err
	}
	if !request.Force && len(u.mounts)+len(u.loops)+len(u.mapped) > 0 {
		return s.checkMounts(request)
	}
	csiclient.GuardAll(s.dir) // mounts created by an older version have no guard yet
	flush(u.mounts)
	if request.Force {
		defer time.AfterFunc(unmountTimeout, func() { s.killAttachers(u.helpers) }).Stop()
	}
	devices, err := csiclient.DeviceTargets(s.dir)
	errs := []error{err}
	for _, m := range slices.Backward(append(u.mounts, devices...)) {
		errs = append(errs, detachMount(m))
	}
	// A loop device that the node service was already detaching disappears with its last mount, and its number may be reused.
	attachDir := pathid.Find(s.attachDir())
	loops := func() []string { return loopsBelow(attachDir) }
	for _, l := range loops() {
		_, err := s.tools.Runner.Run(ctx, command.Cmd{Name: "losetup", Args: []string{"--detach", l}})
		if err != nil && slices.Contains(loops(), l) {
			errs = append(errs, err)
		}
	}
	for _, id := range u.mapped {
		if err := os.WriteFile("/sys/bus/rbd/remove_single_major", []byte(id+" force"), 0o200); err != nil {
			errs = append(errs, fmt.Errorf("unmap /dev/rbd%s: %w", id, err))
		}
	}
	for _, m := range slices.Backward(u.roots) {
		errs = append(errs, detachMount(m))
	}
	return errors.Join(append(errs, s.stopHelpers(ctx, u.helpers, request.Force))...)
}

// unmountTimeout is how long a forced stop waits for the kernel to write volumes back as it unmounts them.
const unmountTimeout = 45 * time.Second

const notWrittenBack = "a volume cannot be flushed, because the cluster does not respond: data that was not synced is lost"

// killAttachers kills the attachers, which makes all I/O on user-space attachments fail. An unmount then no longer waits for a hung
// cluster.
func (s *Supervisor) killAttachers(attachers []process.Process) {
	s.notify(notWrittenBack)
	for _, p := range attachers {
		if h, err := process.Open(p); err == nil {
			_ = h.Signal(unix.SIGKILL) // the attacher may have exited
			h.Close()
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
func (s *Supervisor) stopHelpers(ctx context.Context, helpers []process.Process, force bool) error {
	timeout := helperExitTimeout
	if force {
		timeout = termGrace
	}
	errs := make([]error, len(helpers))
	var wg sync.WaitGroup
	for i, p := range helpers {
		wg.Go(func() { errs[i] = s.stopHelper(ctx, p, timeout, force) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// stopHelper sends SIGTERM, which makes an attacher flush its data. If force is true, the attacher is killed when the flush takes longer
// than timeout.
func (s *Supervisor) stopHelper(ctx context.Context, p process.Process, timeout time.Duration, force bool) error {
	h, err := process.Open(p)
	if errors.Is(err, fault.NotFound) {
		return nil // the attacher has already exited
	}
	if err != nil {
		return err
	}
	defer h.Close()
	s.tools.Log.Info("stopping a volume's helper process", obs.KeyName, filepath.Base(p.Args[0]), "pid", p.PID)
	if err := h.Signal(unix.SIGTERM); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = h.Wait(limited)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded):
		return err
	case !force:
		return fault.New(fault.Busy, "%s has not exited after %s, and was not killed because it may still be writing a volume's data; "+
			"run `holdfast down` again, or add --force to kill it and lose the unwritten data", nameOf(p), timeout)
	}
	s.tools.Log.Warn("the attach daemon did not exit after SIGTERM; killing it", "pid", p.PID)
	s.notify(notWrittenBack)
	if err := h.Signal(unix.SIGKILL); err != nil {
		return err
	}
	return h.Wait(ctx)
}
