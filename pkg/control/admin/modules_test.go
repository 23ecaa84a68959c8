package admin

import (
	"slices"
	"testing"
)

func TestOnlyModulesThatDifferAreChanged(t *testing.T) {
	m := newMonitors(map[string]string{"mgr dump": `{"modules": ["iostat", "nfs"], "always_on_modules": {"pacific": ["balancer", "crash"]},
		"available_modules": [{"name": "iostat", "can_run": true}, {"name": "nfs", "can_run": true}, {"name": "stats", "can_run": true},
		{"name": "balancer", "can_run": true}, {"name": "crash", "can_run": true}, {"name": "influx", "error_string": "no influxdb"}]}`})
	problems, err := EnsureModules(t.Context(), m, map[string]bool{
		"iostat": true, "nfs": false, "stats": true, "balancer": true, "crash": false, "influx": true, "typo": true, "rook": false,
	})
	if want := []string{"mgr module disable nfs", "mgr module enable stats"}; err != nil || !slices.Equal(m.sent, want) {
		t.Errorf("sent %q, want %q: %v", m.sent, want, err)
	}
	if want := []string{
		"the Ceph manager module crash is always on, and cannot be disabled",
		"the Ceph manager module influx cannot run in this image: no influxdb",
		"the image has no module typo for the Ceph manager: `ceph mgr module ls` lists the available modules",
	}; !slices.Equal(problems, want) {
		t.Errorf("got %q, want %q", problems, want)
	}
}
