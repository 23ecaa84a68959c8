package cluster

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// usableSpace returns the stored data plus the free space of the pool for RBD volumes.
func usableSpace(s statusapi.Status) (bytes float64) {
	for _, p := range s.Pools {
		bytes += float64(p.Stored)
		if p.Name == "rbd" {
			bytes += float64(p.MaxAvail)
		}
	}
	return bytes
}

// TestAnExpansionNeedsOneApproval adds three disks during writes. It kills the command of the first, and the coordinator during the second.
func TestAnExpansionNeedsOneApproval(t *testing.T) {
	l := longLab(t, 1)
	m := l.m(1)
	m.up("--disk", m.disk("6GiB"))
	data := m.mount("data", "rbd")
	w := m.write(data)
	disks := []string{m.disk("6GiB"), m.disk("6GiB"), m.disk("6GiB")}
	l.coordinatesAgents = true
	m.startAgentFor(disks[0], "STATE", disks[1:]...)
	for i, copies := range []string{"size: 2", "size: 3", "size: 3"} {
		var preview plan.Plan
		l.must(json.Unmarshal([]byte(m.holdfast("osd", "prepare", disks[i], "--dry-run", "-o", "json")), &preview))
		command := m.start("", "holdfast", "osd", "prepare", disks[i], "--yes")
		l.eventually(settleLimit, "the plan runs", func() (bool, string) {
			text := command.stderr.String()
			return strings.Contains(text, "running") && (i != 1 || strings.Contains(text, "add copies")), text
		})
		switch i {
		case 0:
			command.kill()
			m.holdfast("pool", "raise", "--yes")
		case 1:
			m.must("pkill", "-KILL", "--full", "^[^ ]*holdfastd coordinator ")
			fallthrough
		default:
			if stdout, stderr, err := command.wait(); err != nil {
				t.Fatalf("%v\n%s%s", err, stdout, stderr)
			}
			t.Log(command.stderr.String())
		}
		if got := m.ceph("osd", "pool", "get", "rbd", "size"); strings.TrimSpace(got) != copies {
			t.Errorf("disk %d: got %s, want %s", i+2, got, copies)
		}
		l.eventually(settleLimit, "no plan is left", func() (bool, string) { // the adviser withdraws its outdated proposals
			return strings.TrimSpace(m.holdfast("plan", "list", "-o", "name")) == "", m.holdfast("plan", "list")
		})
		l.eventually(settleLimit, "the usable space is as predicted", func() (bool, string) {
			got := usableSpace(m.status())
			t.Logf("disk %d: predicted %d bytes, got %.0f", i+2, preview.After, got)
			return math.Abs(got/float64(preview.After)-1) < 0.05, ""
		})
		l.continues("RBD", w, rbdPause)
	}
	w.stop()
	m.verify(data, w)
}

// TestTheOnlyDiskOfAMachineIsReplaced has another machine with two disks, so enough OSDs but too few hosts would remain for a drain. The
// replacement is cancelled during its drain, and resumed after a power cut.
func TestTheOnlyDiskOfAMachineIsReplaced(t *testing.T) {
	l := longLab(t, 3)
	m1, m3 := l.m(1), l.m(3)
	l.growWith(3, "6GiB", "--disk", m1.disk("6GiB"))
	data := m1.mount("data", "rbd")
	w := m1.write(data)
	w.awaitProgress(writeLimit)
	disk := m3.disk("8GiB")
	l.coordinatesAgents = true
	m3.startAgentFor(disk, "STATE")
	m3.refused("its data has no other place", "osd", "remove", "3", "--yes")

	m1.ceph("osd", "set", "nobackfill")
	m1.ceph("osd", "set", "norecover")
	command := m3.start("", "holdfast", "osd", "replace", "3", disk, "--yes")
	l.eventually(settleLimit, "the drain reports that nothing moves", func() (bool, string) {
		return strings.Contains(command.stderr.String(), "no data is moving"), command.stderr.String()
	})
	id := strings.TrimSuffix(strings.Fields(command.stdout.String())[1], ":")
	started := time.Now()
	m1.holdfast("plan", "cancel", id)
	if _, stderr, err := command.wait(); err == nil || !strings.Contains(stderr, "is cancelled") {
		t.Fatalf("%v\n%s", err, stderr)
	}
	t.Logf("the drain was cancelled after %s", time.Since(started).Round(100*time.Millisecond))

	m3.off()
	m3.on()
	m3.up()
	m3.startAgentFor(disk, "STATE")
	m3.await("the old and the new OSD run", func(s statusapi.Status) bool {
		return len(s.OSDs.List) == 5 && !slices.ContainsFunc(s.OSDs.List, func(o statusapi.OSD) bool { return !o.Up })
	})
	m1.ceph("osd", "unset", "nobackfill")
	m1.ceph("osd", "unset", "norecover")
	m1.holdfast("plan", "resume", id)
	t.Log(m1.holdfast("plan", "watch", id))
	if osds := strings.Fields(m1.ceph("osd", "ls")); !slices.Equal(osds, []string{"0", "1", "2", "4"}) {
		t.Errorf("the OSDs are %v", osds)
	}
	m1.awaitSettled(3, 3, 1)
	w.stop()
	m1.verify(data, w)
}
