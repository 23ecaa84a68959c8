// Package kernel boots User Mode Linux guests for tests. They provide a kernel with the rbd and ceph modules on a host whose kernel has
// neither. The guest mounts the host's / read-only as its root, so the host's programs run unchanged. The package requires root.
package kernel

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/checkout"
)

// hostKernel is the guest kernel from the host's Debian package.
const hostKernel = "linux.uml"

// Missing returns a message that lists the missing prerequisites and how to install them, or "" if none is missing.
func Missing() string {
	var packages, rest []string
	for program, pkg := range map[string]string{
		hostKernel: "user-mode-linux", "ip": "iproute2", "nsenter": "util-linux", "taskset": "util-linux", "modprobe": "kmod",
		"ceph-mon": "ceph-mon", "ceph-osd": "ceph-osd", "ceph-mds": "ceph-mds", "mkfs.xfs": "xfsprogs",
	} {
		if _, err := exec.LookPath(program); err != nil {
			packages = append(packages, pkg)
		}
	}
	if len(packages) > 0 {
		rest = append(rest, "apt-get install -y "+strings.Join(packages, " "))
	}
	if os.Geteuid() != 0 {
		rest = append(rest, "root")
	}
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		rest = append(rest, "/dev/net/tun (modprobe tun)")
	}
	return strings.Join(rest, "; ")
}

// Network is a private network namespace with a tap device for a guest.
type Network struct {
	Name string // of the namespace
	Host string // the host's address in the namespace
	// Path replaces Name for a namespace that the caller has created. It must have the tap device tap0.
	Path string
}

// tap is the tap device's name. It can be constant because each network has its own namespace.
const tap = "tap0"

// NewNetwork creates the namespace. address is the host's address with its prefix length ("10.99.0.1/24").
func NewNetwork(ctx context.Context, name, address string) (*Network, error) {
	host, _, _ := strings.Cut(address, "/")
	n := &Network{Name: name, Host: host}
	for _, argv := range [][]string{
		{"ip", "netns", "add", name},
		{"ip", "-n", name, "link", "set", "lo", "up"},
		{"ip", "-n", name, "tuntap", "add", tap, "mode", "tap"},
		{"ip", "-n", name, "addr", "add", address, "dev", tap},
		{"ip", "-n", name, "link", "set", tap, "up"},
	} {
		if err := run(ctx, argv); err != nil {
			return nil, errors.Join(err, n.Close())
		}
	}
	return n, nil
}

// Close removes the namespace.
func (n *Network) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return run(ctx, []string{"ip", "netns", "del", n.Name})
}

// Command returns a command that runs within the namespace.
func (n *Network) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "nsenter", append([]string{"--net=" + cmp.Or(n.Path, "/run/netns/"+n.Name), "--", name}, args...)...)
}

