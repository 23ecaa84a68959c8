package placement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Spread describes how the copies of a PG are separated: one of the constants, or the name of another bucket type, such as "rack".
type Spread string

// The spreads, from the narrowest.
const (
	OverOSDs     Spread = "osds"      // each copy on a different OSD
	OverTwoHosts Spread = "two hosts" // at most two copies on a host
	OverHosts    Spread = "hosts"     // each copy on a different host
)

// spreads is sorted from narrow to wide.
var spreads = [...]Spread{OverOSDs, OverTwoHosts, OverHosts}

// wider reports whether s separates copies more than o. Any other bucket type is wider than the three constants.
func (s Spread) wider(o Spread) bool { return s.rank() > o.rank() }

func (s Spread) rank() int {
	if i := slices.Index(spreads[:], s); i >= 0 {
		return i
	}
	return len(spreads)
}

// Copies is the number of copies of a replicated pool, and how they are spread.
type Copies struct {
	Size    int    `json:"size"`
	MinSize int    `json:"min_size"`
	Spread  Spread `json:"spread"`
}

// CopiesFor returns the best replication for the available hardware. The hosts parameter lists the number of OSDs on each host. Three
// copies need three OSDs, and are spread as widely as the hosts allow. With two copies min_size is 1, because one failed OSD would
// otherwise block writes.
func CopiesFor(hosts []int) Copies {
	osds, full := 0, 0
	for _, n := range hosts {
		osds += n
		if n > 0 {
			full++
		}
	}
	switch {
	case osds < 2:
		return Copies{1, 1, OverOSDs}
	case osds < 3:
		return Copies{2, 1, OverOSDs}
	case full < 2:
		return Copies{3, 2, OverOSDs}
	case full < 3:
		return Copies{3, 2, OverTwoHosts}
	default:
		return Copies{3, 2, OverHosts}
	}
}

// Raise describes a pool that can have more copies, or a wider spread, because OSDs or hosts were added.
type Raise struct {
	Pool string `json:"pool"`
	From Copies `json:"from"`
	To   Copies `json:"to"`
	// Rule is the pool's new CRUSH rule, and Bytes is the amount of data that Ceph will copy.
	Rule  string        `json:"rule"`
	Bytes storage.Bytes `json:"bytes"`
	Class string        `json:"device_class,omitempty"`
	OSDs  int           `json:"osds"` // the number of OSDs available to the pool
	Hosts int           `json:"hosts"`
	// Tries is the new rule's set_choose_tries, or 0 for the CRUSH map's default.
	Tries int `json:"tries,omitempty"`
}

// Raises lists the pools with automatic replication (see Follows) that can be improved. It never lowers size, min_size or spread.
func (c Cluster) Raises() ([]Raise, error) {
	var list []Raise
	for i := range c.OSDs.Pools {
		p := &c.OSDs.Pools[i]
		if !Follows(p) {
			continue
		}
		r, err := c.RaiseOf(p)
		if err != nil {
			return nil, err
		}
		if r != nil {
			list = append(list, *r)
		}
	}
	return list, nil
}

// RaiseOf returns how a pool's replication can be improved, or nil. It ignores erasure-coded pools, and pools whose CRUSH rule does not
// have one of Holdfast's three forms.
func (c Cluster) RaiseOf(p *osdmap.Pool) (*Raise, error) {
	id := osdmap.RuleOf(c.Crush, p)
	if p.Erasure() || id < 0 {
		return nil, nil
	}
	root, spread, ok := c.spreadOf(c.Crush.Rules[id])
	if !ok {
		return nil, nil
	}
	hosts := c.osdsByHost(root)
	now, to := Copies{p.Size, p.MinSize, spread}, CopiesFor(hosts)
	to.Size, to.MinSize = max(to.Size, now.Size), max(to.MinSize, now.MinSize)
	crowded := to.Size > now.Size && now.Spread == OverHosts && countFull(hosts) < to.Size // more copies than there are hosts
	if !to.Spread.wider(now.Spread) && !crowded || to.Spread == OverHosts && countFull(hosts) < to.Size {
		to.Spread = now.Spread // with three hosts, a four-copy pool stays spread over OSDs
	}
	return c.change(p, root, now, to)
}

// ChangeOf returns the change that gives a replicated pool these copies, which may be fewer than now. It returns nil if the pool already
// has them, or if its CRUSH rule does not have one of Holdfast's three forms.
func (c Cluster) ChangeOf(p *osdmap.Pool, to Copies) (*Raise, error) {
	id := osdmap.RuleOf(c.Crush, p)
	if p.Erasure() || id < 0 {
		return nil, nil
	}
	root, spread, ok := c.spreadOf(c.Crush.Rules[id])
	if !ok {
		return nil, nil
	}
	return c.change(p, root, Copies{p.Size, p.MinSize, spread}, to)
}

