package machineapi

import (
	"cmp"
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// Maintenance starts or ends the maintenance of a node, for `holdfast nodes maintenance` and the web page.
type Maintenance struct {
	MaintainRequest
	Why  string
	Stop bool // also stop the machine's Ceph daemons
	// IsMember is set in a cluster of several machines. Only then are Maintain and Follow called.
	IsMember bool

	// Maintain makes the call of that name.
	Maintain func(MaintainRequest) error
	// Follow waits until the machines are in a state.
	Follow func(done func(*statusapi.Machines) bool) error
	// Record stores the reason with the coordinators. An empty one ends the maintenance.
	Record func(why string) error
}

// Run returns when the node is in the requested state.
func (m Maintenance) Run() error {
	if m.Stop {
		m.Why = cmp.Or(m.Why, "stopped")
	}
	switch {
	case m.End == (m.Why != ""):
		return fault.Advise(fault.New(fault.Invalid, "a maintenance needs a reason"), "reason",
			": use either --why with a reason, such as --why \"new fan\", or --stop, or --end")
	case !m.Stop && (m.Force || m.SingleCopy):
		return fault.New(fault.Invalid, "--force and --allow-single-copy need --stop")
	case m.Stop && !m.IsMember:
		return fault.New(fault.Precondition, "--stop needs a cluster of several machines: on a single machine, use `holdfast down`; "+
			"on Kubernetes, use `kubectl drain`")
	case m.Stop:
		if err := m.stopDaemons(); err != nil {
			return err
		}
	case m.End && m.IsMember:
		if err := m.Maintain(m.MaintainRequest); err != nil && !errors.Is(err, fault.NotFound) {
			return err
		}
	}
	return m.Record(m.Why)
}

func (m Maintenance) stopDaemons() error {
	if err := m.Maintain(m.MaintainRequest); err != nil {
		return err
	}
	withdrawn := false
	err := m.Follow(func(all *statusapi.Machines) bool {
		found := all.Find(m.Machine)
		withdrawn = found != nil && found.State == statusapi.MachineUp
		return found == nil || withdrawn || found.State == statusapi.MachineMaintenance
	})
	if withdrawn {
		return fault.New(fault.Aborted, "the request was withdrawn, so %s keeps running", m.Machine)
	}
	return err
}

// RecordMaintenance makes the call for Maintenance.Record.
func RecordMaintenance(ctx context.Context, c *coordinatorapi.Client, node, why string) error {
	_, err := coordinatorapi.Call(ctx, c,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.SetMaintenanceResponse, error) {
			return api.SetMaintenance(ctx, &v1.SetMaintenanceRequest{Node: node, Why: why}, o...)
		})
	return err
}

// RestartWarning returns "" unless a machine's daemons would start with another version of Ceph than they run now.
func RestartWarning(all *statusapi.Machines, name string) string {
	m := all.Find(name)
	if m == nil || len(m.Outdated) == 0 {
		return ""
	}
	return "the daemons of " + name + " will start with the installed Ceph " + m.Ceph + ", before those of the other machines and out of " +
		"Ceph's order: run `holdfast upgrade` first, if you can"
}