func run(ctx context.Context, argv []string) error {
	if out, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(argv, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// Machine is a guest to be booted.
type Machine struct {
	Init       string   // the built tests/kernel/guest
	Memory     int      // MiB
	Network    *Network // nil for none
	Address    string   // the guest's address, with its prefix length
	Dir        string   // host directory, writable in the guest at the same path
	Modules    []string
	Disks      []Disk
	Parameters []string // more of the kernel's command line
	Older      bool     // boot the host's Debian UML kernel even if a newer one is available
}

// Disk is a host file that the guest sees as a disk, starting with /dev/ubda. A guest can have at most 8.
type Disk struct {
	Path   string
	Serial string // as sysfs shows it
}

// disks returns the kernel arguments for the disks.
func (m *Machine) disks() []string {
	var args []string
	for i, d := range m.Disks {
		args = append(args, fmt.Sprintf("ubd%d=%s,,%s", i, d.Path, d.Serial))
	}
	return args
}

// kernel is the command that runs the guest's kernel.
func (m *Machine) kernel(ctx context.Context, args []string) *exec.Cmd {
	program, _ := m.program()
	args = append([]string{"--cpu-list", processor(), program}, args...)
	if m.Network == nil {
		return exec.CommandContext(ctx, "taskset", args...)
	}
	return m.Network.Command(ctx, "taskset", append(args, "vec0:transport=tap,ifname="+tap+",depth=128,gro=1")...)
}

// program returns the guest's kernel and its module directory. It uses the kernel that kernel.sh fetched, or else the kernel from the
// host's Debian package.
func (m *Machine) program() (program, modules string) {
	if cache, err := os.UserCacheDir(); err == nil && !m.Older {
		newer := filepath.Join(cache, "holdfast", "uml")
		if _, err := os.Stat(filepath.Join(newer, "kernel")); err == nil {
			return filepath.Join(newer, "kernel"), filepath.Join(newer, "modules")
		}
	}
	return hostKernel, "/usr/lib/uml/modules"
}

// booted counts guests.
var booted atomic.Int64

// processor returns the CPU to pin the next guest to, in taskset's format. A guest's kernel and processes are separate host processes, and
// each guest system call switches between them several times. That takes half the time when they all run on one CPU.
func processor() string {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil || allowed.Count() == 0 {
		return "0"
	}
	nth := int(booted.Add(1)) % allowed.Count()
	for cpu := 0; ; cpu++ {
		if !allowed.IsSet(cpu) {
			continue
		}
		if nth == 0 {
			return strconv.Itoa(cpu)
		}
		nth--
	}
}

// Guest is a running guest.
type Guest struct {
	output  string
	code    string
	console string
	group   int
	ended   chan struct{}
}

// job is the input of tests/kernel/guest.
type job struct {
	Share, Address     string
	ModulesDir         string
	Modules, Argv, Env []string
	Output, ExitCode   string
}

// Boot starts the guest, which runs argv and powers off. The caller must call Stop or Wait.
func (m *Machine) Boot(ctx context.Context, name string, argv, env []string) (*Guest, error) {
	fetch := exec.CommandContext(ctx, checkout.Path("tests/kernel/kernel.sh"))
	fetch.Stderr = os.Stderr
	if err := fetch.Run(); err != nil {
		return nil, fmt.Errorf("fetch a kernel: %w", err)
	}
	ctl, err := os.MkdirTemp(m.Dir, name)
	if err != nil {
		return nil, err
	}
	g := &Guest{
		output: filepath.Join(ctl, "out"), code: filepath.Join(ctl, "code"), console: filepath.Join(ctl, "console"), ended: make(chan struct{}),
	}
	kernel, modules := m.program()
	preload, err := preloadFor(ctx, kernel, ctl)
	if err != nil {
		return nil, err
	}
	data, err := json.Marshal(job{
		Share: m.Dir, Address: m.Address, ModulesDir: modules, Modules: m.Modules, Argv: argv, Env: env, Output: g.output, ExitCode: g.code,
	})
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(ctl, "job.json"), data, 0o600); err != nil {
		return nil, err
	}
	console, err := os.Create(g.console)
	if err != nil {
		return nil, err
	}
	defer console.Close()
	cmd := m.kernel(context.WithoutCancel(ctx), append(append(m.disks(), m.Parameters...),
		"mem="+strconv.Itoa(m.Memory)+"M", "umid="+filepath.Base(ctl), "root=/dev/root", "rootfstype=hostfs", "rootflags=/", "ro",
		"init="+m.Init, "guest="+filepath.Join(ctl, "job.json"), "con=null", "con0=null,fd:1", "ssl=null", "quiet", "panic=1",
		"seccomp=auto")) // kernels before 6.16 lack this option and use ptrace
	cmd.Stdout, cmd.Stderr = console, console
	cmd.Env = append(os.Environ(), "TMPDIR=/dev/shm", "HOME="+ctl) // for its memory file and control socket
	cmd.Env = append(cmd.Env, preload...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start linux.uml: %w", err)
	}
	// Raise the guest's priority, which requires autogroups (sched(7)). The guest's kernel and processes switch at every system call, and
	// would otherwise wait behind other processes of equal priority at each switch.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", cmd.Process.Pid), []byte("-10"), 0)
	g.group = cmd.Process.Pid
	go func() { // exits with the guest; Stop and Wait wait for it
		defer close(g.ended)
		_ = cmd.Wait() // the kernel's exit code; the program's exit code is in a file
	}()
	return g, nil
}

// Stop simulates a crash: it kills the guest immediately, without writeback.
func (g *Guest) Stop() {
	g.killGroup()
	<-g.ended
}

// killGroup kills every process of the guest. The main process may have moved to its own process group, whose ID is its PID.
func (g *Guest) killGroup() {
	_ = syscall.Kill(-g.group, syscall.SIGKILL)
	_ = syscall.Kill(g.group, syscall.SIGKILL)
}

// Wait waits for the guest to exit and returns its program's output and exit code.
func (g *Guest) Wait(ctx context.Context) (output string, code int, err error) {
	select {
	case <-g.ended:
	case <-ctx.Done():
		g.Stop()
		return g.Output(), -1, fmt.Errorf("guest did not end: %w; console: %s", ctx.Err(), g.Console())
	}
	g.killGroup() // processes that the kernel left behind
	data, err := os.ReadFile(g.code)
	if err != nil {
		return g.Output(), -1, fmt.Errorf("guest ended without an exit code; console: %s", g.Console())
	}
	code, err = strconv.Atoi(string(data))
	return g.Output(), code, err
}

// Ended returns a channel that is closed when the guest has exited.
func (g *Guest) Ended() <-chan struct{} { return g.ended }

// Output returns what the program has printed so far.
func (g *Guest) Output() string {
	data, _ := os.ReadFile(g.output)
	return string(data)
}

// Console returns the kernel's console.
func (g *Guest) Console() string {
	data, _ := os.ReadFile(g.console)
	return string(data)
}
