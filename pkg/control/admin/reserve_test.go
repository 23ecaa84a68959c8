package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
)

// ratioMonitor stores the ratios and ReserveKey. It fails when it has accepted a number of changes, unless that number is negative.
type ratioMonitor struct {
	commands.Conn
	osds    commands.OSDMap
	key     string
	accepts int
}

func newRatioMonitor() *ratioMonitor {
	return &ratioMonitor{accepts: -1, osds: commands.OSDMap{
		NearFullRatio: 0.85, BackfillFullRatio: 0.9, FullRatio: 0.95, OSDs: []commands.OSD{{In: 1}},
	}}
}

func (m *ratioMonitor) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	ratios := map[any]*float64{
		"osd set-full-ratio": &m.osds.FullRatio, "osd set-backfillfull-ratio": &m.osds.BackfillFullRatio,
		"osd set-nearfull-ratio": &m.osds.NearFullRatio,
	}
	switch prefix := cmd["prefix"]; {
	case prefix == "osd dump":
		return json.Marshal(map[string]float64{
			"full_ratio": m.osds.FullRatio, "backfillfull_ratio": m.osds.BackfillFullRatio, "nearfull_ratio": m.osds.NearFullRatio,
		})
	case prefix == "config-key get" && m.key == "":
		return nil, fault.NotFound
	case prefix == "config-key get":
		return []byte(m.key), nil
	case m.accepts == 0:
		return nil, fault.Unavailable
	case prefix == "config-key set":
		m.key = fmt.Sprint(cmd["val"])
	default:
		_, _ = fmt.Sscan(fmt.Sprint(cmd["ratio"]), ratios[prefix]) // the test compares the result
	}
	m.accepts--
	return nil, nil
}

func (m *ratioMonitor) follow(ctx context.Context, sizeGiB, usedGiB int64) Ratios {
	_, _ = FollowReserve(ctx, m, Snapshot{
		OSDMap: m.osds, Pools: []ceph.PoolInfo{{Size: 1}}, Usage: map[int]survey.Usage{0: {KB: sizeGiB << 20, Used: usedGiB << 20}},
	})
	return ratiosOf(m.osds)
}

func TestReserveFollowsTheClustersSize(t *testing.T) {
	small, large := Ratios{0.65, 0.7, 0.75}, Ratios{0.85, 0.9, 0.95}
	m := newRatioMonitor()
	expect := func(when string, size, used int64, want Ratios) {
		t.Helper()
		if got := m.follow(t.Context(), size, used); got != want {
			t.Fatalf("%s: %v, want %v", when, got, want)
		}
	}
	expect("a cluster of an earlier version", 4, 0, large)
	m.key = ReserveOn
	expect("the lower ratios would warn or stop writes", 4, 3, large)
	expect("the user has turned the reserve on", 4, 1, small)
	expect("an OSD is down", 0, 0, small)
	m.key = ""
	if err := ResumeReserve(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	expect("the rescued cluster has moved to disks", 1000, 1, large)
	expect("it has shrunk again", 4, 1, small)
	m.osds = newRatioMonitor().osds
	expect("an administrator has set Ceph's defaults", 4, 1, large)
}

func TestReserveInterruptedAfterEachChange(t *testing.T) {
	for accepts := range 5 {
		m := newRatioMonitor()
		if err := StartReserve(t.Context(), m, 4*storage.GiB); err != nil || m.osds.FullRatio != 0.75 {
			t.Fatal(err, m.osds.FullRatio)
		}
		m.accepts = accepts
		if r := m.follow(t.Context(), 1000, 1); r.NearFull > r.BackfillFull || r.BackfillFull > r.Full {
			t.Errorf("after %d changes, the ratios are out of order: %v", accepts, r)
		}
		m.accepts = -1
		if r := m.follow(t.Context(), 1000, 1); r != (Ratios{0.85, 0.9, 0.95}) {
			t.Errorf("after %d changes: %v", accepts, r)
		}
	}
}

func TestReserveIgnoresASmallPoolWithMoreCopies(t *testing.T) {
	s := Snapshot{
		OSDMap: commands.OSDMap{OSDs: []commands.OSD{{ID: 0, In: 1}, {ID: 1, In: 1}, {ID: 2, In: 1}}},
		Usage:  map[int]survey.Usage{0: {KB: 4 << 30}, 1: {KB: 4 << 30}, 2: {KB: 4 << 20}},
		Pools:  []ceph.PoolInfo{{Size: 3, Stored: storage.MiB}, {Size: 2, Stored: storage.GiB}},
	}
	if wanted, _, ok := s.WantedRatios(); !ok || wanted.Full != 0.95 {
		t.Errorf("%v, %t", wanted, ok)
	}
}

func TestDepartureLeavesTheReserveOfASmallCluster(t *testing.T) {
	for gib, want := range map[int64]error{4: fault.Precondition, 400: nil} {
		usage := []commands.OSDUsage{{ID: 0, KB: gib << 20}, {ID: 1, KB: gib << 20, UsedKB: gib << 20 / 4 * 3}}
		if err := (Departure{}).checkSpace(usage, nil, []int{0}); !errors.Is(err, want) {
			t.Errorf("75 %% of %d GiB: %v", gib, err)
		}
	}
}
