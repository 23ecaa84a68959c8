package process

import (
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// TrimSelf reduces the resident memory of a process that has finished starting and will mostly wait. It returns free heap memory to the
// system, and unmaps the pages of the program and its libraries that only initialization needed. The kernel maps a page again when it is
// used.
func TrimSelf() error {
	debug.FreeOSMemory()
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return fmt.Errorf("read this process's mappings: %w", err)
	}
	for _, m := range unchangedFiles(string(smaps)) {
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, m.start, m.end-m.start, unix.MADV_DONTNEED); errno != 0 {
			return fmt.Errorf("release the pages at %#x: %w", m.start, errno)
		}
	}
	return nil
}

type mapping struct{ start, end uintptr }

// unchangedFiles returns the read-only mappings of files in which no page differs from the file. Others must stay mapped: the dynamic
// linker writes to some mappings before it makes them read-only.
func unchangedFiles(smaps string) (found []mapping) {
	var current mapping
	for line := range strings.Lines(smaps) {
		fields := strings.Fields(line)
		switch {
		case len(fields) < 2:
		case !strings.HasSuffix(fields[0], ":"): // the first line of a mapping: addresses, permissions, offset, device, inode, path
			from, to, _ := strings.Cut(fields[0], "-")
			start, startErr := strconv.ParseUint(from, 16, 64)
			end, endErr := strconv.ParseUint(to, 16, 64)
			current = mapping{}
			if startErr == nil && endErr == nil && len(fields) > 5 && strings.HasPrefix(fields[5], "/") && !strings.Contains(fields[1], "w") {
				current = mapping{uintptr(start), uintptr(end)}
			}
		case (fields[0] == "Anonymous:" || fields[0] == "Swap:") && fields[1] != "0":
			current = mapping{}
		case fields[0] == "VmFlags:" && current.end > current.start: // the last line of a mapping
			found = append(found, current)
		}
	}
	return found
}
