package preflight

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// kubeletDir is kubelet's default directory, which deploy/csi/node.yaml expects.
const kubeletDir = "/var/lib/kubelet"

// kubelet describes the running kubelet process.
type kubelet struct {
	pid     int // 0 if no kubelet is running
	program string
	dir     string
	socket  string // the container runtime's socket; "" if no flag names it
}

// findKubelet gets kubelet's directory from its command line. The read function reads a file on the machine, which is needed because
// microk8s stores the flags in a file.
func findKubelet(running []process.Visible, read func(name string) string) kubelet {
	for _, p := range running {
		if p.Apart { // a node in a container, as with kind
			continue
		}
		dir := ""
		switch p.Program() {
		case "kubelet":
			dir = process.Flag(p.Args, "--root-dir")
		case "k3s", "rke2": // these programs embed kubelet
			for _, arg := range process.Flags(p.Args, "--kubelet-arg") {
				dir = cmp.Or(process.Flag([]string{"--" + arg}, "--root-dir"), dir)
			}
		case "kubelite":
			file := process.Flag(p.Args, "--kubelet-args-file")
			common := path.Join(file, "../../../common") // /var/snap/microk8s/REVISION/args/kubelet
			dir = strings.ReplaceAll(process.Flag(strings.Fields(read(file)), "--root-dir"), "${SNAP_COMMON}", common)
		default:
			continue
		}
		socket := strings.TrimPrefix(process.Flag(p.Args, "--container-runtime-endpoint"), "unix://")
		return kubelet{pid: p.PID, program: p.Program(), dir: cmp.Or(dir, kubeletDir), socket: socket}
	}
	return kubelet{}
}

func judgeKubelet(k kubelet) Finding {
	const check = "kubelet"
	switch k.dir {
	case "":
		return Finding{check, OK, "not running; only needed for Kubernetes", ""}
	case kubeletDir:
		return Finding{check, OK, fmt.Sprintf("%s (pid %d), directory %s", k.program, k.pid, k.dir), ""}
	}
	return Finding{check, Warning, fmt.Sprintf("%s (pid %d), directory %s", k.program, k.pid, k.dir),
		fmt.Sprintf("except on k0s and microk8s, add %s to the operator's arguments. If you do not use the operator, run this before "+
			"`kubectl apply -k deploy/`: sed -i %s deploy/csi/node.yaml",
			shell.Quote("--kubelet-dir="+k.dir), shell.Quote("s#"+kubeletDir+"#"+k.dir+"#"))}
}

// runtimeSockets lists the paths at which container runtimes listen for kubelet.
var runtimeSockets = [...]string{
	"/run/containerd/containerd.sock", "/run/crio/crio.sock", "/run/cri-dockerd.sock",
	"/run/k3s/containerd/containerd.sock", "/run/k0s/containerd.sock", "/var/snap/microk8s/common/run/containerd.sock",
}

// findRuntime returns the processes and sockets of the container runtimes. The caller passes the socket named on kubelet's command line, if
// any. findRuntime does not connect to any socket.
func findRuntime(root string, running []process.Visible, named string) (programs, sockets []string) {
	for _, p := range running {
		if name := p.Program(); slices.Contains([]string{"containerd", "crio", "cri-dockerd", "dockerd"}, name) && !p.Apart {
			programs = append(programs, fmt.Sprintf("%s (pid %d)", name, p.PID))
		}
	}
	for _, socket := range slices.Compact(slices.Sorted(slices.Values(append(runtimeSockets[:], named)))) {
		if info, err := os.Stat(filepath.Join(root, socket)); err == nil && info.Mode()&fs.ModeSocket != 0 {
			sockets = append(sockets, socket)
		}
	}
	return programs, sockets
}

func judgeRuntime(programs, sockets []string, kubernetes bool) Finding {
	const check = "runtime"
	found := plural.List(append(slices.Clone(programs), sockets...), maxListed)
	switch {
	case len(programs) > 0 && len(sockets) > 0:
		return Finding{check, OK, found, ""}
	case !kubernetes:
		return Finding{check, OK, cmp.Or(found, "no container runtime; only needed for Kubernetes"), ""}
	case len(programs) > 0:
		return Finding{check, Warning, found + " is running, but has no socket at a standard path", "see kubelet's containerRuntimeEndpoint"}
	case len(sockets) > 0:
		return Finding{check, Warning, found + " exists, but its runtime is not running",
			"start the container runtime: pods do not start without it"}
	}
	return Finding{check, Warning, "no container runtime is running", "start containerd or CRI-O: pods do not start without it"}
}

// cgroupVersion returns the cgroup version, or 0 if no cgroups are mounted.
func cgroupVersion(root string) int {
	dir := filepath.Join(root, "sys/fs/cgroup")
	if _, err := os.Stat(filepath.Join(dir, "cgroup.controllers")); err == nil {
		return 2
	}
	if entries, err := os.ReadDir(dir); err == nil && len(entries) > 0 {
		return 1
	}
	return 0
}

func judgeCgroups(version int, kubernetes bool) Finding {
	const check = "cgroups"
	switch {
	case version == 0:
		return Finding{check, Unknown, "not mounted at /sys/fs/cgroup", "Kubernetes needs version 2"}
	case version == 1 && !kubernetes:
		return Finding{check, OK, "cgroup version 1; only Kubernetes needs version 2", ""}
	case version == 1:
		return Finding{
			check, Warning, "version 1",
			"boot with systemd.unified_cgroup_hierarchy=1: kubelet 1.35 and later does not start with cgroup v1 by default",
		}
	}
	return Finding{check, OK, "version 2", ""}
}
