package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// sparesOne is a cluster that can spare one OSD and one monitor, and has not noticed any failure.
type sparesOne struct{}

func (sparesOne) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	if ids, _ := cmd["ids"].([]string); len(ids) > 1 {
		return nil, fault.New(fault.Busy, "not enough monitors would be available")
	}
	return nil, nil
}

func (sparesOne) Mgr(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	ids, _ := cmd["ids"].([]string)
	return fmt.Appendf(nil, `{"ok_to_stop": %t}`, len(ids) <= 1), nil
}

func TestAHostIsNeededBeforeCephNoticesThatAnotherIsAbsent(t *testing.T) {
	host := func(name, osds, monitors string) *Host {
		return &Host{Host: decide.Host{Name: name, Runs: osds+monitors != ""}, UpOSDs: strings.Fields(osds), UpMonitors: strings.Fields(monitors)}
	}
	hosts := []*Host{host("both", "0", "a"), host("other", "1", "b"), host("osd", "2", ""), host("mon", "", "c"), host("idle", "", "")}
	for _, c := range []struct {
		host         int
		absent, want string
	}{
		{0, "", ""},
		{0, "both", ""},
		{0, "idle unknown", ""},
		{0, "other", "the daemons of other are down or stopping, and stopping osd.0, osd.1 would make data unavailable"},
		{0, "mon", "the daemons of mon are down or stopping, and stopping mon.a, mon.c would break the quorum"},
		{2, "mon", ""},
		{3, "osd", ""},
		{4, "both other", ""},
	} {
		got := WhyHostNeeded(t.Context(), sparesOne{}, hosts[c.host], hosts, strings.Fields(c.absent))
		if (got == "") != (c.want == "") || !strings.HasPrefix(got, c.want) {
			t.Errorf("%s without %q: got %q, want %q", hosts[c.host].Name, c.absent, got, c.want)
		}
	}
}

// withoutOSDs is a cluster that has only monitors.
type withoutOSDs struct{ sparesOne }

func (w withoutOSDs) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	_, err := w.sparesOne.Mon(ctx, cmd, input)
	return []byte("{}"), err
}

func TestAJoiningMonitorStopsOnlyIfTheOthersAreAMajorityAfterItsJoin(t *testing.T) {
	for name, c := range map[string]struct {
		monitors, quorum, absent string // each monitor has a host of its own name, and the monitor "new" is joining
		needed                   bool
	}{
		"the second monitor":        {"a new", "a", "", true},
		"the third monitor":         {"a b new", "a b", "", false},
		"a move":                    {"a b c new", "a b c", "", false},
		"a move, and a host dies":   {"a b c new", "a b c", "c", true},
		"a replacement among three": {"a b c new", "a b", "", true},
		"a replacement among five":  {"a b c d e new", "a b c d", "", false},
		"it has joined":             {"a b new", "a b new", "", false},
	} {
		p := Placement{Quorum: strings.Fields(c.quorum)}
		for id := range strings.FieldsSeq(c.monitors) {
			p.Monitors = append(p.Monitors, daemon.Monitor{ID: id, Node: id, Joins: id == "new"})
		}
		hosts, err := Hosts(t.Context(), withoutOSDs{}, p)
		if err != nil {
			t.Fatal(err)
		}
		joining := hosts[len(hosts)-1]
		stopping := slices.DeleteFunc(slices.Clone(hosts), func(h *Host) bool { return h != joining && h.Name != c.absent })
		for _, got := range []string{
			WhyHostNeeded(t.Context(), withoutOSDs{}, joining, hosts, []string{c.absent}),
			WhyHostsNeeded(t.Context(), withoutOSDs{}, stopping, hosts).Reason,
		} {
			if (got != "") != c.needed || c.needed && !strings.Contains(got, "mon.new is joining the quorum") {
				t.Errorf("%s: got %q, want needed: %t", name, got, c.needed)
			}
		}
	}
}

func TestAJoiningMonitorAndAnotherOneDoNotStopTogether(t *testing.T) {
	hosts, err := Hosts(t.Context(), withoutOSDs{}, Placement{
		Quorum:   []string{"a", "b", "c"},
		Monitors: []daemon.Monitor{{ID: "a", Node: "a"}, {ID: "b", Node: "b"}, {ID: "c", Node: "c"}, {ID: "d", Node: "d", Joins: true}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if WhyHostNeeded(t.Context(), withoutOSDs{}, hosts[0], hosts, []string{"d"}) == "" {
		t.Error("mon.a may stop while the host of the joining monitor is stopping")
	}
	old, joining := hosts[0].Host, hosts[3].Host
	old.Cordoned, joining.Cordoned = true, true
	if next := decide.NextDrains([]decide.Host{old, joining}, time.Time{}, time.Now()); len(next.Open) != 1 {
		t.Errorf("%q may be drained, want one host", next.Open)
	}
}

// unresponsive is a cluster whose commands time out.
type unresponsive struct{}

func (unresponsive) Mon(context.Context, map[string]any, []byte) ([]byte, error) {
	return nil, fault.New(fault.Unavailable, "ETIMEDOUT")
}

func (u unresponsive) Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	return u.Mon(ctx, cmd, input)
}

func TestATimeoutBlocksAStopWithoutPredictingHarm(t *testing.T) {
	for _, got := range []Need{
		WhyNeeded(t.Context(), unresponsive{}, []string{"0"}, nil), WhyNeeded(t.Context(), unresponsive{}, nil, []string{"a"}),
	} {
		if !strings.Contains(got.Reason, "ETIMEDOUT") || strings.Contains(got.Reason, "would") || got.Refused {
			t.Errorf("got %+v, want the error and no prediction", got)
		}
	}
}

func TestARefusalIsRecognizedInJSONAndAsAnError(t *testing.T) {
	for _, got := range []Need{
		WhyNeeded(t.Context(), sparesOne{}, []string{"0", "1"}, nil), WhyNeeded(t.Context(), sparesOne{}, nil, []string{"a", "b"}),
	} {
		if !got.Refused || got.Reason == "" {
			t.Errorf("got %+v, want a refusal with its reason", got)
		}
	}
}
