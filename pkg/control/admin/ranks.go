package admin

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// ranksKey stores the Ranks that file systems had before an upgrade reduced them, by name.
const ranksKey = "holdfast/ranks-before-upgrade"

// Ranks is the number of a file system's active metadata servers, and whether standby servers follow their journals.
type Ranks struct {
	Active int  `json:"active"`
	Replay bool `json:"replay,omitempty"`
}

// Standbys returns the number of further servers that lets every rank fail over. A follower can take only its own rank.
func (r Ranks) Standbys() int {
	if r.Replay {
		return r.Active
	}
	return 1
}

// ServerIDs names the active servers and the standbys of a file system as Rook does: FS-a to FS-z, then FS-aa.
func (r Ranks) ServerIDs(filesystem string) (ids []string) {
	for i := range r.Active + r.Standbys() {
		ids = append(ids, fmt.Sprintf("%s-%s%c", filesystem, strings.Repeat("a", i/26), 'a'+i%26))
	}
	return ids
}

// ExpectStandbys makes Ceph warn when a file system has fewer standbys than ranks needs.
func ExpectStandbys(ctx context.Context, c commands.Conn, fs *commands.Filesystem, ranks Ranks) error {
	if fs.MDSMap.StandbysWanted == ranks.Standbys() {
		return nil
	}
	return commands.FSSet(ctx, c, fs.MDSMap.Name, "standby_count_wanted", strconv.Itoa(ranks.Standbys()))
}

// RanksOf returns the current settings of a file system.
func RanksOf(fs *commands.Filesystem) Ranks {
	return Ranks{Active: fs.MDSMap.Max, Replay: fs.AllowsStandbyReplay()}
}

// IsStopped reports whether an administrator has stopped a file system. Setting max_mds would start it.
func IsStopped(fs *commands.Filesystem) bool { return fs.MDSMap.Max == 0 || !fs.IsJoinable() }

// ReducedRanks returns the former settings of the file systems that ReduceRanks has changed, by name.
func ReducedRanks(ctx context.Context, c commands.Conn) (former map[string]Ranks, err error) {
	former = map[string]Ranks{}
	err = loadJSON(ctx, c, ranksKey, &former)
	return former, err
}

// ReduceRanks leaves each file system one rank and no standby-replay. It records the settings first, so that RestoreRanks finds them after
// a crash.
func ReduceRanks(ctx context.Context, c ceph.Cluster) error {
	former, err := ReducedRanks(ctx, c)
	if err != nil {
		return err
	}
	all, err := commands.FSDump(ctx, c)
	if err != nil {
		return fmt.Errorf("list the file systems: %w", err)
	}
	for _, fs := range all {
		if RanksOf(&fs) == (Ranks{Active: 1}) || IsStopped(&fs) {
			continue
		}
		if _, isRecorded := former[fs.MDSMap.Name]; !isRecorded {
			former[fs.MDSMap.Name] = RanksOf(&fs)
		}
		if err := storeJSON(ctx, c, ranksKey, former); err != nil {
			return err
		}
		if err := EnsureRanks(ctx, c, &fs, 1, false); err != nil {
			return err
		}
	}
	return nil
}

// RestoreRanks undoes ReduceRanks. The caller repeats it until ReducedRanks is empty, because the standby servers take the ranks before
// they may follow a journal. A file system that an administrator has stopped or given more ranks meanwhile stays as it is.
func RestoreRanks(ctx context.Context, c ceph.Cluster) error {
	former, err := ReducedRanks(ctx, c)
	if err != nil {
		return err
	}
	all, err := commands.FSDump(ctx, c)
	if err != nil {
		return fmt.Errorf("list the file systems: %w", err)
	}
	standbys, err := commands.CountStandbyServers(ctx, c)
	if err != nil {
		return fmt.Errorf("list the metadata servers: %w", err)
	}
	isComplete := true
	for _, fs := range all {
		switch ranks, now := former[fs.MDSMap.Name], RanksOf(&fs); {
		case IsStopped(&fs):
		case now.Active == 1 && ranks.Active > 1:
			isComplete, err = false, EnsureRanks(ctx, c, &fs, ranks.Active, false)
		case !ranks.Replay || now.Replay:
		case fs.Active() < now.Active && standbys > 0:
			isComplete = false
		default:
			err = commands.FSSet(ctx, c, fs.MDSMap.Name, "allow_standby_replay", "true")
		}
		if err != nil {
			return fmt.Errorf("restore the metadata servers of file system %s: %w", fs.MDSMap.Name, err)
		}
	}
	if !isComplete {
		return nil
	}
	return commands.ConfigKeyRemove(ctx, c, ranksKey)
}
