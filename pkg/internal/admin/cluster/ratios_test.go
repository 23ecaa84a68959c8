package cluster

import (
	"slices"
	"strings"
	"testing"
)

func TestRatiosAreKeptInOrderAndSetOnlyWhenTheyChange(t *testing.T) {
	for _, c := range []struct {
		previous string
		desired  Ratios
		want     []string
	}{
		{"{}", Ratios{}, nil},
		{`{"full": 0.8}`, Ratios{Full: 0.8}, nil},
		{"{}", Ratios{Full: 0.8}, []string{"osd set-full-ratio 0.8", "osd set-backfillfull-ratio 0.8", "osd set-nearfull-ratio 0.8"}},
		{"{}", Ratios{NearFull: 0.92}, []string{"osd set-full-ratio 0.95", "osd set-backfillfull-ratio 0.92", "osd set-nearfull-ratio 0.92"}},
		{`{"full": 0.8}`, Ratios{}, []string{"osd set-full-ratio 0.95", "osd set-backfillfull-ratio 0.9", "osd set-nearfull-ratio 0.85"}},
	} {
		m := newMonitors(map[string]string{"config-key get": c.previous})
		err := EnsureRatios(t.Context(), m, c.desired)
		sent := slices.DeleteFunc(m.sent, func(line string) bool { return strings.HasPrefix(line, "config-key") })
		if err != nil || !slices.Equal(sent, c.want) {
			t.Errorf("%+v after %s: sent %q, %v", c.desired, c.previous, sent, err)
		}
	}
	if _, err := (Ratios{NearFull: 0.96}).Complete(); err == nil {
		t.Error("a nearfull ratio above the full ratio is accepted")
	}
}
