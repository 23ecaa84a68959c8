package cluster

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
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

// TestThePlansFiguresComeTrue adds two disks of random sizes at once, then a fourth, replaces one and removes one. Each plan loses its
// command, the coordinator and the agent.
func TestThePlansFiguresComeTrue(t *testing.T) {
	l := longLab(t, 1)
	m, random := l.m(1), rand.New(rand.NewPCG(tier.Seed(t, "HOLDFAST_EXPANSION_SEED"), 0))
	disk := func() string { return m.disk(fmt.Sprint(4+random.IntN(5), "GiB")) }
	m.up("--disk", disk())
	m.ceph("config", "set", "osd", "osd_recovery_sleep_hdd", "0") // loop devices count as hard disks
	m.fill(storage.Bytes(200+random.IntN(200)) * storage.MiB)
	disks := []string{disk(), disk(), disk(), disk()}
	l.coordinatesAgents = true
	startAgent := func() { m.startAgentFor(disks[0], "STATE", disks[1:]...) }
	startAgent()
	for _, change := range [][]string{{"prepare", disks[0], disks[1]}, {"prepare", disks[2]}, {"replace", "1", disks[3]}, {"remove", "2"}} {
		args := append([]string{"osd"}, change...)
		var shown plan.Plan
		l.must(json.Unmarshal([]byte(m.holdfast(append(args, "--dry-run", "-o", "json")...)), &shown))
		before, traffic := m.status(), l.countTraffic()
		command := m.start("", slices.Concat([]string{"holdfast"}, args, []string{"--yes"})...)
		var job health.Job
		l.eventually(settleLimit, "the status shows a stage", func() (bool, string) {
			if jobs := m.status().Verdict.Jobs; len(jobs) > 0 {
				job = jobs[0]
			}
			return job.Stage != "", command.stderr.String()
		})
		command.kill()
		m.must("pkill", "-KILL", "--full", "^[^ ]*holdfastd (coordinator|agent) ")
		startAgent()
		m.holdfast("plan", "watch", job.Plan)
		moved := traffic()
		t.Logf("%s: %s were predicted, %s have moved\n%s", change[0], shown.Sync, moved, shown.Text())
		if math.Abs(float64(moved-shown.Sync)) > 0.25*float64(shown.Sync)+float64(16*storage.MiB) {
			t.Errorf("%s: %s were predicted, and %s have moved", change[0], shown.Sync, moved)
		}
		if survives := "the loss of " + plural.Count(copiesOf(before)-1, "disk"); !strings.Contains(shown.Text(), survives) {
			t.Errorf("%s: the plan lacks %q", change[0], survives)
		}
		l.eventually(time.Minute, "the space and the copies are as predicted", func() (bool, string) {
			s := m.status()
			return math.Abs(usableSpace(s)/float64(shown.After)-1) < 0.05 && copiesOf(s) == 3 && len(s.Verdict.Jobs) == 0,
				fmt.Sprintf("%s predicted, %.0f bytes, %+v", shown.After, usableSpace(s), s.Verdict)
		})
	}
	m.must("rados", "--conf", m.dir+"/ceph.conf", "-p", "rbd", "bench", "600", "seq") // verifies the content
}

func copiesOf(s statusapi.Status) int {
	return s.Pools[slices.IndexFunc(s.Pools, func(p statusapi.Pool) bool { return p.Name == "rbd" })].Size
}

// TestALeavingMachineKeepsThreeCopies cancels the departure's plan, approves the plan that uses the OSD again, and then leaves.
func TestALeavingMachineKeepsThreeCopies(t *testing.T) {
	l := longLab(t, 3)
	m1, m3 := l.m(1), l.m(3)
	l.growWith(3, "4GiB", "--disk", m1.disk("4GiB"))
	m1.fill(100 * storage.MiB)
	w := m1.write(m1.mount("data", "rbd"))
	m1.ceph("osd", "set", "nobackfill")
	m1.ceph("osd", "set", "norecover")
	token := m3.prints(`"token": "(\w+)"`, "leave", "--dry-run", "-o", "json")[1]
	leaving := m3.start("", "holdfast", "leave", "--token", token)
	job := m1.awaitJob(plan.Running)
	l.eventually(writeLimit, "osd.3 has no weight", func() (bool, string) {
		tree := m1.ceph("osd", "crush", "tree")
		return regexp.MustCompile(` 0 +osd\.3`).MatchString(tree), tree
	})
	m1.holdfast("plan", "cancel", job)
	if _, stderr, err := leaving.wait(); err == nil || !strings.Contains(stderr, "this machine stays") {
		t.Fatalf("%v\n%s", err, stderr)
	}
	raising := m1.start("", "holdfast", "plan", "approve", m1.awaitJob(plan.Proposed), "--yes")
	m1.awaitJob(plan.Running)
	leaving = m3.start("", "holdfast", "leave", "--token", m3.prints(`"token": "(\w+)"`, "leave", "--dry-run", "-o", "json")[1])
	l.eventually(writeLimit, "the departure waits for the expansion", func() (bool, string) {
		text := m1.holdfast("status", "-o", "json")
		return strings.Contains(text, "another plan is adding one of its OSDs"), text
	})
	m3.holdfast("leave", "--cancel")
	if _, _, err := leaving.wait(); err == nil {
		t.Fatal("the machine has left")
	}
	m1.ceph("osd", "unset", "nobackfill")
	m1.ceph("osd", "unset", "norecover")
	m1.holdfast("pool", "raise", "--yes")
	if _, stderr, err := raising.wait(); err != nil {
		t.Fatalf("%v\n%s", err, stderr)
	}
	m1.awaitSettled(3, 3, 1)

	t.Log(m3.confirmed("leave"))
	m1.awaitSettled(2, 2, 0)
	if s := m1.status(); copiesOf(s) != 3 || hasCheck(s, codes.CopiesFew) {
		t.Errorf("after the departure: %+v, %+v", s.Pools, s.Checks)
	}
	w.stop()
	m1.verify("/mnt/data", w)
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

// awaitJob returns the ID of a plan in the status. A running one must have reached a stage.
func (m *machine) awaitJob(phase plan.Phase) (id string) {
	m.lab.t.Helper()
	m.await("a plan is "+string(phase), func(s statusapi.Status) bool {
		for _, j := range s.Verdict.Jobs {
			if j.Phase == phase && (phase != plan.Running || j.Stage != "") {
				id = j.Plan
			}
		}
		return id != ""
	})
	return id
}
