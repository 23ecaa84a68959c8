package pools

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// spreads maps failure domains to placement.Spread values, where the names differ.
var spreads = map[string]placement.Spread{"osd": placement.OverOSDs, "host": placement.OverHosts}

// respread returns the change that spreads a pool's copies as advised, or nil. A pool that already uses the requested failure domain keeps
// it even if there are too few buckets of that type, because hosts may be missing only temporarily. A pool only switches to a narrower
// failure domain if its policy explicitly names that domain.
func (w world) respread(p *osdmap.Pool, a *placement.Advice) (*placement.Raise, error) {
	if a.Policy.Grouping.Copies > 0 { // checkGrouping has compared the rule
		return nil, nil
	}
	domain, class := w.spread(w.rule(p))
	same := p.Erasure() == (a.Type == "erasure") && class == a.Policy.Class
	fallback := a.Domain != a.Policy.Domain
	if same && (domain == a.Domain || domain == a.Policy.Domain || fallback && (domain != "osd" || p.Erasure())) {
		return nil, nil
	}
	if same {
		to := cmp.Or(spreads[a.Domain], placement.Spread(a.Domain))
		r, err := w.cluster().ChangeOf(p, placement.Copies{Size: a.Size, MinSize: a.MinSize, Spread: to})
		if r != nil || err != nil {
			return r, err
		}
	}
	return nil, fault.New(fault.Unsupported,
		"pool %s is %s with failure domain %s (class %q), but its policy requires %s with failure domain %s (class %q): "+
			"create another pool and move the data, or change the pool's rule (`holdfast placement plan --failure-domain`)",
		p.Name, typeOf(p.Erasure()), domain, class, a.Type, a.Domain, a.Policy.Class)
}

// setStep returns the step that changes a pool. The last argument describes a change to the spread of the pool's copies, and is nil if the
// spread stays the same.
func (w world) setStep(p *osdmap.Pool, s Set, other *placement.Raise) (plan.Step, State, error) {
	step := plan.Step{
		Kind: KindSet, Executor: "coordinator", Requires: []string{"the pool is as it was planned from"}, Redundancy: -1,
		What: fmt.Sprintf("pool %s: size %d -> %d, min_size %d -> %d, PGs %d -> %d",
			s.Name, s.From.Size, s.To.Size, s.From.MinSize, s.To.MinSize, s.From.PGs, s.To.PGs),
	}
	var args any = s
	stored := w.cluster().Stored(p)
	switch {
	case other != nil:
		step.Kind, step.Sync, args = KindRaise, other.Bytes, Raise{Set: s, Copies: *other}
		step.What += fmt.Sprintf(", spread over %s -> %s", other.From.Spread, other.To.Spread)
	case s.To.Size > s.From.Size:
		step.Sync = stored / storage.Bytes(s.From.Size) * storage.Bytes(s.To.Size-s.From.Size)
	}
	moved, err := w.movedByPGs(p, s)
	if err != nil {
		return step, s.To, err
	}
	step.Sync += moved
	step.What += "; Ceph copies about " + step.Sync.String()
	if s.To.MinSize == 1 && s.From.MinSize > 1 {
		step.Kind = KindMinSizeOne
		step.What += "; with min_size 1, a write can be acknowledged with a single copy, and is lost if that disk fails"
	}
	if step.Args, err = json.Marshal(args); err != nil {
		return step, s.To, fmt.Errorf("encode step: %w", err)
	}
	return step, s.To, nil
}

// movedByPGs estimates the data that moves when pg_num changes. A new PG moves only the copies whose OSDs differ from those of its
// parent. Where that cannot be mapped yet, the estimate is all data in the added or removed PGs.
func (w world) movedByPGs(p *osdmap.Pool, s Set) (storage.Bytes, error) {
	if s.To.PGs > p.PGs && s.To.Size == p.Size && s.To.Rule == w.state(p.Name).Rule && len(w.fresh) == 0 {
		after, err := w.cluster().WithPool(p, nil, s.To.PGs)
		if err != nil {
			return 0, err
		}
		return w.cluster().BytesTo(after)
	}
	few, many := min(s.From.PGs, s.To.PGs), max(s.From.PGs, s.To.PGs)
	return storage.Bytes(float64(w.cluster().Stored(p)) * float64(many-few) / float64(max(1, many))), nil
}
