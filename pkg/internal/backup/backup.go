// Package backup stores volumes in a restic repository, and restores, tests and expires them. Machines and Kubernetes Jobs share it, so
// each restores the other's backups. It neither mounts volumes nor schedules anything.
//
// A backup is one restic snapshot, with the volume's files in /data or its blocks in /disk.raw. Its tags describe the volume. A snapshot
// counts as a backup only once it has the tag "complete", because restic also saves one when files are unreadable or a stream ends early.
package backup

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/restic"
	"github.com/holdfast-storage/holdfast/pkg/internal/retention"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// The names in a snapshot. The files are in a directory so that restic also stores the owner, mode and ACL of the volume's root.
const (
	DataDir = "data"
	RawFile = "disk.raw"
)

const (
	tagFormat    = "holdfast=1" // changes only if older versions could not restore the backup
	tagComplete  = "complete"
	tagScheduled = "scheduled"
	tagRaw       = "raw"
	tagEmpty     = "empty" // the volume had no files
)

// The values of Volume.Type.
const (
	TypeRBD    = "rbd"
	TypeCephFS = "cephfs"
)

// TypeOf returns the type of a driver's volumes, or "" for a driver that is not Holdfast's.
func TypeOf(driver storage.Driver) string {
	return map[storage.Driver]string{storage.RBD: TypeRBD, storage.CephFS: TypeCephFS}[driver]
}

// DriverOf is the inverse of TypeOf.
func DriverOf(volumeType string) storage.Driver {
	return map[string]storage.Driver{TypeRBD: storage.RBD, TypeCephFS: storage.CephFS}[volumeType]
}

// Volume describes a volume well enough to create it again.
type Volume struct {
	// Cluster identifies the backup's writer: a Ceph cluster's ID, or an ID of the Kubernetes namespace. Retention stays within one cluster.
	Cluster string `json:"cluster"`
	// Lineage distinguishes the volumes that had the same name one after the other. A new volume never expires the backups of an old one.
	Lineage    string            `json:"lineage,omitempty"`
	Name       string            `json:"name"`
	Type       string            `json:"type"`
	Bytes      storage.Bytes     `json:"bytes"`
	Raw        bool              `json:"raw,omitempty"`
	Filesystem string            `json:"filesystem,omitempty"`
	Parameters map[string]string `json:"parameters,omitempty"`
	Snapshots  retention.Rule    `json:"snapshots,omitzero"`
	Backups    retention.Rule    `json:"backups,omitzero"`
}

// Same reports whether two descriptions belong to the same volume of the same cluster.
func (v Volume) Same(other Volume) bool {
	return v.Cluster == other.Cluster && v.Name == other.Name && v.Type == other.Type
}

// Backup is a backup of a volume.
type Backup struct {
	ID        string    `json:"id"`   // of the restic snapshot
	Time      time.Time `json:"time"` // when the volume had this content
	Volume    Volume    `json:"volume"`
	Scheduled bool      `json:"scheduled"`
	// Keep returns the rule that Save applies after the backup, which may take hours. If it is nil, Save applies Volume.Backups.
	Keep func() retention.Rule `json:"-"`

	complete bool
	empty    bool
	original string
	samples  []sample
}

// ShortID returns the ID as restic shows it.
func (b Backup) ShortID() string { return b.ID[:min(8, len(b.ID))] }

// LastWithFiles returns the last earlier backup of a volume of this name that has files, if b has none. The volume may then have been
// wiped, or created again in this or another cluster.
func (b Backup) LastWithFiles(list []Backup) (last *Backup) {
	earlier := Selector{Name: b.Volume.Name, Type: b.Volume.Type, At: b.Time}
	for _, old := range list {
		if b.empty && !old.empty && earlier.Matches(old) && (last == nil || old.Time.After(last.Time)) {
			last = &old
		}
	}
	return last
}

func tag(name, value string) string { return name + "=" + url.QueryEscape(value) }

// ruleTag avoids the escaping of a rule's commas, for people who read the tags.
func ruleTag(name string, r retention.Rule) string {
	return name + "=" + strings.ReplaceAll(r.String(), ",", "+")
}

func (b Backup) tags() []string {
	v := b.Volume
	tags := []string{
		tagFormat, tag("volume", v.Name), tag("type", v.Type), tag("bytes", strconv.FormatInt(int64(v.Bytes), 10)), tag("cluster", v.Cluster),
	}
	add := func(wanted bool, tag string) {
		if wanted {
			tags = append(tags, tag)
		}
	}
	add(v.Lineage != "", tag("lineage", v.Lineage))
	add(v.Raw, tagRaw)
	add(v.Filesystem != "", tag("fs", v.Filesystem))
	add(!v.Snapshots.IsZero(), ruleTag("snapshots", v.Snapshots))
	add(!v.Backups.IsZero(), ruleTag("backups", v.Backups))
	add(b.Scheduled, tagScheduled)
	for _, name := range slices.Sorted(maps.Keys(v.Parameters)) {
		add(true, tag("parameter."+url.QueryEscape(name), v.Parameters[name]))
	}
	return tags
}

