// Package node implements the init process of a node of the test cluster. It mounts a machine's file systems (proc, sys, cgroups, and its
// own /var/lib, /var/log and /run), runs containerd, kubelet and kube-proxy, and reaps orphans. On SIGTERM it shuts the node down in an
// order that leaves no mount or loop device behind.
//
// The process starts in new pid, mount, uts and ipc namespaces (Enter), joins its network and cgroups, and re-executes itself (Run), since
// a multithreaded process cannot change those for all its threads.
package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"
)

// Config is the configuration that the harness passes to a node in a JSON file.
type Config struct {
	Name       string   `json:"name"`
	Boot       string   `json:"boot"`       // boot ID, different at each start
	Dir        string   `json:"dir"`        // the node's own state; log/ and lib/ in it become /var/log and /var/lib
	LogDir     string   `json:"logDir"`     // directory for the output of the node's services
	Network    string   `json:"network"`    // path of the network namespace
	Cgroups    []string `json:"cgroups"`    // the node's cgroups, one per hierarchy
	Containerd []string `json:"containerd"` // command lines
	Kubelet    []string `json:"kubelet"`
	Proxy      []string `json:"proxy"`
	ReadOnly   bool     `json:"readOnly"` // only /var/lib, /var/log, /run, /tmp, Dir and LogDir can be written, much as on Talos
}

// Socket is the path of containerd's socket inside the node.
const Socket = "/run/containerd/containerd.sock"

// BootID is the file that holds the node's boot ID, inside the node. KernelBootID is the path from which programs read the boot ID
// (random(4)).
const (
	BootID       = "/run/boot_id"
	KernelBootID = "/proc/sys/kernel/random/boot_id"
)

// ReadConfig reads the configuration file that the harness wrote.
func ReadConfig(path string) (Config, error) {
	var config Config
	data, err := os.ReadFile(path)
	if err != nil {
		return config, fmt.Errorf("read node configuration: %w", err)
	}
	if err := json.Unmarshal(data, &config); err != nil {
		return config, fmt.Errorf("read node configuration %s: %w", path, err)
	}
	return config, nil
}

// Enter joins the node's cgroups and network and executes `argv` in them. It returns only on error.
func Enter(config Config, argv []string) error {
	runtime.LockOSThread() // the following changes apply only to this thread until exec
	for _, cgroup := range config.Cgroups {
		// "0" means the writing process, in any PID namespace.
		if err := os.WriteFile(filepath.Join(cgroup, "cgroup.procs"), []byte("0"), 0); err != nil {
			return fmt.Errorf("join cgroup: %w", err)
		}
	}
	if err := unix.Unshare(unix.CLONE_NEWCGROUP); err != nil {
		return fmt.Errorf("make cgroup namespace: %w", err)
	}
	network, err := os.Open(config.Network)
	if err != nil {
		return fmt.Errorf("open network namespace: %w", err)
	}
	defer network.Close()
	if err := unix.Setns(int(network.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("join network namespace: %w", err)
	}
	if err := syscall.Exec("/proc/self/exe", argv, os.Environ()); err != nil {
		return fmt.Errorf("start inside the node: %w", err)
	}
	return nil
}

// Run is the main function of the node's init process. It returns after SIGTERM, or when one of the node's services exits.
func Run(ctx context.Context, log *slog.Logger, config Config) error {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, os.Interrupt)
	defer stop()
	if err := mountAll(config); err != nil {
		return err
	}
	children := newReaper()
	defer children.close()
	ended := make(chan string, 3)
	if err := children.start(config, "containerd", config.Containerd, ended); err != nil {
		return err
	}
	if err := waitForSocket(ctx, Socket); err != nil {
		return err
	}
	if err := waitForRuntime(ctx); err != nil {
		return err
	}
	if err := children.start(config, "kube-proxy", config.Proxy, ended); err != nil {
		return err
	}
	if err := children.start(config, "kubelet", config.Kubelet, ended); err != nil {
		return err
	}
	recorded := make(chan error, 1)
	go func() { recorded <- keepRecord(ctx, RecordFile(config.Dir), volumePaths...) }()
	log.Info("node runs", "node", config.Name)
	var err error
	select {
	case <-ctx.Done():
	case name := <-ended:
		err = fmt.Errorf("%s of %s has ended", name, config.Name)
	}
	// Always shut down cleanly. ctx may already be done, so use a separate context.
	down, cancel := context.WithTimeout(context.WithoutCancel(ctx), 20*time.Second)
	defer cancel()
	stop()
	takeDown(down, log)
	return errors.Join(err, <-recorded)
}

func waitForSocket(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for {
		if _, err := os.Stat(path); err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for %s: %w", path, ctx.Err())
		case <-ticker.C:
		}
	}
}

// waitForRuntime waits until containerd serves CRI requests, which happens after its socket appears. A kubelet that starts too early exits.
func waitForRuntime(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	conn, err := grpc.NewClient("unix://"+Socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return fmt.Errorf("connect to containerd: %w", err)
	}
	defer conn.Close()
	for {
		// The response is not read, so its type does not matter.
		err := conn.Invoke(ctx, "/runtime.v1.RuntimeService/Version", &emptypb.Empty{}, &emptypb.Empty{})
		if err == nil {
			return nil
		}
		if !wait(ctx, 50*time.Millisecond) {
			return fmt.Errorf("wait for containerd to be ready: %w", err)
		}
	}
}
