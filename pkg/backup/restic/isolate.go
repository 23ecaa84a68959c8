package restic

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
)

// restic has no options for its host name or for the places that it may write to. It inherits both from the thread that starts it.

// onOwnThread runs work on a thread that ends with it, so the work may change the thread permanently.
func onOwnThread(work func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		work()
	}()
	<-done
}

// renameHost does nothing without root.
func renameHost(name string) bool {
	return name != "" && unix.Unshare(unix.CLONE_NEWUTS) == nil && unix.Sethostname([]byte(name)) == nil
}

// HostInLocks returns the host name in the locks of a Repository with this Host.
func HostInLocks(host string) (name string, err error) {
	var isRenamed bool
	onOwnThread(func() { isRenamed = renameHost(host) })
	if isRenamed {
		return host, nil
	}
	return os.Hostname()
}

// usesCache is false if a forged repository could make restic write outside of the cache. A restore has to write elsewhere.
func (r Repository) usesCache(verb string) bool {
	if r.CacheDir == "" || !r.IsUntrusted {
		return r.CacheDir != ""
	}
	_, _, noLandlock := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	return noLandlock == 0 && verb != "restore" && verb != "init"
}

func (r Repository) start(ctx context.Context, cmd command.Cmd, usesCache bool) (result command.Result, err error) {
	if r.Host == "" && !r.IsUntrusted {
		return r.Runner.Run(ctx, cmd)
	}
	onOwnThread(func() {
		renameHost(r.Host)
		if r.IsUntrusted && usesCache {
			cmd.Env = append(cmd.Env, "TMPDIR="+r.CacheDir)
			if err = limitWrites(r.CacheDir, r.Location); err != nil {
				err = fmt.Errorf("confine restic to its cache: %w", err)
				return
			}
		}
		result, err = r.Runner.Run(ctx, cmd)
	})
	return result, err
}

// limitWrites lets the thread and its children change files only below some directories (landlock(7)). It ignores URLs.
//
//nolint:gosec // the system calls take pointers
func limitWrites(dirs ...string) error {
	const changes = (unix.LANDLOCK_ACCESS_FS_MAKE_SYM<<1 - 1) &^ // the rights of Landlock's first version
		(unix.LANDLOCK_ACCESS_FS_EXECUTE | unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_READ_DIR)
	handled := unix.LandlockRulesetAttr{Handled_access_fs: changes}
	size := unsafe.Sizeof(handled.Handled_access_fs)
	rules, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&handled)), size, 0)
	if errno != 0 {
		return errno
	}
	defer unix.Close(int(rules))
	for _, dir := range dirs {
		if !filepath.IsAbs(dir) {
			continue
		}
		fd, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) { // restic reports it
			continue
		} else if err != nil {
			return err
		}
		rule := unix.LandlockPathBeneathAttr{Allowed_access: changes, Parent_fd: int32(fd)}
		_, _, errno = unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE, rules, unix.LANDLOCK_RULE_PATH_BENEATH, uintptr(unsafe.Pointer(&rule)), 0, 0, 0)
		_ = unix.Close(fd) // nothing was written
		if errno != 0 {
			return errno
		}
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	if _, _, errno = unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, rules, 0, 0); errno != 0 {
		return errno
	}
	return nil
}
