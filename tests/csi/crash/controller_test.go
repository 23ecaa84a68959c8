package crash

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-storage/holdfast/tests/harness/services"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const (
	deadAtOnce    = 4  // how many controllers to be killed run concurrently
	healingAtOnce = 16 // concurrent calls to the healthy controller
)

// variant is a kind of volume. Variants marked as rare are tested only in the long run, which covers all crash points.
type variant struct {
	title, driver, features string
	rare                    bool
	byManager               bool // the first volume of a process, which the manager creates
}

var variants = []variant{
	{title: "rbd", driver: "rbd"},
	{title: "rbd with all features", driver: "rbd", features: "layering,exclusive-lock,object-map,fast-diff,deep-flatten", rare: true},
	{title: "cephfs", driver: "cephfs"},
	{title: "cephfs by the manager", driver: "cephfs", rare: true, byManager: true},
}

// A controller is killed at each point of each RPC. One run retries the call and must get the same volume; another deletes the volume and
// must leave nothing. All kills happen before any healing, so that the dead controllers' leases expire concurrently.
func TestControllerKilledAtEachPoint(t *testing.T) {
	b, shim := newBed(t), buildShim(t)
	started := time.Now()
	var runs []*run
	only, err := regexp.Compile(os.Getenv("HOLDFAST_CRASH_ONLY")) // matches subtest names
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range variants {
		if v.rare && !tier.IsLong() {
			continue
		}
		for _, e := range b.entries() {
			if v.byManager && e.rpc != "CreateVolume" {
				continue
			}
			for _, k := range []kind{calls, messages} {
				r := &run{bed: b, t: t, shim: shim, entry: e, variant: v, kind: k}
				if only.MatchString(r.name()) {
					runs = append(runs, r)
				}
			}
		}
	}
	phase := func(what string) { t.Logf("%v: %s", time.Since(started).Round(time.Second), what) }
	phase("count the points")
	together(runs, deadAtOnce, (*run).count)
	var attempts []*attempt
	for _, r := range runs {
		attempts = append(attempts, r.plan()...)
	}
	phase(fmt.Sprintf("set %d subjects up", len(attempts)))
	together(attempts, healingAtOnce, (*attempt).setUp)
	phase("kill")
	together(attempts, deadAtOnce, (*attempt).strike)
	phase("repeat or delete")
	together(attempts, healingAtOnce, (*attempt).heal)
	total := 0
	for _, r := range runs {
		t.Run(r.name(), func(t *testing.T) { total += r.report(t) })
	}
	t.Logf("controllers killed: %d (%v)", total, time.Since(started).Round(time.Second))
	b.nothingLeft()
}

// run tests one RPC of one driver. It covers all crash points of a single kind.
type run struct {
	*bed
	variant
	t        *testing.T
	shim     *shim
	entry    entry
	kind     kind
	points   int
	passed   []string // the names of the points
	attempts []*attempt
}

// attempt is one kill and the recovery from it.
type attempt struct {
	*run
	subject
	at    int
	retry bool // else delete
	point string
	dead  bool // the point was reached
	err   error
}

// together calls the `do` function for all items, with at most `concurrent` calls at a time.
func together[T any](items []T, concurrent int, do func(T)) {
	slots := make(chan struct{}, concurrent)
	var work sync.WaitGroup
	for _, item := range items {
		slots <- struct{}{}
		work.Go(func() {
			defer func() { <-slots }()
			do(item)
		})
	}
	work.Wait()
}

func (r *run) name() string { return fmt.Sprintf("%s/%s/%s", r.title, r.entry.rpc, r.kind) }

func (r *run) attempt(at int, retry bool) *attempt {
	a := &attempt{run: r, at: at, retry: retry}
	a.subject.driver, a.subject.features = r.driver, r.features
	a.subject.name = fmt.Sprintf("%s %s %s %d %v", r.title, r.entry.rpc, r.kind, at, retry)
	return a
}

// plan returns the run's attempts. It either tries every point with both retry and delete, or takes a sample of the points and alternates
// between retry and delete.
func (r *run) plan() []*attempt {
	for i, at := range sample(r.points) {
		for _, retry := range []bool{true, false} {
			if tier.IsLong() || retry == ((i+int(r.kind))%2 == 0) {
				r.attempts = append(r.attempts, r.attempt(at, retry))
			}
		}
	}
	return r.attempts
}

