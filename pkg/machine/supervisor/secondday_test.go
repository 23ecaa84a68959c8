package supervisor

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func TestTheHealthIsNotOKWithoutProof(t *testing.T) {
	for _, probe := range []health.Probe{health.ProbeMissing, health.ProbeFailed, health.ProbeRead} {
		for _, state := range []string{statusapi.StateStarting, statusapi.StateUp} {
			f := facts{observed: look(t, 3, `{}`, map[string]int{"active+clean": 8}), probe: probe, state: state}
			if got := f.report().Health; got == health.OK {
				t.Errorf("%s with the probe %s while the cluster is %s", got, probe, state)
			}
		}
	}
	first := facts{observed: look(t, 0, `{}`, nil), state: statusapi.StateStarting}
	first.observed.OSDMap.Pools = nil
	if first.report().Health == health.OK {
		t.Error("HEALTH_OK during the first start, before the cluster has pools")
	}
}

func TestRecoveryIsPromisedOnlyWithADiskToRecoverTo(t *testing.T) {
	degraded := `{"checks":{"PG_DEGRADED":{"severity":"HEALTH_WARN"}}}`
	for _, c := range []struct {
		up          int
		state, want string
	}{
		{2, "active+undersized+degraded", "Ceph cannot restore"}, {3, "active+undersized+degraded", "Ceph finds no OSD"},
		{3, "active+undersized+degraded+remapped+backfilling", "Ceph restores"},
	} {
		f := facts{observed: look(t, c.up, degraded, map[string]int{c.state: 8}), state: statusapi.StateUp}
		if next := f.report().Verdict.Next; !strings.HasPrefix(next, c.want) {
			t.Errorf("%d OSDs are up, and the PGs are %s: %s", c.up, c.state, next)
		}
		f.state = statusapi.StateStarting
		if next := f.report().Verdict.Next; strings.Contains(next, "Ceph cannot restore") || strings.Contains(next, "Ceph finds no OSD") {
			t.Errorf("during a start, %d OSDs are up, and the PGs are %s: %s", c.up, c.state, next)
		}
	}
}

func TestDevicesAreFollowedToTheirDisks(t *testing.T) {
	sys := t.TempDir()
	for file, content := range map[string]string{
		"sda/sda1/partition": "1", "sda/sda2/partition": "2", "sdb/size": "1", "md0/md/level": "raid1\n", "md1/md/level": "raid0\n",
		"dm-0/slaves/sda1": "->sda/sda1", "dm-0/slaves/sda2": "->sda/sda2", "dm-1/slaves/dm-0": "->dm-0", "dm-1/slaves/sdb": "->sdb",
		"md0/slaves/sda1": "->sda/sda1", "md0/slaves/sdb": "->sdb", "md1/slaves/sda2": "->sda/sda2", "md1/slaves/sdb": "->sdb",
	} {
		path := filepath.Join(sys, file)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if target, link := strings.CutPrefix(content, "->"); link {
			err = errors.Join(err, os.Symlink(filepath.Join(sys, target), path))
		} else {
			err = errors.Join(err, os.WriteFile(path, []byte(content), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for device, want := range map[string]string{
		"sda/sda1": "sda", "sdb": "sdb", "dm-0": "sda", "dm-1": "sda sdb", "md0": "md0", "md1": "sda sdb",
	} {
		if got := strings.ReplaceAll(strings.Join(lowestDevices(filepath.Join(sys, device)), " "), sys+"/", ""); got != want {
			t.Errorf("%s is on %s, want %s", device, got, want)
		}
	}
}

func TestOSDsWithADiskInCommonFormOneGroup(t *testing.T) {
	got := admin.GroupByDisks(map[int][]string{0: {"sda"}, 1: {"sda", "sdb"}, 2: {"sdb"}, 3: {"sdc"}, 4: nil, 5: nil})
	if diff := cmp.Diff(map[int]string{0: "sda+sdb", 1: "sda+sdb", 2: "sda+sdb"}, got); diff != "" {
		t.Error(diff)
	}
}
