package admin

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// Maintenance describes the daemons that were stopped on request. The service reports it with a check of its own.
type Maintenance struct {
	Hosts []string
	// AllMissingMonitors is set if every monitor that is out of the quorum is on one of the hosts.
	AllMissingMonitors bool
}

// explains reports whether one of Ceph's checks follows from the maintenance alone. That is never true of unavailable data.
func (m Maintenance) explains(s Snapshot, c health.Check) bool {
	if len(m.Hosts) == 0 || c.Ceph == "" {
		return false
	}
	stopped := func(o commands.OSD) bool { return slices.Contains(m.Hosts, s.Copies.Hosts[o.ID]) }
	onlyStopped := slices.ContainsFunc(s.OSDMap.OSDs, stopped) &&
		!slices.ContainsFunc(s.OSDMap.OSDs, func(o commands.OSD) bool { return o.Up == 0 && !o.Destroyed() && !stopped(o) })
	switch {
	case c.Code == string(codes.MonDown):
		return m.AllMissingMonitors
	case c.Code == string(codes.OSDDown), c.Ceph == "PG_DEGRADED":
		return onlyStopped
	case c.Ceph == "OSD_FLAGS":
		return onlyStopped && m.hasAllFlags(s.OSDMap)
	case c.Ceph == "SLOW_OPS": // the manager keeps the last report of a stopped monitor
		ids, _ := SlowMonitors(c.Message)
		isRunning := func(id string) bool { return slices.Contains(s.Status.Quorum, id) }
		return m.AllMissingMonitors && len(ids) > 0 && !slices.ContainsFunc(ids, isRunning)
	}
	return false
}

// hasAllFlags reports whether the noout flags of the hosts are the only flags of OSDs, buckets and classes.
func (m Maintenance) hasAllFlags(osds commands.OSDMap) bool {
	for bucket, flags := range osds.NodeFlags {
		if !slices.Contains(m.Hosts, bucket) || !slices.Equal(flags, []string{"noout"}) {
			return false
		}
	}
	isFlag := func(state string) bool { return slices.Contains([]string{"noup", "nodown", "noin", "noout"}, state) }
	hasFlag := func(o commands.OSD) bool { return slices.ContainsFunc(o.State, isFlag) }
	return len(osds.ClassFlags) == 0 && !slices.ContainsFunc(osds.OSDs, hasFlag)
}
