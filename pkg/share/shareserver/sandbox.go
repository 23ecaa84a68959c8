package shareserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"slices"
	"syscall"
	"time"
	"unsafe"

	"github.com/moby/sys/mountinfo"
	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
)

// The server runs its own program again, with the same arguments and one of these variables.
const (
	ownProgram       = "/proc/self/exe"
	sandboxVariable  = "HOLDFAST_SHARES_SANDBOX"
	announceVariable = "HOLDFAST_SHARES_ANNOUNCE"
)

// systemPath replaces the PATH of the user who has started the supervisor. The sandbox may lack its directories.
const systemPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// stopTimeout is below the time after which the supervisor kills a process.
const stopTimeout = 10 * time.Second

// Run serves calls until ctx is done. It must be the only work of its process.
func Run(ctx context.Context, listen Listen, log *slog.Logger) error {
	switch {
	case os.Getenv(announceVariable) != "":
		return respondToMDNS(ctx, os.Getenv(announceVariable))
	case os.Getenv(sandboxVariable) != "" && os.Getpid() == 1:
		return serve(ctx, listen, log)
	}
	return runSandbox(ctx)
}

// runSandbox runs the server in new namespaces. The supervisor can find only processes of its own namespace, so this one stays.
func runSandbox(ctx context.Context) error {
	runtime.LockOSThread() // Pdeathsig refers to the thread
	defer runtime.UnlockOSThread()
	p, err := os.StartProcess(ownProgram, os.Args, &os.ProcAttr{
		Env: append(os.Environ(), sandboxVariable+"=1"), Files: []*os.File{os.Stdin, os.Stdout, os.Stderr},
		Sys: &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS, Pdeathsig: unix.SIGKILL},
	})
	if err != nil {
		return fmt.Errorf("create the namespaces of the shares' servers: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = p.Signal(unix.SIGTERM) })()
	state, err := p.Wait()
	if err == nil && !state.Success() {
		err = fmt.Errorf("the shares' servers have stopped: %s", state)
	}
	return err
}

// serve is process 1 of the namespace.
func serve(ctx context.Context, listen Listen, log *slog.Logger) error {
	unix.Umask(0o022)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	listener, err := listen(ctx)
	if err != nil {
		return err
	}
	if err := cmp.Or(isolateMounts(), disableCopyFileRange(), limitOpenFiles(), os.Setenv("PATH", systemPath)); err != nil {
		return err
	}
	// The kernel does the same when this process has exited, but a thread that waits for a hung ceph-fuse would prevent that exit.
	killAll := func() { killProcesses(func(string) bool { return true }) }
	defer killAll()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopTimeout, killAll) })()
	s, mux := newServer(log), http.NewServeMux()
	defer s.stop()
	Apply.Handle(mux, func(ctx context.Context, spec Spec) (Report, error) {
		defer time.AfterFunc(hangTimeout, stop).Stop() // kubelet cannot detect a hung server
		return s.apply(ctx, spec)
	})
	ListClients.Handle(mux, s.listClients)
	return jsonrpc.Serve(ctx, listener, mux)
}

// isolateMounts drops the namespace's copies of the machine's data mounts, which would keep volumes and disks busy. It also hides the
// directories in which Samba creates files whatever its configuration specifies.
func isolateMounts() error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("separate the mounts from the machine's: %w", err)
	}
	if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	all, err := mountinfo.GetMounts(nil)
	if err != nil {
		return fmt.Errorf("read the mount table: %w", err)
	}
	needed := regexp.MustCompile(`^/(var|tmp|(usr|etc|s?bin|lib\w*|dev|proc|sys)(/.*)?)?$`)
	for _, m := range slices.Backward(all) {
		if !needed.MatchString(m.Mountpoint) {
			_ = unix.Unmount(m.Mountpoint, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) // it may have gone with its parent
		}
	}
	for dir, size := range map[string]string{"/run": "1g", "/var/log": "16m"} {
		if err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755,size="+size); err != nil {
			return fmt.Errorf("mount %s: %w", dir, err)
		}
	}
	return errors.Join(os.Mkdir(publicDir, 0o755), os.Mkdir(privateDir, 0o700), os.Mkdir("/var/log/samba", 0o700))
}

// limitOpenFiles replaces the limit of a billion that some container runtimes set. rpcinfo may allocate memory for each possible file.
func limitOpenFiles() error {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return fmt.Errorf("read the limit of open files: %w", err)
	}
	most := min(limit.Max, 1<<20)
	return syscall.Setrlimit(unix.RLIMIT_NOFILE, &syscall.Rlimit{Cur: most, Max: most})
}

// disableCopyFileRange makes that system call fail in all processes of the sandbox; see seccomp(2). Samba would use it for server-side
// copies, and bypass the module that syncs them. It has no option for that.
func disableCopyFileRange() error {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_COPY_FILE_RANGE, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	rules := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	const mode, flags = unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, mode, flags, uintptr(unsafe.Pointer(rules))); errno != 0 { //nolint:gosec // no wrapper
		return fmt.Errorf("install a seccomp filter: %w", errno)
	}
	return nil
}

// otherProcesses lists the other processes of the sandbox. Outside of it, the list is empty.
func otherProcesses() procfs.Procs {
	if os.Getpid() != 1 {
		return nil
	}
	all, _ := procfs.AllProcs() // isolateMounts has mounted /proc
	return slices.DeleteFunc(all, func(p procfs.Proc) bool { return p.PID == 1 })
}

// killProcesses kills the processes of the sandbox whose executable is chosen.
func killProcesses(isChosen func(path string) bool) {
	for _, p := range otherProcesses() {
		if path, err := p.Executable(); err == nil && isChosen(path) {
			_ = unix.Kill(p.PID, unix.SIGKILL) // it may have exited
		}
	}
}

// reapOrphans reaps the zombies that the previous call has returned. A new zombie may belong to a goroutine that needs its exit status.
func reapOrphans(previous []int) (zombies []int) {
	for _, p := range otherProcesses() {
		switch _, state, _ := process.State(p.PID); {
		case state != 'Z':
		case slices.Contains(previous, p.PID):
			_, _ = unix.Wait4(p.PID, nil, unix.WNOHANG, nil) // fails for the child of another process
		default:
			zombies = append(zombies, p.PID)
		}
	}
	return zombies
}
