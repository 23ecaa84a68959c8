package swap

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// phase is the state of a simulated workload. Each tick advances starting and stopping.
type phase int

const (
	gone phase = iota
	starting
	running
	stopping
)

// simulation has each daemon's workload of Rook and of Holdfast.
type simulation struct {
	t       *testing.T
	daemons []state.Daemon
	phases  map[string]*[2]phase
	broken  string // never starts with Holdfast
	stopped []string
}

func newSimulation(t *testing.T) *simulation {
	s := &simulation{t: t, phases: map[string]*[2]phase{}}
	for name := range strings.FieldsSeq("mon.a mon.b mon.c mgr.a mgr.b osd.0 osd.1 mds.f-a mds.f-b rgw.s") {
		kind, id, _ := strings.Cut(name, ".")
		s.daemons, s.phases[name] = append(s.daemons, state.Daemon{Kind: kind, ID: id}), &[2]phase{running}
	}
	return s
}

func (s *simulation) works(d state.Daemon) bool {
	return slices.Contains(s.phases[d.Name()][:], running)
}

func (s *simulation) view() *view {
	v := &view{snapshot: operatortest.WithPGs(operatortest.Observed(), "active+clean").Snapshot, active: []string{"f-a"}}
	for _, d := range s.daemons {
		for side, labels := range []map[string]string{
			{"app": "rook-ceph-" + d.Kind, "ceph_daemon_id": d.ID}, {pods.LabelCluster: state.ClusterName, pods.LabelDaemon: d.Name()},
		} {
			var pod corev1.Pod
			var deployment appsv1.Deployment
			pod.Labels, deployment.Labels = labels, labels
			now := s.phases[d.Name()][side]
			if now == running {
				deployment.Status.AvailableReplicas = 1
			}
			if now == starting || now == running {
				v.deployments = append(v.deployments, deployment)
			}
			if now != gone {
				v.pods = append(v.pods, pod)
			}
		}
		s.list(v, d)
	}
	return v
}

func (s *simulation) list(v *view, d state.Daemon) {
	if id, err := strconv.Atoi(d.ID); err == nil {
		o := commands.OSD{ID: id, In: 1, UpFrom: 1, Up: map[bool]int{true: 1}[s.works(d)]}
		v.snapshot.OSDMap.OSDs = append(v.snapshot.OSDMap.OSDs, o)
	}
	if names := map[string]*[]string{"mon": &v.snapshot.Status.Quorum, "mgr": &v.managers, "mds": &v.servers}[d.Kind]; names != nil &&
		s.works(d) {
		*names = append(*names, d.ID)
	}
}

// tick takes one decision, checks the invariants, and lets the pods advance.
func (s *simulation) tick(isBack bool) decision {
	s.t.Helper()
	d, from, to := s.view().decide(s.daemons, isBack), 0, 1
	if isBack {
		from, to = to, from
	}
	before := *cmp.Or(s.phases[d.Name()], &[2]phase{})
	for name, sides := range s.phases {
		for side, now := range sides {
			if now == stopping || now == starting && (name != s.broken || side == 0) {
				sides[side] = (now + 1) % (stopping + 1)
			}
		}
	}
	switch sides := s.phases[d.Name()]; {
	case d.action == start, d.action == begin && d.overlaps():
		if before[to] != gone && !d.overlaps() {
			s.t.Fatalf("%s starts beside its own stopping pod", d.Name())
		}
		sides[to] = starting
	case d.action == begin, d.action == handOver && d.to.isAvailable():
		sides[from], s.stopped = stopping, append(s.stopped, d.Name())
	}
	down := slices.DeleteFunc(slices.Clone(s.daemons), s.works)
	if len(down) > 1 || len(down) == 1 && down[0].Kind == "rgw" {
		s.t.Fatalf("these are down after %q: %+v", s.stopped, down)
	}
	for name, sides := range s.phases {
		if name != "rgw.s" && sides[0] != gone && sides[1] != gone {
			s.t.Fatalf("%s has two pods after %q", name, s.stopped)
		}
	}
	return d
}

