// Package roster describes a cluster of several machines without Kubernetes: its machines, and which of them run monitors, coordinators,
// managers and metadata servers. The coordinators' raft log stores the roster, and every machine keeps a copy from which it starts.
//
// A roster contains no secrets. The package reads no files and uses no network.
package roster

import (
	"cmp"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// Format is the roster's format: the cluster version. A program refuses a newer one, and so does not start as a member.
const Format = int(clusterversion.Current)

// ClusterVersion returns the roster's copy of the cluster version.
func (r *Roster) ClusterVersion() clusterversion.Version { return clusterversion.Stored(r.Format) }

// RaiseVersion never lowers the version.
func (r *Roster) RaiseVersion(to clusterversion.Version) { r.Format = max(r.Format, int(to)) }

// SetEncrypted changes whether Ceph's daemons accept only encrypted connections. Format 2 keeps out the programs that cannot encrypt.
func (r *Roster) SetEncrypted(on bool) { r.Ceph.Encrypted, r.Format = on, max(r.Format, 2) }

// Version orders the copies of a roster.
type Version struct {
	// Rescues counts the changes that were made without a quorum. A later rescue wins over any revision.
	Rescues int `json:"rescues,omitempty"`
	// Rescued is the Unix time of the last rescue. It decides between two machines that were rescued separately.
	Rescued  int64  `json:"rescued,omitempty"`
	Revision uint64 `json:"revision"`
}

// After reports whether v is newer than other.
func (v Version) After(other Version) bool {
	return cmp.Or(cmp.Compare(v.Rescues, other.Rescues), cmp.Compare(v.Rescued, other.Rescued), cmp.Compare(v.Revision, other.Revision)) > 0
}

// Roster is the description of a cluster.
type Roster struct {
	Format int `json:"format"`
	Version

	Ceph         daemon.Cluster `json:"ceph"` // the FSID and the monitors
	Machines     []Machine      `json:"machines"`
	Coordinators []Coordinator  `json:"coordinators"`
	// Managers and MetadataServers name the machines that run these daemons.
	Managers        []string     `json:"managers"`
	MetadataServers []string     `json:"metadata_servers"`
	Invitations     []Invitation `json:"invitations,omitempty"`
	// Revoked lists the keys of the machines that were removed.
	Revoked []string `json:"revoked,omitempty"`
	// Left lists the revoked keys of machines whose data has moved to the others.
	Left []string `json:"left,omitempty"`
	// SingleCopyWrites is the user's consent to writes that reach only one copy. It lasts until all copies are back.
	SingleCopyWrites bool `json:"single_copy_writes,omitempty"`
	// Release is the major version of Ceph that the cluster requires of its OSDs, or 0.
	Release int `json:"release,omitempty"`
	// Exposed lists the machines that were removed without their help, and still know the cluster's keys.
	Exposed []Exposure `json:"exposed,omitempty"`

	Unknown document.Unknown `json:"-"`
}

// Exposure is a removed machine, with the key that it had.
type Exposure struct {
	Name string `json:"name"`
	Key  string `json:"key"`
}

// ExposedTo returns the names in Exposed.
func (r *Roster) ExposedTo() (names []string) {
	for _, e := range r.Exposed {
		names = append(names, e.Name)
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// Stage is the stage of a machine's membership.
type Stage string

// The stages. A machine without a stage is an ordinary member.
const (
	Joining Stage = "joining" // it was admitted, and has not started yet
	Leaving Stage = "leaving" // its data and daemons are moving to the others
	Removed Stage = "removed" // its key is revoked, and its remains in Ceph are being deleted
)

// Machine is a member of the cluster.
type Machine struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Key     string `json:"key"` // the hash of the public key in all its certificates
	Ports   Ports  `json:"ports"`
	// First marks the machine that created the cluster. Its manager and metadata server keep their original names.
	First       bool        `json:"first,omitempty"`
	NoMonitor   bool        `json:"no_monitor,omitempty"`
	Stage       Stage       `json:"stage,omitempty"`
	Maintenance Maintenance `json:"maintenance,omitzero"`
	// Stays is set after a departure was cancelled, until the leader has offered the machine's OSDs to the pools again.
	Stays bool `json:"stays,omitempty"`
	// Layouts lists the pool layouts that the user has confirmed for the machine's departure.
	Layouts string `json:"layouts,omitempty"`
	// NextKey replaces Key when the machine switches to the secrets of a rotation.
	NextKey string `json:"next_key,omitempty"`
}

// HasKey reports whether a key identifies the machine.
func (m Machine) HasKey(key string) bool { return key == m.Key || key != "" && key == m.NextKey }

// Ports are a machine's TCP ports.
type Ports struct {
	Supervisor  int `json:"supervisor"`
	Coordinator int `json:"coordinator"`
	MonitorV2   int `json:"monitor_v2"`
	MonitorV1   int `json:"monitor_v1"`
	// Low and High limit the range of Ceph's other daemons.
	Low  int `json:"low"`
	High int `json:"high"`
}

// List returns the fixed ports and both ends of the range.
func (p Ports) List() []int {
	return []int{p.MonitorV2, p.MonitorV1, p.Low, p.High, p.Supervisor, p.Coordinator}
}

// Range returns the range of all ports, as LOW-HIGH.
func (p Ports) Range() string {
	return strconv.Itoa(slices.Min(p.List())) + "-" + strconv.Itoa(slices.Max(p.List()))
}

// Maintenance is the request to stop a machine's Ceph daemons.
type Maintenance struct {
	Requested time.Time `json:"requested,omitzero"`
	Force     bool      `json:"force,omitempty"`  // stop even if the cluster needs the daemons
	Stopped   time.Time `json:"stopped,omitzero"` // when the leader let the daemons stop
}

// Coordinator is a coordinator and its place.
type Coordinator struct {
	Name    string `json:"name"`
	Machine string `json:"machine"`
	Address string `json:"address"`           // IP:PORT
	Monitor string `json:"monitor,omitempty"` // the ID of the monitor with which it runs; a coordinator without one is removed
}

// At returns IP:PORT for one of the machine's ports.
func (m Machine) At(port int) string { return net.JoinHostPort(m.Address, strconv.Itoa(port)) }

// InMaintenance reports whether maintenance was requested for the machine. Its daemons may still run; see Paused.
func (m Machine) InMaintenance() bool { return !m.Maintenance.Requested.IsZero() }

// Paused reports whether the machine's Ceph daemons must not run.
func (m Machine) Paused() bool { return !m.Maintenance.Stopped.IsZero() }

// Manager returns the manager that the machine runs if the roster assigns it.
func (m Machine) Manager() config.Ref { return m.ref(config.Mgr, "x") }

// MetadataServer returns the MDS that the machine runs if the roster assigns it.
func (m Machine) MetadataServer() config.Ref { return m.ref(config.MDS, "a") }

func (m Machine) ref(kind config.Kind, first string) config.Ref {
	if m.First {
		return config.Ref{Kind: kind, ID: first}
	}
	return config.Ref{Kind: kind, ID: "on-" + m.Name} // the name of an MDS must not start with a digit
}

// Machine returns the machine with this name, or nil. Only the owner of a roster may change the result.
func (r *Roster) Machine(name string) *Machine {
	if i := slices.IndexFunc(r.Machines, func(m Machine) bool { return m.Name == name }); i >= 0 {
		return &r.Machines[i]
	}
	return nil
}

// Members returns the machines that have joined and were not removed.
func (r *Roster) Members() []Machine {
	return slices.DeleteFunc(slices.Clone(r.Machines), func(m Machine) bool { return m.Stage == Joining || m.Stage == Removed })
}

// MonitorsOn returns a machine's monitors. It omits those at an address that the machine no longer has.
func (r *Roster) MonitorsOn(m Machine) []daemon.Monitor {
	return slices.DeleteFunc(slices.Clone(r.Ceph.Monitors), func(one daemon.Monitor) bool {
		return one.Node != m.Name || one.Address != m.Address
	})
}

// CoordinatorsOn returns a machine's coordinators. It omits those at an address that the machine no longer has.
func (r *Roster) CoordinatorsOn(m Machine) []Coordinator {
	return slices.DeleteFunc(slices.Clone(r.Coordinators), func(c Coordinator) bool {
		host, _, _ := net.SplitHostPort(c.Address)
		return c.Machine != m.Name || host != m.Address
	})
}

// CoordinatorOf returns the name of the coordinator that runs with a monitor, or "".
func (r *Roster) CoordinatorOf(monitor string) string {
	if i := slices.IndexFunc(r.Coordinators, func(c Coordinator) bool { return c.Monitor == monitor }); i >= 0 {
		return r.Coordinators[i].Name
	}
	return ""
}

// CoordinatorAddresses returns the addresses of all coordinators.
func (r *Roster) CoordinatorAddresses() (list []string) {
	for _, c := range r.Coordinators {
		list = append(list, c.Address)
	}
	return list
}

// FollowMonitors gives each monitor that was added later a coordinator, and drops the coordinators of monitors that
// have gone.
func (r *Roster) FollowMonitors() {
	r.Coordinators = slices.DeleteFunc(r.Coordinators, func(c Coordinator) bool {
		return c.Monitor != "" && !slices.ContainsFunc(r.Ceph.Monitors, func(m daemon.Monitor) bool { return m.ID == c.Monitor })
	})
	for _, m := range r.Ceph.Monitors {
		if at := r.Machine(m.Node); at != nil && m.Later && r.CoordinatorOf(m.ID) == "" {
			r.Coordinators = append(r.Coordinators, Coordinator{
				Name: "c-" + m.ID, Machine: at.Name, Address: at.At(at.Ports.Coordinator), Monitor: m.ID,
			})
		}
	}
}

// Remove revokes a machine's key, drops its invitations, and takes its stateless daemons away.
func (r *Roster) Remove(m *Machine) {
	m.Stage, m.Maintenance = Removed, Maintenance{}
	for _, key := range []string{m.Key, m.NextKey} {
		if key != "" && !slices.Contains(r.Revoked, key) {
			r.Revoked = append(r.Revoked, key)
		}
	}
	r.dropInvitationsOf(m.Name)
	its := func(name string) bool { return name == m.Name }
	r.Managers, r.MetadataServers = slices.DeleteFunc(r.Managers, its), slices.DeleteFunc(r.MetadataServers, its)
}

// Encode returns the roster as JSON.
func (r *Roster) Encode() []byte {
	data, _ := document.Encode(r, r.Unknown) // the times come from the clock or from JSON, and each list's objects have names
	return document.Indent(data)
}

// Clone returns a copy that shares nothing with r.
func (r *Roster) Clone() *Roster {
	c := *r
	c.Ceph.Monitors, c.Ceph.Blank = slices.Clone(r.Ceph.Monitors), slices.Clone(r.Ceph.Blank)
	c.Machines, c.Coordinators = slices.Clone(r.Machines), slices.Clone(r.Coordinators)
	c.Managers, c.MetadataServers = slices.Clone(r.Managers), slices.Clone(r.MetadataServers)
	c.Invitations, c.Revoked, c.Exposed = slices.Clone(r.Invitations), slices.Clone(r.Revoked), slices.Clone(r.Exposed)
	c.Left = slices.Clone(r.Left)
	return &c
}

// validName matches the names that are safe in file names, in ceph.conf and in the CRUSH map.
var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{0,62}$`)

// CheckName returns an error if a machine cannot have this name.
func CheckName(name string) error {
	var reason string
	switch {
	case !validName.MatchString(name):
		reason = "use up to 63 lower-case letters, digits, dots and hyphens"
	case name == "coordinator":
		reason = "it is reserved for the coordinators' certificates"
	case name == "default":
		reason = "it is the name of the root of Ceph's CRUSH map"
	default:
		return nil
	}
	return fault.New(fault.Invalid, "%q cannot be the name of a machine: %s", name, reason)
}

// Parse reads the result of Encode.
func Parse(data []byte) (*Roster, error) {
	var r Roster
	var err error
	if r.Unknown, err = document.Decode(data, &r); err != nil {
		return nil, fault.New(fault.Invalid, "read the list of machines: %w", err)
	}
	if r.Format > Format {
		return nil, fault.New(fault.Unsupported, "a newer Holdfast has written the list of machines (format %d): upgrade this machine", r.Format)
	}
	if r.Format < 1 || r.Ceph.FSID == "" || len(r.Machines) == 0 || len(r.Ceph.Monitors) == 0 {
		return nil, fault.New(fault.Invalid, "the list of machines is incomplete")
	}
	var names, addresses []string
	for _, m := range r.Machines {
		names, addresses = append(names, m.Name), append(addresses, m.Address)
	}
	for _, m := range r.Ceph.Monitors {
		names, addresses = append(names, m.ID), append(addresses, m.Address)
	}
	for _, c := range r.Coordinators {
		names = append(names, c.Name)
	}
	if i := slices.IndexFunc(names, func(name string) bool { return !validName.MatchString(name) }); i >= 0 {
		return nil, fault.New(fault.Invalid, "the list of machines has the invalid name %q", names[i])
	}
	for _, address := range addresses {
		if ip, err := netip.ParseAddr(address); err != nil || ip.Zone() != "" {
			return nil, fault.New(fault.Invalid, "the list of machines has the invalid address %q", address)
		}
	}
	return &r, nil
}
