// Package backup stores volumes in a restic repository, and restores, tests and expires them. Machines and Kubernetes Jobs share it, so
// each restores the other's backups. It neither mounts volumes nor schedules anything.
//
// A backup is one restic snapshot, with the volume's files in /data or its blocks in /disk.raw. Its tags describe the volume. DESIGN.md
// explains when a snapshot counts as a backup, and which files a backup may skip.
//
// Its subfolders run restic, decide on retention, browse backups, save buckets, and mirror volumes to another cluster.
package backup

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// The names in a snapshot. The files are in a directory so that restic also stores the owner, mode and ACL of the volume's root.
const (
	DataDir = "data"
	RawFile = "disk.raw"
	// IndexFile describes the files for the next backup. A restore does not need it.
	IndexFile = "holdfast.index"
	// LinksFile describes the symbolic links that restic before 0.16 changes. It exists only if the volume has any.
	LinksFile = "holdfast.links"
)

// The values of Volume.Type.
const (
	TypeRBD    = "rbd"
	TypeCephFS = "cephfs"
	// TypeBucket is an S3 bucket, which counts as a volume wherever the difference does not matter.
	TypeBucket = "bucket"
)

// Noun returns "volume" or "bucket", for messages and commands.
func Noun(volumeType string) string {
	if volumeType == TypeBucket {
		return "bucket"
	}
	return "volume"
}

// Subject names a volume or a bucket in a message, as in "volume data".
func Subject(volumeType, name string) string { return Noun(volumeType) + " " + name }

// Subject names the volume or bucket in a message.
func (v Volume) Subject() string { return Subject(v.Type, v.Name) }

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
	Options    Options           `json:"options,omitzero"`
	// Target is the name and the repository of the rule's target, which need not be the one that has the backup. It is zero on Kubernetes.
	Target RuleTarget `json:"rule_target,omitzero"`
	// Commands is set if commands ran around the snapshot. The commands themselves are never stored.
	Commands bool `json:"commands,omitempty"`
	// Mirror is the peer to which the volume was mirrored.
	Mirror string `json:"mirror,omitempty"`
	// Claim is zero for a machine's volume.
	Claim Claim `json:"claim,omitzero"`
	// Share is nil unless a machine has shared the volume over SMB or NFS.
	Share *share.Description `json:"share,omitempty"`
}

// RuleTarget identifies the target of a volume's scheduled backups.
type RuleTarget struct {
	Name       string `json:"name"`
	Repository string `json:"repository"` // restic's ID
}

// Claim has the fields of a PersistentVolumeClaim that Kubernetes does not let a manifest change later, and its labels.
type Claim struct {
	Request     string            `json:"request,omitempty"` // a quantity, such as 1G
	AccessModes []string          `json:"access_modes,omitempty"`
	Labels      map[string]string `json:"labels,omitempty"`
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
	// FileCount and FileBytes are nil for the backup of an older version.
	FileCount *int64         `json:"files,omitempty"`
	FileBytes *storage.Bytes `json:"size,omitempty"`
	// Empty is set if the volume had no files, or a raw volume had only zeros.
	Empty bool `json:"empty,omitempty"`

	original string   // the ID before the tags were changed
	related  []string // the other snapshots that belong to the backup
	snapshot string   // see Request.Snapshot; set if the backup has an index
	traits   traits
	samples  []sample
}

// ShortID returns the ID as restic shows it.
func (b Backup) ShortID() string { return b.ID[:min(8, len(b.ID))] }

// HasID reports whether the backup's ID, or the one that it had before it got its last tags, starts with a text.
func (b Backup) HasID(start string) bool {
	return strings.HasPrefix(b.ID, start) || strings.HasPrefix(b.original, start)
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
	return cmp.Or(s.Name, v.Name) == v.Name && cmp.Or(s.Type, v.Type) == v.Type && b.HasID(s.ID) &&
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

// Doubt is another backup that the user may have meant instead of the newest one.
type Doubt struct {
	Reason string
	Other  Backup
	// OfCluster is set if the backups are of different clusters, and the newest one has files.
	OfCluster bool
}

// Doubt returns nil if a restore may take the chosen backup without being given its ID. isOwn reports whether the restoring cluster has
// taken a backup. After retention has removed old backups, two clusters that shared a target look like a cluster and its successor, so
// only the user can tell them apart.
func (s Selector) Doubt(list []Backup, chosen Backup, isOwn func(Backup) bool, now time.Time) *Doubt {
	if s.ID != "" {
		return nil
	}
	if older := chosen.LastWithFiles(list); older != nil {
		return &Doubt{Reason: "the newest backup has no files, but the older one, " + older.ShortID() + ", has", Other: *older}
	}
	s.Name, s.Type = chosen.Volume.Name, chosen.Volume.Type
	others := slices.DeleteFunc(slices.Clone(list), func(b Backup) bool {
		isSameClaim := b.Volume.Lineage != "" && b.Volume.Lineage == chosen.Volume.Lineage // through another VolumeProtection
		return !s.Matches(b) || b.Volume.Same(chosen.Volume) || isSameClaim
	})
	if len(others) == 0 || isOwn(chosen) {
		return nil
	}
	if slices.ContainsFunc(others, isOwn) {
		others = slices.DeleteFunc(others, func(b Backup) bool { return !isOwn(b) })
	}
	return &Doubt{Reason: "several clusters have backups of a volume of that name", Other: s.Newest(others, now)[0], OfCluster: true}
}
