package backups

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

var noon = time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)

func daily(h history) view {
	v := volumeState{Name: "data", Type: "rbd", ID: "id"}
	v.setRules(retention.Rule{}, retention.Rule{Daily: 7}, "usb", noon.AddDate(0, -1, 0))
	v.record("usb", func(to *history) { *to = h })
	return view{volumes: []volumeState{v}, targets: []target{{Target: backupapi.Target{Name: "usb"}}}, states: map[string]targetState{}}
}

func codesOf(v view, now time.Time) (list []string) {
	s := New(Config{Now: func() time.Time { return now }, Command: func(words ...string) string { return strings.Join(words, " ") }})
	s.seen = v
	_, checks := s.Status()
	for _, c := range checks {
		list = append(list, c.Code)
	}
	return list
}

func TestProblemsHaveHealthCodes(t *testing.T) {
	good := history{Last: noon.Add(-time.Hour)}
	opening := func(results ...error) func(*view) {
		state := targetState{Tested: noon}
		for _, err := range results {
			state.recordOpening(err, noon)
		}
		return func(v *view) { v.states["usb"] = state }
	}
	for name, c := range map[string]struct {
		history history
		change  func(*view)
		want    []codes.Code
	}{
		"a recent backup":           {good, func(*view) {}, nil},
		"no backup for a month":     {history{}, func(*view) {}, []codes.Code{codes.BackupLate}},
		"two days old":              {history{Last: noon.AddDate(0, 0, -2)}, func(*view) {}, []codes.Code{codes.BackupLate}},
		"dated in the future":       {history{Last: noon.AddDate(1, 0, 0)}, func(*view) {}, []codes.Code{codes.BackupLate}},
		"failed after a good one":   {history{Last: good.Last, Error: "full"}, func(*view) {}, []codes.Code{codes.BackupFailed}},
		"the target is missing":     {good, func(v *view) { v.targets = nil }, []codes.Code{codes.BackupFailed}},
		"the target is the cluster": {good, func(v *view) { v.targets[0].Local = true }, []codes.Code{codes.BackupLocal}},
		"an earlier version has accepted an empty mount point": {good, func(v *view) {
			v.targets[0].Location, v.states["usb"] = "/mnt/usb/holdfast", targetState{OnSystemDisk: true}
		}, []codes.Code{codes.BackupLocal}},
		"the system disk is meant": {good, func(v *view) {
			v.targets[0].Location, v.targets[0].OnSystemDisk, v.targets[0].SystemDiskAccepted = "/mnt/usb/holdfast", true, true
		}, nil},
		"the test failed": {good, func(v *view) { v.states["usb"] = targetState{TestError: "x"} },
			[]codes.Code{codes.BackupTestFailed}},
		"the target does not open": {good, opening(fault.NotFound), []codes.Code{codes.BackupTestFailed}},
		"it opens again":           {good, opening(fault.NotFound, nil), nil},
		"a target without volumes does not open": {good, func(v *view) {
			opening(fault.NotFound)(v)
			v.volumes = nil
		}, []codes.Code{codes.BackupTestFailed}},
		"a removable target is away for a week": {history{Last: noon.AddDate(0, 0, -7)}, func(v *view) { v.targets[0].Removable = true }, nil},
		"and for three": {
			history{Last: noon.AddDate(0, 0, -21)}, func(v *view) { v.targets[0].Removable = true }, []codes.Code{codes.BackupLate},
		},
		"the commands are lost": {
			good, func(v *view) { v.volumes[0].CommandsLost = true }, []codes.Code{codes.BackupCommandsLost},
		},
		"a new rule": {history{}, func(v *view) { v.volumes[0].BackupsSince = noon }, nil},
		"no snapshot for days": {good, func(v *view) {
			v.volumes[0].Snapshots, v.volumes[0].SnapshotsSince = retention.Rule{Hourly: 3}, noon.AddDate(0, 0, -2)
		}, []codes.Code{codes.SnapshotFailed}},
	} {
		v := daily(c.history)
		c.change(&v)
		if fmt.Sprint(codesOf(v, noon)) != fmt.Sprint(c.want) {
			t.Errorf("%s: got %v, want %v", name, codesOf(v, noon), c.want)
		}
	}
}

func TestFailedBackupIsRetriedAfterAPause(t *testing.T) {
	v := daily(history{Last: noon.Add(-time.Hour), Error: "full", Failed: noon}).volumes[0]
	for after, want := range map[time.Duration]bool{time.Minute: false, retention.RetryLimit: true, -24 * time.Hour: true} {
		if v.on("usb").IsDue(noon.Add(after)) != want {
			t.Errorf("after %s, due is not %v", after, want)
		}
	}
}

func TestUnopenedTargetRetry(t *testing.T) {
	var state targetState
	state.recordOpening(fault.NotFound, noon)
	for location, atOnce := range map[string]bool{"/mnt/usb/holdfast": true, "sftp:nas:backups": false} {
		to := target{Target: backupapi.Target{Location: location}}
		if state.reopenDue(to, noon) != atOnce || !state.reopenDue(to, noon.Add(retention.RetryLimit)) || (targetState{}).reopenDue(to, noon) {
			t.Errorf("%s: want a new attempt after the pause, and at once only if that is %t", location, atOnce)
		}
	}
}

func TestNewVolumeInheritsNothing(t *testing.T) {
	v := daily(history{Last: noon}).volumes[0]
	v.ID = lineageOf(&volumeapi.Record{ID: "first", Created: noon})
	if err := v.claim(protectableOf(&volumeapi.Record{ID: "rolled back", Created: noon})); err != nil || v.Backups.IsZero() {
		t.Errorf("a rollback has ended the rule: %v", err)
	}
	if err := v.claim(protectableOf(&volumeapi.Record{ID: "another", Created: noon.Add(time.Millisecond)})); err != nil ||
		!v.Backups.IsZero() ||
		len(v.History) > 0 {
		t.Errorf("the new volume has %+v: %v", v, err)
	}
}

func FuzzDecode(f *testing.F) {
	seed, _ := encode(daily(history{Last: noon}).volumes[0], nil)
	f.Add(seed)
	f.Add([]byte(`{"format":2}`))
	f.Fuzz(func(_ *testing.T, data []byte) {
		if v, err := decode[volumeState]("fuzz", data); err == nil {
			codesOf(view{volumes: []volumeState{v}}, noon)
			v.snapshotsNeedWork(noon)
		}
	})
}

func TestTargetIsOnTheSystemDiskIfItsLastBackupWas(t *testing.T) {
	v := daily(history{})
	v.states["usb"] = (targetState{OnSystemDisk: true})
	if !v.publicTargets()[0].OnSystemDisk {
		t.Error("the target counts as another disk")
	}
}

func TestOnlyAnOldVolumeOfTheWebPageIsLeftOver(t *testing.T) {
	browsing := volumeapi.Record{Name: browsePrefix + "a", Created: noon}
	saving := volumeapi.Record{Name: target{}.scratchName(), Created: noon}
	if later := noon.AddDate(0, 0, 2); IsLeftOver(browsing, noon.Add(time.Hour)) || !IsLeftOver(browsing, later) || IsLeftOver(saving, later) {
		t.Error("want a volume of the page to be left over after a day, and that of a backup never")
	}
}
