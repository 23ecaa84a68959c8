package single

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

// TestTheAgentBesideACluster checks the agent that the supervisor runs by default.
func TestTheAgentBesideACluster(t *testing.T) {
	c := newCluster(t)
	c.must(small...)
	st := requireHealthy(t, c)
	if out := c.must("agent", "status"); !strings.Contains(out, "none is running") {
		t.Error(out)
	}
	if out := c.must("osd", "list", "-o", "json"); !strings.Contains(out, "[") {
		t.Error(out)
	}
	if out := c.must("agent", "status", "-o", "json"); !strings.Contains(out, `"coordinated": true`) {
		t.Errorf("the agent takes orders over its socket: %s", out)
	}
	messages := subscribe(t, c)
	t.Run("Prometheus sees the cluster and its trouble", func(t *testing.T) { testPrometheus(t, c, messages) })
	t.Run("a webhook learns of a plan, also after a failed delivery", func(t *testing.T) { testNotifications(t, c, messages) })
	pid := daemonNamed(st, "agent").PID
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	c.await("the agent is started again", func(st *statusapi.Status) bool {
		d := daemonNamed(st, "agent")
		return d.State == statusapi.DaemonRunning && d.PID != pid
	})
	c.must("down")
	c.must("up") // this time the agent starts before the services that need its OSDs
	if st := requireHealthy(t, c); daemonNamed(st, "agent").State != statusapi.DaemonRunning {
		t.Errorf("the agent is %+v", daemonNamed(st, "agent"))
	}
	t.Run("an agent that the user starts replaces the default one", func(t *testing.T) {
		own := c.command(realceph.Binary(t, "holdfastd"), "agent", "--data-dir", c.dir, "--metrics-listen", "127.0.0.1:0")
		if err := own.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = own.Process.Kill(); _ = own.Wait() }()
		c.await("the user's agent responds", func(st *statusapi.Status) bool {
			out, err := c.run("agent", "status", "-o", "json")
			return err == nil && !strings.Contains(out, `"coordinated": true`) && daemonNamed(st, "agent").Name == ""
		})
		c.restartSupervisor()
		if d := daemonNamed(requireHealthy(t, c), "agent"); d.Name != "" {
			t.Errorf("up started a second agent: %+v", d)
		}
	})
	t.Run("--agent=false is remembered", func(t *testing.T) {
		c.restartSupervisor("--agent=false")
		c.restartSupervisor()
		c.refused([]string{"no agent responds"}, "agent", "status")
	})
	c.must("down", "--wipe", "--yes")
	if left := c.left(); len(left) > 0 {
		t.Fatalf("still running: %v", left)
	}
}

// restartSupervisor kills the supervisor and runs `up`. The daemons continue.
func (c *cluster) restartSupervisor(flags ...string) {
	c.t.Helper()
	c.kill(func(line string) bool { return strings.Contains(line, "holdfastd standalone") })
	c.await("the supervisor is gone", func(st *statusapi.Status) bool { return st.State == statusapi.StateUnsupervised })
	c.must(append([]string{"up"}, flags...)...)
}
