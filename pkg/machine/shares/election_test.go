package shares

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/share/sharestore"
)

func newStore(t *testing.T, address string) sharestore.Store {
	t.Helper()
	c := cephtest.NewFake().Connect()
	st := sharestore.Store{Connect: func(context.Context) (ceph.Cluster, error) { return c, nil }}
	now := state{Holder: "a"}
	now.Address, _ = netip.ParsePrefix(address)
	if _, err := st.Swap(t.Context(), now); err != nil {
		t.Fatal(err)
	}
	return st
}

func suspicious() candidate {
	return candidate{canServe: func() bool { return true }, suspectsHolder: true}
}

func TestTwoMachinesNeverHaveALease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := newStore(t, "10.0.0.5/24")
		var mu sync.Mutex
		var machines sync.WaitGroup
		holder, expires, moves := "a", time.Time{}, 0
		for i, name := range []string{"a", "b", "c"} {
			machines.Go(func() {
				e, random := election{machine: name}, rand.New(rand.NewPCG(1, uint64(i)))
				stall := func() { time.Sleep(time.Duration(random.ExpFloat64() * float64(passInterval))) }
				for range 1000 {
					started := time.Now()
					stall()
					now, _ := st.Read(t.Context())
					stall()
					if now, err := e.step(t.Context(), st, now, suspicious()); err != nil || !isHeldBy(now, name) || time.Since(started) > leaseTime {
						continue
					}
					mu.Lock()
					if holder != name {
						moves++
						if time.Now().Before(expires) {
							t.Errorf("%s has taken over %s before the lease of %s expires", name, time.Until(expires), holder)
						}
					}
					holder, expires = name, started.Add(leaseTime)
					mu.Unlock()
				}
			})
		}
		machines.Wait()
		if moves < 5 {
			t.Errorf("the shares have moved only %d times", moves)
		}
	})
}

func TestWhenAnotherMachineTakesOver(t *testing.T) {
	gone, unfit := suspicious(), suspicious()
	gone.isHolderGone, unfit.canServe = true, func() bool { return false }
	for name, test := range map[string]struct {
		address      string
		holder, next candidate
		want         string
	}{
		"a wrong suspicion":     {"10.0.0.5/24", suspicious(), suspicious(), "a"},
		"the holder is unfit":   {"10.0.0.5/24", unfit, suspicious(), "b"},
		"both are unfit":        {"10.0.0.5/24", unfit, unfit, "a"},
		"no address":            {"", unfit, suspicious(), "a"},
		"the holder is removed": {"", unfit, gone, "b"},
	} {
		synctest.Test(t, func(t *testing.T) {
			st := newStore(t, test.address)
			a, b := election{machine: "a"}, election{machine: "b"}
			for range 10 {
				now, _ := st.Read(t.Context())
				now, _ = a.step(t.Context(), st, now, test.holder)
				b.step(t.Context(), st, now, test.next)
				time.Sleep(passInterval)
			}
			if now, err := st.Read(t.Context()); now.Holder != test.want {
				t.Errorf("%s: the holder is %q, %v", name, now.Holder, err)
			}
		})
	}
}

func TestAHolderThatKeepsFailingYieldsForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f failures
		started := time.Now()
		for ; !f.shouldYield() && time.Since(started) < time.Hour; time.Sleep(passInterval) {
			f.observe(report{Problem: "no namespaces"})
		}
		if took := time.Since(started); took < failureLimit || took > 2*failureLimit {
			t.Errorf("it yields after %s", took)
		}
		time.Sleep(yieldTime)
		if f.shouldYield() {
			t.Error("it never takes the shares again")
		}
	})
}
