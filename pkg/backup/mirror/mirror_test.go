package mirror

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
)

func TestConcurrentTransfersShareAPeersSpace(t *testing.T) {
	p := peerState{Name: "home", Space: 100}
	all := []mirror{
		{ID: "a", Role: standby, Points: []point{{Space: 30}}}, {ID: "b", Role: standby, Transfer: &transfer{Space: 10}},
		{ID: "own", Role: standby, IsOrigin: true, Own: 500, Points: []point{{Space: 500}}},
		{ID: "c", Role: primary, Points: []point{{Space: 9}}},
	}
	var m meter
	first, release := m.open(p, all, all[0])
	defer release()
	if err := first(40); err != nil {
		t.Fatal(err)
	}
	second, release := m.open(p, all, all[1]) // the stored state lacks the first transfer
	defer release()
	if over, within := second(21), second(20); !errors.Is(over, fault.Exhausted) || within != nil || first(1) == nil {
		t.Errorf("over the limit: %v; within it: %v", over, within)
	}
}

func TestTheTextOfAPeerIsShortAndPrintable(t *testing.T) {
	err := peerError{fault.New(fault.Busy, "%s", "a\x1b[2J\n"+strings.Repeat("x", 1<<20)), "home"}
	if text := err.Error(); len(text) > 2*maxText || strings.ContainsAny(text, "\x1b\n") || !errors.Is(err, fault.Busy) {
		t.Errorf("%.100q", text)
	}
}

func FuzzOffer(f *testing.F) {
	id := strings.Repeat("a", 32)
	valid := offer{ID: id, Key: id, Period: retention.Rule{Hourly: 1}, Size: storage.GiB}
	if err := valid.check(); err != nil {
		f.Error(err)
	}
	text, _ := json.Marshal(valid)
	for _, change := range [][2]string{{"", ""}, {id, "../index"}, {`"size":1`, `"size":-1`}, {`"hourly":1`, `"hourly":-1`}} {
		f.Add(strings.Replace(string(text), change[0], change[1], 1))
	}
	f.Fuzz(func(t *testing.T, text string) {
		var o offer
		if json.Unmarshal([]byte(text), &o) != nil || o.check() != nil {
			return
		}
		if strings.Count(mirrorKey("home", o.ID), "/") != 2 || len(o.ID) < 8 || o.Size <= 0 || o.Period.Shortest().Total() != 1 {
			t.Errorf("%+v was accepted", o)
		}
	})
}

func TestAStateOfANewerVersionIsNotOverwritten(t *testing.T) {
	fake := cephtest.NewFake()
	fake.AddPool(".holdfast")
	st := newStore(fake.Connect(), "test")
	if err := st.notes.Swap(t.Context(), indexObject, nil, []byte(`{"format": 2}`)); err != nil {
		t.Fatal(err)
	}
	if err := st.create(t.Context(), mirror{ID: "a"}); !errors.Is(err, fault.Unsupported) {
		t.Error(err)
	}
}

func TestBothSidesReportTheAgeOfALateCopy(t *testing.T) {
	now := time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)
	for _, r := range []role{primary, standby} {
		for age, want := range map[time.Duration]int{time.Hour: 0, 3 * time.Hour: 1} {
			s := New(Config{Now: func() time.Time { return now }, Command: func(...string) string { return "" }})
			s.known.view = view{index{Peers: []peerState{{Name: "p"}}}, []mirror{{
				Peer: "p", Role: r, Period: retention.Rule{QuarterHourly: 1},
				Points: []point{{Snapshot: "s", Common: true, Time: now.Add(-age)}, {Snapshot: "unfinished", Time: now}},
			}}}
			if _, checks := s.Status(); len(checks) != want || want > 0 && !strings.Contains(checks[0].Message, "3 h") {
				t.Errorf("%s after %s: %+v", r, age, checks)
			}
		}
	}
}