func (c Cluster) change(p *osdmap.Pool, root crush.ItemID, now, to Copies) (*Raise, error) {
	if now == to {
		return nil, nil
	}
	r, after, rule := c.newRaise(p, root, now, to), c.Crush, c.Crush.Rules[osdmap.RuleOf(c.Crush, p)]
	if to.Spread != now.Spread {
		var err error
		if after, rule, err = WithSpread(c.Crush, root, to.Spread, to.Size); err != nil {
			return nil, err
		}
		r.Rule = rule.Name
	}
	var err error
	r.Bytes, err = c.bytesToCopy(p, after, rule, to.Size)
	return r, err
}

// newRaise returns a change that keeps the pool's rule and has no Bytes yet.
func (c Cluster) newRaise(p *osdmap.Pool, root crush.ItemID, from, to Copies) *Raise {
	hosts := c.osdsByHost(root)
	r := &Raise{Pool: p.Name, From: from, To: to, Rule: c.Crush.Rules[osdmap.RuleOf(c.Crush, p)].Name, Hosts: countFull(hosts)}
	for _, n := range hosts {
		r.OSDs += n
	}
	if b := c.Crush.Bucket(root); b != nil {
		r.Class = b.Class
	}
	return r
}

func countFull(hosts []int) (n int) {
	for _, osds := range hosts {
		if osds > 0 {
			n++
		}
	}
	return n
}

// hostType returns the ID of the CRUSH type "host", or -1.
func hostType(m *crush.Map) int { return typeNamed(m, "host") }

func typeNamed(m *crush.Map, name string) int {
	if i := slices.IndexFunc(m.Types, func(t crush.Type) bool { return t.Name == name }); i >= 0 {
		return m.Types[i].ID
	}
	return -1
}

// spreadOf returns the root and spread of a rule in one of the forms that WithSpread creates. ok is false for other rules, such as one that
// chooses racks.
func (c Cluster) spreadOf(r *crush.Rule) (root crush.ItemID, s Spread, ok bool) {
	var steps []crush.Step
	for _, step := range r.Steps {
		switch step.Op {
		case crush.OpTake, crush.OpChooseFirstN, crush.OpChooseleafFirstN, crush.OpEmit:
			steps = append(steps, step)
		case crush.OpChooseIndep, crush.OpChooseleafIndep, crush.OpChooseMSR:
			return 0, "", false
		}
	}
	if len(steps) < 3 || steps[0].Op != crush.OpTake {
		return 0, "", false
	}
	root = crush.ItemID(steps[0].Arg1)
	for _, s := range spreads {
		if slices.Equal(steps, stepsFor(root, s, hostType(c.Crush))) || s == OverOSDs && len(steps) == 3 && steps[1].Arg1 == 0 &&
			steps[1].Arg2 == 0 {
			return root, s, true
		}
	}
	return 0, "", false
}

func stepsFor(root crush.ItemID, s Spread, host int) []crush.Step {
	take, emit := crush.Step{Op: crush.OpTake, Arg1: int32(root)}, crush.Step{Op: crush.OpEmit}
	switch s {
	case OverHosts:
		return []crush.Step{take, {Op: crush.OpChooseleafFirstN, Arg2: int32(host)}, emit}
	case OverTwoHosts:
		return []crush.Step{take, {Op: crush.OpChooseFirstN, Arg1: 2, Arg2: int32(host)}, {Op: crush.OpChooseleafFirstN, Arg1: 2}, emit}
	case OverOSDs:
	}
	return []crush.Step{take, {Op: crush.OpChooseFirstN}, emit}
}

// WithSpread returns a rule for replicated pools with the given root, spread and size, and a CRUSH map that contains it. If an equivalent
// rule exists, it returns that rule and the unchanged map.
func WithSpread(m *crush.Map, root crush.ItemID, s Spread, size int) (*crush.Map, *crush.Rule, error) {
	return withRule(m, root, s, size, 0)
}

