package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
	"uuid"

	processes "github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/tests/kube/node"
)

// startNode starts a node in new namespaces, and waits until it is Ready.
func (c *Cluster) startNode(ctx context.Context, n host) error {
	name, dir := n.name, c.nodeDir(n.name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("create directory of %s: %w", name, err)
	}
	if err := c.mountDataDir(name); err != nil {
		return err
	}
	cgroups, err := c.makeCgroups(name)
	if err != nil {
		return err
	}
	if err := c.writeNodeFiles(ctx, n); err != nil {
		return err
	}
	short := n.shortName()
	config := node.Config{
		ReadOnly: n.readOnly, Name: short, Boot: uuid.NewV4().String(), Dir: dir, LogDir: c.logDir(), Network: "/run/netns/" + n.namespace,
		Cgroups:    cgroups,
		Containerd: []string{"containerd", "--config", filepath.Join(dir, "containerd.toml")},
		Kubelet: []string{
			c.program("kubelet"), "--config=" + filepath.Join(dir, "kubelet.yaml"), "--kubeconfig=" + c.pki(name+".kubeconfig"),
			"--hostname-override=" + name, "--node-ip=" + n.address, "--cert-dir=" + filepath.Join(dir, "kubelet-pki"), "--v=2",
			"--node-labels=topology.kubernetes.io/zone=" + strings.TrimPrefix(short, "node-") + ",kubernetes.io/hostname=" + short,
		},
		Proxy: []string{c.program("kube-proxy"), "--config=" + filepath.Join(dir, "proxy.yaml"), "--hostname-override=" + name},
	}
	if n.tainted {
		config.Kubelet = append(config.Kubelet, "--register-with-taints="+taintKey+"=storage:NoSchedule")
	}
	encoded, err := json.MarshalIndent(config, "", "  ")
	if err != nil {
		return fmt.Errorf("encode configuration of %s: %w", name, err)
	}
	file := filepath.Join(dir, "node.json")
	if err := os.WriteFile(file, encoded, 0o644); err != nil {
		return fmt.Errorf("write configuration of %s: %w", name, err)
	}
	namespaces := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC}
	if _, err := c.spawn(name, namespaces, c.program("hfkube"), "node-enter", file); err != nil {
		return err
	}
	return c.waitNode(ctx, name, config.Boot)
}

// waitNode waits until the node is Ready with the given boot ID. The boot ID matters because Kubernetes reports a killed node as Ready for
// a while.
func (c *Cluster) waitNode(ctx context.Context, name, boot string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	ready := func(ctx context.Context) (bool, error) {
		result, err := c.Kubectl(ctx, "get", "node", name, "-o",
			`jsonpath={.status.nodeInfo.bootID} {.status.conditions[?(@.type=="Ready")].status}`)
		return err == nil && string(result) == boot+" True", c.mustLive(name)
	}
	if err := poll(ctx, name+" to be Ready", 300*time.Millisecond, ready); err != nil {
		return err
	}
	c.Log.Info("node is Ready", "node", name)
	return nil
}

// NodeProcess returns the PID of a node's init process, for entering its namespaces.
func (c *Cluster) NodeProcess(name string) (int, error) {
	first, err := c.firstProcess(name)
	return first.PID, err
}

func (c *Cluster) firstProcess(name string) (process, error) {
	for _, p := range c.state.snapshot().Processes {
		if p.Name == name && p.alive() {
			return p, nil
		}
	}
	return process{}, fmt.Errorf("%s does not run", name)
}

