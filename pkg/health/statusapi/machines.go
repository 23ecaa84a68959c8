package statusapi

import (
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
)

// Machines describes a cluster that spans several machines, or is ready to.
type Machines struct {
	This   string    `json:"this"` // the name of the machine that reports
	List   []Machine `json:"list"`
	Quorum bool      `json:"quorum"` // the monitors respond
	// MayFail is how many more machines can fail while writes continue. DataSurvives is how many can be lost without losing data. Both are
	// -1 if they are unknown.
	MayFail      int `json:"may_fail"`
	DataSurvives int `json:"data_survives"`
	// Summary says the same in a sentence, with the reason.
	Summary string `json:"summary"`
	// Work describes the change that is in progress, or what it waits for.
	Work []string `json:"work,omitempty"`
	// Invitations lists the tokens of `holdfast invite` that can still be used.
	Invitations []OpenInvitation `json:"invitations,omitempty"`
	// Encrypted is the setting of `holdfast network encrypt`. A check reports the daemons that do not follow it yet.
	Encrypted bool `json:"encrypted,omitempty"`
	// ClusterVersion rises when all members have been upgraded. A check names those that hold it back.
	ClusterVersion int `json:"cluster_version,omitempty"`
}

// OpenInvitation describes a token without revealing it.
type OpenInvitation struct {
	ID      string    `json:"id"`
	By      string    `json:"by,omitempty"` // the machine that issued it; unknown if an older Holdfast has changed the list
	Expires time.Time `json:"expires"`
	// Used means that a machine has got the cluster's keys with it, and has not finished its join.
	Used bool `json:"used,omitempty"`
	// UsedBy is that machine. It is empty if another machine has joined under its name since.
	UsedBy string `json:"used_by,omitempty"`
}

// Machine is one machine of the cluster.
type Machine struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	State   string `json:"state"` // one of the Machine states below
	// Roles lists the daemons that belong on the machine, such as mon.b and osd.3.
	Roles []string `json:"roles"`
	// Ports is the range of TCP ports that the other machines must be able to reach, as LOW-HIGH.
	Ports string `json:"ports"`
	// Ceph is the installed version. It is empty while the machine does not respond.
	Ceph string `json:"ceph,omitempty"`
	// Outdated lists the daemons that were started before that version was installed.
	Outdated []string `json:"outdated,omitempty"`
	// Refusal explains the state MachineRefusing.
	Refusal string `json:"refusal,omitempty"`
	// AgentChecks lists the problems that the agent of another machine reports, such as a failing disk.
	AgentChecks []health.Check `json:"agent_checks,omitempty"`
}

// States of a Machine.
const (
	MachineUp          = "up"
	MachineStarting    = "starting"
	MachineRefusing    = "refusing" // its supervisor responds, but one of the two machines refuses the other
	MachineDown        = "down"     // its supervisor does not respond
	MachineJoining     = "joining"
	MachineWaiting     = "waiting for maintenance"
	MachineMaintenance = "maintenance"
	MachineLeaving     = "leaving"
	MachineRemoved     = "being removed"
)

// Find returns the machine with this name, or nil. m may be nil.
func (m *Machines) Find(name string) *Machine {
	if m == nil {
		return nil
	}
	if i := slices.IndexFunc(m.List, func(one Machine) bool { return one.Name == name }); i >= 0 {
		return &m.List[i]
	}
	return nil
}
