package uplink

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

// health returns the node's health checks, or nil if they cannot be read.
func (u *Uplink) health() *agentapi.Health {
	if u.Status == nil {
		return nil
	}
	status, err := u.Status()
	if err != nil {
		return nil
	}
	return new(status.Health())
}

// sameProblems ignores the texts of the checks. They contain progress figures, and each report is an entry in the raft log.
func sameProblems(a, b *agentapi.Health) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Partial == b.Partial &&
		slices.EqualFunc(a.Checks, b.Checks, func(x, y health.Check) bool { return x.Code == y.Code && x.Severity == y.Severity })
}
