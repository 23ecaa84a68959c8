package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

// ServerUpgrade describes the metadata servers of one file system while their version changes. Servers of two versions can crash each
// other, so the file system has one rank and no standby-replay meanwhile (ceph: doc/cephfs/upgrading.rst).
type ServerUpgrade struct {
	Wanted      admin.Ranks // the settings outside of an upgrade
	Outdated    bool        // a server has the old version
	OthersFirst bool        // a monitor, manager or OSD has the old version
	Restarting  bool        // a server with the old version may not have stopped yet
}

// Next returns the settings that the file system should have now, and whether a server may change its version.
func (u ServerUpgrade) Next(now *commands.Filesystem) (ranks admin.Ranks, mayChange bool) {
	ranks, current := u.Wanted, admin.RanksOf(now)
	if u.Outdated && !u.OthersFirst {
		ranks = admin.Ranks{Active: 1}
	} else if u.Outdated || u.Restarting {
		ranks = admin.Ranks{Active: min(ranks.Active, current.Active), Replay: ranks.Replay && current.Replay}
	}
	isAlone := current == admin.Ranks{Active: 1} && len(now.MDSMap.In) <= 1 && len(now.MDSMap.Info) <= 1
	return ranks, isAlone || len(silentServers(now)) == len(now.MDSMap.Info) // if no server is running, the new version may be the fix
}

// silentServers names the servers that send no beacons. Without a standby, a dead one stays in the map.
func silentServers(fs *commands.Filesystem) (names []string) {
	for _, server := range fs.MDSMap.Info {
		if server.LaggySince != "" {
			names = append(names, "mds."+server.Name)
		}
	}
	slices.Sort(names)
	return names
}

// reduceRanks returns the step that must precede a change of the servers' version, if there is one.
func (r Rollout) reduceRanks(ctx context.Context) (step Step, isNeeded bool, err error) {
	all, err := commands.FSDump(ctx, r.Ceph)
	if err != nil {
		return step, false, fmt.Errorf("list the file systems: %w", err)
	}
	for _, fs := range all {
		reason := "file system " + fs.MDSMap.Name + " is being reduced to one active metadata server"
		switch ranks, mayChange := (ServerUpgrade{Outdated: true}).Next(&fs); {
		case admin.IsStopped(&fs):
		case ranks != admin.RanksOf(&fs):
			return Step{Kind: ReduceRanks, Reason: reason}, true, nil
		case !mayChange && len(silentServers(&fs)) > 0:
			return Step{Kind: Wait, Reason: reason + ", which needs " + strings.Join(silentServers(&fs), ", ") + ": start it"}, true, nil
		case !mayChange:
			return Step{Kind: Wait, Reason: reason}, true, nil
		}
	}
	return step, false, nil
}

// hasReducedRanks reports whether a file system waits for RestoreRanks.
func (r Rollout) hasReducedRanks(ctx context.Context) (bool, error) {
	if r.RanksFromSpec {
		return false, nil
	}
	former, err := admin.ReducedRanks(ctx, r.Ceph)
	return len(former) > 0, err
}
