package installation

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	inventory "github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestAnotherDiskInTheSamePlaceIsRefused(t *testing.T) {
	found := storage.Disk{
		ID: "naa.5000c500a1b2c3d4", WWN: "naa.5000c500a1b2c3d4", Serial: "WD-1", ByID: []string{"ata-WDC_WD-1", "wwn-0x5000c500a1b2c3d4"},
	}
	for chosen, same := range map[string]bool{
		Identity(found):                    true,
		"id=naa.5000c500ffffffff":          false,
		"":                                 true, // a disk that never reported an identity
		"device/wwid=naa.5000c500a1b2c3d4": true, // this and the following forms were stored by earlier versions
		"serial=WD-1":                      true,
		"udev=WDC_WD-1":                    true,
		"device/wwid=naa.5000c500ffffffff": false,
		"udev=WDC_WD-2":                    false,
	} {
		if err := (Disk{}).CheckIdentity(found, chosen); (err == nil) != same || !same && !errors.Is(err, fault.Precondition) {
			t.Errorf("%q: %v", chosen, err)
		}
	}
}

// TestOnlyAFreeDiskIsTaken writes other programs' signatures to a loop device.
func TestOnlyAFreeDiskIsTaken(t *testing.T) {
	tier.SystemAsRoot(t)
	write := func(at, text string) string {
		return "printf '" + text + "' | dd conv=notrunc status=none bs=1 seek=" + at + " of="
	}
	for _, test := range []struct{ name, use, refusal string }{
		{"blank", "", ""},
		{"with ext4", "mkfs.ext4 -q ", "ext4"},
		{"with swap", "mkswap -q ", "swap"},
		{"with an LVM label alone", write("512", `LABELONE\001`), "lvm2"},
		{"with data at its end", write("1073741000", "backup"), "data"},
		{"with data that a scan does not read", write("3500000", "x"), "data at byte 3500000"},
	} {
		t.Run(test.name, func(t *testing.T) {
			d := loopDevice(t)
			if test.use != "" {
				if out, err := exec.Command("sh", "-c", test.use+d.dev).CombinedOutput(); err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
			}
			s := d.Disks("")
			found, err := d.Find(t.Context(), s)
			if err != nil {
				t.Fatal(err)
			}
			err = d.CheckFree(t.Context(), s, found)
			isUnknown := strings.HasPrefix(test.refusal, "data")
			if test.refusal == "" && err != nil || test.refusal != "" &&
				(err == nil || !strings.Contains(err.Error(), test.refusal) ||
					strings.Contains(err.Error(), "holdfast disks wipe "+string(found.ID)) == isUnknown) {
				t.Errorf("got %v, want %q", err, test.refusal)
			}
			wiper := inventory.NewScanner(inventory.Config{Asked: []string{d.dev}})
			report, err := wiper.WipeNamed(t.Context(), string(found.ID), "", "")
			if err != nil || len(report.Disk.Contents) == 0 != (test.use == "") {
				t.Fatalf("the preview of the wipe: %+v, %v", report, err)
			}
			if _, err := wiper.WipeNamed(t.Context(), string(found.ID), "", inventory.Token(report.Disk)); err != nil {
				t.Fatal(err)
			}
			if found, err = d.Find(t.Context(), s); err != nil || d.CheckFree(t.Context(), s, found) != nil {
				t.Errorf("after the wipe: %+v, %v", found, err)
			}
		})
	}
}

func TestEncryptionIsRefusedFirstWithoutDMCrypt(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // without modprobe
	_, notLoaded := os.Stat("/sys/module/dm_crypt")
	s := State{OSDs: []OSDState{{Disk: "first", Encrypted: true}}}
	if _, err := s.CheckStores(t.Context(), Options{DataDir: t.TempDir()}); errors.Is(err, fault.Unsupported) != (notLoaded != nil) {
		t.Errorf("the module: %v; got %v", notLoaded, err)
	}
}

func loopDevice(t *testing.T) Disk {
	t.Helper()
	file := filepath.Join(t.TempDir(), "disk")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, int64(MinOSDSize))); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("losetup", "--find", "--show", file).CombinedOutput()
	if err != nil {
		tier.Missing(t, "needs loop devices: "+string(out))
	}
	dev := strings.TrimSpace(string(out))
	t.Cleanup(func() { _ = exec.Command("losetup", "--detach", dev).Run() })
	return Disk{name: "/dev/disk/by-id/x", dev: dev}
}
