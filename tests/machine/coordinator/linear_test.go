package coordinator_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// input is an operation on one register. A register is a policy whose spec is a number; 0 means that the policy does not exist.
type input struct {
	register string
	write    bool
	value    int
}

// registers is the model: a read sees the last write.
var registers = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		return partition(history, func(in any) string {
			i, _ := in.(input)
			return i.register
		})
	},
	Init: func() any { return 0 },
	Step: func(state, in, out any) (bool, any) {
		i, _ := in.(input)
		if i.write {
			return true, i.value
		}
		return out == state, state
	},
	DescribeOperation: func(in, out any) string { return fmt.Sprint(in, " ", out) },
}

// faults injects faults into members, one at a time.
type faults struct {
	*cluster

	random *rand.Rand
	disks  map[string]*stallingDisk
	count  map[string]int
}

func (f *faults) some(least, most int) time.Duration {
	return time.Duration(least+f.random.IntN(most-least)) * time.Millisecond
}

// next injects a fault into a member and then repairs the fault. Half of the time it picks the leader.
func (f *faults) next(admin *coordinatorapi.Client) {
	victim := f.names[f.random.IntN(len(f.names))]
	if f.random.IntN(2) == 0 {
		victim = f.leader(admin)
	}
	all := []func(string){f.kill, f.pause, f.cutOff, f.cutOneWay, f.stall}
	all[f.random.IntN(len(all))](victim)
}

func (f *faults) kill(victim string) {
	f.count["kill -9"]++
	f.end(victim, syscall.SIGKILL)
	time.Sleep(f.some(1, 1500))
	f.run(victim)
}

func (f *faults) pause(victim string) {
	f.count["SIGSTOP"]++
	f.signal(victim, syscall.SIGSTOP)
	time.Sleep(f.some(1500, 4000))
	f.signal(victim, syscall.SIGCONT)
}

// cutOff partitions a member from the others in both directions. Clients can still reach it.
func (f *faults) cutOff(victim string) {
	f.count["partition"]++
	i := slices.Index(f.names, victim)
	for j := range f.names {
		if j != i {
			f.network.part(f.t, i, j)
			f.network.part(f.t, j, i)
		}
	}
	time.Sleep(f.some(2000, 5000))
	for j := range f.names {
		if j != i {
			f.network.join(f.t, i, j)
			f.network.join(f.t, j, i)
		}
	}
}

// cutOneWay drops the packets that a member sends to one other member.
func (f *faults) cutOneWay(victim string) {
	f.count["one-way partition"]++
	i := slices.Index(f.names, victim)
	j := (i + 1 + f.random.IntN(len(f.names)-1)) % len(f.names)
	f.network.part(f.t, i, j)
	time.Sleep(f.some(2000, 5000))
	f.network.join(f.t, i, j)
}

// stall hangs a member's disk. A process that detects the stall exits and is restarted.
func (f *faults) stall(victim string) {
	f.count["disk stall"]++
	life := f.running[victim].life()
	f.disks[victim].hang(f.t)
	time.Sleep(f.some(1000, 6000))
	f.disks[victim].goOn(f.t)
	select {
	case <-life.ended:
		f.count["ended by itself"]++
	case <-time.After(time.Second): // the process noticed the stall too late, or not at all
		f.end(victim, syscall.SIGKILL)
		f.run(victim)
	}
}

// rounds returns the number of faults to inject.
func rounds() int {
	if n, err := strconv.Atoi(os.Getenv("HOLDFAST_FAULTS")); err == nil {
		return n
	}
	return 8
}

// TestHistoriesUnderFaultsAreLinearizable kills, suspends and partitions members, and makes their disks hang. Meanwhile clients write and
// read policies, users approve plans, and agents run those plans. An operation without a response may or may not have taken effect.
func TestHistoriesUnderFaultsAreLinearizable(t *testing.T) {
	seed := tier.Seed(t, "HOLDFAST_FAULT_SEED")
	disks, data := map[string]*stallingDisk{}, map[string]string{}
	for i := range 3 {
		name := fmt.Sprint("c", i+1)
		disks[name] = newStallingDisk(t)
		data[name] = filepath.Join(disks[name].dir, name)
	}
	c := startIn(t, newNetwork(t, 3), 3, data)
	admin := c.client(c.open("admin"))
	c.leader(admin)
	h, dealings := &history{start: time.Now()}, &history{start: time.Now()}
	all := c.dealers(t, dealings, seed)
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for i := range 6 {
		one := c.client(c.issue("admin", fmt.Sprint("p", i)))
		clients.Go(func() {
			r := rand.New(rand.NewPCG(seed, uint64(i)))
			for n := 1; ctx.Err() == nil; n++ {
				in := input{register: fmt.Sprint("r", r.IntN(3)), write: r.IntN(2) == 0, value: i*1_000_000 + n}
				h.operate(t, one, i, in)
			}
		})
	}
	for _, one := range all {
		clients.Go(func() { one.deal(ctx) })
	}
	f := &faults{c, rand.New(rand.NewPCG(seed, 99)), disks, map[string]int{}}
	for range rounds() {
		time.Sleep(f.some(1000, 2500))
		f.next(admin)
	}
	time.Sleep(2 * time.Second)
	stop()
	clients.Wait()
	all.lookBack(t)
	t.Logf("faults: %v, dealings: %v", f.count, dealings.done())
	if explained := []bool{h.explained(t, registers), dealings.explained(t, lives)}; slices.Contains(explained, false) {
		t.Error(c.logs())
	}
	if done := dealings.done(); len(h.list) < 100 || len(done) < len(verbs)+4 {
		t.Errorf("only %d operations were answered, and of plans %v", len(h.list), done)
	}
}
