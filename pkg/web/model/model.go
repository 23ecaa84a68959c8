// Package model defines the data that the web page shows, the actions that it may request, and how both are sent as JSON over HTTP.
//
// Invariant: an Overview contains no secret, because the process that serves the page has no privileges.
//
// It must not import the packages that collect the data or render it.
package model

import (
	"cmp"
	"path"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// Overview is the state of a cluster at one time.
type Overview struct {
	Name string `json:"name"` // the name of the machine or of the CephCluster
	FSID string `json:"fsid"`
	// Namespace is the CephCluster's namespace. It is empty outside Kubernetes.
	Namespace string `json:"namespace,omitempty"`
	// Command holds the start of a command line that works on this cluster, such as "holdfast --data-dir /srv/c".
	Command string `json:"command"`
	// Absent means that there is no running cluster.
	Absent  bool     `json:"absent,omitempty"`
	Sources []Source `json:"sources"`

	Health  health.Level   `json:"health"`
	Verdict health.Summary `json:"verdict"`
	Checks  []health.Check `json:"checks"`

	Raw     storage.Bytes `json:"raw_bytes"` // 0 if unknown
	RawUsed storage.Bytes `json:"raw_used_bytes"`
	// FullInDays extrapolates the recent growth of the data. It is 0 if the data does not grow, or was not measured for long enough.
	FullInDays int      `json:"full_in_days,omitempty"`
	Pools      []Pool   `json:"pools"`
	OSDs       []OSD    `json:"osds"`
	Quorum     []string `json:"quorum"`
	Daemons    []Daemon `json:"daemons"`
	// Machines is only set on a member of a cluster of several machines.
	Machines    *statusapi.Machines    `json:"machines,omitempty"`
	Mirrors     []statusapi.Mirror     `json:"mirrors,omitempty"`
	MirrorPeers []statusapi.MirrorPeer `json:"mirror_peers,omitempty"`
	// Protected lists the volumes that have a schedule or a backup. On Kubernetes, their names are those of their claims.
	Protected     []statusapi.Protected `json:"protected,omitempty"`
	BackupTargets []BackupTarget        `json:"backup_targets,omitempty"`
	// BackupsError explains why those two lists are missing or outdated.
	BackupsError string `json:"backups_error,omitempty"`
	Jobs         []Job  `json:"jobs,omitempty"`
	// Maintenance lists the nodes, without Kubernetes.
	Maintenance []Maintenance `json:"maintenance,omitempty"`

	Nodes   []agentapi.Node       `json:"nodes"`
	Plans   []agentapi.PlanReport `json:"plans"`
	Storage Storage               `json:"storage"`
	Events  []Event               `json:"events"` // the newest first
	Targets []Target              `json:"targets"`
	// Browsers lists the logins that are remembered.
	Browsers []Browser `json:"browsers,omitempty"`
	Logouts  Logouts   `json:"logouts,omitzero"`
	// Accounts is the last known list, also while the monitors do not respond. It is empty on Kubernetes.
	Accounts []Account `json:"accounts,omitempty"`
	// Recovery is nil unless Ceph is copying data.
	Recovery *Recovery `json:"recovery,omitempty"`
}

// KnowsAllDisks reports whether every agent's report is current and complete. If not, a disk without a failing check may still be faulty.
func (o *Overview) KnowsAllDisks() bool {
	return o.Source(FromAgents).Current() && !slices.ContainsFunc(o.Nodes, func(n agentapi.Node) bool {
		return n.Partial || !n.SilentSince.IsZero()
	})
}

// Node returns the node with the given name.
func (o *Overview) Node(name string) (agentapi.Node, bool) {
	if i := slices.IndexFunc(o.Nodes, func(n agentapi.Node) bool { return n.Name == name }); i >= 0 {
		return o.Nodes[i], true
	}
	return agentapi.Node{}, false
}

// Recovery is the progress of Ceph's recovery and backfill.
type Recovery struct {
	Clean int           `json:"clean"` // the PGs that have all their copies in place
	PGs   int           `json:"pgs"`
	Rate  storage.Bytes `json:"rate_bytes_per_second"`
	// StoppedBy is a flag of the OSD map for which PGs wait, or "".
	StoppedBy string `json:"stopped_by,omitempty"`
}

// SourceKind names a part of an Overview that can be missing or outdated while the other parts are current.
type SourceKind string

// The sources.
const (
	FromCeph         SourceKind = "ceph"
	FromAgents       SourceKind = "agents"
	FromCoordinators SourceKind = "coordinators"
	FromVolumes      SourceKind = "volumes"
)

// Source describes how current a part of an Overview is.
type Source struct {
	Kind SourceKind `json:"kind"`
	At   time.Time  `json:"at,omitzero"` // the last successful read; zero if there was none
	// Error explains why the latest read failed or has not finished.
	Error string `json:"error,omitempty"`
}

// Source returns the source of the given kind. A missing source was never read.
func (o *Overview) Source(kind SourceKind) Source {
	if i := slices.IndexFunc(o.Sources, func(s Source) bool { return s.Kind == kind }); i >= 0 {
		return o.Sources[i]
	}
	return Source{Kind: kind}
}

// Current reports whether the latest read succeeded.
func (s Source) Current() bool { return s.Error == "" && !s.At.IsZero() }

// Pool is a Ceph pool. Stored and Available are before replication.
type Pool struct {
	Name      string        `json:"name"`
	Size      int           `json:"size"` // the number of copies or shards
	Data      int           `json:"data"` // 1 for a replicated pool, k for an erasure-coded pool
	Stored    storage.Bytes `json:"stored_bytes"`
	Available storage.Bytes `json:"available_bytes"`
	Full      bool          `json:"full,omitempty"`
	Uses      []string      `json:"uses"` // Ceph's applications: rbd, cephfs, rgw
}

// OSD is one OSD. Size is 0 if its usage is unknown.
type OSD struct {
	ID   int           `json:"id"`
	Host string        `json:"host"`
	Up   bool          `json:"up"`
	In   bool          `json:"in"`
	Used storage.Bytes `json:"used_bytes"`
	Size storage.Bytes `json:"size_bytes"`
}

// Daemon is a process or a pod.
type Daemon struct {
	Name     string `json:"name"`
	Running  bool   `json:"running"`
	Restarts int    `json:"restarts,omitempty"`
}

// Plan returns the plan with the given ID.
func (o *Overview) Plan(id plan.ID) (agentapi.PlanReport, bool) {
	if i := slices.IndexFunc(o.Plans, func(p agentapi.PlanReport) bool { return p.ID == id }); i >= 0 {
		return o.Plans[i], true
	}
	return agentapi.PlanReport{}, false
}

// Storage lists the objects that users store data in.
type Storage struct {
	Volumes   []Volume   `json:"volumes"`
	Snapshots []Snapshot `json:"snapshots"`
	Buckets   []Bucket   `json:"buckets"`
	// BucketsError explains why the buckets could not be listed.
	BucketsError string   `json:"buckets_error,omitempty"`
	Shares       []Share  `json:"shares,omitempty"`
	SharesError  string   `json:"shares_error,omitempty"`
	ShareNotes   []string `json:"share_notes,omitempty"`
	// Classes are the StorageClasses of the cluster on Kubernetes.
	Classes []string `json:"classes,omitempty"`
}

// Volume is an RBD or CephFS volume.
type Volume struct {
	ID     string        `json:"id"`
	Name   string        `json:"name"`
	Claim  string        `json:"claim,omitempty"` // NAMESPACE/NAME
	Shared bool          `json:"shared,omitempty"`
	Size   storage.Bytes `json:"size_bytes"`
	Used   storage.Bytes `json:"used_bytes,omitempty"`
	// IsMeasured is set if Used is known.
	IsMeasured bool `json:"measured,omitempty"`
	// Lineage identifies the volume in links and forms, because a rollback changes its ID. It is "" on Kubernetes.
	Lineage string   `json:"lineage,omitempty"`
	Mounts  []string `json:"mounts,omitempty"` // mount points or nodes
	Fault   string   `json:"fault,omitempty"`
	// PageMount is the mount point below MountRoot at which the volume is or should be mounted.
	PageMount string `json:"page_mount,omitempty"`
	// Created is zero if it is unknown.
	Created time.Time `json:"created,omitzero"`
}

// LinkID returns the ID for a link to the volume.
func (v Volume) LinkID() string { return cmp.Or(v.Lineage, v.ID) }

// HasID reports whether a text is the volume's ID or its LinkID.
func (v Volume) HasID(id string) bool { return v.ID == id || v.LinkID() == id }

// CanMount reports whether the volume is not mounted on this machine, or its mount below MountRoot needs a repair.
func (v Volume) CanMount() bool {
	return !slices.ContainsFunc(v.Mounts, path.IsAbs) || v.PageMount != "" && v.Fault != ""
}

// FitsAt reports whether the cluster's free space is enough to fill the volume at the given size.
func (v Volume) FitsAt(size, free storage.Bytes) bool { return size-v.Used <= free }

// Snapshot is a snapshot of a volume.
type Snapshot struct {
	ID     string `json:"id,omitempty"` // "" on Kubernetes
	Shared bool   `json:"shared,omitempty"`
	Name   string `json:"name"`
	Volume string `json:"volume"` // the name or claim of the source volume
	// FormerVolume is the name that a deleted volume had, if it is known.
	FormerVolume string        `json:"former_volume,omitempty"`
	Size         storage.Bytes `json:"size_bytes"`
	Created      time.Time     `json:"created"`
	// ForBackups is set if the snapshot exists only so that the next backup can skip unchanged files.
	ForBackups bool `json:"for_backups,omitempty"`
}

// Bucket is an S3 bucket. Objects is -1 if its usage is unknown.
type Bucket struct {
	Name    string        `json:"name"`
	Size    storage.Bytes `json:"size_bytes"`
	Objects int64         `json:"objects"`
	Owner   string        `json:"owner,omitempty"`
}

// EventKind classifies an Event.
type EventKind string

// The kinds of events.
const (
	EventRaised  EventKind = "raised"  // a health check started to fail
	EventCleared EventKind = "cleared" // a health check passes again
	EventPlan    EventKind = "plan"    // an entry in the coordinators' history
	EventUser    EventKind = "user"    // an action on the page
)

// Event is an entry in the timeline.
type Event struct {
	At   time.Time `json:"at"`
	Kind EventKind `json:"kind"`
	Who  string    `json:"who,omitempty"`
	Code string    `json:"code,omitempty"` // the health code
	Text string    `json:"text"`
	// Public is set for a user's action whose text names no file.
	Public bool `json:"public,omitempty"`
}

// Target is a recipient of notifications.
type Target struct {
	Name      string    `json:"name"`
	Kind      string    `json:"kind"`
	To        string    `json:"to"` // addresses or a host, never a secret URL
	Delivered time.Time `json:"delivered,omitzero"`
	Error     string    `json:"error,omitempty"`
}

// IsHeartbeat reports whether the target gets no messages.
func (t Target) IsHeartbeat() bool { return t.Kind == "heartbeat" }

// NotifiesSomeone reports whether any target gets messages.
func (o *Overview) NotifiesSomeone() bool {
	return slices.ContainsFunc(o.Targets, func(t Target) bool { return !t.IsHeartbeat() })
}

// RememberFor is how long a remembered browser stays logged in without being used.
const RememberFor = 30 * 24 * time.Hour

// Browser is a login that lasts while it is used. The record is not secret: a login also needs the signed cookie.
type Browser struct {
	ID string `json:"id"` // the session's ID
	// Tag identifies the key that has signed the login. A new key invalidates the record.
	Tag      string    `json:"tag,omitempty"`
	User     string    `json:"user,omitempty"`
	Role     string    `json:"role,omitempty"`
	Agent    string    `json:"agent,omitempty"` // such as "Firefox, Android"
	LastUsed time.Time `json:"last_used,omitzero"`
	Stamp    string    `json:"stamp,omitempty"` // of the account, unless a link has logged the browser in
	// Revoked records that the login is invalid, including its cookie from before it was remembered.
	Revoked bool `json:"revoked,omitempty"`
	// LoggedOutFor is set by a logout, whether the browser is remembered or not. It is how long a copy of the cookie could be valid.
	LoggedOutFor time.Duration `json:"logged_out_for,omitempty"`
}

// Logouts lists the logins that their users have ended, because a copy of the cookie would still have a valid signature.
type Logouts struct {
	List []Logout `json:"list,omitempty"` // the oldest first
	// AllBefore ends every login that was issued earlier. It replaces the entries that do not fit into the list.
	AllBefore time.Time `json:"all_before,omitzero"`
}

// Logout is the end of one login.
type Logout struct {
	ID      string    `json:"id"`
	At      time.Time `json:"at"`
	Expires time.Time `json:"expires"`
}

// Ends reports whether a login has ended.
func (l Logouts) Ends(id string, issued time.Time) bool {
	return issued.Before(l.AllBefore) || slices.ContainsFunc(l.List, func(one Logout) bool { return one.ID == id })
}
