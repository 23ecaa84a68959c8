package agent

import (
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members kubernetes

// checks returns all problems of this node.
func (a *Agent) checks(list []ledger.Entry) []health.Check {
	all := []health.Check{}
	for _, e := range list {
		all = append(all, planChecks(a.view(e))...)
	}
	a.mu.Lock()
	for name, err := range a.down {
		if err != nil {
			all = append(all, health.Check{
				Code: string(codes.StackDown), Severity: health.Err, Message: fmt.Sprintf("stack %s failed to start: %v", name, err),
				Action: "holdfast plan activate " + shell.Quote(name), Subjects: []string{"stack " + name},
			})
		}
	}
	if a.stuck != "" {
		all = append(all, health.Check{
			Code: string(codes.OSDDown), Severity: health.Warn, Message: a.stuck,
			Action: "check the OSD's log in the data directory, then run holdfast osd activate",
		})
	}
	a.mu.Unlock()
	if a.Expires != nil {
		all = append(all, expiryChecks(a.Expires(), a.Now())...)
	}
	if a.Problems != nil {
		all = append(all, a.Problems()...)
	}
	return all
}

// expiryChecks warns about a certificate that expires soon.
func expiryChecks(ends, now time.Time) []health.Check {
	if ends.Sub(now) >= pki.Soon {
		return nil
	}
	return []health.Check{{
		Code: string(codes.CertificateExpires), Severity: health.Warn,
		Message: "this node's certificate expires at " + ends.Local().Format(time.DateTime),
		Action: "renew the certificate with `holdfast coordinator certificate DIR --ca ... --role agent`, and copy the files to the agent's " +
			"--certs directory. If it has already expired, you can instead start the agent with --join and a new token",
	}}
}

// planChecks returns the problems of one plan.
func planChecks(p agentapi.Plan) []health.Check {
	check := health.Check{Code: string(codes.PlanStopped), Severity: health.Warn, Subjects: []string{"plan " + string(p.Plan.ID)}}
	switch {
	case p.Error != "":
		check.Message = fmt.Sprintf("plan %s cannot be read: %s", p.Plan.ID, p.Error)
	case p.Status.Phase == plan.Stopped:
		check.Message = fmt.Sprintf("plan %s of %s has stopped: %s", p.Plan.ID, p.Plan.Subject, p.Status.Error)
		check.Action = fmt.Sprintf("fix the cause, then run holdfast plan resume %s; if the cause cannot be fixed, run holdfast plan abandon %s",
			shell.Quote(string(p.Plan.ID)), shell.Quote(string(p.Plan.ID)))
	default:
		return nil
	}
	return []health.Check{check}
}