// parse ignores the tags that it does not know, which a user or a later version may have added.
func parse(s restic.Snapshot) Backup {
	b := Backup{ID: s.ID, Time: s.Time.UTC(), original: s.Original}
	v := &b.Volume
	for _, t := range s.Tags {
		name, escaped, _ := strings.Cut(t, "=")
		name, nameErr := url.QueryUnescape(name)
		value, err := url.QueryUnescape(escaped)
		if err != nil || nameErr != nil {
			continue
		}
		switch name {
		case tagComplete:
			b.complete = true
		case tagScheduled:
			b.Scheduled = true
		case tagEmpty:
			b.empty = true
		case tagRaw:
			v.Raw = true
		case "volume":
			v.Name = value
		case "type":
			v.Type = value
		case "cluster":
			v.Cluster = value
		case "lineage":
			v.Lineage = value
		case "fs":
			v.Filesystem = value
		case "bytes":
			n, _ := strconv.ParseInt(value, 10, 64) // a restore refuses the size 0
			v.Bytes = storage.Bytes(n)
		case "snapshots":
			v.Snapshots, _ = retention.Parse(strings.ReplaceAll(value, " ", ",")) // the data can be restored without the rule
		case "backups":
			v.Backups, _ = retention.Parse(strings.ReplaceAll(value, " ", ","))
		case "sample":
			b.samples = append(b.samples, parseSample(value))
		}
		if parameter, ok := strings.CutPrefix(name, "parameter."); ok {
			if v.Parameters == nil {
				v.Parameters = map[string]string{}
			}
			v.Parameters[parameter] = value
		}
	}
	return b
}

// listAll also returns the snapshots of failed and running backups.
func listAll(ctx context.Context, repo restic.Repository) ([]Backup, error) {
	snapshots, err := repo.Snapshots(ctx, tagFormat)
	list := make([]Backup, len(snapshots))
	for i, s := range snapshots {
		list[i] = parse(s)
	}
	slices.SortStableFunc(list, func(a, b Backup) int { return a.Time.Compare(b.Time) })
	return list, err
}

// List returns the backups of all volumes, oldest first.
func List(ctx context.Context, repo restic.Repository) ([]Backup, error) {
	list, err := listAll(ctx, repo)
	return slices.DeleteFunc(list, func(b Backup) bool { return !b.complete }), err
}

// Selector chooses among the backups of a repository. Empty fields match every backup.
type Selector struct {
	Name string    `json:"name,omitempty"`
	Type string    `json:"type,omitempty"`
	ID   string    `json:"id,omitempty"` // or its first characters
	At   time.Time `json:"at,omitzero"`  // the latest time
}

// Matches reports whether the selector accepts a backup.
func (s Selector) Matches(b Backup) bool {
	v := b.Volume
	return cmp.Or(s.Name, v.Name) == v.Name && cmp.Or(s.Type, v.Type) == v.Type && strings.HasPrefix(b.ID, s.ID) &&
		(s.At.IsZero() || !b.Time.After(s.At))
}

// Newest returns the newest matching backup of each volume, sorted by name. A backup that is dated after now had a wrong clock, and is
// chosen only if the volume has no other.
func (s Selector) Newest(list []Backup, now time.Time) []Backup {
	newest := map[[2]string]Backup{}
	for _, b := range list {
		v := b.Volume
		if !s.Matches(b) {
			continue
		}
		key := [2]string{v.Name, v.Type}
		old, found := newest[key]
		if oldWrong, wrong := retention.InFuture(old.Time, now), retention.InFuture(b.Time, now); !found || oldWrong && !wrong ||
			oldWrong == wrong && !b.Time.Before(old.Time) {
			newest[key] = b
		}
	}
	return slices.SortedFunc(maps.Values(newest), func(a, b Backup) int {
		return cmp.Or(strings.Compare(a.Volume.Name, b.Volume.Name), strings.Compare(a.Volume.Type, b.Volume.Type))
	})
}

// Rival returns the newest matching backup that another cluster took of a volume of the same name, after the chosen backup's cluster took
// its first one. The two volumes then existed at the same time, so the newer backup may be of the wrong one.
func (s Selector) Rival(list []Backup, chosen Backup) (rival Backup, found bool) {
	first := chosen.Time
	for _, b := range list {
		if b.Volume.Same(chosen.Volume) && b.Time.Before(first) {
			first = b.Time
		}
	}
	s.Name, s.Type = chosen.Volume.Name, chosen.Volume.Type
	for _, b := range list {
		if s.Matches(b) && !b.Volume.Same(chosen.Volume) && b.Time.After(first) && b.Time.After(rival.Time) {
			rival, found = b, true
		}
	}
	return rival, found
}

