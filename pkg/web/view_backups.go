package web

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const noRule = model.NoRule

type backupRow struct {
	statusapi.Protected
	Badge badge
}

// nameInLists returns the name by which backups and shares refer to a volume.
func (v *view) nameInLists(volume model.Volume) string {
	if v.Namespace != "" {
		return volume.Claim
	}
	return volume.Name
}

func (v backupsView) isAbout(p statusapi.Protected, volume model.Volume) bool {
	return p.Bucket == "" && v.nameInLists(volume) == p.Volume && volume.Shared == (p.Type == "cephfs")
}

// KnowsBackups reports whether the schedules and the targets are current.
func (v backupsView) KnowsBackups() bool { return v.Lost == "" && v.BackupsError == "" && !v.Absent }

// Backups lists the volumes that have a schedule or a backup, starting with the faults. On a volume's page, it lists only that volume.
func (v backupsView) Backups() listOf[backupRow] {
	var good, others []backupRow
	of := v.Volume()
	for _, p := range matching(v.view, v.Protected, func(p statusapi.Protected) string { return p.Volume }) {
		switch row := (backupRow{Protected: p, Badge: v.backupState(p)}); {
		case of != nil && !v.isAbout(p, *of), v.Page == "buckets" && p.Bucket != v.Query.Get("bucket"):
		case row.Badge.Tone == fine:
			good = append(good, row)
		default:
			others = append(others, row)
		}
	}
	list := pageOf(v.view, "backups", append(others, good...), listBytes/2, func(r backupRow) int {
		return 600 + 4*escapedLength(r.Volume) + escapedLength(r.Error+r.TestError+r.SnapshotError+r.Warning)
	})
	for i, row := range list.Items {
		list.Items[i].Badge = v.badge(row.Badge.Tone, row.Badge.Word)
		if !v.KnowsBackups() {
			list.Items[i].Badge = v.badge(unknown, "state.unknown")
		}
	}
	return list
}

// backupState returns a badge with the key of its text.
func (v backupsView) backupState(p statusapi.Protected) badge {
	switch {
	case p.Error != "" || p.TestError != "" || p.SnapshotError != "":
		return badge{bad, "backup.failed"}
	case p.Late:
		return badge{careful, "backup.late"}
	case p.CommandsLost:
		return badge{careful, "code.HF-BACKUP-COMMANDS-LOST"}
	case p.Emptied:
		return badge{careful, "backup.empty"}
	case slices.ContainsFunc(v.BackupTargets, func(t model.BackupTarget) bool { return t.Name == p.Target && t.Local }):
		return badge{careful, "backup.local"}
	case p.Warning != "":
		return badge{careful, "job.warnings"}
	case p.RunningOn != "":
		return badge{busy, "backup.running"}
	case !p.EarlierBackup.IsZero():
		return badge{careful, "backup.earlier"}
	case p.LastBackup.IsZero():
		return badge{careful, "backup.missing"}
	case cmp.Or(p.Backups, noRule) == noRule:
		return badge{careful, "backup.manual"}
	}
	return badge{fine, "backup.good"}
}

// coverage is a group of volumes or buckets that are equally well backed up.
type coverage[T any] struct {
	badge
	listOf[T]
}

// The levels of a volume or bucket, by its best backup.
const noBackup, manualBackup, faultyBackup, scheduledBackup = 0, 1, 2, 3

// protectedKey identifies a volume or a bucket.
type protectedKey struct {
	name           string
	shared, bucket bool
}

func (v backupsView) levels() map[protectedKey]int {
	levels, hasRule := map[protectedKey]int{}, map[protectedKey]bool{}
	for _, p := range v.Protected {
		level := scheduledBackup
		switch state := v.backupState(p); {
		case p.LastBackup.IsZero():
			level = noBackup
		case cmp.Or(p.Backups, noRule) == noRule:
			level = manualBackup
		case state.Tone != fine && state.Tone != busy:
			level = faultyBackup
		}
		k := protectedKey{cmp.Or(p.Bucket, p.Volume), p.Type == "cephfs", p.Bucket != ""}
		levels[k], hasRule[k] = max(levels[k], level), hasRule[k] || cmp.Or(p.Backups, noRule) != noRule
		if levels[k] == manualBackup && hasRule[k] { // the schedule has not succeeded yet
			levels[k] = faultyBackup
		}
	}
	return levels
}

// Coverage groups the volumes by their best backup. It is empty if there is no volume.
func (v backupsView) Coverage() []coverage[model.Volume] {
	levels := v.levels()
	volumes := slices.SortedFunc(slices.Values(v.Storage.Volumes), func(a, b model.Volume) int {
		return cmp.Compare(volumeTitle(a), volumeTitle(b))
	})
	return coverageOf(v.view, "", volumes, volumeRowBytes, func(x model.Volume) int {
		return levels[protectedKey{name: v.nameInLists(x), shared: x.Shared}]
	})
}

// BucketCoverage is Coverage for the buckets.
func (v backupsView) BucketCoverage() []coverage[model.Bucket] {
	levels := v.levels()
	return coverageOf(v.view, "buckets-", v.Storage.Buckets, func(b model.Bucket) int { return 100 + 2*escapedLength(b.Name) },
		func(b model.Bucket) int { return levels[protectedKey{name: b.Name, bucket: true}] })
}

func coverageOf[T any](v *view, prefix string, all []T, rowBytes, levelOf func(T) int) (groups []coverage[T]) {
	var byLevel [scheduledBackup + 1][]T
	for _, x := range all {
		byLevel[levelOf(x)] = append(byLevel[levelOf(x)], x)
	}
	for level, name := range []string{prefix + "none", prefix + "manual", prefix + "faulty"} {
		if list := byLevel[level]; len(list) > 0 {
			groups = append(groups, coverage[T]{v.badge(careful, "coverage."+name+"#", len(list)), pageOf(v, name, list, 4000, rowBytes)})
		}
	}
	if n := len(byLevel[scheduledBackup]); n > 0 {
		groups = append(groups, coverage[T]{badge: v.badge(fine, "coverage."+prefix+"scheduled#", n)})
	}
	return groups
}

// BackupList returns a page of the backups on a target.
func (v backupsView) BackupList() listOf[model.Backup] {
	list := matching(v.view, v.Details.Backups, func(b model.Backup) string { return b.Volume + " " + b.Time.UTC().Format(time.DateOnly) })
	return pageOf(v.view, "skip", list, listBytes, func(b model.Backup) int { return 700 + escapedLength(b.Volume) })
}

// usbChoice is a file system that can become a target.
type usbChoice struct{ UUID, Title string }

// USBChoices lists the file systems of the USB disks that nothing uses.
func (v backupsView) USBChoices() (list []usbChoice) {
	for _, d := range v.Details.USBDisks {
		for _, f := range d.Filesystems {
			if d.InUse == "" && len(d.Targets) == 0 {
				list = append(list, usbChoice{f.UUID, fmt.Sprintf("%s (%s, %s)", strings.TrimSuffix(d.Title+": "+f.Label, ": "), f.Kind,
					f.Size.Decimal())})
			}
		}
	}
	return list
}

// Mirror returns the mirror of the volume's page, or nil.
func (v backupsView) Mirror() *statusapi.Mirror {
	volume := v.Volume()
	if i := slices.IndexFunc(v.Mirrors, func(m statusapi.Mirror) bool {
		return (m.Volume == volume.Name || m.Volume == volume.Claim) && (m.Type == "cephfs") == volume.Shared
	}); i >= 0 {
		return &v.Mirrors[i]
	}
	return nil
}
