package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// exitLimit is the time that the kernel gets to remove a killed process or a detached device.
const exitLimit = time.Minute

// holder is the first process of a set of namespaces. It exits when its standard input closes, so it never outlives the test binary.
type holder struct {
	cmd     *exec.Cmd
	exited  chan struct{}
	stopped atomic.Bool
}

// startHolder runs the test binary in new namespaces and waits until it is ready.
func (l *lab) startHolder(role string, namespaces uintptr, args ...string) *holder {
	l.t.Helper()
	h := &holder{cmd: exec.Command(l.self, args...), exited: make(chan struct{})}
	h.cmd.Env, h.cmd.Dir = append(os.Environ(), roleVariable+"="+role), "/"
	h.cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: namespaces}
	var stderr strings.Builder
	h.cmd.Stderr = &stderr
	_, err := h.cmd.StdinPipe() // Wait closes it
	l.must(err)
	stdout, err := h.cmd.StdoutPipe()
	l.must(err)
	l.must(h.cmd.Start())
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		err = h.cmd.Wait()
		l.t.Fatalf("start %s: %v\n%s", role, err, &stderr)
	}
	go func() {
		defer close(h.exited)
		_ = h.cmd.Wait()
	}()
	return h
}

func (h *holder) pid() string { return strconv.Itoa(h.cmd.Process.Pid) }

// stop kills the holder. Process 1 exits only after the kernel has killed all other processes of its namespace.
func (h *holder) stop() error {
	h.stopped.Store(true)
	_ = h.cmd.Process.Kill()
	select {
	case <-h.exited:
		return nil
	case <-time.After(exitLimit):
		return fmt.Errorf("process %s or a process in its namespace still runs %s after SIGKILL", h.pid(), exitLimit)
	}
}

// awaitShutdown reports to the test that the holder is ready, and blocks until the test binary exits.
func awaitShutdown() error {
	fmt.Println("ready")
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}

// runInit is process 1 of a machine. It hides the directories of the other machines, and keeps the lab's programs reachable.
func runInit(home, programs string, others []string) error {
	if os.Getpid() != 1 {
		return errors.New("init must run in new namespaces")
	}
	signal.Ignore(unix.SIGCHLD) // the kernel then reaps orphans
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	if err := dropForeignMounts(home, programs, os.Args[0]); err != nil {
		return err
	}
	const clusters = "/var/lib/holdfast-clusters"
	if err := os.MkdirAll(clusters, 0o755); err != nil {
		return err
	}
	mounts := [][2]string{{"proc", "/proc"}, {"sysfs", "/sys"}, {"tmpfs", "/run"}, {"tmpfs", "/mnt"}, {"tmpfs", clusters}}
	for _, other := range others {
		mounts = append(mounts, [2]string{"tmpfs", other})
	}
	for _, m := range mounts {
		if err := unix.Mount(m[0], m[1], m[0], 0, ""); err != nil {
			return fmt.Errorf("mount %s: %w", m[1], err)
		}
	}
	id, err := os.ReadFile("/proc/sys/kernel/random/uuid")
	if err != nil {
		return err
	}
	if err := errors.Join(
		os.WriteFile("/run/boot_id", id, 0o444), os.MkdirAll(byID, 0o755), unix.Sethostname([]byte(filepath.Base(home))),
		// With early demultiplexing, packets of established connections would bypass the rules of block.
		os.WriteFile("/proc/sys/net/ipv4/ip_early_demux", []byte("0"), 0o644),
	); err != nil {
		return err
	}
	for source, target := range map[string]string{"/run/boot_id": "/proc/sys/kernel/random/boot_id", filepath.Join(home, "by-id"): byID} {
		if err := unix.Mount(source, target, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("mount %s: %w", target, err)
		}
	}
	return awaitShutdown()
}

// dropForeignMounts unmounts this namespace's copies of other tests' mounts, which would keep their devices busy. Mounts that contain a
// needed path remain.
func dropForeignMounts(needed ...string) error {
	table, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return err
	}
	foreign := regexp.MustCompile(`^/(run|tmp|var|mnt|srv|home|root)/`)
	for _, line := range slices.Backward(slices.Collect(strings.Lines(string(table)))) {
		point := strings.Fields(line)[1]
		if foreign.MatchString(point) && !slices.ContainsFunc(needed, func(path string) bool { return isBelow(path, point) }) {
			_ = unix.Unmount(point, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) // the owner may have removed the mount point already
		}
	}
	return nil
}

func isBelow(path, dir string) bool { return strings.HasPrefix(path+"/", dir+"/") }
