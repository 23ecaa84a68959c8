package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/holdfast-storage/holdfast/csi/server"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/raftnode"
	inventory "github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/child"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// scene is a supervisor, an agent, a coordinator and CSI servers in one process. A test sets their observations of Ceph, disks and Raft.
// Their real code produces the checks and the metrics page.
type scene struct {
	t      *testing.T
	s      *Supervisor
	seen   verdict.Observation // never replaced, because the supervisor has no key to poll with
	age    time.Duration       // the age of seen
	agent  *agent.Agent
	sight  agent.Sight
	member *member
	csi    *server.Metrics
	frozen bool   // the OSDs do not respond
	silent string // the child that serves no metrics
	later  func() // changes the scene between scrapes
	work   sync.WaitGroup
}

// member is a coordinator's view of Raft and of the balancer. Metrics call no other methods of the interfaces.
type member struct {
	coordinator.Log
	coordinator.Planner
	raftMembers
	state            *fsm.State
	leader, balancer string
}

type raftMembers = coordinator.Members

func (m *member) View(f func(*fsm.State))              { f(m.state) }
func (m *member) Leader() raftnode.Member              { return raftnode.Member{Name: m.leader} }
func (m *member) Balancer() string                     { return m.balancer }
func (*member) Balance() (float64, float64, time.Time) { return 0, 0, time.Time{} }
func (*member) Members() ([]raftnode.Member, error)    { return nil, nil }
func (*member) Name() string                           { return "c1" }
func (*member) State() string                          { return "follower" }
func (*member) Term() uint64                           { return 1 }
func (*member) CommitIndex() uint64                    { return 1 }
func (*member) AppliedIndex() uint64                   { return 1 }
func (*member) LastContact() time.Time                 { return time.Now() }

// newScene returns a healthy scene.
func newScene(t *testing.T) *scene {
	t.Helper()
	dir, log := scratch.Dir(t, "scene"), slog.New(slog.DiscardHandler)
	c := &scene{
		t: t, seen: look(t, 3, `{"status": "HEALTH_OK"}`, map[string]int{"active+clean": 8}), csi: server.NewMetrics("test", func() error {
			return nil
		}),
		member: &member{state: fsm.New(), leader: "c2", balancer: "off"},
		sight:  agent.Sight{Inventory: inventory.Inventory{Generation: 1, Disks: []storage.Disk{{ID: "D1", Name: "sda"}}}},
		s:      supervisorOf(dir, &installation.State{Agent: true, Coordinators: []installation.CoordinatorState{{Name: "c1"}}}),
	}
	t.Cleanup(func() { c.work.Wait(); os.RemoveAll(dir) })
	c.s.in.State.CSI, c.s.life.Phase = true, statusapi.StateUp
	c.fill(10)
	c.agent = agent.New(agent.Config{
		Ledger: ledger.Of(dir), Log: log, Inventory: func() inventory.Inventory {
			return c.sight.Inventory
		}, Problems: func() []health.Check { return c.sight.Checks() },
	})
	c.must(errors.Join(os.MkdirAll(c.s.in.Paths.Run(), 0o700), os.MkdirAll(c.s.in.CSIDir(), 0o700)))
	for _, socket := range []string{c.s.in.RBDSocket(), c.s.in.CephFSSocket()} {
		s, err := server.Listen(t.Context(), "unix://"+socket, log, c.csi, "driver")
		c.must(err)
		csi.RegisterControllerServer(s.Registrar(), csi.UnimplementedControllerServer{})
		c.run(s.Serve)
	}
	return c
}

func (c *scene) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// run keeps a service running until the test ends.
func (c *scene) run(service func(context.Context) error) {
	c.work.Go(func() {
		if err := service(c.t.Context()); err != nil && c.t.Context().Err() == nil {
			c.t.Error(err)
		}
	})
}

// pages returns the supervisor's page before and after c.later.
func (c *scene) pages() (first, last string) {
	store := pkitest.Store(c.t, pkitest.CA(c.t), pki.Identity{Role: pki.Coordinator, Name: "c1"})
	for child, handler := range map[string]http.Handler{
		child.CSI:        c.csi.Handler(),
		child.Agent:      c.agent.MetricsHandler(func() agent.Sight { return c.sight }),
		"coordinator.c1": coordinator.New(c.member, c.member, store, c.member, nil, c.s.in.Tools.Log).MetricsHandler(),
	} {
		if child != c.silent {
			listener, err := server.ListenUnix(c.t.Context(), c.s.in.MetricsSocket(child))
			c.must(err)
			c.run(func(ctx context.Context) error { return jsonrpc.Serve(ctx, listener, handler) })
		}
	}
	first = c.page()
	if c.later == nil {
		return first, first
	}
	c.later()
	return first, c.page()
}