// makeCgroups creates and records the node's cgroup in every hierarchy, below this process's cgroup. With cgroup v1, a new cpuset has no
// CPUs until they are assigned explicitly.
func (c *Cluster) makeCgroups(name string) ([]string, error) {
	data, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, fmt.Errorf("read own cgroups: %w", err)
	}
	var created []string
	for line := range strings.Lines(string(data)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 {
			continue
		}
		controllers, own := strings.TrimPrefix(fields[1], "name="), fields[2]
		parent := filepath.Join("/sys/fs/cgroup", controllers, own)
		if controllers == "" {
			// With cgroup v2, create the node's cgroup under the root, because a cgroup that contains processes cannot delegate
			// controllers.
			parent = "/sys/fs/cgroup"
			if _, err := os.Stat(filepath.Join(parent, "cgroup.controllers")); err != nil {
				continue // only version 1 is mounted
			}
		}
		cgroup := filepath.Join(parent, cgroupOf(name))
		if err := c.state.update(func(s *stateData) {
			if !slices.Contains(s.Cgroups, cgroup) {
				s.Cgroups = append(s.Cgroups, cgroup)
			}
		}); err != nil {
			return nil, err
		}
		if err := os.MkdirAll(cgroup, 0o755); err != nil {
			return nil, fmt.Errorf("create cgroup: %w", err)
		}
		if controllers == "cpuset" {
			for _, file := range []string{"cpuset.cpus", "cpuset.mems"} {
				value, err := os.ReadFile(filepath.Join(parent, file))
				if err != nil {
					return nil, fmt.Errorf("read cpuset: %w", err)
				}
				if err := os.WriteFile(filepath.Join(cgroup, file), value, 0); err != nil {
					return nil, fmt.Errorf("set cpuset: %w", err)
				}
			}
		}
		created = append(created, cgroup)
	}
	return created, nil
}

func cgroupOf(node string) string { return "holdfast-" + node }

// removeCgroups removes the recorded cgroups of a node, including child cgroups that containers left behind. If node is empty, it does so
// for all nodes.
func (c *Cluster) removeCgroups(ctx context.Context, node string) error {
	for _, cgroup := range c.state.snapshot().Cgroups {
		if node != "" && filepath.Base(cgroup) != cgroupOf(node) {
			continue
		}
		// A cgroup stays busy for a while after its last process exits.
		limited, cancel := context.WithTimeout(ctx, 10*time.Second)
		err := poll(limited, "cgroup "+cgroup+" to empty", 100*time.Millisecond, func(context.Context) (bool, error) {
			killTree(cgroup)
			return removeTree(cgroup), nil
		})
		cancel()
		if err != nil {
			return err
		}
		if err := c.state.update(func(s *stateData) {
			s.Cgroups = slices.DeleteFunc(s.Cgroups, func(other string) bool { return other == cgroup })
		}); err != nil {
			return err
		}
	}
	return nil
}

// killStuck ends a node whose first process does not exit after SIGKILL, because it waits for another one.
func (c *Cluster) killStuck(ctx context.Context, first process) error {
	return errors.Join(c.removeCgroups(ctx, first.Name), first.kill(ctx))
}

// killTree kills the processes of a stopped node. The kernel does so only when all threads of the node's init have exited, but one may be
// unmounting a volume whose attacher waits for the OSDs of nodes that have stopped.
func killTree(cgroup string) {
	_ = filepath.WalkDir(cgroup, func(path string, _ os.DirEntry, _ error) error {
		if filepath.Base(path) != "cgroup.procs" {
			return nil
		}
		pids, _ := os.ReadFile(path) // the cgroup may be gone
		for word := range strings.FieldsSeq(string(pids)) {
			if pid, _ := strconv.Atoi(word); pid > 1 {
				_ = syscall.Kill(pid, syscall.SIGKILL)
				_, _ = processes.AbortHungFUSE(pid, "") // the caller reports a process that stays
			}
		}
		return nil
	})
}

// removeTree removes a cgroup and its descendants, deepest first. It returns false if some are still in use.
func removeTree(cgroup string) bool {
	entries, err := os.ReadDir(cgroup)
	if os.IsNotExist(err) {
		return true
	}
	for _, entry := range entries {
		if entry.IsDir() && !removeTree(filepath.Join(cgroup, entry.Name())) {
			return false
		}
	}
	return syscall.Rmdir(cgroup) == nil
}
