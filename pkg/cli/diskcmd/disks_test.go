package diskcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

func TestTableHasReasonsLast(t *testing.T) {
	disks := []storage.Disk{
		{ID: "naa.1", Name: "sdb", Size: 4e12, Rotational: true, Vendor: "ATA", Model: "WD40"},
		{ID: "naa.2", Name: "sda", Size: 1e12, Reasons: []storage.Reason{
			{Code: storage.ReasonMounted, Message: "mounted at /"}, {Code: storage.ReasonReadOnly, Message: "it is read-only"},
		}},
	}
	match, err := disk.ParseMatch("size=4TB")
	if err != nil {
		t.Fatal(err)
	}
	r := DisksReport{Scanned: time.Unix(100, 0), Took: 0.002}
	for _, d := range disks {
		r.Disks = append(r.Disks, diskReport{Disk: d, Free: d.Free()})
	}
	if r.Selection, err = selectFrom(disks, match); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := r.table(false).Print(&out, ""); err != nil {
		t.Fatal(err)
	}
	r.summary(&out, time.Unix(103, 0))
	want := `ID     NAME  SIZE  TYPE  MODEL     SELECTED  FREE  WHY NOT
naa.1  sdb   4 TB  hdd   ATA WD40  yes       yes   -
naa.2  sda   1 TB  ssd   -         no        no    mounted at /; it is read-only

2 disks, 1 free; scanned 3s ago in 2ms
--match selects 1 disk (0 more match but are not free). This is a dry run, no disk was changed.
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}

func TestWipeShowsContentsFirst(t *testing.T) {
	m := disktest.New(t)
	m.Add(disktest.Disk{Name: "sda", Size: 4e12, WWN: "naa.50014ee200000001", Serial: "WD-1", Head: []byte("XFSB")})
	m.Add(disktest.Disk{Name: "sdb", Size: 4e12, WWN: "naa.50014ee200000002", Holders: []string{"dm-0"}})
	scanner := disk.NewScanner(disk.Config{Root: m.Root, Images: true})
	wipe := func(id storage.DiskID, token string) (string, error) {
		var out strings.Builder
		cmd := &cobra.Command{}
		cmd.Flags().String("data-dir", console.DefaultDataDir, "")
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		err := wipeDisk(t.Context(), cmd, scanner, string(id), "", token)
		return out.String(), err
	}
	out, err := wipe("naa.50014ee200000001", "")
	if want := "naa.50014ee200000001 (sda, 4 TB) contains: xfs\n" +
		"to destroy this data: holdfast disks wipe naa.50014ee200000001 --token 'wipe WD-1'\n"; !errors.Is(err, fault.Precondition) ||
		out != want {
		t.Errorf("got %q, %v", out, err)
	}
	var asJSON strings.Builder
	preview, result := disksWipe(), console.DryRunResult{}
	preview.SetOut(&asJSON)
	err = cmp.Or(preview.ParseFlags([]string{"--dry-run", "-o", "json"}), wipeDisk(t.Context(), preview, scanner, "WD-1", "", ""))
	if err = cmp.Or(err, json.Unmarshal([]byte(asJSON.String()), &result)); err != nil || result.Token != "wipe WD-1" {
		t.Errorf("a dry run with JSON: %q, %v", asJSON.String(), err)
	}
	if _, err := wipe("naa.50014ee200000001", "wipe WD-2"); err == nil || !strings.Contains(err.Error(), `use the token "wipe WD-1"`) {
		t.Errorf("a wrong token: %v", err)
	}
	if out, err := wipe("naa.50014ee200000001", "wipe WD-1"); err != nil || out != "naa.50014ee200000001 is blank\n" {
		t.Errorf("got %q, %v", out, err)
	}
	if out, err := wipe("naa.50014ee200000002", ""); err != nil || !strings.Contains(out, "used by dm-0") {
		t.Errorf("a disk in use: %q, %v", out, err)
	}
	if _, err := wipe("naa.7", ""); err == nil {
		t.Error("a disk that is not there")
	}
}
