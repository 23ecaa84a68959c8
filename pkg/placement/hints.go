package placement

import (
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Hint is a balance or redundancy problem that upmaps cannot fix. Command fixes it.
type Hint struct {
	Key     HintKey `json:"key"`
	Text    string  `json:"text"`
	Command string  `json:"command"`
}

// HintKey names a kind of hint.
type HintKey string

// The kinds of hints.
const (
	PoolShort     HintKey = "pool-short"     // a pool's rule needs more hosts (racks, OSDs) than there are
	Reweighted    HintKey = "osd-reweighted" // an OSD has a reweight below 1, a balancing method that predates upmaps
	WeighsOther   HintKey = "osd-weight"     // an OSD's weight is not the size of its disk
	PoolFewPGs    HintKey = "pool-few-pgs"   // a pool has so few PGs that one PG noticeably changes an OSD's utilization
	BalancerToo   HintKey = "balancer"       // Ceph's balancer would undo a plan
	evenShards            = 32               // the shards per OSD needed for a good balance: see Advise
	fewestShards          = evenShards / 2
	maxOSDsInHint         = 8 // the maximum number of OSDs in a hint
)

// hints lists the problems that upmaps cannot fix. The argument specifies whether the plan sets any upmaps.
func (w *world) hints(moves bool) (list []Hint) {
	for _, p := range w.pools {
		if h, ok := w.shortageHint(p); ok {
			list = append(list, h)
		}
	}
	for _, p := range w.pools {
		if h, ok := w.fewPGsHint(p); ok {
			list = append(list, h)
		}
	}
	var reweighted, other []crush.ItemID
	for i, o := range w.osds {
		if i >= len(w.OSDs.OSDs) || o.weight == 0 {
			continue
		}
		if w.OSDs.OSDs[i].Weight < crush.One {
			reweighted = append(reweighted, crush.ItemID(i))
		} else if o.size != o.weight {
			other = append(other, crush.ItemID(i))
		}
	}
	if len(reweighted) > 0 {
		list = append(list, Hint{
			Reweighted, fmt.Sprintf("%s get less data than their disks have room for, by a reweight below 1, which upmaps make needless",
				names(reweighted)),
			commands(reweighted, func(o crush.ItemID) string { return fmt.Sprintf("ceph osd reweight %d 1", o) }),
		})
	}
	if len(other) > 0 {
		list = append(list, Hint{
			WeighsOther, fmt.Sprintf("%s have weights that differ from their disks' sizes, so the smallest for its weight fills up first",
				names(other)),
			commands(other, func(o crush.ItemID) string {
				return fmt.Sprintf("ceph osd crush reweight osd.%d %.5f", o, w.osds[o].size)
			}),
		})
	}
	if moves {
		list = append(list, Hint{BalancerToo, "if the Ceph balancer is on, it will undo these moves", "ceph balancer off"})
	}
	return list
}

// shortageHint returns a hint if there are too few buckets or OSDs with weight for a pool's rule, or OSDs outside of these buckets.
func (w *world) shortageHint(p *pool) (Hint, bool) {
	for i := range p.rule.blocks {
		b := &p.rule.blocks[i]
		places, need := b.to-b.from, 1
		for _, l := range b.levels {
			need *= max(1, l.most)
			existing, outside := map[int32]bool{}, -1
			for o, in := range b.in {
				if !in || w.osds[o].weight == 0 {
					continue
				}
				if l.parent[o] == noParent {
					outside = o
				} else {
					existing[l.parent[o]] = true
				}
			}
			if n := min(need, places); len(existing) < n {
				return w.newShortageHint(p, w.typeName(l.kind), n, len(existing)), true
			}
			if outside >= 0 { // CRUSH drops a copy that it would place on this OSD, and does not retry
				return Hint{
					Key: PoolShort, Command: "ceph osd crush move HOST TYPE=NAME",
					Text: fmt.Sprintf("pool %s: osd.%d is in no %s, so some PGs get too few copies", p.Name, outside, w.typeName(l.kind)),
				}, true
			}
		}
		osds := 0
		for o, in := range b.in {
			if in && w.osds[o].weight > 0 {
				osds++
			}
		}
		if osds < places {
			return w.newShortageHint(p, "OSD", places, osds), true
		}
	}
	return Hint{}, false
}

func (w *world) newShortageHint(p *pool, what string, need, existing int) Hint {
	copies := "copies"
	if p.Erasure() {
		copies = "shards"
	}
	h := Hint{
		Key: PoolShort, Command: "holdfast osd prepare DISK --yes",
		Text: fmt.Sprintf("pool %s: %d %s need %s, and there are %d: add some", p.Name, p.Size, copies, plural.Count(need, what), existing),
	}
	if p.Erasure() || what == "OSD" {
		return h
	}
	domain, over := "host", "hosts"
	if what == domain {
		domain, over = "osd", "OSDs"
	}
	h.Text += fmt.Sprintf(", or spread the copies over %s, where the failure of a %s can lose data", over, what)
	h.Command = fmt.Sprintf("holdfast placement plan --failure-domain %s=%s", shell.Quote(p.Name), shell.Quote(domain))
	return h
}

// fewPGsHint returns a hint if a pool with a significant share of the data has too few PGs to be balanced.
func (w *world) fewPGsHint(p *pool) (Hint, bool) {
	osds, held, total := 0, int64(0), int64(0)
	for o := range w.osds {
		if p.reaches(w, o) {
			osds, total = osds+1, total+w.osds[o].load
		}
	}
	for i := p.first; i < p.end; i++ {
		held += w.pgs[i].size * int64(p.Size)
	}
	want := EvenPGs(int(p.PGs), p.Size, osds)
	if held*10 < total || held == 0 || want == int(p.PGs) {
		return Hint{}, false
	}
	return Hint{
		PoolFewPGs, fmt.Sprintf("pool %s has %d PGs, so an OSD has only %.1f of its shards, and one more or less makes a visible difference",
			p.Name, p.PGs, float64(int(p.PGs)*p.Size)/float64(osds)),
		fmt.Sprintf("ceph osd pool set %s pg_num %d", shell.Quote(p.Name), want),
	}, true
}

// EvenPGs returns the pg_num with which a pool of the given size can fill the OSDs evenly. It returns pgs if that is enough.
func EvenPGs(pgs, size, osds int) int {
	if osds <= size || pgs*size >= fewestShards*osds {
		return pgs
	}
	return powerOfTwo(float64(osds*evenShards)/float64(size), float64(osds*evenShards))
}

func names(osds []crush.ItemID) string {
	var list []string
	for _, o := range osds[:min(len(osds), maxOSDsInHint)] {
		list = append(list, fmt.Sprintf("osd.%d", o))
	}
	if more := len(osds) - maxOSDsInHint; more > 0 {
		list = append(list, fmt.Sprintf("%d more", more))
	}
	return strings.Join(list, ", ")
}

func commands(osds []crush.ItemID, command func(crush.ItemID) string) string {
	var list []string
	for _, o := range osds {
		list = append(list, command(o))
	}
	return strings.Join(list, "; ")
}
