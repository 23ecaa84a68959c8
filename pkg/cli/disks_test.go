package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/diskcmd"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

func TestDisksListRefusesWhatItCannotRead(t *testing.T) {
	m := disktest.New(t)
	m.Add(disktest.Disk{Name: "sda", Size: 4e12, WWN: "naa.50014ee200000001", Model: "WD40"})
	m.Add(disktest.Disk{Name: "loop0", Device: "7:0", Size: 1e9})
	out, err := runLine(t, "disks list -o json --root "+m.Root) // files in place of devices
	if err != nil {
		t.Fatal(err)
	}
	var report diskcmd.DisksReport
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		t.Fatal(err)
	}
	if len(report.Disks) != 1 || report.Disks[0].Free || !report.Disks[0].Because(storage.ReasonUnknown) {
		t.Errorf("got %s", out)
	}
}

func TestDisksListSaysWhatIsWrongWithASelection(t *testing.T) {
	for args, want := range map[string]string{
		"--match size=10TB..4TB":    "--match: size=10TB..4TB: the lower limit is above the upper limit",
		"--match name=sda":          "can change after a reboot",
		"--match ''":                "is not a selector",
		"--match model=WD*,count=1": "0 free disks match, but 1 are requested; 1 other matching disks are not free",
		"--min-size much":           "--min-size",
		"--root /nonexistent":       "scan the disks",
		"-o xml":                    "not one of json, yaml, wide, name",
	} {
		m := disktest.New(t)
		m.Add(disktest.Disk{Name: "sda", Size: 4e12, WWN: "naa.50014ee200000001", Model: "WD40"})
		if _, err := runLine(t, "disks list --root "+m.Root+" "+args); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}
