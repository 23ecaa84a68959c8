package plancmd

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

func TestSMRDiskGetsAWarningOnlyInAParityArray(t *testing.T) {
	m := disktest.New(t)
	m.Add(disktest.Disk{Name: "sda", Size: 4e12, Serial: "A", Model: "WDC WD40EFAX-68J"})
	m.Add(disktest.Disk{Name: "sdb", Size: 4e12, Serial: "B", Model: "WDC WD40EFRX-68N"})
	m.Add(disktest.Disk{Name: "sdc", Size: 4e12, Serial: "C", Model: "WDC WD40EFRX-68N"})
	for disks, want := range map[string]int{"A,B": 0, "A,B,C": 1} {
		var out strings.Builder
		cmd := PlanCommand()
		cmd.PersistentFlags().String("data-dir", t.TempDir(), "")
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		cmd.SetArgs([]string{"new", "media", "--fs", "none", "--images", "--root", m.Root, "--disk", disks})
		if err := cmd.ExecuteContext(t.Context()); err != nil || strings.Count(out.String(), "(SMR)") != want {
			t.Errorf("%s: %v\n%s", disks, err, &out)
		}
	}
}
