package process

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"
)

var fuseConnection = regexp.MustCompile(`(?m)^fuse_connection:\s(\d+)$`)

// AbortHungFUSE aborts the connection of a killed FUSE server that hangs in the kernel, and reports whether it did. A thread of ceph-fuse
// may be invalidating a page or a directory entry that a program has locked. That program waits for a response, so neither can exit.
//
// device is the mount's number, as "major:minor". It is needed before Linux 6.16, which does not name the connection in fdinfo.
func AbortHungFUSE(pid int, device string) (bool, error) {
	if !isFailing(pid) {
		return false, nil
	}
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // fails only for a bad pattern
	for _, thread := range threads {
		// Such a thread keeps the file system alive, so no other mount can have its device number.
		if stack, _ := os.ReadFile(thread + "/stack"); !bytes.Contains(stack, []byte("fuse_reverse_inval")) {
			continue
		}
		if id := connectionOf(thread, device); id != "" {
			return true, abortConnection(id)
		}
	}
	return false, nil
}

func connectionOf(thread, device string) string {
	if minor, isKnown := strings.CutPrefix(device, "0:"); isKnown {
		return minor
	}
	files, _ := filepath.Glob(thread + "/fdinfo/*")
	for _, file := range files {
		info, _ := os.ReadFile(file)
		if match := fuseConnection.FindSubmatch(info); match != nil {
			return string(match[1])
		}
	}
	return ""
}

// abortConnection uses a detached mount, because /sys/fs/fuse/connections may not be mounted.
func abortConnection(id string) error {
	config, err := unix.Fsopen("fusectl", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("fsopen", err)
	}
	defer unix.Close(config)
	if err := unix.FsconfigCreate(config); err != nil {
		return os.NewSyscallError("fsconfig", err)
	}
	root, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("fsmount", err)
	}
	defer unix.Close(root)
	return os.WriteFile(fmt.Sprintf("/proc/self/fd/%d/%s/abort", root, id), []byte("1"), 0)
}
