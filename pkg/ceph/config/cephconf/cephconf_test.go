package cephconf

import (
	"slices"
	"strings"
	"testing"
)

const example = "[global]\n# a = b\nosd heartbeat grace = 5\n[client]\nlog file =\n[client.rgw.a]\nrgw enable apis = s3, admin\n"

func TestOptionsAreReadWithTheirSections(t *testing.T) {
	want := []Option{{"global", "osd_heartbeat_grace", "5"}, {"client", "log_file", ""}, {"client.rgw.a", "rgw_enable_apis", "s3, admin"}}
	if got := Parse(example); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestAnOptionOverridesOnlyTheSectionsThatItOverlaps(t *testing.T) {
	for command, want := range map[string]bool{
		"osd.3 osd_heartbeat_grace": true, "osd/class:hdd osd-heartbeat-grace": true, "osd osd_max_backfills": false,
		"global log_file": true, "host:m1 log_file": true, "client.admin log_file": true, "osd/host:m1 log_file": false,
		"client rgw_enable_apis": true, "client.rgw rgw_enable_apis": true, "client.rgw.ab rgw_enable_apis": false,
	} {
		who, name, _ := strings.Cut(command, " ")
		if got := slices.ContainsFunc(Parse(example), func(o Option) bool { return o.Overrides(who, name) }); got != want {
			t.Errorf("config set %s: overridden is %t", command, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(example)
	f.Fuzz(func(t *testing.T, text string) {
		for _, o := range Parse(text) {
			if strings.ContainsAny(o.Name, " -=\n") || strings.Contains(o.Value, "\n") {
				t.Errorf("got %q", o)
			}
		}
	})
}
