// Package health evaluates a cluster: is its data safe, do writes work, how many more failures can it take, and could it have more copies.
// It takes facts and returns findings, each with a sentence for users, and a key and arguments for programs.
// Invariant: a verdict always reflects the worst fact. Data on one disk is never reported as safe, and a missing fact gives "unknown".
// It is pure: it must not import os, net, a source of time or randomness, or the packages that collect the facts.
//
// Its subfolders hold the health codes, the alerts, the metrics, and the document of `holdfast status`.
package health

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// Level is a cluster's health: one of Ceph's three values, or unknown.
type Level string

// The levels, from best to worst.
const (
	OK      Level = "HEALTH_OK"
	Warn    Level = "HEALTH_WARN"
	Err     Level = "HEALTH_ERR"
	Unknown Level = "HEALTH_UNKNOWN"
)

// Info is the severity of a notice that does not affect the level.
const Info Level = "info"

// Worse returns the worse of two levels. Unknown counts as the worst.
func Worse(a, b Level) Level {
	order := [...]Level{Info, OK, Warn, Err, Unknown}
	if slices.Index(order[:], b) > slices.Index(order[:], a) {
		return b
	}
	return a
}

// Facts are the observations from which the cluster's health is determined.
type Facts struct {
	Known bool // the cluster responded recently; if not, the other fields are ignored
	OSDs  []OSD
	Pools []Pool
	PGs   []PGs
	Codes []codes.Code // the codes of the failing health checks
	// Raises lists the pools whose replica count could be increased.
	Raises []placement.Raise
	// Probe is the result of a recent small read and write. It is needed because the PG states alone prove nothing: if no OSD is left to
	// report the others as down, Ceph keeps showing the last known states.
	Probe Probe
	// NoManager is true if no manager is active, so the PG states are outdated.
	NoManager bool
	// NoPlacement is true if the placement of the PGs could not be computed, so the pools' OnHost and the OSDs' hosts may be missing.
	NoPlacement bool
	// SharedNodes lists the nodes on which portable OSDs run together, if that puts several copies on one node.
	SharedNodes []string
	// Portable is true if the cluster has had portable OSDs when its CRUSH map was last read.
	Portable bool
}

// Probe is the result of a recent small read and write.
type Probe string

// The results of a probe.
const (
	ProbeOmitted Probe = ""        // the caller has other proof that the PG states are current
	ProbeMissing Probe = "missing" // there is no recent result
	ProbeFailed  Probe = "failed"  // not even the read succeeded
	ProbeRead    Probe = "read"    // the read succeeded; the write failed or was not tried
	ProbeWritten Probe = "written"
)

// OSD describes one OSD. Its Host field is "" if the host is unknown.
type OSD struct {
	ID     int
	Host   string
	Up, In bool
	// Disk names the physical disk, if other OSDs are on it too.
	Disk string
	// Weightless is true if the OSD gets no data, because its CRUSH weight is 0.
	Weightless bool
	// NeverStarted is true if the OSD is registered, but has never been up, and so has no copies.
	NeverStarted bool
	// DiskUnknown is true if the physical disk could not be determined. The OSD may then share the disk of any other OSD of its host.
	DiskUnknown bool
}

// Pool is one pool.
type Pool struct {
	Name          string
	Size, MinSize int
	// Data is the number of copies or shards needed to recover all data: 1 for a replicated pool, k for an erasure-coded pool.
	Data int
	// OnHost is the largest number of one PG's copies or shards that share a host, or 0 if unknown.
	OnHost int
	OnDisk int // like OnHost, for a physical disk; 0 is treated as 1
	// HostSpare describes the current placement. It is the zero value if the placement is unknown.
	HostSpare placement.HostSpare
}

// spare returns how many copies or shards can be lost without losing data.
func (p Pool) spare() int { return p.Size - p.Data }

// disks returns how many disks can fail if the given number of copies or shards may be lost. Copies on the same disk are lost together.
func (p Pool) disks(copies int) int { return max(0, copies) / max(1, p.OnDisk) }

