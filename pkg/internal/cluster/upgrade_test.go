package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/answertest"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
)

func TestAReleaseIsRequiredWhenAllDaemonsRunIt(t *testing.T) {
	const reef, tentacle, odd = "ceph version 18.2.7 (abc) reef (stable)", "ceph version 20.2.4 (def) tentacle (stable)", "ceph version main"
	for _, c := range []struct {
		run      Versions
		required int
		raise    int
		text     string
	}{
		{Versions{"osd": {reef: 3}, "overall": {reef: 8}}, 18, 0, "18.2.7"},
		{Versions{"osd": {reef: 1, tentacle: 2}, "overall": {reef: 3, tentacle: 5}}, 18, 0, "18.2.7 (3), 20.2.4 (5)"},
		{Versions{"osd": {tentacle: 3}, "overall": {reef: 1, tentacle: 7}}, 18, 0, "18.2.7 (1), 20.2.4 (7)"},
		{Versions{"osd": {tentacle: 3}, "overall": {tentacle: 8}}, 18, 20, "20.2.4"},
		{Versions{"osd": {tentacle: 3}, "overall": {tentacle: 8}}, 0, 0, "20.2.4"}, // the cluster requires an unknown release
		{Versions{"osd": {tentacle: 2, odd: 1}, "overall": {tentacle: 7, odd: 1}}, 18, 0, "0.0.0 (1), 20.2.4 (7)"},
		{Versions{"overall": {tentacle: 3}}, 18, 0, "20.2.4"},
		{Versions{}, 18, 0, ""},
	} {
		m := newMonitors(map[string]string{"osd dump": fmt.Sprintf(`{"require_osd_release": %q}`, daemon.Release(c.required))})
		var want []string
		if c.raise != 0 {
			want = []string{"osd require-osd-release " + daemon.Release(c.raise) + " false"}
		}
		previous, err := RaiseRelease(t.Context(), m, c.run)
		if err != nil || !slices.Equal(m.sent, want) || (previous != 0) != (c.raise != 0) {
			t.Errorf("%v: sent %q, want %q; the previous release is %d, %v", c.run, m.sent, want, previous, err)
		}
		if got := c.run.String(); got != c.text {
			t.Errorf("%v: %q, want %q", c.run, got, c.text)
		}
	}
}

func TestOSDsAreAdmittedAfterAnUnfinishedUpgrade(t *testing.T) {
	for required, want := range map[string][]string{"pacific": {"osd require-osd-release reef true"}, "reef": nil, "unknown": nil} {
		m := newMonitors(map[string]string{"osd dump": fmt.Sprintf(`{"require_osd_release": %q}`, required)})
		if err := AdmitRelease(t.Context(), m, 20); err != nil || !slices.Equal(m.sent, want) {
			t.Errorf("%s: sent %q, %v", required, m.sent, err)
		}
	}
}

func TestVersionsOfEachRelease(t *testing.T) {
	answertest.Each(t, "", func(t *testing.T, c answertest.Cluster) {
		running, err := RunningVersions(t.Context(), c)
		if err != nil || fmt.Sprint(running.Release()) != c.Release || !strings.HasPrefix(running.String(), c.Release+".") {
			t.Errorf("%v, %v", running, err)
		}
		if required, err := requiredRelease(t.Context(), c); err != nil || fmt.Sprint(required) != c.Release {
			t.Errorf("the cluster requires %d, %v", required, err)
		}
	})
}
