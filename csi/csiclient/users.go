package csiclient

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// otherUser describes a process that can still access a file system, or returns "" if there is none. The caller passes the paths where
// Holdfast has mounted the file system. Even after those are unmounted, bind mounts and containers may still use it.
//
// A mount at any other path counts as a use, with one exception. Another mount namespace may hold a copy of one of Holdfast's mounts,
// possibly below a prefix such as /host. Such a copy counts only while a process has a file open in it.
func otherUser(filesystem *mountinfo.Info, own []string) string {
	processes, _ := filepath.Glob("/proc/[0-9]*") // fails only for a bad pattern
	for _, process := range processes {
		// Read each process's table, because it depends on the process's root directory as well as its namespace.
		table, _ := os.ReadFile(process + "/mountinfo")
		mounts, _ := mountinfo.GetMountsFromReader(bytes.NewReader(table), func(m *mountinfo.Info) (skip, stop bool) {
			return m.Major != filesystem.Major || m.Minor != filesystem.Minor, false
		})
		for _, m := range mounts {
			isCopy := slices.ContainsFunc(own, func(path string) bool { return strings.HasSuffix(m.Mountpoint, path) })
			if !isCopy || hasFileOpen(process, m.ID) {
				name, _ := os.ReadFile(process + "/comm") // empty if it has just exited
				return fmt.Sprintf("process %s (%s) has the volume mounted at %s", filepath.Base(process), bytes.TrimSpace(name), m.Mountpoint)
			}
		}
	}
	return ""
}

// hasFileOpen reports whether a process has a file open on a mount. It reads fdinfo, because stat fails on a dead file system.
func hasFileOpen(process string, mountID int) bool {
	files, _ := filepath.Glob(process + "/fdinfo/*")
	return slices.ContainsFunc(files, func(file string) bool {
		info, _ := os.ReadFile(file)
		return bytes.Contains(info, fmt.Appendf(nil, "\nmnt_id:\t%d\n", mountID))
	})
}
