package cluster

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const (
	expansionData = 512 * storage.MiB
	expansionDisk = "6GiB"
	// expansionLeast is the data that one of four equal machines must get, with three copies.
	expansionLeast = expansionData * 3 / 4
)

// BenchmarkExpansion adds a fourth machine to a cluster with data, and then replaces that machine's disk: with Holdfast's plans, and with
// Ceph's own autoscaler and balancer.
func BenchmarkExpansion(b *testing.B) {
	start := func(b *testing.B) (first, last *machine) {
		b.Helper()
		l := newLab(b, 4)
		l.growWith(3, expansionDisk)
		l.m(1).fill(expansionData)
		return l.m(1), l.m(4)
	}
	b.Run("holdfast", func(b *testing.B) {
		first, last := start(b)
		measureMove(first, "a new machine", func() {
			last.join(first.invite(), "--disk", last.disk(expansionDisk))
			followJob(first)
		})
		disk := last.disk(expansionDisk)
		first.lab.coordinatesAgents = true
		last.startAgentFor(disk, "STATE")
		measureMove(first, "a replaced disk", func() {
			last.start("", "holdfast", "osd", "replace", "3", disk, "--yes")
			followJob(first)
		})
		printStageGaps(first)
	})
	b.Run("ceph", func(b *testing.B) {
		first, last := start(b)
		last.join(first.invite())
		disks := []string{last.disk(expansionDisk), last.disk(expansionDisk)}
		last.startAgentFor(disks[0], "STATE", disks[1]) // without coordinators, its OSDs get no weight
		last.holdfast("osd", "prepare", disks[0], "--yes")
		last.holdfast("osd", "prepare", disks[1], "--yes")
		for _, m := range first.lab.all()[:3] { // they would turn the balancer off
			m.must("pkill", "-STOP", "--full", "^[^ ]*holdfastd ")
		}
		ceph := func(lines ...string) {
			for _, line := range lines {
				first.must(append([]string{"ceph", "--conf", first.dir + "/ceph.conf"}, strings.Fields(line)...)...)
			}
			awaitQuietCeph(first)
		}
		const weight = " 0.00586"
		measureMove(first, "a new machine", func() {
			ceph("config set mgr mgr/balancer/sleep_interval 5", "config set mgr mgr/pg_autoscaler/sleep_interval 5",
				"osd crush reweight osd.3"+weight, "osd pool set rbd pg_autoscale_mode on", "balancer mode upmap", "balancer on")
		})
		measureMove(first, "a replaced disk", func() {
			ceph("osd crush reweight osd.4"+weight, "osd out 3")
			ceph("osd crush remove osd.3")
		})
	})
}

// printStageGaps prints the time between the end of each stage and the start of the next. The long gaps are those between two jobs.
func printStageGaps(m *machine) {
	type listed struct{ Status executor.Status }
	var plans []listed
	m.lab.must(json.Unmarshal([]byte(m.holdfast("plan", "list", "--all", "-o", "json")), &plans))
	plans = slices.DeleteFunc(plans, func(p listed) bool { return !p.Status.IsStage || p.Status.Since.IsZero() })
	slices.SortFunc(plans, func(a, b listed) int { return a.Status.Since.Compare(b.Status.Since) })
	fmt.Print("between stages:")
	for i := 1; i < len(plans); i++ {
		fmt.Print(" ", plans[i].Status.Since.Sub(plans[i-1].Status.Moved).Round(time.Second/10))
	}
	fmt.Println()
}

func measureMove(m *machine, what string, do func()) {
	traffic, started := m.lab.countTraffic(), time.Now()
	do()
	moved := traffic()
	fmt.Printf("%s: %s moved, %.2f times the least, in %s\n%s", what, moved, float64(moved)/float64(expansionLeast),
		time.Since(started).Round(time.Second), m.must("ceph", "--conf", m.dir+"/ceph.conf", "osd", "df"))
}

// followJob waits for the next job, and prints the error of its forecasts from a quarter of its bytes on.
func followJob(m *machine) {
	var ends, times []time.Time
	var lines []string
	isSeen := false
	for ticks := time.Tick(3 * time.Second); ; <-ticks {
		jobs := m.status().Verdict.Jobs
		if len(jobs) == 0 && isSeen {
			break
		}
		for _, j := range jobs {
			isSeen, lines = true, append(lines, time.Now().Format(time.TimeOnly)+" "+j.Text)
			if 4*j.Done >= j.Total && j.Left > 0 {
				ends, times = append(ends, time.Now().Add(time.Duration(j.Left)*time.Second)), append(times, time.Now())
			}
		}
	}
	fmt.Println(strings.Join(lines, "\n"))
	fmt.Print("errors of the time left:")
	for i, end := range ends {
		fmt.Printf(" %+.0f%%", math.Round(-100*time.Since(end).Seconds()/time.Since(times[i]).Seconds()))
	}
	fmt.Println()
}

// awaitQuietCeph waits until all PGs have been clean for several rounds of the balancer and the autoscaler.
func awaitQuietCeph(m *machine) {
	const quiet = 20 * time.Second
	busyAt := time.Now()
	m.lab.eventually(3*settleLimit, "Ceph has finished", func() (bool, string) {
		stat := m.must("ceph", "--conf", m.dir+"/ceph.conf", "pg", "stat")
		if states, _, _ := strings.Cut(stat, ";"); strings.Contains(states, ",") || !strings.Contains(states, "active+clean") {
			busyAt = time.Now()
		}
		<-time.After(2 * time.Second)
		return time.Since(busyAt) > quiet, stat
	})
}
