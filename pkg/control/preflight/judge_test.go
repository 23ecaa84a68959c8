package preflight

import (
	"net/netip"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/listen"
	"github.com/holdfast-storage/holdfast/pkg/base/process"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
)

// TestFindingsSayWhatIsAndWhatToDo checks the user-visible output: the verdict, and words that the text must contain.
func TestFindingsSayWhatIsAndWhatToDo(t *testing.T) {
	peer := netip.MustParseAddr("10.0.0.2")
	version := func(major int) *config.Version { return &config.Version{Major: major, Minor: 2} }
	for _, test := range []struct {
		name    string
		got     Finding
		verdict Verdict
		words   string
	}{
		{"a kernel of Debian 10", judgeKernel("4.19.0-27-amd64"), Blocker, "install Linux 5.6 or newer"},
		{"a kernel without encrypted connections", judgeKernel("5.10.0-32-amd64"), Warning, "5.11 or newer"},
		{"a kernel that knows older keys", judgeKernel("6.12.48+deb13-amd64"), OK, "only mount volumes with Ceph keys of the older type aes"},
		{"a kernel that knows all keys", judgeKernel("7.0.1"), OK, "Linux 7.0.1"},
		{"a kernel with an odd name", judgeKernel("custom"), Unknown, "Linux custom"},

		{"the kernel's clients", judgeClients(clients{rbd: true, ceph: true}), OK, "mounted with the rbd and ceph kernel modules"},
		{"FUSE in their place", judgeClients(clients{fuse: true, loop: true}), OK,
			"mounted with FUSE, which is slower: the kernel has no rbd and no ceph"},
		{"no way to mount", judgeClients(clients{ceph: true}), Warning, "do not mount volumes"},

		{"no kubelet", judgeKubelet(kubelet{}), OK, "not running"},
		{"kubelet where most have it", judgeKubelet(kubelet{1, "kubelet", "/var/lib/kubelet", ""}), OK, "kubelet (pid 1)"},
		{"kubelet elsewhere", judgeKubelet(kubelet{1, "kubelet", "/var/lib/k0s/kubelet", ""}), Warning,
			"sed -i 's#/var/lib/kubelet#/var/lib/k0s/kubelet#' deploy/csi/node.yaml"},
		{"kubelet elsewhere, with the operator", judgeKubelet(kubelet{1, "kubelet", "/var/lib/k0s/kubelet", ""}), Warning,
			"--kubelet-dir=/var/lib/k0s/kubelet"},
		{"a runtime and its socket", judgeRuntime([]string{"containerd (pid 7)"}, []string{"/run/containerd/containerd.sock"}, true), OK,
			"containerd (pid 7), /run/"},
		{"kubelet without a runtime", judgeRuntime(nil, nil, true), Warning, "start containerd"},
		{"neither", judgeRuntime(nil, nil, false), OK, "only needed for Kubernetes"},
		{"cgroups of yesterday under kubelet", judgeCgroups(1, true), Warning, "systemd.unified_cgroup_hierarchy=1"},
		{"cgroups of yesterday without it", judgeCgroups(1, false), OK, "version 1"},

		{"swap before kubelet", judgeSwap(memory{swap: storage.GiB}, false), Warning, "kubelet does not start with swap"},
		{"memory for all OSDs", judgeMemory(memory{total: 16 * storage.GiB}, 4), OK, "OSDs on 4 disks need 16 GiB"},
		{"memory for some OSDs", judgeMemory(memory{total: 16 * storage.GiB}, 5), Warning, "use at most 4 disks"},
		{"shared memory for all OSDs", judgeSharedMemory(sizing.Memory{Total: 16 * storage.GiB, OSDs: 5}), OK, "get 1.3 GiB each"},
		{"a limit", judgeSharedMemory(sizing.Memory{Total: 16 * storage.GiB, Limit: 4 * storage.GiB, OSDs: 1}), OK, "limited to 4 GiB"},
		{"shared memory for small caches", judgeSharedMemory(sizing.Memory{Total: 4 * storage.GiB, OSDs: 6}), Warning, "341 MiB"},
		{"AIO for all OSDs", judgeAIO(6144, 65536, 29), OK, "enough for 29 more OSDs"},
		{"AIO for some OSDs", judgeAIO(6144, 65536, 30), Warning, "fs.aio-max-nr=1048576"},
		{"AIO for none", judgeAIO(65000, 65536, 1), Blocker, "fs.aio-max-nr=1048576"},
		{"no room for monitors", judgeSpace("/var/lib/holdfast", 500*storage.MiB), Blocker, "500 MiB free for /var/lib/holdfast"},

		{"a clock that nobody sets", judgeClock(clockOf(unix.Timex{Status: unix.STA_UNSYNC}, unix.TIME_ERROR)), Warning, "not synchronized"},
		{"a clock that is off", judgeClock(clockOf(unix.Timex{Offset: -80_000_000, Status: unix.STA_NANO}, unix.TIME_OK)), Warning,
			"off by 80ms"},
		{"a good clock", judgeClock(clockOf(unix.Timex{Offset: 120, Esterror: 300}, unix.TIME_OK)), OK, "off by 300µs"},

		{"no Ceph", judgeVersions("1.0", nil, nil, false), Warning, "Ceph is not installed"},
		{"Ceph of last decade", judgeVersions("1.0", version(14), nil, false), Blocker, "install Ceph 16 to 20"},
		{"Ceph of tomorrow", judgeVersions("1.0", version(21), nil, false), Warning, "tested with Ceph 16 to 20"},
		{"libraries of another Ceph", judgeVersions("1.0", version(18), version(16), false), Warning, "its libraries 16.2.0"},
		{"missing packages", judgePackages([]string{"ceph-mon", "ceph-osd"}, false), Warning,
			"apt-get install -y --no-install-recommends ceph-mon ceph-osd"},
		{"missing packages on a node of Kubernetes", judgePackages([]string{"ceph-mon"}, true), OK, "pods need no host packages"},

		{"a peer that gets full packets", judgeRoute(peer, route{mtu: 9000, largestPassed: 9000}), OK, "full-size packets of 9000 bytes"},
		{"a switch that drops them", judgeRoute(peer, route{mtu: 9000, largestPassed: 1500}), Blocker,
			"9000 bytes, but only packets of up to 1500 bytes reach the peer"},
		{"a router that says so", judgeRoute(peer, route{mtu: 1500, largestPassed: 1480, tooBigReported: true}), Warning, "to 1480"},
		{"a peer that is silent", judgeRoute(peer, route{mtu: 1500}), Unknown, "no response"},
	} {
		if text := test.got.Found + " | " + test.got.Do; test.got.Verdict != test.verdict || !strings.Contains(text, test.words) {
			t.Errorf("%s: got %s: %s; want %s: ...%s...", test.name, test.got.Verdict, text, test.verdict, test.words)
		}
	}
}

