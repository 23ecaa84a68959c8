package admin

import (
	"context"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// optionRecorder has some options, and records the names of those that are set.
type optionRecorder struct {
	commands.Conn

	set []any
}

func (r *optionRecorder) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	if cmd["prefix"] == "config set" {
		r.set = append(r.set, cmd["name"])
	}
	return []byte(`[{"section": "osd.1", "name": "osd_heartbeat_interval", "value": "12"},
		{"section": "global", "name": "mon_lease", "value": "9.000000"},
		{"section": "global", "name": "mds_beacon_interval", "value": "1.000000"}]`), nil
}

func TestDefaultsYieldToTheUsersOptions(t *testing.T) {
	var r optionRecorder
	if err := EnsureDefaults(t.Context(), &r, config.FailoverOptions()); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[any]bool{
		"osd_heartbeat_interval": false, "osd_heartbeat_grace": false, "mon_lease": false, "mds_beacon_grace": true, "mgr_tick_period": true,
	} {
		if slices.Contains(r.set, name) != want {
			t.Errorf("%s: these were set: %v", name, r.set)
		}
	}
}
