package osdmap

import (
	"math/bits"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Mapper maps PGs to OSDs. It is not safe for concurrent use: call Fork for each goroutine.
type Mapper struct {
	m     *Map
	crush map[int64]*crush.Mapper // keyed by choose_args index
	rules map[int64]int           // by pool: its rule, or -1
	args  map[int64]int64         // by pool: the index of choose_args
}

// Mapping is the placement of a PG. Raw is CRUSH's result without nonexistent OSDs. Target is Raw with upmaps applied, including OSDs that
// are down. Up lists the OSDs in Target that are up. Acting is the set that serves the PG now: pg_temp, or else Up. Erasure-coded PGs have
// None in empty positions; replicated PGs omit empty positions.
type Mapping struct {
	Raw, Target, Up, Acting              []crush.ItemID
	RawPrimary, UpPrimary, ActingPrimary crush.ItemID
}

// NewMapper creates a mapper. As in Ceph, a pool whose rule is missing maps to no OSDs.
func NewMapper(m *Map, c *crush.Map) (*Mapper, error) {
	mapper := &Mapper{m: m, crush: map[int64]*crush.Mapper{}, rules: map[int64]int{}, args: map[int64]int64{}}
	for i := range m.Pools {
		pool := &m.Pools[i]
		index := crush.DefaultChooseArgs
		if slices.ContainsFunc(c.ChooseArgs, func(a crush.ChooseArgs) bool { return a.Index == pool.ID }) {
			index = pool.ID
		}
		mapper.args[pool.ID] = index
		mapper.rules[pool.ID] = RuleOf(c, pool)
		if mapper.crush[index] != nil {
			continue
		}
		cm, err := crush.NewMapper(c, index)
		if err != nil {
			return nil, err
		}
		for osd := range c.MaxDevices() {
			var w crush.Weight
			if osd < len(m.OSDs) {
				w = m.OSDs[osd].Weight
			}
			cm.SetWeight(crush.ItemID(osd), w)
		}
		mapper.crush[index] = cm
	}
	return mapper, nil
}

// RuleOf returns the ID of a pool's rule, or -1. Ceph 17 and later use the rule with the ID that the pool names (OSDMap::_pg_to_raw_osds).
// Older releases search for a rule with the pool's ruleset and type, whose size range includes the pool's size (crush_find_rule in
// mapper.c).
func RuleOf(c *crush.Map, pool *Pool) int {
	if pool.RuleByID {
		if pool.Rule < 0 || pool.Rule >= len(c.Rules) || c.Rules[pool.Rule] == nil {
			return -1
		}
		return pool.Rule
	}
	return slices.IndexFunc(c.Rules, func(r *crush.Rule) bool {
		return r != nil && int(r.Ruleset) == pool.Rule && ruleFitsPool(r.Type, pool.Type) && int(r.MinSize) <= pool.Size &&
			pool.Size <= int(r.MaxSize)
	})
}

// ruleFitsPool reports whether a rule type is valid for a pool type (CrushWrapper::rule_valid_for_pool_type).
func ruleFitsPool(rule, pool uint8) bool {
	return rule == pool || rule == crush.MSRFirstN && pool == crush.Replicated || rule == crush.MSRIndep && pool == crush.Erasure
}

// Fork returns a mapper of the same maps for another goroutine.
func (mp *Mapper) Fork() *Mapper {
	f := &Mapper{m: mp.m, crush: map[int64]*crush.Mapper{}, rules: mp.rules, args: mp.args}
	for index, cm := range mp.crush {
		f.crush[index] = cm.Fork()
	}
	return f
}

// stableMod folds a seed onto n PGs, so that doubling n splits each PG (ceph_stable_mod).
func stableMod(seed, n uint32) uint32 {
	mask := uint32(1)<<bits.Len32(n-1) - 1
	if seed&mask < n {
		return seed & mask
	}
	return seed & (mask >> 1)
}

// placementSeed returns the input for the CRUSH rule (pg_pool_t::raw_pg_to_pps).
func (p *Pool) placementSeed(seed uint32) uint32 {
	folded := stableMod(seed, p.PGPs)
	if p.Flags&flagHashPSPool != 0 {
		return crush.Hash2(folded, uint32(p.ID))
	}
	return folded + uint32(p.ID)
}

// Raw appends CRUSH's result to out (OSDMap::_pg_to_raw_osds).
func (mp *Mapper) Raw(out []crush.ItemID, pool *Pool, seed uint32) ([]crush.ItemID, error) {
	rule := mp.rules[pool.ID]
	if rule < 0 {
		return out, nil
	}
	start := len(out)
	out, err := mp.crush[mp.args[pool.ID]].Do(out, rule, int32(pool.placementSeed(seed)), pool.Size)
	if err != nil {
		return out, err
	}
	return mp.filterOSDs(out, start, pool, func(o OSD) bool { return o.Exists }), nil
}

// filterOSDs removes unwanted OSDs from out[start:]. For erasure-coded pools it empties their positions instead.
func (mp *Mapper) filterOSDs(out []crush.ItemID, start int, pool *Pool, wanted func(OSD) bool) []crush.ItemID {
	to := start
	for _, id := range out[start:] {
		switch {
		case id >= 0 && int(id) < len(mp.m.OSDs) && wanted(mp.m.OSDs[id]):
		case pool.Erasure():
			id = None
		default:
			continue
		}
		out[to] = id
		to++
	}
	return out[:to]
}

// isOut reports whether an OSD is out (weight 0), so that an upmap to it is ignored. It is false for invalid IDs.
func (mp *Mapper) isOut(id crush.ItemID) bool {
	return id != None && id >= 0 && int(id) < len(mp.m.OSDs) && mp.m.OSDs[id].Weight == 0
}

// Base applies the PG's pg_upmap to a raw mapping. The result is the mapping that pg_upmap_items is then applied to. If the pg_upmap names
// an OSD that is out, Ceph ignores both the pg_upmap and the pg_upmap_items, and Base returns false.
func (mp *Mapper) Base(raw []crush.ItemID, pg PG) ([]crush.ItemID, bool) {
	full, ok := mp.m.Upmap[pg]
	if !ok {
		return raw, true
	}
	if slices.ContainsFunc(full, mp.isOut) {
		return raw, false
	}
	return append(raw[:0], full...), true
}

// ApplyPairs applies upmap pairs in place and in order. A pair whose To is already present, or is out, is ignored (OSDMap::_apply_upmap).
// Two OSDs can therefore never be swapped.
func (mp *Mapper) ApplyPairs(osds []crush.ItemID, pairs []Pair) {
	for _, pair := range pairs {
		at := slices.Index(osds, pair.From)
		if at < 0 || mp.isOut(pair.To) || slices.Contains(osds, pair.To) {
			continue
		}
		osds[at] = pair.To
	}
}

// Map maps one PG (OSDMap::_pg_to_up_acting_osds).
func (mp *Mapper) Map(pg PG) (Mapping, error) {
	pool := mp.m.Pool(pg.Pool)
	none := Mapping{RawPrimary: NoPrimary, UpPrimary: NoPrimary, ActingPrimary: NoPrimary}
	if pool == nil || pg.Seed >= pool.PGs {
		return none, fault.New(fault.NotFound, "the map has no placement group %s", pg)
	}
	raw, err := mp.Raw(nil, pool, pg.Seed)
	if err != nil {
		return none, err
	}
	r := Mapping{Raw: raw, RawPrimary: first(raw)}
	var open bool
	if r.Target, open = mp.Base(slices.Clone(raw), pg); open {
		mp.ApplyPairs(r.Target, mp.m.UpmapItems[pg])
	}
	r.Up = mp.filterOSDs(slices.Clone(r.Target), 0, pool, func(o OSD) bool { return o.Exists && o.Up })
	r.UpPrimary = mp.primary(r.Up, pool, pg.Seed)
	r.Acting, r.ActingPrimary = mp.acting(pg, pool, r.Up, r.UpPrimary)
	return r, nil
}

// first returns the first OSD of a mapping (OSDMap::_pick_primary).
func first(osds []crush.ItemID) crush.ItemID {
	for _, id := range osds {
		if id != None {
			return id
		}
	}
	return NoPrimary
}

// primary picks the primary by affinity, and in replicated pools puts it first
// (OSDMap::_apply_primary_affinity).
func (mp *Mapper) primary(up []crush.ItemID, pool *Pool, pgSeed uint32) crush.ItemID {
	if !slices.ContainsFunc(up, func(id crush.ItemID) bool { return id != None && mp.m.OSDs[id].Affinity != FullAffinity }) {
		return first(up)
	}
	seed, at := pool.placementSeed(pgSeed), -1
	for i, id := range up {
		if id == None {
			continue
		}
		affinity := mp.m.OSDs[id].Affinity
		if affinity < FullAffinity && crush.Hash2(seed, uint32(id))>>16 >= affinity {
			if at < 0 {
				at = i // the fallback if every OSD is rejected
			}
			continue
		}
		at = i
		break
	}
	if at < 0 {
		return first(up)
	}
	chosen := up[at]
	if !pool.Erasure() {
		copy(up[1:at+1], up[:at])
		up[0] = chosen
	}
	return chosen
}

// acting returns the acting set and primary: pg_temp and primary_temp, or else the up set (OSDMap::_get_temp_osds).
func (mp *Mapper) acting(pg PG, pool *Pool, up []crush.ItemID, upPrimary crush.ItemID) ([]crush.ItemID, crush.ItemID) {
	acting := mp.filterOSDs(slices.Clone(mp.m.Temp[pg]), 0, pool, func(o OSD) bool { return o.Exists && o.Up })
	primary, ok := mp.m.PrimaryTemp[pg]
	if !ok {
		primary = first(acting)
	}
	if len(acting) == 0 {
		acting = up
		if primary == NoPrimary {
			primary = upPrimary
		}
	}
	return acting, primary
}

// Parent returns the PG of the pool that has the data of a PG with a higher seed, before a split.
func (p *Pool) Parent(seed uint32) PG { return PG{Pool: p.ID, Seed: stableMod(seed, p.PGs)} }
