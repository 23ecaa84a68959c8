package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/disk/disktest"
)

// fakeDisks returns the root of a fake machine with disks D1, D2 and so on, of the given sizes in GiB.
func fakeDisks(t *testing.T, gib ...int) string {
	t.Helper()
	m := disktest.New(t)
	for i, n := range gib {
		m.Add(disktest.Disk{Name: fmt.Sprintf("sd%c", 'a'+i), Size: int64(n) << 30, WWN: fmt.Sprintf("D%d", i+1)})
	}
	return m.Root
}

// finish writes a journal as if the plan had been run.
func finish(t *testing.T, dir, file string, events ...executor.Event) plan.Plan {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	j, err := journal.Create(filepath.Join(dir, "plans"), p)
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	for _, e := range events {
		if err := j.Append(executor.Record{Event: e, At: time.Unix(1, 0)}); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

// fails runs a command line and expects an error that contains want.
func fails(t *testing.T, line, want string) {
	t.Helper()
	if out, err := runLine(t, line); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %v, want %q\n%s", line, err, want, out)
	}
}

func TestPlanIsApprovedByAnyNameOfItsDisks(t *testing.T) {
	for i, token := range []string{"WD-1,WD-2", "WD-2,WD-1", "naa.5000c500a1b2c3d1,WD-2", "0x5000C500A1B2C3D2,naa.5000c500a1b2c3d1"} {
		m, dir := disktest.New(t), t.TempDir()
		m.Add(disktest.Disk{Name: "sda", Size: 8 << 30, WWN: "naa.5000c500a1b2c3d1", Serial: "WD-1"})
		m.Add(disktest.Disk{Name: "sdb", Size: 8 << 30, WWN: "naa.5000c500a1b2c3d2", Serial: "WD-2"})
		m.Add(disktest.Disk{Name: "sdc", Size: 8 << 30, WWN: "naa.5000c500a1b2c3d3", Serial: "WD-3"})
		m.Add(disktest.Disk{Name: "sdd", Size: 8 << 30, WWN: "naa.5000c500a1b2c3d4", Serial: "WD-3"})
		global, file := " --images --root "+m.Root+" --data-dir "+dir, filepath.Join(dir, "new.json")
		if out, err := runLine(t, "plan new media --disk WD-1,0x5000C500A1B2C3D2 --mount /mnt/media --out "+file+global); err != nil {
			t.Fatal(err, out)
		}
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		p, err := plan.Parse(data)
		if err != nil {
			t.Fatal(err)
		}
		if out, err := runLine(t, "plan propose "+file+global); err != nil {
			t.Fatal(err, out)
		}
		id := string(p.ID)
		if i == 0 {
			fails(t, "plan approve "+id+" --token WD-1"+global, "does not match the plan")
			fails(t, "plan approve "+id+" --token WD-1,WD-1"+global, "does not match the plan")
			fails(t, "plan approve "+id+" --token WD-1,WD-3"+global, "2 disks match WD-3")
			fails(t, "plan new other --disk WD-3 --mount /mnt/other"+global, "naa.5000c500a1b2c3d3 (sdc")
			fails(t, "disks wipe WD-3 --root "+m.Root+" --data-dir "+dir, "naa.5000c500a1b2c3d4 (sdd")
		}
		if out, err := runLine(t, "plan approve "+id+" --token "+token+global); err != nil {
			t.Errorf("%s: %v\n%s", token, err, out)
		}
	}
}

func TestPlansAreMadeReadAndRefused(t *testing.T) {
	sys, dir := fakeDisks(t, 4, 8, 8), t.TempDir()
	global := " --images --root " + sys + " --data-dir " + dir
	created, grown := filepath.Join(dir, "new.json"), filepath.Join(dir, "grow.json")
	out, err := runLine(t, "plan new media --disk D1,D2 --mount /mnt/media --out "+created+global)
	if err != nil || !strings.Contains(out, "+ disk D1 (4.3 GB): take") || !strings.Contains(out, "slice 1") {
		t.Fatal(err, out)
	}
	if shown, err := runLine(t, "plan show "+created+global); err != nil || shown != out {
		t.Fatal(err, shown)
	}
	if out, err = runLine(t, "plan run "+created+global); !errors.Is(err, fault.Precondition) || !strings.Contains(out, "2 to take") {
		t.Fatal(err, out)
	}
	fails(t, "plan run "+created+" --token D1"+global, "must be D1,D2")
	fails(t, "plan run "+created+" --token yes"+global, "must be D1,D2")
	fails(t, "plan new media --disk D9 --mount /mnt/media"+global, "D1 (/dev/sda, 4.3 GB)")
	fails(t, "plan new media --disk D1"+global, "--mount")
	fails(t, "plan grow media --step add:D3"+global, "has created a storage stack named media")
	fails(t, "plan run nothing"+global, "neither a file nor the ID of a plan")

	p := finish(t, dir, created, executor.StepBegun)
	fails(t, "plan grow media --step add:D3"+global, "plan run "+string(p.ID))
	if out, err = runLine(t, "plan list"+global); err != nil || !strings.Contains(out, "running") {
		t.Fatal(err, out)
	}
	if _, err := runLine(t, "plan cancel "+string(p.ID)+global); err != nil ||
		!journal.Asked(filepath.Join(dir, "plans"), p.ID, journal.WishCancel) {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "plans")); err != nil {
		t.Fatal(err)
	}

	p = finish(t, dir, created, executor.StepBegun, executor.Completed)
	if out, err = runLine(t, "plan watch "+string(p.ID)+global); err != nil || out != "completed\n" {
		t.Fatal(err, out)
	}
	fails(t, "plan cancel "+string(p.ID)+global, "already finished")
	fails(t, "plan new media --disk D3 --mount /mnt/media"+global, "plan grow media")
	out, err = runLine(t, "plan grow media --step replace:D1=D3 --out "+grown+global)
	if err != nil || !strings.Contains(out, "- disk D1") || !strings.Contains(out, "+ disk D3") {
		t.Fatal(err, out)
	}
	fails(t, "plan grow media --step shrink:D3"+global, "not one of add, replace, grow")
	fails(t, "plan grow media --step add:D3=D2"+global, "required for replace")

	// A plan computed from a different state is refused even if it is approved.
	finish(t, dir, grown, executor.StepBegun, executor.Completed)
	stale := filepath.Join(dir, "stale.json")
	data, _ := os.ReadFile(created)
	again, _ := plan.Parse(data)
	again.What = "the same again"
	again, err = plan.Plan{
		Parent: again.Parent, Subject: again.Subject, What: again.What, Disks: again.Disks, Steps: again.Steps, State: again.State,
	}.Seal(1)
	if err != nil {
		t.Fatal(err)
	}
	writeJSON(t, stale, again)
	fails(t, "plan run "+stale+" --token D1,D2"+global, "is stale")
}