// page returns the metrics page. It retries if the machine was so busy that the supervisor may have timed out on a child; the shortest
// timeout is one second.
func (c *scene) page() string {
	for range 60 {
		start, response := time.Now(), httptest.NewRecorder()
		c.seen.At = start.Add(-c.age)
		c.s.observer.last, c.s.observer.tally.attempted = c.seen, start
		free := c.seen.HostFree
		c.s.observer.freeSpace = func(string) (storage.Bytes, error) { return free, nil }
		c.s.prober.probe.Started(start.Add(-time.Minute))
		if !c.frozen {
			c.s.prober.probe.Wrote(start)
		}
		c.s.handleMetrics(response, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		if time.Since(start) < time.Second {
			return response.Body.String()
		}
	}
	c.t.Fatal("the page waits for a child every time")
	return ""
}

// cephSays makes Ceph report one of its health checks.
func cephSays(check string) func(*scene) {
	return func(c *scene) {
		c.must(json.Unmarshal(fmt.Appendf(nil, `{"status": "HEALTH_WARN", "checks": {%q: {"severity": "HEALTH_WARN"}}}`,
			check), &c.seen.Status.Health))
	}
}

// fill stores n GiB in a pool of 100 GiB.
func (c *scene) fill(n storage.Bytes) {
	c.seen.Pools = []ceph.PoolInfo{{Name: "rbd", Stored: n * storage.GiB, MaxAvail: (100 - n) * storage.GiB}}
}

// stackPlan gives the agent a plan that creates a stack. The plan's journal ends with the given event.
func (c *scene) stackPlan(event executor.Event) {
	disks := []layout.Disk{{ID: "D1", Size: 8 * storage.GiB}, {ID: "D2", Size: 8 * storage.GiB}}
	_, p, err := stack.New("media", "6a5f3c2e-0000-4000-8000-000000000001", disks, layout.Policy{Tolerance: 1, Reserve: storage.GiB},
		stack.Volume{FileSystem: "ext4", MountPoint: "/mnt/media"}, storage.MiB)
	c.must(err)
	j, err := journal.Create(c.agent.Ledger.Dir, p)
	c.must(err)
	last := executor.Record{Event: event}
	if event == executor.Completed {
		last.Step = len(p.Steps)
	}
	c.must(errors.Join(j.Append(executor.Record{Event: executor.StepBegun}), j.Append(last), j.Close()))
}

// brokenWorker fails to bring up any stack, and stops its agent after the attempt.
type brokenWorker struct {
	agent.Worker
	end context.CancelFunc
}

func (w brokenWorker) BringUp(context.Context, plan.Plan) error {
	w.end()
	return errors.New("too few disks")
}

func (brokenWorker) Rejoin(context.Context, stack.Stack) ([]string, error) { return nil, nil }

func (c *scene) breakStack() {
	c.stackPlan(executor.Completed)
	ctx, end := context.WithCancel(c.t.Context())
	defer end()
	c.agent.Worker = brokenWorker{end: end}
	c.must(c.agent.Run(ctx))
}

func (c *scene) commit(by string, b fsm.Body) fsm.Answer {
	response := c.member.state.Apply(fsm.NewCommand(by, "", time.Now(), b))
	c.must(response.Err())
	return response
}

// clusterPlan gives the coordinators an approved plan.
func (c *scene) clusterPlan() plan.ID {
	state := json.RawMessage(`{"a":1}`)
	parent, err := plan.Hash(state)
	c.must(err)
	p := plan.Plan{
		Parent: parent, Subject: "placement", What: "move", State: json.RawMessage(`{"a":2}`), Steps: []plan.Step{
			{Kind: "wave", What: "wave", Executor: fsm.Coordinator, Args: []byte(`{}`)},
		},
	}
	p, err = p.Seal(1)
	c.must(err)
	c.commit("minji", &fsm.SetSubject{Subject: p.Subject, State: state})
	c.commit("minji", &fsm.Propose{Plan: p})
	c.commit("minji", &fsm.Approve{Plan: p.ID, Token: p.Token()})
	return p.ID
}

func (c *scene) stopClusterPlan() {
	id := c.clusterPlan()
	var work fsm.Work
	c.must(c.commit(fsm.Coordinator, &fsm.TakeLease{Plan: id, Holder: fsm.Coordinator, For: 10 * time.Minute}).Read(&work))
	c.commit(fsm.Coordinator, &fsm.ReportStep{
		Plan: id, Holder: fsm.Coordinator, Term: work.Lease.Term, Record: executor.Record{Event: executor.Stopped, Error: "no quorum"},
	})
}

// useCSI makes a call that fails, and records an attachment.
func (c *scene) useCSI() {
	conn, err := grpc.NewClient("unix://"+c.s.in.RBDSocket(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	c.must(err)
	defer conn.Close()
	if _, err := csi.NewControllerClient(conn).DeleteVolume(c.t.Context(), &csi.DeleteVolumeRequest{VolumeId: "v"}); err == nil {
		c.t.Fatal("a controller without methods deleted a volume")
	}
	c.csi.Attached("rbd", "krbd", time.Second, nil)
}
