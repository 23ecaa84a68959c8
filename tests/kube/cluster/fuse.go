package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"golang.org/x/sys/unix"
)

var fuseConnection = regexp.MustCompile(`(?m)^fuse_connection:\s(\d+)$`)

// abortFUSE aborts the FUSE connections that a killed process still serves. A thread of ceph-fuse may be invalidating a page that a writer
// has locked. The writer waits for a response, and so neither can exit. Old kernels do not name the connection in fdinfo.
func abortFUSE(pid int) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/fdinfo/*", pid)) // the first thread has no files once it has exited
	for _, file := range files {
		info, _ := os.ReadFile(file)
		if match := fuseConnection.FindSubmatch(info); match != nil {
			_ = abortConnection(string(match[1])) // the caller reports a process that stays
		}
	}
}

// abortConnection uses a detached mount, because /sys/fs/fuse/connections may not be mounted.
func abortConnection(id string) error {
	config, err := unix.Fsopen("fusectl", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return err
	}
	defer unix.Close(config)
	if err := unix.FsconfigCreate(config); err != nil {
		return err
	}
	root, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(root)
	return os.WriteFile(fmt.Sprintf("/proc/self/fd/%d/%s/abort", root, id), []byte("1"), 0)
}
