package pgstate

import (
	"strings"
	"testing"
)

func TestStatesAreInterpreted(t *testing.T) {
	for state, want := range map[State]string{
		"active+clean":                       "serving clean complete safe settled",
		"active+clean+scrubbing+deep":        "serving clean complete safe settled",
		"active+clean+remapped":              "serving clean complete safe settled",
		"active+clean+inconsistent":          "serving clean damaged complete settled",
		"active+remapped+backfill_wait":      "serving complete safe copying",
		"active+remapped":                    "serving complete safe",
		"active+undersized+degraded":         "serving settled",
		"active+recovery_unfound+degraded":   "serving damaged copying",
		"stale+active+clean":                 "unknown",
		"unknown":                            "unknown",
		"":                                   "unknown",
		"activating":                         "",
		"undersized+degraded+peered":         "",
		"incomplete":                         "damaged",
		"stale+active+clean+inconsistent":    "unknown damaged",
		"active+backfill_toofull+undersized": "serving copying",
	} {
		var got []string
		names := strings.Fields("unknown serving clean damaged complete safe copying settled")
		for i, is := range []bool{
			state.Unknown(), state.Serving(), state.Clean(), state.Damaged(), state.Complete(), state.Safe(), state.Copying(), state.Settled(),
		} {
			if is {
				got = append(got, names[i])
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q is %q, want %q", state, got, want)
		}
	}
}