func TestPlanRefusesDiskWithContents(t *testing.T) {
	m, dir := disktest.New(t), t.TempDir()
	m.Add(disktest.Disk{Name: "sda", Size: 8 << 30, WWN: "D1"})
	m.Add(disktest.Disk{Name: "sdb", Size: 8 << 30, WWN: "D2", Head: []byte("rows of a database that has the whole disk")})
	m.Add(disktest.Disk{Name: "sdc", Size: 8 << 30, WWN: "D3", Holders: []string{"dm-0"}})
	global, created := " --images --root "+m.Root+" --data-dir "+dir, filepath.Join(dir, "new.json")
	fails(t, "plan new media --disk D1,D2 --mount /mnt/media"+global,
		"data of an unknown kind at byte 0; another program, such as Rook or a database, may still need this data")
	fails(t, "plan new media --disk D3 --mount /mnt/media"+global, "used by dm-0; use another disk")
	if _, err := runLine(t, "plan new media --disk D1 --mount /mnt/media --out "+created+global); err != nil {
		t.Fatal(err)
	}
	finish(t, dir, created, executor.StepBegun, executor.Completed)
	fails(t, "plan grow media --step add:D2"+global, "may still need this data")
	fails(t, "plan grow media --step replace:D1=D2"+global, "may still need this data")
	fails(t, "plan grow media --step add:D1"+global, "is listed twice")
}

func TestStackDoesNotHideItsOwnPlans(t *testing.T) {
	sys, dir := fakeDisks(t, 8), t.TempDir()
	data, link := filepath.Join(dir, "holdfast"), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	plan := "plan new safe --disk D1 --images --root " + sys + " --data-dir " + data + " --out " + filepath.Join(dir, "new.json") + " --mount "
	for _, mount := range []string{data, data + "/", data + "/plans", dir, "/", link, link + "/holdfast"} {
		fails(t, plan+mount, "`holdfast up --data-dir /srv/safe/holdfast`")
	}
	for _, mount := range []string{data + "-2", data + "/files", "/srv/safe"} {
		if _, err := runLine(t, plan+mount); err != nil {
			t.Errorf("%s: %v", mount, err)
		}
	}
}

