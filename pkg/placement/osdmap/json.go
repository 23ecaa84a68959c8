package osdmap

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement/cephjson"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Input limits: far beyond any real cluster, and small enough for allocations.
const (
	maxOSDs = 1 << 20
	maxPGs  = 1 << 24
	maxSize = 256
)

// jsonMap has the fields of OSDMap::dump that matter here.
type jsonMap struct {
	Epoch        int64
	CrushEpoch   int64    `json:"crush_version"`
	Flags        []string `json:"flags_set"`
	MaxOSD       *int     `json:"max_osd"`
	MinCompat    string   `json:"require_min_compat_client"`
	Release      string   `json:"require_osd_release"`
	NearFull     float64  `json:"nearfull_ratio"`
	BackfillFull float64  `json:"backfillfull_ratio"`
	Full         float64  `json:"full_ratio"`
	Pools        []struct {
		ID      int64  `json:"pool"`
		Name    string `json:"pool_name"`
		Flags   uint64
		Type    uint8
		Size    int
		MinSize int     `json:"min_size"`
		Rule    int     `json:"crush_rule"`
		PGs     uint32  `json:"pg_num"`
		PGPs    uint32  `json:"pg_placement_num"`
		Pending *uint32 `json:"pg_num_pending"`
		Profile string  `json:"erasure_code_profile"`
		// Applications has the metadata of each application.
		Applications map[string]map[string]string `json:"application_metadata"`
	}
	OSDs []struct {
		OSD      int
		Up, In   int
		Weight   float64
		Affinity *float64 `json:"primary_affinity"`
	}
	Upmap []struct {
		PG   string `json:"pgid"`
		OSDs []crush.ItemID
	} `json:"pg_upmap"`
	UpmapItems []struct {
		PG       string `json:"pgid"`
		Mappings []Pair
	} `json:"pg_upmap_items"`
	Temp []struct {
		PG   string `json:"pgid"`
		OSDs []crush.ItemID
	} `json:"pg_temp"`
	PrimaryTemp []json.RawMessage            `json:"primary_temp"`
	Profiles    map[string]map[string]string `json:"erasure_code_profiles"`
}

