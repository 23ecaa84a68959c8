package holdfast

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

const policies = `
cluster: {failures: 1, failure_domain: osd, max_degraded_percent: 50}
pools:
  vms: {bytes: 1GB, pgs_per_osd: 16}
`

// planned is a plan as the coordinators report it.
type planned struct {
	ID       plan.ID         `json:"id"`
	Phase    string          `json:"phase"`
	Token    string          `json:"token"`
	PausedBy string          `json:"paused_by"`
	Status   executor.Status `json:"status"`
}

// plans identifies two of a cluster's plans: one awaits approval and one is paused halfway. The cluster also has a completed plan.
type plans struct{ waits, paused plan.ID }

// plan uses the given version's programs to write policies, and to run, propose and pause plans.
func (c *cluster) plan(v version) plans {
	c.t.Helper()
	file := filepath.Join(c.t.TempDir(), "policies.yaml")
	if err := os.WriteFile(file, []byte(policies), 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.holdfast(v, "policy", "apply", file)
	c.holdfast(v, "pool", "create", "vms", "--yes")
	waits := c.propose(v, "pool", "create", "later", "--bytes", "1GB")
	c.holdfast(v, "coordinator", "throttle", "--backfills", "1", "--rate", "4MiB/s") // throttle the plan, so that there is time to pause it
	drain := c.propose(v, "coordinator", "rebalance", "--drain-osd", "3", "--wave-backfills", "8")
	c.holdfast(v, "plan", "approve", string(drain.ID), "--token", drain.Token)
	c.await(v, drain.ID, "has done a step", func(p planned) bool { return p.Status.Step > 0 })
	c.holdfast(v, "plan", "pause", string(drain.ID))
	p := read[planned](c, v, "plan", "show", string(drain.ID))
	if p.PausedBy == "" || p.Status.Step >= p.Status.Steps-2 {
		c.t.Fatalf("the plan is not paused in the middle: %+v", p)
	}
	// A plan pauses only between two steps. Until then, the running wave remaps one PG after another, with clean intervals in which it
	// waits for the throttle. Each PG is inactive for a moment, and the status would differ between two calls.
	// The journal has no record of the pause, so only the number of the step shows that the wave has ended.
	c.await(v, drain.ID, "has ended its wave", func(now planned) bool { return now.Status.Step > p.Status.Step })
	return plans{waits: waits.ID, paused: drain.ID}
}

// propose returns a plan that waits for approval. From the seventh release on, an unconfirmed `pool create` exits with 1.
func (c *cluster) propose(v version, args ...string) (p planned) {
	c.t.Helper()
	out, output, err := c.try(v, append(args, "-o", "json")...)
	exitsAsDocumented := err == nil
	if c.isAtLeast(released.Seventh) && args[0] == "pool" {
		exit, hasExited := errors.AsType[*exec.ExitError](err)
		exitsAsDocumented = hasExited && exit.ExitCode() == 1
	}
	if !exitsAsDocumented || json.Unmarshal([]byte(out), &p) != nil || p.Phase != "proposed" {
		c.t.Fatalf("the %s holdfast %s: %v\n%s%s", v.name, strings.Join(args, " "), err, out, output)
	}
	return p
}

// await polls a plan until it meets a condition.
func (c *cluster) await(v version, id plan.ID, what string, is func(planned) bool) {
	c.t.Helper()
	for end := time.Now().Add(limit); ; time.Sleep(200 * time.Millisecond) {
		p := read[planned](c, v, "plan", "show", string(id))
		if is(p) {
			return
		}
		if time.Now().After(end) {
			c.t.Fatalf("waited in vain until plan %s %s: %+v", id, what, p)
		}
	}
}

// goesOn uses one version to finish the plans that another version created.
func (c *cluster) goesOn(v version, p plans) {
	c.t.Helper()
	if paused := read[planned](c, v, "plan", "show", string(p.paused)); paused.PausedBy == "" || paused.Status.Step == 0 {
		c.t.Errorf("the plan is not where it was: %+v", paused)
	}
	c.holdfast(v, "coordinator", "throttle", "--backfills", "0", "--rate", "0")
	c.holdfast(v, "plan", "resume", string(p.paused))
	waits := read[planned](c, v, "plan", "show", string(p.waits))
	c.holdfast(v, "plan", "approve", string(p.waits), "--token", waits.Token)
	for _, id := range []plan.ID{p.paused, p.waits} {
		if output := c.holdfast(v, "plan", "watch", string(id)); !strings.Contains(output, "completed") {
			c.t.Errorf("plan %s ends with\n%s", id, output)
		}
	}
}
