// Package localapi is the API of the supervisor of a single-machine cluster: JSON over HTTP on a unix socket in the cluster's directory. It
// contains the message types, a client, and the paths that both sides use. It is pure Go, so that the CLI can import it.
package localapi

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
)

// The health levels of a cluster are Ceph's three levels, plus unknown. Holdfast's own checks can make the level worse than Ceph reports.
const (
	HealthOK      = string(health.OK)
	HealthWarn    = string(health.Warn)
	HealthErr     = string(health.Err)
	HealthUnknown = string(health.Unknown)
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
	Health  string `json:"health"`
	State   string `json:"state"`
	FSID    string `json:"fsid,omitempty"`
	DataDir string `json:"data_dir"`
	Client  string `json:"client,omitempty"` // the name under which this machine is a client of the cluster
	// Machines is nil unless `holdfast invite` or `holdfast join` has run on this machine.
	Machines   *Machines `json:"machines,omitempty"`
	CephConf   string    `json:"ceph_conf,omitempty"`
	CSI        CSI       `json:"csi"`
	MetricsURL string    `json:"metrics_url,omitempty"`
	Verdict    Verdict   `json:"verdict"`
	Checks     []Check   `json:"checks"`
	OSDs       OSDs      `json:"osds"`
	Pools      []Pool    `json:"pools"`
	Capacity   Capacity  `json:"capacity"`
	Volumes    Volumes   `json:"volumes"`
	S3         *S3       `json:"s3,omitempty"` // nil without a gateway
	// Mirrors lists the volumes that are mirrored to or from another cluster.
	Mirrors []Mirror `json:"mirrors,omitempty"`
	// Protected lists the volumes that have a schedule or a backup.
	Protected  []Protected `json:"protected,omitempty"`
	Daemons    []Daemon    `json:"daemons"`
	ObservedAt time.Time   `json:"observed_at"`
	AgeSeconds float64     `json:"age_seconds"` // the age of Ceph's data when the status was sent
}

// AddCheck adds another component's check. If that makes the health worse, the check's action becomes the next step.
func (s *Status) AddCheck(c Check) {
	s.Checks = append(s.Checks, c)
	worse := string(health.Worse(health.Level(s.Health), health.Level(c.Severity)))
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

// Verdict summarizes the cluster's health in four short sentences.
type Verdict struct {
	Data   string `json:"data"`   // whether the data is safe
	Writes string `json:"writes"` // whether writes work
	Spare  string `json:"spare"`  // how many more failures the cluster can survive
	Next   string `json:"next"`   // the next step; empty if there is none
	// Findings holds the verdict in machine-readable form, with stable keys and arguments. It also reports when the pools could have more
	// copies.
	Findings []health.Finding `json:"findings"`
}

// VerdictOf converts a verdict to its API form.
func VerdictOf(v health.Verdict, next string) Verdict {
	return Verdict{Data: v.Data.Text, Writes: v.Writes.Text, Spare: v.Spare.Text, Next: next, Findings: v.Findings()}
}

// Check is a failing health check.
type Check struct {
	Code     string `json:"code"`     // HF-..., or Ceph's own
	Severity string `json:"severity"` // HEALTH_WARN or HEALTH_ERR; "info" does not affect the health
	Message  string `json:"message"`
	Action   string `json:"action,omitempty"`
	Ceph     string `json:"ceph,omitempty"`    // the name of Ceph's health check
	Machine  string `json:"machine,omitempty"` // the other machine that has the problem
	// Subjects names the affected objects, such as "volume data". A name stays the same while the problem lasts, and a new one causes a
	// notification. Count replaces the names if only their number is known.
	Subjects []string `json:"subjects,omitempty"`
	Count    int      `json:"count,omitempty"`
	// SelfClearing is set if the check outlasts its cause, and normally clears without help. The next step is then that of another check.
	SelfClearing bool `json:"self_clearing,omitempty"`
}

// SeverityInfo marks a check that is only informational.
const SeverityInfo = string(health.Info)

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

// Event is a line of progress.
type Event struct {
	Step  string  `json:"step,omitempty"`
	State string  `json:"state"` // one of the Event states below
	Text  string  `json:"text,omitempty"`
	Took  float64 `json:"took_seconds,omitempty"`
	// Locked is set in an EventFail if another process has the data directory's lock.
	Locked bool `json:"locked,omitempty"`
}

// States of an Event.
const (
	EventStart = "start"
	EventDone  = "done"
	EventSkip  = "skip" // there was nothing to do
	EventNote  = "note"
	EventReady = "ready" // the final event after a success
	EventFail  = "fail"  // the final event after a failure; Text has the cause and the next step
)

// DownRequest makes the supervisor stop everything and exit.
type DownRequest struct {
	Force bool `json:"force"`         // stop even while volumes are mounted
	Wipe  bool `json:"wipe"`          // also remove the directory with all data
	All   bool `json:"all,omitempty"` // stop all machines of the cluster
}
