package model

import (
	"context"
	"io"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// Reader provides the data that is too large or too sensitive for an Overview.
type Reader interface {
	// Read changes nothing that a user has stored. An error is a message for the user.
	Read(ctx context.Context, q Query) (Details, error)
	// Download calls start once, and writes to its result. After an error, the data is incomplete.
	Download(ctx context.Context, q Query, start func(Attachment) io.Writer) error
}

// Topic is a kind of Query.
type Topic string

// The topics, with the fields of Query that they use.
const (
	TopicBackups    Topic = "backups"  // From.Target, Name of the volume
	TopicFiles      Topic = "files"    // From, Search, Order, After; also a download, with Paths
	TopicVersions   Topic = "versions" // From.Snapshot, From.Path, After
	TopicUSBDisks   Topic = "usb-disks"
	TopicBuckets    Topic = "buckets"
	TopicLoss       Topic = "loss" // Action
	TopicShareUsers Topic = "share-users"
	TopicTarget     Topic = "target" // Name of a target for notifications
	TopicLog        Topic = "log"    // Name, Search
	TopicGraphs     Topic = "graphs"
	TopicSupport    Topic = "support" // only a download
)

// Query requests Details or a download.
type Query struct {
	Topic  Topic   `json:"topic"`
	User   string  `json:"user"`
	From   Place   `json:"from,omitzero"`
	Name   string  `json:"name,omitempty"`
	Search string  `json:"search,omitempty"`
	After  Bytes   `json:"after,omitempty"` // the Key of a File, or the ID of a Version's snapshot
	Order  string  `json:"order,omitempty"` // see browse.Order
	Paths  []Bytes `json:"paths,omitempty"`
	Action Action  `json:"action,omitzero"`
}

// Details has one field for each Topic.
type Details struct {
	// Warning explains why the data is incomplete.
	Warning string `json:"warning,omitempty"`

	Backups     []Backup         `json:"backups,omitempty"` // the newest first
	Files       *Files           `json:"files,omitempty"`
	Loss        *Loss            `json:"loss,omitempty"`
	ShareUsers  []shareapi.User  `json:"share_users,omitempty"`
	ShareGroups []shareapi.Group `json:"share_groups,omitempty"`
	Log         Log              `json:"log,omitzero"`
	Graphs      []Graph          `json:"graphs,omitempty"`
	Versions    *Versions        `json:"versions,omitempty"`
	USBDisks    []USBDisk        `json:"usb_disks,omitempty"`
	Store       *ObjectStore     `json:"store,omitempty"`  // nil if there is no gateway
	Target      *Server          `json:"target,omitempty"` // without its secrets
}

// Versions lists one path in some of a volume's snapshots, the newest first.
type Versions struct {
	Volume string    `json:"volume"`
	Shown  string    `json:"shown"` // as in File
	List   []Version `json:"list"`
	More   int       `json:"more,omitempty"` // the number of older snapshots
}

// Version is a path in one snapshot. If File is nil and there is no Error, the path did not exist.
type Version struct {
	Snapshot Snapshot `json:"snapshot"`
	File     *File    `json:"file,omitempty"`
	Error    string   `json:"error,omitempty"`
}

// USBDisk is a USB or removable disk of this machine.
type USBDisk struct {
	ID    storage.DiskID `json:"id,omitempty"` // "" if no plan can name the disk
	Node  string         `json:"node"`
	Title string         `json:"title"`
	Size  storage.Bytes  `json:"size_bytes"`
	// InUse explains why the disk can be neither mounted nor formatted.
	InUse   string   `json:"in_use,omitempty"`
	Targets []string `json:"targets,omitempty"` // the backup targets that are on it
	// Unmounted lists the directory targets whose disks are not mounted, so that this may be one of them.
	Unmounted   []string        `json:"unmounted,omitempty"`
	Filesystems []USBFilesystem `json:"filesystems,omitempty"`
}

// USBFilesystem is a file system that can store backups.
type USBFilesystem struct {
	UUID  string        `json:"uuid"`
	Kind  string        `json:"kind"`
	Label string        `json:"label,omitempty"`
	Size  storage.Bytes `json:"size_bytes"`
}

// ObjectStore describes the S3 gateway.
type ObjectStore struct {
	Endpoint string       `json:"endpoint"`
	IsLocal  bool         `json:"local,omitempty"` // only this machine can connect
	Buckets  []Bucket     `json:"buckets"`
	Users    []BucketUser `json:"users"`
}

// BucketUser is a user of S3, with the IDs of its keys.
type BucketUser struct {
	Name string   `json:"name"`
	Keys []string `json:"keys"`
}

// BucketKey is a new key of a BucketUser.
type BucketKey struct {
	User     string `json:"user"`
	ID       string `json:"id"`
	Secret   Secret `json:"secret"`
	Endpoint string `json:"endpoint"`
}

// Backup is a backup of a volume.
type Backup struct {
	ID           string         `json:"id"`
	Target       string         `json:"target"`
	Volume       string         `json:"volume"`
	Time         time.Time      `json:"time"`
	Size         *storage.Bytes `json:"size_bytes,omitempty"` // of its files; nil if unknown
	Empty        bool           `json:"empty,omitempty"`
	Scheduled    bool           `json:"scheduled,omitempty"`
	OtherCluster bool           `json:"other_cluster,omitempty"`
}

// Files is a part of a directory or of a search's results.
type Files struct {
	Volume  string    `json:"volume"`
	Time    time.Time `json:"time"`
	Of      File      `json:"of"`
	Entries []File    `json:"entries"`
	More    int       `json:"more,omitempty"`

	IsBucket bool `json:"bucket,omitempty"`
}

// File is an entry of a snapshot or backup.
type File struct {
	Path     Bytes         `json:"path"`
	Shown    string        `json:"shown"` // the path, with unprintable bytes as \xNN
	Key      Bytes         `json:"key"`
	Type     string        `json:"type"` // file, dir, symlink or another word
	Size     storage.Bytes `json:"size_bytes"`
	Modified time.Time     `json:"modified"`
}

// Loss describes what an action destroys.
type Loss struct {
	Confirmation string `json:"confirmation"` // the text to type
	// Approval identifies the settings of a mirror that the warnings describe.
	Approval string `json:"approval,omitempty"`

	Volume   string        `json:"volume,omitempty"`
	Snapshot string        `json:"snapshot,omitempty"`
	Target   string        `json:"target,omitempty"`
	Name     string        `json:"name,omitempty"` // of a bucket, a user or an account
	KeyID    string        `json:"key_id,omitempty"`
	Objects  *int64        `json:"objects,omitempty"`
	Size     storage.Bytes `json:"size_bytes,omitempty"`
	Time     time.Time     `json:"time,omitzero"`
	Warnings []string      `json:"warnings,omitempty"`
}

// Log is the end of a log.
type Log struct {
	Names []string `json:"names"` // of all logs
	Name  string   `json:"name"`
	Lines []string `json:"lines"` // the newest first
	More  int      `json:"more,omitempty"`
}

// Graph is the history of a period, in steps of equal length. A step without a measurement has no point.
type Graph struct {
	Period string        `json:"period"` // hour, day or month
	Step   time.Duration `json:"step_ns"`
	Steps  int           `json:"steps"`
	Points []Point       `json:"points"`
}

// Point has the means of a step's measurements.
type Point struct {
	Start   int64 `json:"t"` // Unix seconds
	Count   int64 `json:"n"`
	Read    int64 `json:"r"` // bytes a second
	Written int64 `json:"w"`
	Latency int64 `json:"l"` // nanoseconds that the slowest OSD needs for a write
	Used    int64 `json:"u"` // bytes on all OSDs
}