func withRule(m *crush.Map, root crush.ItemID, s Spread, size, tries int) (*crush.Map, *crush.Rule, error) {
	domain, form := "host", s
	if s.wider(OverHosts) {
		domain, form = string(s), OverHosts
	}
	kind := typeNamed(m, domain)
	if kind < 0 && s != OverOSDs {
		return nil, nil, fault.New(fault.Precondition, "the CRUSH map has no type %s", domain)
	}
	steps := stepsFor(root, form, kind)
	if tries > 0 {
		steps = slices.Insert(steps, 0, crush.Step{Op: crush.OpSetChooseTries, Arg1: int32(tries)})
	}
	for _, r := range m.Rules {
		if r != nil && r.Type == crush.Replicated && slices.Equal(r.Steps, steps) && int(r.MinSize) <= size &&
			(r.MaxSize == 0 || size <= int(r.MaxSize)) {
			return m, r, nil
		}
	}
	name := "over_" + strings.ReplaceAll(string(s), " ", "_")
	if b := m.Bucket(root); b != nil && b.Name != "default" {
		name += "_" + strings.TrimPrefix(strings.ReplaceAll(b.Name, "~", "_"), "default_")
	}
	if tries > 0 {
		name += fmt.Sprintf("_%d_tries", tries)
	}
	rule := &crush.Rule{Type: crush.Replicated, MinSize: 1, MaxSize: 10, Steps: steps}
	if tries > 0 { // the monitors test a new map with every size up to MaxSize, and use all tries for each copy that has no place
		rule.MaxSize = uint8(max(size, 4))
	}
	for n := 1; ; n++ {
		rule.Name = name
		if n > 1 {
			rule.Name = fmt.Sprintf("%s_%d", name, n)
		}
		if !slices.ContainsFunc(m.Rules, func(r *crush.Rule) bool { return r != nil && r.Name == rule.Name }) {
			break
		}
	}
	return addRule(m, rule)
}

// addRule gives a rule the first free ID, and returns a copy of the map that contains it.
func addRule(m *crush.Map, rule *crush.Rule) (*crush.Map, *crush.Rule, error) {
	id := slices.Index(m.Rules, nil)
	if id < 0 {
		id = len(m.Rules)
	}
	if id > 255 {
		return nil, nil, fault.New(fault.Precondition, "the CRUSH map already has the maximum of %d rules: remove an unused rule", id)
	}
	rule.ID, rule.Ruleset = id, uint8(id)
	after := m.Clone()
	after.Rules = slices.Clone(after.Rules)
	if id == len(after.Rules) {
		after.Rules = append(after.Rules, nil)
	}
	after.Rules[id] = rule
	return after, rule, nil
}

// osdsByHost counts, per host, the OSDs below a bucket that have weight and are marked in. This includes OSDs that are down.
func (c Cluster) osdsByHost(root crush.ItemID) []int {
	host, count := hostType(c.Crush), map[crush.ItemID]int{}
	seen := map[crush.ItemID]bool{}
	var walk func(item, in crush.ItemID)
	walk = func(item, in crush.ItemID) {
		if item >= 0 {
			if int(item) < len(c.OSDs.OSDs) && c.OSDs.OSDs[item].Exists && c.OSDs.OSDs[item].Weight > 0 && !seen[item] {
				seen[item] = true
				count[in]++
			}
			return
		}
		b := c.Crush.Bucket(item)
		if b == nil {
			return
		}
		if b.Type == host {
			in = item
		}
		for i, child := range b.Items {
			if b.Weights[i] > 0 {
				walk(child, in)
			}
		}
	}
	walk(root, root)
	var list []int
	for _, n := range count {
		list = append(list, n)
	}
	slices.Sort(list)
	return list
}

// Stored returns the raw size of a pool's data, including all copies.
func (c Cluster) Stored(p *osdmap.Pool) storage.Bytes {
	var total int64
	for _, stat := range c.estimate()[p.ID] {
		total += stat.Bytes * int64(p.Size)
	}
	return storage.Bytes(total)
}

// bytesToCopy returns how much Ceph must copy when a pool gets a new rule and size.
func (c Cluster) bytesToCopy(p *osdmap.Pool, after *crush.Map, rule *crush.Rule, size int) (storage.Bytes, error) {
	was, err := osdmap.NewMapper(c.OSDs, c.Crush)
	if err != nil {
		return 0, err
	}
	m := *c.OSDs
	m.Pools = slices.Clone(m.Pools)
	for i := range m.Pools {
		if m.Pools[i].ID == p.ID {
			m.Pools[i].Size, m.Pools[i].Rule = size, int(rule.Ruleset)
		}
	}
	will, err := osdmap.NewMapper(&m, after)
	if err != nil {
		return 0, err
	}
	var total int64
	for seed, stat := range c.estimate()[p.ID] {
		pg := osdmap.PG{Pool: p.ID, Seed: uint32(seed)}
		from, err := was.Map(pg)
		if err != nil {
			return 0, err
		}
		to, err := will.Map(pg)
		if err != nil {
			return 0, err
		}
		for _, osd := range to.Up {
			if !slices.Contains(from.Up, osd) {
				total += stat.Bytes
			}
		}
	}
	return storage.Bytes(total), nil
}

