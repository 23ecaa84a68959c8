package verdict

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

func TestAdviceForAnOSDThatCannotStart(t *testing.T) {
	const osdDown = `{"status":"HEALTH_WARN","checks":{"OSD_DOWN":{"severity":"HEALTH_WARN"}}}`
	for want, change := range map[string]func(*Facts){
		"`holdfast osd adopt DISK --yes`": func(f *Facts) { f.AbsentOSDs = []string{"osd.2"} },
		"`holdfast plan approve p1`":      func(f *Facts) { f.Observed.Dead = []installation.DeadDisk{{OSD: 2, Plan: "p1"}} },
		"`holdfast osd restore-file 2`":   func(f *Facts) { f.Observed.Dead = []installation.DeadDisk{{OSD: 2, Stray: true}} },
		"`holdfast ceph config log`": func(f *Facts) {
			f.Daemons, f.Looping = []statusapi.Daemon{{Name: "osd.2", PID: 7, Restarts: 5, Uptime: 1}}, []string{"osd.2"}
		},
		"move it back": func(f *Facts) {
			f.Observed.Dead = []installation.DeadDisk{{OSD: 2, Label: installation.DiskLabel{File: "/c/osd.2/block"}}}
		},
	} {
		f := Facts{Observed: look(t, 2, osdDown, map[string]int{"active+undersized+degraded": 9})}
		change(&f)
		if next := f.Report().Verdict.Next; !strings.Contains(next, want) {
			t.Errorf("want %q in %q", want, next)
		}
	}
}

func TestUnavailableDataIsBlamedOnADeadDiskOnlyIfNoOtherOSDIsDown(t *testing.T) {
	for up, blamed := range map[int]bool{2: true, 1: false} {
		f := Facts{Observed: look(t, up, `{"status":"HEALTH_WARN"}`, map[string]int{"undersized+peered": 9})}
		f.Observed.Dead = []installation.DeadDisk{{OSD: 2, Label: installation.DiskLabel{Serial: "WD-1"}}}
		if got := f.unavailableAction(); strings.Contains(got, "WD-1") != blamed {
			t.Errorf("with %d OSDs up: %q", up, got)
		}
	}
}

func TestWritesFollowTheTestWriteOnAFullSystemDisk(t *testing.T) {
	f := Facts{Observed: look(t, 3, `{"status":"HEALTH_OK"}`, map[string]int{"active+clean": 1}), Probe: "written"}
	f.Observed.HostFree = 300 * storage.MiB
	if r := f.Report(); r.Verdict.Writes != "work" || r.Checks[0].Code != string(codes.HostFull) {
		t.Errorf("%+v", r)
	}
	f.Probe = "read"
	if !strings.HasPrefix(f.Report().Verdict.Writes, "refused") {
		t.Errorf("%+v", f.Report())
	}
}
