package cluster

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestAMachineThatMissedWritesNeedsNoBackfill forbids backfills, so the PGs can only become clean from their logs.
func TestAMachineThatMissedWritesNeedsNoBackfill(t *testing.T) {
	l := longLab(t, 3)
	l.grow(3)
	m1, m3 := l.m(1), l.m(3)
	m1.holdfast("rbd", "--", "create", "--size", "256M", "rbd/missed")
	m1.ceph("osd", "set", "nobackfill")
	m3.off()
	m1.holdfast("rbd", "--", "bench", "rbd/missed", "--io-type", "write", "--io-pattern", "rand", "--io-size", "4K", "--io-total", "16000K",
		"--rbd-cache=false", "--rbd-io-scheduler=none")
	m1.awaitPGs("all PGs lack a copy", func(state string) bool { return strings.Contains(state, "undersized") })
	m3.on()
	m3.up()
	m1.awaitPGs("all PGs are clean", func(state string) bool { return strings.HasPrefix(state, "active+clean") })
}

func (m *machine) awaitPGs(what string, holds func(state string) bool) {
	m.lab.t.Helper()
	m.lab.eventually(settleLimit, what, func() (bool, string) {
		var status struct {
			PGs struct {
				ByState []struct {
					Name string `json:"state_name"`
				} `json:"pgs_by_state"`
			} `json:"pgmap"`
		}
		text := m.ceph("status", "-f", "json")
		m.lab.must(json.Unmarshal([]byte(text), &status))
		for _, state := range status.PGs.ByState {
			if !holds(state.Name) {
				return false, state.Name
			}
		}
		return len(status.PGs.ByState) > 0, text
	})
}

func TestTheVolumeOfABenchmarkIsRemovedAfterAPowerCut(t *testing.T) {
	l := longLab(t, 1)
	m := l.m(1)
	m.up("--disk", m.disk("2GiB"))
	m.start("", "holdfast", "bench")
	m.awaitShell("holdfast volume list | grep -q bench.device")
	m.off()
	m.on()
	m.up()
	l.eventually(settleLimit, "the volume is removed", func() (bool, string) {
		list := m.holdfast("volume", "list")
		return !strings.Contains(list, "holdfast-bench"), list
	})
	m.holdfast("bench", "--duration", "1s")
	m.holdfast("down") // it refuses while a volume is attached
}
