package supervisor

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/signature"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func TestADiskThatShrankOrReadsAsZerosIsDead(t *testing.T) {
	zeros := make([]byte, signature.LabelSize)
	label := slices.Concat([]byte("bluestore block device\n"), zeros[:37+2], []byte{40, 0, 0, 0}, zeros[:16],
		binary.LittleEndian.AppendUint64(nil, uint64(3*storage.GiB)), zeros[:100])
	for _, test := range []struct {
		head     diskHead
		labelled bool
		want     string
	}{
		{diskHead{block: label, size: 3 * storage.GiB}, true, ""},
		{diskHead{block: label, size: 2 * storage.GiB}, true, "has shrunk from 3 GiB to 2 GiB"},
		{diskHead{block: zeros, size: 3 * storage.GiB}, true, "has only zeros where the OSD's label was"},
		{diskHead{block: zeros, size: 3 * storage.GiB}, false, ""}, // the OSD is on a partition
		{diskHead{err: unix.EIO}, false, "cannot be read (input/output error)"},
		{diskHead{err: unix.EBUSY}, true, ""},
	} {
		if got := test.head.fault(test.labelled); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}

func TestTheAdviceForAnOSDThatCannotStart(t *testing.T) {
	const osdDown = `{"status":"HEALTH_WARN","checks":{"OSD_DOWN":{"severity":"HEALTH_WARN"}}}`
	for want, change := range map[string]func(*facts){
		"`holdfast osd adopt DISK --yes`": func(f *facts) { f.absentOSDs = []string{"osd.2"} },
		"`holdfast plan approve p1`":      func(f *facts) { f.observed.dead = []deadDisk{{osd: 2, plan: "p1"}} },
		"`holdfast osd restore-file 2`":   func(f *facts) { f.observed.dead = []deadDisk{{osd: 2, stray: true}} },
		"`holdfast ceph config log`": func(f *facts) {
			f.daemons, f.looping = []statusapi.Daemon{{Name: "osd.2", PID: 7, Restarts: 5, Uptime: 1}}, []string{"osd.2"}
		},
		"move it back": func(f *facts) { f.observed.dead = []deadDisk{{osd: 2, label: diskLabel{file: "/c/osd.2/block"}}} },
	} {
		f := facts{observed: look(t, 2, osdDown, map[string]int{"active+undersized+degraded": 9})}
		change(&f)
		if next := f.report().Verdict.Next; !strings.Contains(next, want) {
			t.Errorf("want %q in %q", want, next)
		}
	}
}

func TestUnavailableDataIsBlamedOnADeadDiskOnlyIfNoOtherOSDIsDown(t *testing.T) {
	for up, blamed := range map[int]bool{2: true, 1: false} {
		f := facts{observed: look(t, up, `{"status":"HEALTH_WARN"}`, map[string]int{"undersized+peered": 9})}
		f.observed.dead = []deadDisk{{osd: 2, label: diskLabel{Serial: "WD-1"}}}
		if got := f.unavailableAction(); strings.Contains(got, "WD-1") != blamed {
			t.Errorf("with %d OSDs up: %q", up, got)
		}
	}
}

func TestWritesFollowTheTestWriteOnAFullSystemDisk(t *testing.T) {
	f := facts{observed: look(t, 3, `{"status":"HEALTH_OK"}`, map[string]int{"active+clean": 1}), probe: "written"}
	f.observed.hostFree = 300 * storage.MiB
	if r := f.report(); r.Verdict.Writes != "work" || r.Checks[0].Code != string(codes.HostFull) {
		t.Errorf("%+v", r)
	}
	f.probe = "read"
	if !strings.HasPrefix(f.report().Verdict.Writes, "refused") {
		t.Errorf("%+v", f.report())
	}
}

func TestFullSystemDiskComesBeforeTheSilentMonitors(t *testing.T) {
	full := func(string) (storage.Bytes, error) { return storage.MiB, nil }
	measured := (&observer{installation: &installation{}, freeSpace: full}).withFreeSpace(observation{})
	r := facts{observed: measured, dir: "/data", daemons: []statusapi.Daemon{{Name: "mon.a"}}, looping: []string{"mon.a"}}.report()
	if r.Checks[0].Code != string(codes.HostFull) || r.Checks[1].Code != string(codes.MonUnreachable) ||
		r.Checks[1].Action != r.Checks[0].Action || r.Verdict.Next != r.Checks[0].Action {
		t.Errorf("%+v", r)
	}
}
