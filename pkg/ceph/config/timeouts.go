package config

import (
	"slices"
	"strings"
)

// Setting is an option of Ceph with its value.
type Setting struct {
	Name, Value string
	Needs       string // an earlier setting without whose value this one would be too short
}

// heartbeats are what short grace periods need.
var heartbeats = []Setting{
	{"osd_heartbeat_interval", "1", ""},
	{"mds_beacon_interval", "1", ""},
	{"mon_tick_interval", "1", ""},
	{"mon_osd_adjust_heartbeat_grace", "false", ""},
}

// FailoverOptions returns the global options with which a dead machine or node is noticed in about 10 s. With Ceph's defaults, the loss of
// the one with the leading monitor, the manager and the MDS pauses CephFS for two minutes. Each interval precedes its timeout, so they can
// be set in this order while the daemons run.
func FailoverOptions() []Setting {
	return slices.Concat(heartbeats, []Setting{
		{"osd_heartbeat_grace", "10", "osd_heartbeat_interval"},
		{"mon_warn_on_slow_ping_ratio", "0.1", "osd_heartbeat_grace"}, // of the grace: heartbeats still count as slow at one second
		{"mds_beacon_grace", "10", "mds_beacon_interval"},
		{"mds_beacon_mon_down_grace", "10", "mds_beacon_interval"},
		{"mgr_tick_period", "1", ""},
		{"mon_mgr_beacon_grace", "12", "mgr_tick_period"},
		{"mon_client_ping_interval", "3", ""},
		{"mon_client_ping_timeout", "9", "mon_client_ping_interval"},
		{"mon_client_hunt_interval", "1", ""},
		{"mon_client_hunt_interval_max_multiple", "4", ""},
		{"mon_lease", "3", ""},
		{"mon_election_timeout", "3", ""},
		// A new MDS then evicts the clients that have not reconnected. A kernel client that was connected to the dead monitor notices the
		// failure only after 30 to 40 s.
		{"mds_reconnect_timeout", "30", ""},
	})
}

func confLines(list []Setting) (text string) {
	for _, s := range list {
		text += strings.ReplaceAll(s.Name, "_", " ") + " = " + s.Value + "\n"
	}
	return text
}