func TestReplacedDiskIsKnownByItsSerialNumber(t *testing.T) {
	m, dir := disktest.New(t), t.TempDir()
	m.Add(disktest.Disk{Name: "sda", Size: 8 << 30, Serial: "WD-11"})
	m.Add(disktest.Disk{Name: "sdb", Size: 8 << 30, WWN: "naa.5000", Serial: "WD-12"})
	m.Add(disktest.Disk{Name: "sdc", Size: 8 << 30, Serial: "WD-13"})
	global, created := " --images --data-dir "+dir+" --root ", filepath.Join(dir, "new.json")
	if _, err := runLine(t, "plan new media --disk WD-11,WD-12 --mount /mnt/media --out "+created+global+m.Root); err != nil {
		t.Fatal(err)
	}
	finish(t, dir, created, executor.StepBegun, executor.Completed)
	dead := disktest.New(t)
	dead.Add(disktest.Disk{Name: "sdc", Size: 8 << 30, Serial: "WD-13"})
	for _, c := range []struct{ root, old, want string }{
		{m.Root, "WD-12", "naa.5000"}, {m.Root, "WD-11", "serial.WD-11"}, {dead.Root, "WD-11", "serial.WD-11"},
		{dead.Root, "D-11", "serial.WD-11"}, {dead.Root, "naa.5000", "naa.5000"},
	} {
		out, err := runLine(t, "plan grow media --step replace:"+c.old+"=WD-13 --out "+filepath.Join(dir, "grow.json")+global+c.root)
		if err != nil || !strings.Contains(out, "- disk "+c.want) {
			t.Errorf("%s: %v\n%s", c.old, err, out)
		}
	}
	for _, old := range []string{"WD-12", "WD-13", "11", ""} {
		fails(t, "plan grow media --step replace:"+old+"=WD-13"+global+dead.Root, "its disks are serial.WD-11 (8.6 GB), naa.5000 (8.6 GB)")
	}
}

func TestDeadDiskIsReplacedWhereAllBaysAreTaken(t *testing.T) {
	dir, dead := t.TempDir(), disktest.New(t)
	global, created := " --images --data-dir "+dir+" --root ", filepath.Join(dir, "new.json")
	if _, err := runLine(t, "plan new media --bays 2 --disk D1,D2 --mount /mnt/media --out "+created+global+fakeDisks(t, 8, 8)); err != nil {
		t.Fatal(err)
	}
	finish(t, dir, created, executor.StepBegun, executor.Completed)
	dead.Add(disktest.Disk{Name: "sda", Size: 8 << 30, WWN: "D3"})
	out, err := runLine(t, "plan grow media --step replace:D1=D3 --out "+filepath.Join(dir, "grow.json")+global+dead.Root)
	if err != nil || !strings.Contains(out, "array-replace") || strings.Contains(out, "array-drop") {
		t.Error(err, out)
	}
}

func TestPlanWithAnOSDIsForTheAgent(t *testing.T) {
	sys, dir := fakeDisks(t, 8, 8), t.TempDir()
	global := " --images --root " + sys + " --data-dir " + dir
	created := filepath.Join(dir, "new.json")
	fails(t, "plan new bulk --disk D1,D2 --osd"+global, "there is no cluster")
	if err := os.WriteFile(filepath.Join(dir, "ceph.conf"), []byte("[global]\nfsid = 11111111-2222-4333-8444-555555555555\n"),
		0o600); err != nil {
		t.Fatal(err)
	}
	fails(t, "plan new bulk --disk D1,D2 --osd --mount /mnt"+global, "[mount osd]")
	fails(t, "plan new bulk --disk D1,D2 --mount /mnt --class hdd"+global, "--osd")
	out, err := runLine(t, "plan new bulk --disk D1,D2 --osd --class hdd --out "+created+global)
	if err != nil || !strings.Contains(out, "osd-make") || strings.Contains(out, "fs-make") {
		t.Fatal(err, out)
	}
	fails(t, "plan run "+created+" --token D1,D2"+global, "holdfastd agent")
	if list, err := journal.List(filepath.Join(dir, "plans")); err != nil || len(list) > 0 {
		t.Errorf("%v, %v", list, err)
	}
}

func writeJSON(t *testing.T, path string, v any) {
	t.Helper()
	data, err := json.Marshal(v)
	if err == nil {
		err = os.WriteFile(path, data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
