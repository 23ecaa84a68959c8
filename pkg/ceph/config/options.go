package config

import (
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config/cephconf"
)

// HeartbeatGrace is the option that distinguishes the timeouts for one machine from those for several.
const HeartbeatGrace = "osd_heartbeat_grace"

// MemberOptions returns the options that a running daemon lacks once its machine is one of several. grace is the daemon's value of
// HeartbeatGrace. The result is empty unless the daemon was started with the options for one machine.
func MemberOptions(kind Kind, grace string) map[string]string {
	if grace != oneMachine.options(kind)[HeartbeatGrace] {
		return map[string]string{}
	}
	return severalMachines.options(kind)
}

// options returns the options for a kind of daemon that are the same in all clusters.
func (s scale) options(kind Kind) map[string]string {
	options := map[string]string{}
	for _, o := range cephconf.Parse(s.global + map[Kind]string{Mon: s.mon, MDS: s.mds}[kind]) {
		if !strings.Contains(o.Value, "{") {
			options[o.Name] = o.Value
		}
	}
	return options
}
