package disk_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestADiskBelowALoopDeviceIsNotFree(t *testing.T) {
	m := disktest.New(t)
	m.Add(blank("sda", "00000001"))
	m.Add(blank("sdb", "00000002"))
	m.Add(disktest.Disk{Name: "loop0", Device: "7:0", Size: terabyte, Attributes: map[string]string{"loop/backing_file": "/dev/sda\n"}})
	m.Add(disktest.Disk{Name: "loop1", Device: "7:1", Size: terabyte, Attributes: map[string]string{"loop/backing_file": "/srv/sdb\n"}})
	if disks := scan(t, m); !strings.Contains(disks["sda"].Why(), "used by loop0") || !disks["sdb"].Free() {
		t.Errorf("sda: %q, sdb: %q", disks["sda"].Why(), disks["sdb"].Why())
	}
}

// Kubelet binds the device to a file of its own and puts a loop device on that file (pkg/volume/util, MapBlockVolume).
func TestARawVolumeThatKubeletHoldsIsNotFree(t *testing.T) {
	tier.SystemAsRoot(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	attach := func(file string) string {
		out, err := exec.Command("losetup", "--find", "--show", file).Output()
		must(err)
		device := strings.TrimSpace(string(out))
		t.Cleanup(func() { must(exec.Command("losetup", "--detach", device).Run()) })
		return device
	}
	file, bound := filepath.Join(t.TempDir(), "disk"), filepath.Join(t.TempDir(), "pod")
	must(os.WriteFile(file, nil, 0o600))
	must(os.WriteFile(bound, nil, 0o600))
	must(os.Truncate(file, 64<<20))
	device := attach(file)
	look := func() storage.Disk {
		d, err := disk.NewScanner(disk.Config{Asked: []string{device}, MinSize: 1}).Find(t.Context(), storage.DiskID("serial."+file))
		must(err)
		return d
	}
	if d := look(); d.Because(storage.ReasonHeld) {
		t.Fatal(d.Why())
	}
	must(unix.Mount(device, bound, "", unix.MS_BIND, ""))
	holder := attach(bound)
	must(unix.Unmount(bound, unix.MNT_DETACH)) // as in the agent's container, the path does not lead to the device
	if d := look(); !d.Because(storage.ReasonHeld) || !strings.Contains(d.Why(), filepath.Base(holder)) {
		t.Errorf("below %s: %q", holder, d.Why())
	}
}

func TestDisksOfAStorageNetworkAreSelectedOnlyByName(t *testing.T) {
	m := disktest.New(t)
	iscsi, fc := blank("sdb", "00000002"), blank("sdc", "00000003")
	iscsi.Place, fc.Place = "platform/host3/session1/target3:0:0/3:0:0:1", "pci0000:00/0000:05:00.0/host4/rport-4:0-1/target4:0:0/4:0:0:0"
	nvme := func(name, device, file, transport string) disktest.Disk {
		return disktest.Disk{
			Name: name, Device: device, Size: terabyte, Place: "virtual/nvme-subsystem/" + name,
			Attributes: map[string]string{"wwid": "uuid." + name, file: transport},
		}
	}
	for _, d := range []disktest.Disk{
		blank("sda", "00000001"), iscsi, fc, nvme("nvme0n1", "259:0", "device/nvme0/transport", "pcie"),
		nvme("nvme1n1", "259:1", "device/nvme1/transport", "tcp"), nvme("nvme2n1", "259:2", "device/transport", "rdma"),
	} {
		m.Add(d)
	}
	disks := scan(t, m)
	for text, want := range map[string]string{
		"size=100GB..": "sda nvme0n1", "serial=*": "sda nvme0n1", "model=WDC*": "sda", "bus=*": "sda nvme0n1",
		"serial=00000002": "sdb", "wwn=naa.50014ee200000003": "sdc", "bus=iscsi": "sdb", "id=uuid.nvme1n1": "nvme1n1",
	} {
		wanted, err := disk.ParseWanted([]string{text}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, name := range []string{"sda", "sdb", "sdc", "nvme0n1", "nvme1n1", "nvme2n1"} {
			if wanted.Fits(disks[name]) {
				got = append(got, name)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s selects %q, want %s", text, got, want)
		}
	}
}
