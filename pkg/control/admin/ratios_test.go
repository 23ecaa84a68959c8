package admin

import (
	"slices"
	"strings"
	"testing"
)

func TestRatiosAreKeptInOrderAndSetOnlyWhenTheyChange(t *testing.T) {
	const byHand = `{"full_ratio": 0.9200000166893005, "backfillfull_ratio": 0.88, "nearfull_ratio": 0.75}`
	for _, c := range []struct {
		previous, raised string
		desired          Ratios
		want             string // full, backfillfull and nearfull; in reverse if the full ratio falls
	}{
		{"{}", "{}", Ratios{}, ""},
		{`{"full": 0.8}`, "{}", Ratios{Full: 0.8}, ""},
		{`{"full": 0.8, "unfinished": true}`, "{}", Ratios{Full: 0.8}, "0.75 0.8 0.8"},
		{"{}", "{}", Ratios{NearFull: 0.9}, "0.92 0.9 0.9"},
		{`{"full": 0.8, "nearfull": 0.7}`, "{}", Ratios{}, "0.95 0.88 0.85"},
		{"{}", "{}", Ratios{NearFull: 0.93}, "error"},
		{"{}", `{"holdfast/full-ratio": "{}"}`, Ratios{Full: 0.9}, "error"},
	} {
		m := newMonitors(map[string]string{"config-key get": c.previous, "config-key dump": c.raised, "osd dump": byHand})
		var got []string
		if EnsureRatios(t.Context(), m, c.desired) != nil {
			got = append(got, "error")
		}
		for _, line := range m.sent {
			if _, ratio, isSet := strings.Cut(line, "full-ratio "); isSet && strings.HasPrefix(line, "osd set-") {
				got = append(got, ratio)
			}
		}
		if !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%+v after %s: sent %q, got %q", c.desired, c.previous, m.sent, got)
		}
	}
}