func TestKubeletsDirectoryIsReadOffItsCommandLine(t *testing.T) {
	for _, test := range []struct{ line, want string }{
		{"/usr/bin/kubelet --config=/var/lib/kubelet/config.yaml", "/var/lib/kubelet"},
		{"/var/lib/k0s/bin/kubelet --root-dir=/var/lib/k0s/kubelet --v=1", "/var/lib/k0s/kubelet"},
		{"/usr/local/bin/k3s agent --kubelet-arg v=2 --kubelet-arg root-dir=/data/kubelet", "/data/kubelet"},
		{"/usr/local/bin/k3s server", "/var/lib/kubelet"},
		{"/snap/microk8s/8511/kubelite --kubelet-args-file=/var/snap/microk8s/8511/args/kubelet", "/var/snap/microk8s/common/var/lib/kubelet"},
		{"/usr/bin/dockerd", ""},
	} {
		k := findKubelet([]process.Visible{{PID: 1, Args: strings.Fields(test.line)}}, func(name string) string {
			if name != "/var/snap/microk8s/8511/args/kubelet" {
				t.Errorf("%s is read", name)
			}
			return "--anonymous-auth=false\n--root-dir=${SNAP_COMMON}/var/lib/kubelet\n"
		})
		if k.dir != test.want {
			t.Errorf("%s: got %q, want %q", test.line, k.dir, test.want)
		}
	}
	if k := findKubelet([]process.Visible{{PID: 1, Args: []string{"kubelet"}, Apart: true}}, nil); k.pid != 0 {
		t.Errorf("the kubelet of a container counts as this machine's: %+v", k)
	}
}

func TestPortsNameWhoHasThem(t *testing.T) {
	for _, f := range judgePorts([]listen.Listener{
		{Port: 3300, PID: 7, Name: "ceph-mon"}, {Port: 6789, PID: 8, Name: "nginx"}, {Port: 6800, PID: 9, Name: "ceph-osd"},
		{Port: 6801, PID: 9, Name: "ceph-osd"}, {Port: 9809},
	}) {
		want := map[string]string{
			"port 3300":       "ok needed for the monitor, but in use by ceph-mon (pid 7)",
			"port 6789":       "warning needed for the monitor, but in use by nginx (pid 8)",
			"port 9809":       "unknown needed for the CSI node service, but in use; only root can see by which process",
			"ports 6800-7568": "ok 2 in use by ceph-osd (pid 9); enough free ports for 95 more OSDs",
		}[f.Check]
		if got := string(f.Verdict) + " " + f.Found; got != want {
			t.Errorf("%s: got %q, want %q", f.Check, got, want)
		}
	}
}