func (s *simulation) complete(isBack bool) {
	s.t.Helper()
	for range 200 {
		if s.tick(isBack).action == done {
			if swapped := s.view().countSwapped(s.daemons); swapped != map[bool]int{false: len(s.daemons)}[isBack] {
				s.t.Fatalf("done with %d daemons at Holdfast", swapped)
			}
			return
		}
	}
	s.t.Fatalf("stuck after %q: %s", s.stopped, s.tick(isBack).reason)
}

func TestDaemonsMoveInTheOrderOfAnUpgradeWithStandbysFirst(t *testing.T) {
	s := newSimulation(t)
	s.complete(false)
	s.complete(true)
	const want = "mon.a mon.b mon.c mgr.b mgr.a osd.0 osd.1 mds.f-b mds.f-a rgw.s rgw.s mds.f-b mds.f-a osd.0 osd.1 mgr.b mgr.a mon.a " +
		"mon.b mon.c"
	if got := strings.Join(s.stopped, " "); got != want {
		t.Errorf("the order is %s", got)
	}
}

func TestTheDirectionCanChangeAfterAnyStep(t *testing.T) {
	for forward := range 50 {
		for back := range 8 {
			for _, endsWithRook := range []bool{true, false} {
				s := newSimulation(t)
				for i := range forward + back {
					s.tick(i >= forward)
				}
				s.complete(endsWithRook)
			}
		}
	}
}

func TestADaemonThatDoesNotStartStopsTheTakeoverAndGoesBackFirst(t *testing.T) {
	for _, d := range newSimulation(t).daemons {
		s := newSimulation(t)
		s.broken = d.Name()
		for range 100 {
			if s.tick(false).action == done {
				t.Fatalf("done without %s", s.broken)
			}
		}
		before := len(s.stopped)
		s.complete(true)
		if s.stopped[before] != s.broken {
			t.Errorf("%s is broken, and the daemons stopped in the order %q", s.broken, s.stopped)
		}
	}
}

func TestNoDaemonStopsWhileCephCannotSpareIt(t *testing.T) {
	for reason, change := range map[string]func(*view){
		"not clean":      func(v *view) { v.snapshot.Status.PGMap.ByState[0].State = "active+remapped+backfilling" },
		"degraded":       func(v *view) { v.snapshot.Status.PGMap.ByState[0].State = "active+undersized+degraded" },
		"mon.c to work":  func(v *view) { v.snapshot.Status.Quorum = []string{"a", "b"} },
		"do not respond": func(v *view) { v.cephErr = errors.New("timeout") },
		"n1 is cordoned": func(v *view) { v.cordoned = "n1" },
	} {
		for _, isBack := range []bool{false, true} {
			s := newSimulation(t)
			if isBack {
				s.complete(false)
			}
			v := s.view()
			change(v)
			if d := v.decide(s.daemons, isBack); d.action != waitFor || !strings.Contains(d.reason, reason) {
				t.Errorf("%s: %+v", reason, d)
			}
		}
	}
}

func TestTheOnlyMonitorGoesBackWithoutAQuorum(t *testing.T) {
	s := newSimulation(t)
	s.daemons, s.phases["mon.a"] = s.daemons[:1], &[2]phase{gone, starting}
	v := s.view()
	v.cephErr = errors.New("timeout")
	if d := v.decide(s.daemons, true); d.action != begin {
		t.Errorf("%+v", d)
	}
}

func TestAConditionLastsOnlyThroughConsecutiveSteps(t *testing.T) {
	var timer conditionTimer
	timer.hasLasted("clean", time.Hour)
	timer.since = timer.since.Add(-2 * time.Hour)
	timer.next()
	lasted := timer.hasLasted("clean", time.Hour)
	timer.next()
	timer.next()
	if again := timer.hasLasted("clean", time.Hour); !lasted || again {
		t.Errorf("it has lasted: %t, and after an interruption: %t", lasted, again)
	}
}

func TestTheWayBackLeavesTheDaemonsOfADeadNodeAlone(t *testing.T) {
	s := newSimulation(t)
	s.complete(false)
	s.daemons[0].Node, s.phases["mon.a"][1] = "n1", starting
	v := s.view()
	v.deadNodes = []string{"n1"}
	if d := v.decide(s.daemons, true); d.action != waitFor {
		t.Errorf("%+v", d)
	}
}