// Follows reports whether a pool's replication is adjusted automatically to the available hardware. That is the case as long as the pool
// has the copies that Holdfast recorded on it (see Note). Setting another size or min_size, or the flag nosizechange, turns the adjustment
// off. The pools of Ceph's manager are adjusted even though they have no such record.
func Follows(p *osdmap.Pool) bool {
	if p.Erasure() || p.Flags&osdmap.FlagNoSizeChange != 0 {
		return false
	}
	var low, high [2]int
	if n, _ := fmt.Sscanf(p.Copies, "%d/%d to %d/%d", &low[0], &low[1], &high[0], &high[1]); n < 2 {
		return p.Copies == "" && OfManager(p.Name)
	} else if n < 4 {
		high = low
	}
	return low[0] <= p.Size && p.Size <= high[0] && low[1] <= p.MinSize && p.MinSize <= high[1]
}

// OfManager reports whether Ceph creates a pool of this name for its manager.
func OfManager(pool string) bool { return pool == ".mgr" || pool == "device_health_metrics" }

// Note returns the value to record on a pool with automatic replication. The value describes the pool's copies. During a change, it
// describes both the old and the new copies.
func Note(from, to Copies) string {
	if from.Size == to.Size && from.MinSize == to.MinSize {
		return fmt.Sprintf("%d/%d", to.Size, to.MinSize)
	}
	return fmt.Sprintf("%d/%d to %d/%d", from.Size, from.MinSize, to.Size, to.MinSize)
}

// MostOnHost returns, by pool ID, the highest number of copies or shards that any PG has on a single host.
func (c Cluster) MostOnHost() (map[int64]int, error) {
	return c.MostTogether(c.HostName)
}

// HostName returns the bucket that contains an OSD. OSDs outside of any bucket share a name that no bucket can have.
func (c Cluster) HostName(osd int) string {
	if b := c.Crush.Holder(crush.ItemID(osd)); b != nil {
		return b.Name
	}
	return "no host"
}

// MostTogether returns, by pool, the highest number of copies that any PG has in a single group of OSDs. An OSD whose group is "" forms a
// group of its own.
func (c Cluster) MostTogether(groupOf func(osd int) string) (map[int64]int, error) {
	return c.mostTogether(groupOf, false)
}

// MostTogetherWhenUp is like MostTogether, but also counts the copies on OSDs that are down.
func (c Cluster) MostTogetherWhenUp(groupOf func(osd int) string) (map[int64]int, error) {
	return c.mostTogether(groupOf, true)
}

func (c Cluster) mostTogether(groupOf func(osd int) string, withDown bool) (map[int64]int, error) {
	mapper, err := osdmap.NewMapper(c.OSDs, c.Crush)
	if err != nil {
		return nil, err
	}
	group := make([]string, len(c.OSDs.OSDs))
	for osd := range group {
		if group[osd] = groupOf(osd); group[osd] == "" {
			group[osd] = fmt.Sprint("osd ", osd) // cannot collide: CRUSH names contain no spaces
		}
	}
	most := map[int64]int{}
	for _, p := range c.OSDs.Pools {
		for seed := range p.PGs {
			pg, err := mapper.Map(osdmap.PG{Pool: p.ID, Seed: seed})
			if err != nil {
				return nil, err
			}
			on, osds := map[string]int{}, pg.Up
			if withDown {
				osds = pg.Target
			}
			for _, osd := range osds {
				if osd >= 0 && int(osd) < len(group) {
					on[group[osd]]++
					most[p.ID] = max(most[p.ID], on[group[osd]])
				}
			}
		}
	}
	return most, nil
}

// OSDsOf counts the OSDs that can hold a pool's data. It is 0 if the pool's rule does not have one of Holdfast's three forms.
func (c Cluster) OSDsOf(p *osdmap.Pool) (osds int) {
	id := osdmap.RuleOf(c.Crush, p)
	if id < 0 {
		return 0
	}
	if root, _, ok := c.spreadOf(c.Crush.Rules[id]); ok {
		for _, n := range c.osdsByHost(root) {
			osds += n
		}
	}
	return osds
}