// PGs counts the placement groups in one state, such as "active+clean".
type PGs struct {
	State string
	Count int
}

// Verdict summarizes the cluster's health, such as whether data is safe and writes work.
type Verdict struct {
	Data   Finding // whether the data is safe
	Writes Finding // whether writes work
	Spare  Finding // how many more failures the cluster can survive
	// Raise holds a proposal to increase the pools' copies. It is nil if the pools already have as many copies as the disks allow.
	Raise *Finding
}

// Findings lists the verdict's findings.
func (v Verdict) Findings() []Finding {
	list := []Finding{v.Data, v.Writes, v.Spare}
	if v.Raise != nil {
		list = append(list, *v.Raise)
	}
	return list
}

// Finding is one part of a verdict. Key never changes its meaning; Text may be reworded.
type Finding struct {
	Key  Key    `json:"key"`
	Args Args   `json:"args"`
	Text string `json:"text"`
	// Command is the command that carries out the finding's proposal.
	Command string `json:"command,omitempty"`
}

// Key names a kind of finding.
type Key string

// The keys, with the arguments that belong to each.
const (
	DataUnknown Key = "data-unknown" // arguments: disk_unknown
	DataNone    Key = "data-none"    // there is no data yet
	DataDamaged Key = "data-damaged" // copies differ or are missing
	// DataSharedNode means that copies which CRUSH has put on different hosts are on one node.
	DataSharedNode Key = "data-shared-node"
	// DataOneCopy means that the failure of one disk loses data. Its arguments are pools, osds, disks (shared by several OSDs), pgs and
	// of_pgs.
	DataOneCopy  Key = "data-one-copy"
	DataDegraded Key = "data-degraded" // arguments: pgs (the number that have all their copies), of_pgs
	DataSafe     Key = "data-safe"     // arguments: copies (0 if the pools differ), disks, host_loses, host_unknown

	WritesUnknown Key = "writes-unknown"
	WritesRefused Key = "writes-refused" // there is no space
	WritesWait    Key = "writes-wait"    // arguments: pgs (the number that are not active), of_pgs
	WritesStalled Key = "writes-stalled" // Ceph reports no cause, but a test write does not complete
	WritesRBDOnly Key = "writes-rbd-only"
	WritesWork    Key = "writes-work"

	SpareUnknown Key = "spare-unknown"
	SpareNone    Key = "spare-none" // arguments: hosts
	// SpareOSDs has the arguments "lose", "write", "hosts" and "single". If "single" is set, data written after the loss of an OSD has no
	// redundancy.
	SpareOSDs Key = "spare-osds"

	RaiseCopies Key = "raise-copies" // arguments: pools, osds, hosts, copies (the current number), wanted, bytes
)

// Args are the arguments of findings. Zero values, and arguments that do not apply to the finding's key, are omitted.
type Args struct {
	Pools  []string `json:"pools,omitempty"`
	OSDs   int      `json:"osds,omitempty"`
	Disks  []string `json:"disks,omitempty"`
	Hosts  int      `json:"hosts,omitempty"`
	PGs    int      `json:"pgs,omitempty"`
	OfPGs  int      `json:"of_pgs,omitempty"`
	Copies int      `json:"copies,omitempty"`
	Wanted int      `json:"wanted,omitempty"`
	// Lose counts how many more OSDs can fail without data loss. Write counts how many can fail without stopping writes.
	Lose  int `json:"lose,omitempty"`
	Write int `json:"write,omitempty"`
	// HostLoses is true if the failure of one host can lose data, although the failure of one OSD cannot.
	HostLoses bool `json:"host_loses,omitempty"`
	// HostUnknown is true if it is unknown whether the failure of one host can lose data.
	HostUnknown bool `json:"host_unknown,omitempty"`
	// DiskUnknown lists the OSDs whose physical disk is unknown, if that is why the finding is unknown.
	DiskUnknown []int         `json:"disk_unknown,omitempty"`
	Single      bool          `json:"single,omitempty"`
	Bytes       storage.Bytes `json:"bytes,omitempty"`
}
