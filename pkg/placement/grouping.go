package placement

import (
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Grouping puts several copies of a PG into each failure domain, such as two copies on different hosts in each of two rooms. The zero value
// means one copy in each.
type Grouping struct {
	Copies int `json:"copies"`
	// SubDomain is the CRUSH type that separates the copies within a failure domain.
	SubDomain string `json:"sub_domain"`
}

func (g Grouping) check(size int) error {
	if g != (Grouping{}) && (g.Copies < 2 || g.SubDomain == "" || size <= g.Copies || size%g.Copies != 0) {
		return fault.New(fault.Invalid, "cannot put %d of %d copies into each failure domain: the size must be a larger multiple of that "+
			"number, and a narrower CRUSH type must separate those copies", g.Copies, size)
	}
	return nil
}

// MinSize returns the min_size with which a pool accepts writes after the loss of one failure domain.
func (g Grouping) MinSize(size int) int { return min(ReplicatedMinSize(size), max(1, size-g.Copies)) }

// groupCopies never falls back to a narrower failure domain. Only the CRUSH map shows whether the copies fit: see Grouping.Capacity.
func (a *Advice) groupCopies() {
	p := a.Policy
	a.Type, a.Size, a.MinSize, a.Domain = "replicated", p.Size, p.Grouping.MinSize(p.Size), p.Domain
	a.addReason("size %d, min_size %d: each %s has at most %d copies, on different %ss", a.Size, a.MinSize, a.Domain, p.Grouping.Copies,
		p.Grouping.SubDomain)
}

// Capacity returns how many copies fit into the failure domains below root.
func (g Grouping) Capacity(m *crush.Map, root *crush.Bucket, domain string) (copies int) {
	if root.Type == typeNamed(m, domain) {
		w := &world{Cluster: Cluster{Crush: m}}
		return min(g.Copies, w.countBelow(root.ID, typeNamed(m, g.SubDomain)))
	}
	for i, item := range root.Items {
		if item < 0 && root.Weights[i] > 0 {
			copies += g.Capacity(m, m.Bucket(item), domain)
		}
	}
	return copies
}

// WithRule returns a copy of a CRUSH map that has a new rule for the grouping. The rule chooses as many failure domains as the pool has
// copies, and Ceph uses the first OSDs of the result, so a spare domain takes the copies that do not fit elsewhere.
func (g Grouping) WithRule(m *crush.Map, name string, root crush.ItemID, domain string) (*crush.Map, error) {
	outer, inner := typeNamed(m, domain), typeNamed(m, g.SubDomain)
	if outer < 0 || inner < 0 {
		return nil, fault.New(fault.Precondition, "the CRUSH map lacks the type %s or %s", domain, g.SubDomain)
	}
	after, _, err := addRule(m, &crush.Rule{Name: name, Type: crush.Replicated, MinSize: 1, MaxSize: maxSize, Steps: []crush.Step{
		{Op: crush.OpTake, Arg1: int32(root)},
		{Op: crush.OpChooseFirstN, Arg2: int32(outer)},
		{Op: crush.OpChooseleafFirstN, Arg1: int32(g.Copies), Arg2: int32(inner)},
		{Op: crush.OpEmit},
	}})
	return after, err
}
