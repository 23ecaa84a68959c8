// Package statusapi defines the document that `holdfast status` prints, and its parts that the operator and the web page also report.
// Its JSON fields are part of the manual. It is pure, and imports no package that collects the facts.
package statusapi

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
)

// States of a cluster.
const (
	StateDown         = "down"         // nothing runs
	StateStarting     = "starting"     // `up` is in progress
	StateUp           = "up"           // everything was started
	StateStopping     = "stopping"     // `down` is in progress
	StateUnsupervised = "unsupervised" // daemons run, the supervisor does not
)

// Status is the output of `holdfast status`.
type Status struct {
	Health  health.Level `json:"health"`
	State   string       `json:"state"`
	FSID    string       `json:"fsid,omitempty"`
	DataDir string       `json:"data_dir"`
	Client  string       `json:"client,omitempty"` // the name under which this machine is a client of the cluster
	// Machines is nil unless `holdfast invite` or `holdfast join` has run on this machine.
	Machines   *Machines      `json:"machines,omitempty"`
	CephConf   string         `json:"ceph_conf,omitempty"`
	CSI        CSI            `json:"csi"`
	MetricsURL string         `json:"metrics_url,omitempty"`
	Verdict    health.Summary `json:"verdict"`
	Checks     []health.Check `json:"checks"`
	OSDs       OSDs           `json:"osds"`
	Pools      []Pool         `json:"pools"`
	Capacity   Capacity       `json:"capacity"`
	Volumes    Volumes        `json:"volumes"`
	S3         *S3            `json:"s3,omitempty"` // nil without a gateway
	// Mirrors lists the volumes that are mirrored to or from another cluster.
	Mirrors     []Mirror     `json:"mirrors,omitempty"`
	MirrorPeers []MirrorPeer `json:"mirror_peers,omitempty"`
	// Protected lists the volumes that have a schedule or a backup.
	Protected  []Protected `json:"protected,omitempty"`
	Daemons    []Daemon    `json:"daemons"`
	ObservedAt time.Time   `json:"observed_at"`
	AgeSeconds float64     `json:"age_seconds"` // the age of Ceph's data when the status was sent
}

// AddCheck adds another component's check. If that makes the health worse, the check's action becomes the next step.
func (s *Status) AddCheck(c health.Check) {
	s.Checks = append(s.Checks, c)
	worse := health.Worse(s.Health, c.Severity)
	if worse != s.Health && c.Action != "" {
		s.Verdict.Next = c.Action
	}
	s.Health = worse
}

// CSI has the sockets of the CSI services.
type CSI struct {
	RBDSocket    string `json:"rbd_socket"`
	CephFSSocket string `json:"cephfs_socket"`
	Dir          string `json:"dir"` // parameters and secrets for any CSI client
}

// OSDs counts the OSDs and lists them.
type OSDs struct {
	Total int   `json:"total"`
	Up    int   `json:"up"`
	In    int   `json:"in"`
	List  []OSD `json:"list"`
}

// OSD is one OSD.
type OSD struct {
	ID    int    `json:"id"`
	Up    bool   `json:"up"`
	In    bool   `json:"in"`
	Store string `json:"store"` // the file or disk that stores the OSD's data
	Used  int64  `json:"used_bytes"`
	Size  int64  `json:"size_bytes"`
}

// Pool describes one pool. Its byte counts are user data, before replication.
type Pool struct {
	Name         string   `json:"name"`
	Size         int      `json:"size"`
	MinSize      int      `json:"min_size"`
	PGs          int      `json:"pgs"`
	Stored       int64    `json:"stored_bytes"`
	MaxAvail     int64    `json:"max_avail_bytes"`
	Full         bool     `json:"full"`
	Applications []string `json:"applications"`
	// Automatic is set if the pool's number of copies follows the number of disks.
	Automatic bool `json:"automatic_copies,omitempty"`
}

// Capacity is the cluster's raw capacity, and the free space of the file system that contains its directory.
type Capacity struct {
	Total    int64 `json:"total_bytes"`
	Used     int64 `json:"used_bytes"`
	Avail    int64 `json:"avail_bytes"`
	HostFree int64 `json:"host_free_bytes"` // free space in the data directory's file system
}

// Volumes counts the volumes of each driver. A count of -1 means unknown.
type Volumes struct {
	RBD    int `json:"rbd"`
	CephFS int `json:"cephfs"`
}

// S3 is the status of the S3 gateway and its buckets.
type S3 struct {
	URL     string `json:"url"`
	CA      string `json:"ca,omitempty"` // the CA file that clients need
	Buckets int    `json:"buckets"`      // -1: not known
	Objects int64  `json:"objects"`
	Bytes   int64  `json:"bytes"`
	Garbage int    `json:"garbage"` // RADOS objects that wait for garbage collection; -1 if unknown
	Error   string `json:"error,omitempty"`
	// WithoutBackup names the buckets that have no backup.
	WithoutBackup []string `json:"without_backup,omitempty"`
}

// Daemon is a supervised process.
type Daemon struct {
	Name     string  `json:"name"`
	State    string  `json:"state"` // running, backoff, stopped
	PID      int     `json:"pid,omitempty"`
	Restarts int     `json:"restarts"` // the number of restarts since the supervisor started
	Uptime   float64 `json:"uptime_seconds,omitempty"`
	LastExit string  `json:"last_exit,omitempty"`
	Adopted  bool    `json:"adopted,omitempty"` // started by an earlier supervisor
}

// States of a Daemon.
const (
	DaemonRunning = "running"
	DaemonBackoff = "backoff" // the daemon died and will be restarted
	DaemonStopped = "stopped"
)