// Alternative returns the newest matching backup that another cluster took of a volume of the same name, or nil. After retention has
// removed old backups, two clusters that shared a target look like a cluster and its successor, so only the user can tell them apart.
func (s Selector) Alternative(list []Backup, chosen Backup, now time.Time) *Backup {
	s.Name, s.Type = chosen.Volume.Name, chosen.Volume.Type
	others := slices.DeleteFunc(slices.Clone(list), func(b Backup) bool { return b.Volume.Same(chosen.Volume) })
	if newest := s.Newest(others, now); len(newest) > 0 {
		return &newest[0]
	}
	return nil
}

// Result describes a backup that was just saved.
type Result struct {
	Backup

	Files     int64         `json:"files"`
	Unchanged int64         `json:"unchanged"` // files that were not read again
	Size      storage.Bytes `json:"size"`      // of the files
	Added     storage.Bytes `json:"added"`     // before compression
	// Removed is the number of snapshots that were removed because they expired or were incomplete. Repository.Prune frees their space.
	Removed int `json:"removed"`
	// Emptied is set if the backup has no files, although an earlier one has.
	Emptied bool `json:"emptied,omitempty"`
}

// Save backs up a volume, and then removes the scheduled backups that Volume.Backups does not keep, and the remains of failed runs. The
// source must not change meanwhile. It is a block device for a raw volume, and otherwise a directory that has the volume mounted at
// DataDir. Only one Save of a volume may run at a time.
//
// The backup is good if the result has an ID, even if the removal then fails.
func Save(ctx context.Context, repo restic.Repository, b Backup, source string, progress func(restic.Progress)) (Result, error) {
	before, err := List(ctx, repo)
	if err != nil {
		return Result{}, err
	}
	from := restic.Source{Host: "holdfast", Time: b.Time, Tags: b.tags()}
	before = slices.DeleteFunc(before, func(old Backup) bool { return !old.Volume.Same(b.Volume) })
	for _, parent := range (Selector{}).Newest(before, b.Time) {
		from.Parent = parent.ID
	}
	save := saveFiles
	if b.Volume.Raw {
		save = saveDevice
	}
	summary, samples, err := save(ctx, repo, from, source, progress)
	if err != nil {
		if summary.Snapshot != "" && ctx.Err() == nil {
			err = errors.Join(err, repo.Forget(ctx, summary.Snapshot))
		}
		return Result{}, err
	}
	tags := []string{tagComplete}
	if summary.Files == 0 && !b.Volume.Raw {
		tags = append(tags, tagEmpty)
	}
	for _, s := range samples {
		tags = append(tags, s.tag())
	}
	if err := repo.AddTags(ctx, summary.Snapshot, tags...); err != nil {
		return Result{}, err
	}
	all, err := listAll(ctx, repo)
	i := slices.IndexFunc(all, func(saved Backup) bool { return saved.complete && strings.HasPrefix(saved.original, summary.Snapshot) })
	if i < 0 { // restic's tag command only warns if it cannot write
		return Result{}, cmp.Or(err, fault.New(fault.Aborted, "the backup could not be marked as complete; the storage may be full"))
	}
	result := Result{Backup: all[i], Files: summary.Files, Unchanged: summary.FilesUnmodified, Size: summary.Bytes, Added: summary.Added}
	result.Emptied = result.LastWithFiles(before) != nil
	saved := result.Backup
	if b.Keep != nil {
		saved.Volume.Backups = b.Keep()
	}
	ids := obsolete(all, saved, b.Time)
	result.Removed = len(ids)
	return result, repo.Forget(ctx, ids...)
}

// obsolete returns the snapshots of a volume that are no longer needed once it has the new backup. Backups without files, as of a volume
// that was wiped, take no place from those that have files.
func obsolete(all []Backup, saved Backup, now time.Time) (ids []string) {
	var scheduled []Backup
	for _, b := range all {
		switch {
		case !b.Volume.Same(saved.Volume):
		case !b.complete:
			ids = append(ids, b.ID)
		case b.Scheduled && b.Volume.Lineage == saved.Volume.Lineage:
			scheduled = append(scheduled, b)
		}
	}
	expire := func(among []Backup, empty bool) {
		for _, b := range retention.Expired(saved.Volume.Backups, among, func(b Backup) time.Time { return b.Time }, now) {
			if b.empty == empty && b.ID != saved.ID {
				ids = append(ids, b.ID)
			}
		}
	}
	expire(slices.Clone(scheduled), true)
	expire(slices.DeleteFunc(scheduled, func(b Backup) bool { return b.empty }), false)
	return ids
}
