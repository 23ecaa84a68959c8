package node

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// backends are the processes that serve mounted volumes. They must run until everything is unmounted.
var backends = map[string]bool{"qemu-storage-daemon": true, "qemu-storage-da": true, "ceph-fuse": true, "holdfastd": true}

// volumePaths are the directories that contain the backing files of loop devices.
var volumePaths = []string{"/var/lib/kubelet/", "/run/holdfast/"}

// takeDown kills the node's processes, unmounts its volumes while their backends still respond, and detaches its loop devices. The
// remaining processes die with the PID namespace.
func takeDown(ctx context.Context, log *slog.Logger) {
	killExcept(backends)
	wait(ctx, 200*time.Millisecond)
	killExcept(backends) // again, for processes that a shim had just started
	for range 10 {
		// Detach devices first: their backing files are identified by paths that disappear on unmount. A mounted device is freed when it is
		// unmounted.
		clean := detachLoops(volumePaths...)
		if unmountBelow("/var/lib/kubelet/", log) == 0 && clean || !wait(ctx, 100*time.Millisecond) {
			break
		}
	}
	unmountBelow("/run/holdfast/", log)
	log.Info("node is down")
}

// killExcept kills all other processes in this PID namespace, except those named in spared.
func killExcept(spared map[string]bool) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return
	}
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		name, err := os.ReadFile("/proc/" + entry.Name() + "/comm")
		if err != nil || spared[strings.TrimSpace(string(name))] {
			continue
		}
		// The process may have exited already.
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}

// unmountBelow unmounts everything below prefix, deepest first, and returns the number of mounts it found.
func unmountBelow(prefix string, log *slog.Logger) int {
	targets := mountsBelow(prefix)
	for _, target := range slices.Backward(targets) {
		if err := unix.Unmount(target, unix.MNT_DETACH); err != nil {
			log.Warn("a mount stays", "path", target, "err", err)
		}
	}
	return len(targets)
}

// mountsBelow lists the mount points below prefix in mount order.
func mountsBelow(prefix string) []string {
	data, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil
	}
	var targets []string
	for line := range strings.Lines(string(data)) {
		// proc(5): the fifth field is the mount point, with whitespace escaped in octal.
		fields := strings.Fields(line)
		if len(fields) > 4 && strings.HasPrefix(fields[4], prefix) {
			targets = append(targets, unescape(fields[4]))
		}
	}
	return targets
}

var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

func unescape(path string) string { return mountEscapes.Replace(path) }

// wait sleeps for d. It returns false if ctx is done first.
func wait(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