// Parse parses an OSD map, which may be part of `ceph report`. It skips any output of `osdmaptool` or a shell around the JSON. Errors name
// the field.
func Parse(data []byte) (*Map, error) {
	var j jsonMap
	if err := cephjson.Decode(data, "osd dump", "osdmap", &j); err != nil {
		return nil, fmt.Errorf("parse the OSD map: %w", err)
	}
	if j.MaxOSD == nil || *j.MaxOSD < 0 || *j.MaxOSD > maxOSDs {
		return nil, fault.New(fault.Invalid, "the OSD map's JSON must have a max_osd from 0 to %d", maxOSDs)
	}
	m := &Map{
		Epoch: j.Epoch, CrushEpoch: j.CrushEpoch, Flags: j.Flags, OSDs: make([]OSD, *j.MaxOSD), Profiles: j.Profiles,
		MinCompatClient: j.MinCompat,
		Ratios:          Ratios{NearFull: j.NearFull, BackfillFull: j.BackfillFull, Full: j.Full},
		Upmap:           map[PG][]crush.ItemID{}, UpmapItems: map[PG][]Pair{}, Temp: map[PG][]crush.ItemID{}, PrimaryTemp: map[PG]crush.ItemID{},
	}
	for _, step := range []func(*Map) error{j.pools, j.osds, j.overrides} {
		if err := step(m); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (j *jsonMap) pools(m *Map) error {
	for i, p := range j.Pools {
		switch {
		case p.Type != crush.Replicated && p.Type != crush.Erasure:
			return fault.New(fault.Invalid, "pools[%d]: type %d is neither replicated (1) nor erasure (3)", i, p.Type)
		case p.Size < 1 || p.Size > maxSize:
			return fault.New(fault.Invalid, "pools[%d]: size %d must be from 1 to %d", i, p.Size, maxSize)
		case p.PGs < 1 || p.PGs > maxPGs || p.PGPs < 1 || p.PGPs > p.PGs:
			return fault.New(fault.Invalid, "pools[%d]: pg_num %d, pg_placement_num %d", i, p.PGs, p.PGPs)
		case m.Pool(p.ID) != nil || p.ID < 0:
			return fault.New(fault.Invalid, "pools[%d]: id %d is a duplicate or negative", i, p.ID)
		}
		pending := p.PGs
		if p.Pending != nil {
			pending = min(pending, max(1, *p.Pending))
		}
		application, copies := applicationAndCopies(p.Applications)
		m.Pools = append(m.Pools, Pool{
			Application: application, Copies: copies,
			ID: p.ID, Name: p.Name, Type: p.Type, Size: p.Size, MinSize: p.MinSize, Rule: p.Rule,
			PGs: p.PGs, PGPs: p.PGPs, Pending: pending, Flags: p.Flags, Profile: p.Profile,
			RuleByID: j.Release >= "quincy", // Ceph 17; release names are in alphabetical order
		})
	}
	slices.SortFunc(m.Pools, func(a, b Pool) int { return cmp.Compare(a.ID, b.ID) })
	return nil
}

// applicationAndCopies returns a pool's first application, and the copies recorded in any application's metadata.
func applicationAndCopies(applications map[string]map[string]string) (application, copies string) {
	for _, name := range slices.Sorted(maps.Keys(applications)) {
		application = cmp.Or(application, name)
		copies = cmp.Or(copies, applications[name][CopiesKey])
	}
	return application, copies
}

func (j *jsonMap) osds(m *Map) error {
	for i, o := range j.OSDs {
		if o.OSD < 0 || o.OSD >= len(m.OSDs) {
			return fault.New(fault.Invalid, "osds[%d]: osd %d must be less than max_osd", i, o.OSD)
		}
		if !(o.Weight >= 0 && o.Weight <= 1) {
			return fault.New(fault.Invalid, "osds[%d]: weight %g must be from 0 to 1", i, o.Weight)
		}
		affinity := 1.0
		if o.Affinity != nil {
			affinity = *o.Affinity
		}
		if !(affinity >= 0 && affinity <= 1) {
			return fault.New(fault.Invalid, "osds[%d]: primary_affinity %g must be from 0 to 1", i, affinity)
		}
		m.OSDs[o.OSD] = OSD{
			Exists: true, Up: o.Up != 0, Weight: crush.Weight(math.Round(o.Weight * float64(crush.One))),
			Affinity: uint32(math.Round(affinity * FullAffinity)),
		}
	}
	return nil
}

func (j *jsonMap) overrides(m *Map) error {
	for i, u := range j.Upmap {
		pg, err := ParsePG(u.PG)
		if err != nil {
			return fault.New(fault.Invalid, "pg_upmap[%d]: %w", i, err)
		}
		m.Upmap[pg] = u.OSDs
	}
	for i, u := range j.UpmapItems {
		pg, err := ParsePG(u.PG)
		if err != nil {
			return fault.New(fault.Invalid, "pg_upmap_items[%d]: %w", i, err)
		}
		m.UpmapItems[pg] = u.Mappings
	}
	for i, u := range j.Temp {
		pg, err := ParsePG(u.PG)
		if err != nil {
			return fault.New(fault.Invalid, "pg_temp[%d]: %w", i, err)
		}
		m.Temp[pg] = u.OSDs
	}
	return j.primaryTemp(m)
}

// primaryTemp parses the primary_temp list. OSDMap::dump omits the braces around its entries, so PGs and OSDs simply alternate. A list of
// objects is accepted too, in case a future release fixes the format.
func (j *jsonMap) primaryTemp(m *Map) error {
	var entry struct {
		PG  string `json:"pgid"`
		OSD crush.ItemID
	}
	for i, raw := range j.PrimaryTemp {
		to := any(&entry)
		if len(raw) > 0 && raw[0] != '{' {
			to = []any{&entry.PG, &entry.OSD}[i%2]
		}
		if err := json.Unmarshal(raw, to); err != nil {
			return fault.New(fault.Invalid, "primary_temp[%d]: %w", i, err)
		}
		if to == any(&entry.PG) {
			continue
		}
		pg, err := ParsePG(entry.PG)
		if err != nil {
			return fault.New(fault.Invalid, "primary_temp[%d]: %w", i, err)
		}
		m.PrimaryTemp[pg] = entry.OSD
	}
	return nil
}
