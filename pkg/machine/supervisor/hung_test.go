package supervisor

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
)

func TestProcessIsHungAfterTwoMissedPingsUntilItRespondsOrIsReplaced(t *testing.T) {
	var h hangWatch
	agent, restarted := statusapi.Daemon{Name: child.Agent, PID: 7}, statusapi.Daemon{Name: child.Agent, PID: 8}
	for i, step := range []struct {
		pinged, now    statusapi.Daemon
		timedOut, hung bool
	}{
		{agent, agent, true, false}, {agent, agent, true, true}, {agent, agent, false, false}, {agent, agent, true, false},
		{agent, restarted, true, false}, {restarted, restarted, true, false},
	} {
		h.record(step.pinged, step.timedOut)
		checks := h.checks([]statusapi.Daemon{step.now})
		if (len(checks) == 1) != step.hung || step.hung && !strings.Contains(checks[0].Action, "kill -9 7") {
			t.Errorf("step %d: %+v", i, checks)
		}
	}
}