// report fails the test for each failed attempt, logs the points and returns the number of killed controllers.
func (r *run) report(t *testing.T) int {
	dead := 0
	for _, a := range r.attempts {
		if a.dead {
			dead++
		}
		if a.err != nil {
			t.Errorf("killed %v at %s, then retry %v: %v", a.dead, a.point, a.retry, a.err)
		}
	}
	t.Logf("%d points, %d attempts, %d controllers killed", r.points, len(r.attempts), dead)
	if len(r.passed) > 0 {
		t.Logf("calls: %s", strings.Join(r.passed, ", "))
	}
	if r.points == 0 || dead == 0 {
		t.Error("no point was reached")
	}
	return dead
}

// sample returns either all points from 1 to count, or a subset that includes the first and the last point.
func sample(count int) []int {
	step := 1
	if !tier.IsLong() {
		step = max(1, count/2)
	}
	var points []int
	for at := 1; at <= count; at += step {
		points = append(points, at)
	}
	return points
}

// count runs the RPC to completion and records its number of points.
func (r *run) count() {
	a := r.attempt(0, false)
	a.setUp()
	if a.err != nil {
		r.t.Fatal(a.err)
	}
	r.under(func(c csi.ControllerClient, _ *services.Services, p *page) {
		p.arm(r.kind, 0, 0)
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
		defer cancel()
		if err := r.entry.call(ctx, c, &a.subject); err != nil && !comeBack(err) {
			r.t.Errorf("%s: %v", r.name(), err)
		}
		p.disarm()
		r.points = p.passed()
		for i := 0; r.kind == calls && i < r.points; i += 2 {
			r.passed = append(r.passed, r.shim.call(p, i+1))
		}
	})
	a.heal()
	if a.err != nil {
		r.t.Fatal(a.err)
	}
}

// under starts a controller with the shim loaded, and calls do once the controller is connected to the cluster.
func (r *run) under(do func(c csi.ControllerClient, s *services.Services, p *page)) {
	page, env, free := r.shim.newPage(r.t)
	defer free()
	s := services.Start(r.t, r.cluster, services.Options{Services: "controller", Drivers: r.driver, Env: env, Quiet: true})
	defer s.Close()
	c := s.Controller(r.driver)
	if _, err := c.GetCapacity(r.t.Context(), &csi.GetCapacityRequest{Parameters: r.params[r.driver]}); err != nil {
		r.t.Fatal(err)
	}
	if r.driver == "cephfs" && !r.byManager && r.entry.rpc == "CreateVolume" { // direct creation starts with the second volume
		first := &subject{driver: r.driver, name: r.title + " first " + filepath.Base(s.Dir)}
		if err := errors.Join(r.create(r.t.Context(), c, first), r.delete(r.t.Context(), c, first)); err != nil {
			r.t.Fatal(err)
		}
	}
	do(c, s, page)
}

// comeBack reports whether an error tells the caller to retry, as for a copy in progress.
func comeBack(err error) bool {
	return status.Code(err) == codes.Aborted || status.Code(err) == codes.Unavailable
}

func (a *attempt) setUp() {
	if a.entry.setUp == nil {
		return
	}
	a.err = a.persist("set up", func(ctx context.Context) error {
		return a.entry.setUp(ctx, a.healthy.Controller(a.run.driver), &a.subject)
	})
}

// strike calls the RPC on a controller that is killed at the attempt's crash point.
func (a *attempt) strike() {
	if a.err != nil {
		return
	}
	a.under(func(c csi.ControllerClient, s *services.Services, p *page) {
		ctx, cancel := context.WithTimeout(a.t.Context(), time.Minute)
		defer cancel()
		p.arm(a.kind, a.at, unix.SIGKILL)
		before := a.subject
		a.err = a.entry.call(ctx, c, &a.subject)
		if a.dead = a.err != nil && p.passed() >= a.at; a.dead {
			a.subject, a.err = before, nil // the response never arrived
			if a.run.driver == "cephfs" {  // its sessions would delay the other attempts, which are all struck before any is healed
				a.err = a.awaitSuccessor(s)
			}
		}
		if comeBack(a.err) {
			a.err = nil
		}
		p.disarm()
		a.point = a.shim.name(p, a.kind, a.at)
	})
}

// heal recovers from the kill: it uses a healthy controller to either repeat the call or delete the volume.
func (a *attempt) heal() {
	if a.err != nil {
		return
	}
	c, s := a.healthy.Controller(a.run.driver), &a.subject
	if a.retry {
		if _, a.err = a.adopt(a.t.Context(), s); a.err != nil {
			return
		}
		if a.err = a.persist("repeat the call", func(ctx context.Context) error { return a.entry.call(ctx, c, s) }); a.err != nil {
			return
		}
		if a.err = a.entry.check(a.t.Context(), s); a.err != nil {
			return
		}
	}
	a.err = a.persist("delete", func(ctx context.Context) error { return a.entry.undo(ctx, c, s) })
}
