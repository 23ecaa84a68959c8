package imagecmd

import (
	"errors"
	"fmt"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

func TestDiskThatSharesItsSerialNumberIsFoundByItsBay(t *testing.T) {
	m := disktest.New(t)
	for lun, name := range []string{"sda", "sdb"} {
		m.Add(disktest.Disk{Name: name, Size: 1e9, Serial: "0123",
			Place: fmt.Sprint("pci0000:00/0000:00:14.0/usb2/2-1/2-1:1.0/host6/target6:0:0/6:0:0:", lun)})
	}
	found, err := findDevice(t.Context(), disk.Config{Root: m.Root, Images: true}, m.Root+"/dev/sdb")
	if err != nil {
		t.Fatal(err)
	}
	found.token = "wipe port.bay-0000:00:14.0-usb-1-lun-0"
	if _, err := found.Claim(t.Context()); !errors.Is(err, fault.Denied) {
		t.Errorf("with the token of the other bay: %v", err)
	}
	found.token = "wipe port.bay-0000:00:14.0-usb-1-lun-1"
	file, err := found.Claim(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	file.Close()
	if file.Name() != m.Root+"/dev/sdb" {
		t.Errorf("%s is opened", file.Name())
	}
}
