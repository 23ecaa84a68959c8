package coordinator_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// course is a sequence of plans for one node, each with its own subject. Users and agents work through the plans in order.
type course struct {
	node  string
	plans []plan.ID
	data  [][]byte
	at    atomic.Int64
	asked atomic.Int64
}

// newCourse creates size plans and registers their subjects with the coordinators.
func newCourse(t *testing.T, node string, size int, agent who) *course {
	t.Helper()
	if err := agent.report(); err != nil {
		t.Fatal(err)
	}
	c := &course{node: node}
	for i := range size {
		subject, state := fmt.Sprint("stack ", i), fmt.Appendf(nil, `{"n":%d}`, i)
		parent, err := plan.Hash(json.RawMessage(state))
		if err != nil {
			t.Fatal(err)
		}
		p := plan.Plan{Parent: parent, Subject: subject, What: "grow", State: fmt.Appendf(nil, `{"n":%d,"of":%q}`, i, node)}
		for range stepsOfALife {
			p.Steps = append(p.Steps, plan.Step{Kind: "array-reshape", What: "a step", Executor: "node", Args: []byte(`{}`)})
		}
		if p, err = p.Seal(1); err != nil {
			t.Fatal(err)
		}
		data, err := json.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		c.plans, c.data = append(c.plans, p.ID), append(c.data, data)
		if _, err := ask(agent,
			func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.SetSubjectResponse, error) {
				return api.SetSubject(ctx, &v1.SetSubjectRequest{Subject: subject + " on " + node, State: state}, o...)
			}); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// pick returns the current plan, or occasionally the previous one.
func (c *course) pick(r *rand.Rand) int {
	at := int(c.at.Load())
	if r.IntN(8) == 0 {
		at--
	}
	return min(max(at, 0), len(c.plans)-1)
}

// mostDealings is the number of requests after which the clients move on from an unfinished plan, because the cost of checking a history
// grows quickly with its length.
const mostDealings = 300

// seen advances to the next plan when a plan is completed or has had enough requests.
func (c *course) seen(n int, phase plan.Phase) {
	if enough := c.asked.Add(1)%mostDealings == 0; phase == plan.Completed || enough {
		c.at.CompareAndSwap(int64(n), int64(n)+1)
	}
}

// someone is a client whose operations on the plans of a course are recorded in the history.
type someone struct {
	*history
	*course

	name    string // the client's name as the coordinators know it
	id      int
	client  *coordinatorapi.Client
	members []string // their addresses
	r       *rand.Rand
	calls   int
	deal    func(context.Context) // what the client does until the context is done
}

// Timeouts for one call. Status queries use the short timeout, so that they do not wait long for a stalled member, and reach that member
// soon after it resumes.
const (
	patience = 3 * time.Second
	aLook    = patience / 6
)

// answered lists the error classes that mean that a request was definitely refused, because they result from applying the Raft log. After
// any other error the outcome is unknown.
var answered = []error{fault.NotFound, fault.Precondition, fault.Aborted, fault.Invalid, fault.Denied, fault.Exists}

// member returns the address of a random coordinator.
func (s *someone) member() string { return s.members[s.r.IntN(len(s.members))] }

// note records an operation; the `call` argument is its start time. An operation without a response may take effect at any later time.
func (s *someone) note(a act, call int64, o outcome, err error) outcome {
	op := porcupine.Operation{ClientId: s.id, Input: a, Call: call, Return: s.now()}
	if err != nil {
		o = outcome{unanswered: true}
		for _, class := range answered {
			if errors.Is(err, class) {
				o = outcome{refused: class}
			}
		}
	}
	op.Output = o
	if o.unanswered {
		op.Return = math.MaxInt64
	}
	s.add(op)
	return o
}

// wait sleeps for a random time below the given number of milliseconds, and reports whether ctx is still active.
func (s *someone) wait(ctx context.Context, most int) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(time.Duration(s.r.IntN(most)) * time.Millisecond):
		return true
	}
}

// callAt calls one member, whether or not that member is the leader.
func callAt[T any](
	ctx context.Context, s *someone, address string, within time.Duration, f func(context.Context, v1.CoordinatorClient) (T, error),
) (response T, err error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	api, err := s.client.At(address)
	if err == nil {
		response, err = f(ctx, api)
	}
	return response, fault.FromStatus(err)
}

// dealers lists all clients that operate on the plans.
type dealers []*someone

// dealers returns two users and two agents for each of two nodes. Each agent assumes that the other is dead.
func (c *cluster) dealers(t *testing.T, h *history, seed uint64) (all dealers) {
	t.Helper()
	for _, node := range []string{"n1", "n2"} {
		agent := c.issue("agent", node)
		plans := newCourse(t, node, 8*rounds(), who{t, c.client(agent)})
		for _, store := range []*pki.Store{agent, agent, c.issue("admin", "of-"+node), c.issue("admin", "beside-"+node)} {
			one := &someone{history: h, course: plans, name: store.Identity().String(), id: len(all), client: c.client(store)}
			one.r = rand.New(rand.NewPCG(seed, uint64(100+one.id)))
			one.members = slices.Sorted(maps.Values(c.address))
			one.deal = one.decide
			if store == agent {
				one.deal = one.work
			}
			all = append(all, one)
		}
	}
	return all
}

// lookBack reads all plans at the end of the test.
func (all dealers) lookBack(t *testing.T) {
	t.Helper()
	seen := map[*course]bool{}
	for _, s := range all {
		if seen[s.course] {
			continue
		}
		seen[s.course] = true
		gone := int(s.course.at.Load())
		t.Logf("%d plans of %s are gone through", gone, s.node)
		for n := range min(gone+1, len(s.plans)) {
			for _, member := range s.members { // one of the members is the leader
				s.read(t.Context(), n, member)
			}
		}
	}
}

// done counts the operations of each verb that are known to have succeeded.
func (h *history) done() map[verb]int {
	count := map[verb]int{}
	for _, op := range h.list {
		a, _ := op.Input.(act)
		if o, _ := op.Output.(outcome); !o.unanswered && o.refused == nil {
			count[a.verb]++
		}
	}
	return count
}
