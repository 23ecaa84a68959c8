package decide

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

const second = time.Second

// outage is a time in which something does not work. The subject is "api", "ceph", "operator", or a node's "kubelet", "csi", "osd" or
// "cable", as in "n0 cable". An outage of the operator is a pause, or its restart.
type outage struct {
	subject      string
	from, length time.Duration
}

// simulation plays outages in steps of a second. No node has a clock that the decision could read, so a jump of one cannot be expressed;
// a pause of the operator is a jump of its own.
type simulation struct {
	nodes   int
	outages []outage
	random  *rand.Rand
}

// isOut extends a cable's outage by TCP's backoff.
func (s simulation) isOut(subject string, at time.Duration) bool {
	for _, o := range s.outages {
		length := o.length
		if strings.HasSuffix(subject, "cable") {
			for length = 200 * time.Millisecond; length < o.length; {
				length = 2*length + 200*time.Millisecond
			}
		}
		if o.subject == subject && at >= o.from && at < o.from+length {
			return true
		}
	}
	return false
}

// run calls isDead with the true times since the node has last renewed its Lease and last answered.
func (s simulation) run(isDead func(at time.Duration, node string, lease, answer time.Duration)) {
	var silences Silences
	renewed, answered, due := map[string]time.Duration{}, map[string]time.Duration{}, map[string]time.Duration{}
	var names []string
	for i := range s.nodes {
		names = append(names, fmt.Sprint("n", i))
		due[names[i]] = time.Duration(s.random.IntN(10)) * second
	}
	var nextLook time.Duration
	for at := second; at < 400*second; at += second {
		works := func(node, part string) bool { return !s.isOut(node+" "+part, at) && !s.isOut(node+" cable", at) }
		versions := map[string]string{}
		for _, n := range names {
			if at >= due[n] && works(n, "kubelet") && !s.isOut("api", at) {
				renewed[n], due[n] = at, at+10*second
			}
			if at%(2*second) == 0 && works(n, "csi") && !s.isOut("ceph", at) {
				answered[n] = at
			}
			versions[n] = renewed[n].String()
		}
		if s.isOut("operator", at) {
			if s.random.IntN(20) == 0 {
				silences = Silences{}
			}
			continue
		}
		if at >= nextLook {
			nextLook = at + time.Duration(2+s.random.IntN(2))*second
			if !s.isOut("api", at) {
				silences.SawLeases(at, versions)
			}
			for _, n := range silences.Late() {
				heard := Heard{Answer: answered[n].String()}
				if works(n, "osd") {
					heard.Daemon = "osd.0"
				}
				if !s.isOut("ceph", at) {
					silences.Asked(at, n, heard)
				}
			}
		}
		for _, n := range names {
			if silences.Judge(at, n).Life == Dead {
				isDead(at, n, at-renewed[n], at-answered[n])
			}
		}
	}
}

func TestHarmlessOutagesKillNoNode(t *testing.T) {
	const long, start = 120 * second, 60 * second
	diskless := outage{"n0 osd", 0, time.Hour}
	for name, outages := range map[string][]outage{
		"a stopped kubelet":              {diskless, {"n0 kubelet", start, long}},
		"a stopped node service":         {diskless, {"n0 csi", start, long}},
		"both, beside a running OSD":     {{"n0 kubelet", start, long}, {"n0 csi", start, long}},
		"both, the service only briefly": {diskless, {"n0 kubelet", start, long}, {"n0 csi", 2 * start, 5 * second}},
		"the API server":                 {diskless, {"api", start, long}},
		"the monitors":                   {diskless, {"ceph", start, long}},
		"both of them":                   {diskless, {"api", start, long}, {"ceph", start, long}},
		"the monitors and a kubelet":     {diskless, {"n0 kubelet", start, 2 * long}, {"ceph", start, long}},
		"a gap of ten seconds":           {diskless, {"n0 cable", start, 10 * second}},
		"half of the nodes":              {{"n0 cable", start, time.Hour}, {"n1 cable", start, time.Hour}},
		"their return, one after the other": {
			{"n0 cable", start, 102 * second}, {"n1 cable", start, 102 * second},
			{"n1 kubelet", start, long}, {"n1 csi", start, long}, {"n1 osd", start, long},
		},
		"a pause of the operator as well": {diskless, {"n0 cable", start, 50 * second}, {"operator", start + 10*second, 30 * second}},
	} {
		for seed := range uint64(100) {
			simulation{4, outages, rand.New(rand.NewPCG(seed, 0))}.run(func(at time.Duration, node string, _, _ time.Duration) {
				t.Fatalf("%s, seed %d: %s is dead at %s", name, seed, node, at)
			})
		}
	}
}

func TestAPowerCutIsNoticedSoon(t *testing.T) {
	const cut = 60 * second
	for seed := range uint64(200) {
		var first time.Duration
		outages := []outage{{"n1 cable", cut, time.Hour}, {"ceph", cut, 12 * second}}
		simulation{3, outages, rand.New(rand.NewPCG(seed, 0))}.run(func(at time.Duration, node string, _, _ time.Duration) {
			if node != "n1" {
				t.Fatalf("seed %d: %s is dead", seed, node)
			}
			if first == 0 {
				first = at
			}
		})
		if first < cut+15*second || first > cut+32*second {
			t.Errorf("seed %d: the node is dead at %s", seed, first)
		}
	}
}

func TestOnlyASilentNodeIsDeadInRandomOutages(t *testing.T) {
	subjects := []string{"api", "ceph", "operator"}
	for _, node := range []string{"n0", "n1"} {
		subjects = append(subjects, node+" kubelet", node+" csi", node+" osd", node+" cable")
	}
	deaths := 0
	for seed := range uint64(1000) {
		s := simulation{nodes: 3 + int(seed%3), random: rand.New(rand.NewPCG(seed, 1))}
		for range 1 + s.random.IntN(12) {
			s.outages = append(s.outages, outage{
				subjects[s.random.IntN(len(subjects))], time.Duration(s.random.IntN(300)) * second, time.Duration(1+s.random.IntN(90)) * second,
			})
		}
		s.run(func(at time.Duration, node string, lease, answer time.Duration) {
			// A node that has returned since the last observation is still judged by that one.
			deaths++
			if lease < LeaseSilence && lease > MaxGap || answer < CephSilence && answer > MaxGap {
				t.Fatalf("seed %d: %s is dead at %s, after %s without a renewal and %s without an answer: %v", seed, node, at, lease, answer, s.outages)
			}
		})
	}
	if deaths == 0 {
		t.Error("no node has died")
	}
}