// TestPortsOfServicesAreThoseOfTheManifests keeps the port list from going out of date.
func TestPortsOfServicesAreThoseOfTheManifests(t *testing.T) {
	for file, port := range map[string]string{
		"deploy/csi/node.yaml":   "--metrics-listen=127.0.0.1:9809\n            - --metrics-listen=:9287",
		"cmd/holdfastd/agent.go": `"127.0.0.1:9284"`, "docs/guides/coordinators.md": "127.0.0.1:9285", "docs/reference/commands.md": ":7480",
	} {
		if text, err := os.ReadFile("../../../" + file); err != nil || !strings.Contains(string(text), port) {
			t.Errorf("%s has no %s (%v)", file, port, err)
		}
	}
}

func TestTunnelsMustFitIntoTheNetwork(t *testing.T) {
	eth := link{name: "eth0", mtu: 1500, physical: true}
	for _, test := range []struct {
		tunnel link
		want   string
	}{
		{link{name: "flannel.1", mtu: 1450, tunnel: "VXLAN", overhead: vxlanOverhead}, ""},
		{link{name: "flannel.1", mtu: 1500, tunnel: "VXLAN", overhead: vxlanOverhead}, "set the MTU of the pod network to 1450"},
		{link{name: "tunl0", mtu: 1480, tunnel: "IPIP", overhead: ipipOverhead}, ""},
		{link{name: "tunl0", mtu: 1481, tunnel: "IPIP", overhead: ipipOverhead}, "set the MTU of the pod network to 1480"},
	} {
		got := judgeLinks([]link{eth, test.tunnel})
		if test.want == "" && len(got) != 1 || test.want != "" && (len(got) != 2 || !strings.Contains(got[1].Do, test.want)) {
			t.Errorf("%+v: got %+v", test.tunnel, got)
		}
	}
}

func TestDisksThatAWipeFreesAreWorthALook(t *testing.T) {
	because := func(id string, codes ...storage.ReasonCode) storage.Disk {
		d := storage.Disk{ID: storage.DiskID(id), Name: id, Size: 4e12}
		for _, code := range codes {
			d.Reasons = append(d.Reasons, storage.Reason{Code: code, Message: string(code)})
		}
		return d
	}
	findings, blank, all := judgeDisks([]storage.Disk{
		because("blank"), because("loop", storage.ReasonKind), because("system", storage.ReasonTable, storage.ReasonMounted),
		because("old", storage.ReasonTable), because("osd", storage.ReasonCeph, storage.ReasonHeld), because("dead", storage.ReasonUnknown),
	}, true)
	if blank != 1 || all != 2 {
		t.Errorf("%d blank, %d for OSDs", blank, all)
	}
	var lines []string
	for _, f := range findings {
		lines = append(lines, f.Check+" "+string(f.Verdict)+" "+f.Found)
	}
	want := `disk system ok 4 TB, will not be used: mounted
disk old warning 4 TB, will not be used: table
disk osd ok 4 TB, will not be used: held
disk dead warning 4 TB, will not be used: unknown
disks ok 1 blank, 4 TB: blank (4 TB)`
	if got := strings.Join(lines, "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if findings, _, _ := judgeDisks([]storage.Disk{because("sda", storage.ReasonUnknown)}, false); len(findings) != 1 ||
		findings[0].Verdict != Unknown || findings[0].Do != "run it with sudo" {
		t.Errorf("without root: %+v", findings)
	}
}

func TestLibrariesHaveTheVersionThatDpkgSays(t *testing.T) {
	const status = "Package: librados-dev\nStatus: install ok installed\nVersion: 17.2.1-1\n\nPackage: librados2\n" +
		"Status: install ok installed\nPriority: optional\nSource: ceph\nVersion: 18.2.7+ds-1\nDepends: libc6\n"
	if v, ok := libraryVersion([]byte(status)); !ok || v != (config.Version{Major: 18, Minor: 2, Patch: 7}) {
		t.Errorf("got %v, %v", v, ok)
	}
	if v, ok := libraryVersion([]byte(strings.ReplaceAll(status, "install ok installed", "deinstall ok config-files"))); ok {
		t.Errorf("got %v of a package that was removed", v)
	}
}

func TestPeersAreAddressesOfMachines(t *testing.T) {
	for _, text := range []string{"", "node2", "10.0.0.0/24", "10.0.0.2:3300", "0.0.0.0", "::", "224.0.0.1", "255.255.255.255"} {
		if got, err := ParsePeer(text); err == nil {
			t.Errorf("%q is taken for %s", text, got)
		}
	}
	for _, text := range []string{"10.0.0.2", "fd00::2", "fe80::1%eth0"} {
		if got, err := ParsePeer(text); err != nil || got.String() != text {
			t.Errorf("%s: got %s, %v", text, got, err)
		}
	}
}
