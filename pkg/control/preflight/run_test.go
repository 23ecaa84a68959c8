package preflight

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

// reef is a fake ceph-mon that only prints its version.
type reef struct{}

func (reef) Run(context.Context, command.Cmd) (command.Result, error) {
	return command.Result{Stdout: []byte("ceph version 18.2.7 (6b0e988052ec84cf2d4a54ff9bbbc5e720b621ad) reef (stable)")}, nil
}

// TestAMachineIsLookedAtAsAWhole checks, from a container, a Kubernetes node with one blank disk and one from an earlier Ceph cluster.
func TestAMachineIsLookedAtAsAWhole(t *testing.T) {
	m := disktest.New(t)
	m.Add(disktest.Disk{Name: "sda", Size: 8e9, Serial: "A1"})
	m.Add(disktest.Disk{Name: "sdb", Size: 8e9, Serial: "B2", Head: []byte("bluestore block device\n")})
	for name, text := range map[string]string{
		"proc/sys/kernel/osrelease":              "6.1.0-40-amd64\n",
		"lib/modules/6.1.0-40-amd64/modules.dep": "kernel/drivers/block/rbd.ko: \nkernel/fs/ceph/ceph.ko: \n",
		"proc/meminfo":                           "MemTotal:        8388608 kB\nSwapTotal:       1048576 kB\n", "proc/sys/fs/aio-nr": "0\n",
		"proc/sys/fs/aio-max-nr": "65536\n",
		"proc/50/cmdline":        "/usr/bin/kubelet\x00--root-dir=/data/kubelet\x00", "proc/60/cmdline": "ceph-mon\x00--fsid=5d2a\x00--id=a\x00",
		"proc/60/comm": "ceph-mon\n",
		"proc/net/tcp": "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n" +
			"   0: 00000000:0CE4 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4242 1 0 100 0 0 10 0\n",
		"sys/class/net/eth0/mtu": "1500\n", "sys/class/net/eth0/flags": "0x1003\n", "sys/class/net/eth0/device/vendor": "",
		"sys/class/net/lo/mtu": "65536\n", "sys/class/net/lo/flags": "0x9\n",
		"sys/fs/cgroup/cgroup.controllers": "cpu io memory\n", "var/lib/rook/mon-a/data/keyring": "", "var/lib/ceph/osd/.keep/x": "",
	} {
		m.Write(name, text)
	}
	if err := os.RemoveAll(filepath.Join(m.Root, "var/lib/ceph/osd/.keep")); err != nil { // empty, as Debian's package creates it
		t.Fatal(err)
	}
	m.Write("proc/60/fd/.keep", "")
	if err := os.Symlink("socket:[4242]", filepath.Join(m.Root, "proc/60/fd/9")); err != nil {
		t.Fatal(err)
	}
	findings, err := Run(t.Context(), Config{
		Root: m.Root, DataDir: "/var/lib/holdfast", Holdfast: "1.0",
		Disks: disk.NewScanner(disk.Config{Root: m.Root, Images: true, MinSize: 1e9}), Runner: reef{},
	})
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for _, f := range findings {
		if f.Check != "clock" && f.Check != "space" && f.Check != "versions" { // these depend on the machine that runs the test
			fmt.Fprintf(&got, "%s %s: %s\n", f.Verdict, f.Check, f.Found)
		}
	}
	const want = `warning kubelet: kubelet (pid 50), directory /data/kubelet
warning runtime: no container runtime is running
warning disk sdb: 8 GB, will not be used: an OSD of an unknown Ceph cluster (its label's checksum is wrong)
warning swap: 1 GiB
warning other Ceph: running on this machine: ceph-mon of 5d2a
warning remains: /var/lib/rook (left by Rook) contains mon-a/data
ok kernel: Linux 6.1.0-40-amd64, which can only mount volumes with Ceph keys of the older type aes
ok volumes: mounted with the rbd and ceph kernel modules
ok packages: pods need no host packages; some packages for ` + "`holdfast up`" + ` are missing
ok cgroups: version 2
ok disks: 1 blank, 8 GB: sda (8 GB)
ok memory: 8 GiB; OSDs on 2 disks need 8 GiB
ok aio: fs.aio-max-nr is 65536: enough for 32 more OSDs
ok port 3300: needed for the monitor, but in use by ceph-mon (pid 60)
ok mtu: eth0 1500
`
	if got.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &got, want)
	}
}
