package pools

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// Steps returns the implementations of this package's step kinds.
func Steps(c ceph.Cluster) executor.Registry {
	steps := executor.Registry{
		KindCreate: func(s plan.Step, report func(executor.Progress)) (executor.Step, error) {
			step := &create{cluster: c, heartbeat: func() { report(executor.Progress{}) }}
			if err := json.Unmarshal(s.Args, &step.Create); err != nil || step.Advice == nil {
				return nil, fault.New(fault.Invalid, "decode the plan step that creates a pool: %w", err)
			}
			return step, nil
		},
		KindSet: func(s plan.Step, report func(executor.Progress)) (executor.Step, error) {
			step := &set{cluster: c, meter: newMeter(s, report)}
			if err := json.Unmarshal(s.Args, &step.Set); err != nil {
				return nil, fault.New(fault.Invalid, "decode the plan step that changes a pool: %w", err)
			}
			step.last.Stage = step.stage()
			return step, nil
		},
		KindRaise: func(s plan.Step, report func(executor.Progress)) (executor.Step, error) {
			step := &raise{set: &set{cluster: c, meter: newMeter(s, report)}}
			if err := json.Unmarshal(s.Args, &step.want); err != nil {
				return nil, fault.New(fault.Invalid, "decode the plan step that adds copies to a pool: %w", err)
			}
			step.Set = step.want.Set
			step.last.Stage = step.stage()
			return step, nil
		},
		KindGrow: func(s plan.Step, report func(executor.Progress)) (executor.Step, error) {
			step := &grow{cluster: c, meter: newMeter(s, report)}
			if err := json.Unmarshal(s.Args, &step.growArgs); err != nil {
				return nil, fault.New(fault.Invalid, "decode the plan step that starts to use new OSDs: %w", err)
			}
			step.last.Stage = plan.MovesCopies
			if slices.ContainsFunc(step.Pools, func(r Raise) bool { return r.stage() == plan.AddsCopies }) {
				step.last.Stage = plan.AddsCopies
			}
			return step, nil
		},
	}
	steps[KindMinSizeOne] = func(s plan.Step, report func(executor.Progress)) (executor.Step, error) {
		var args Raise
		if json.Unmarshal(s.Args, &args) == nil && args.Copies.Pool != "" { // the pool's rule changes, too
			return steps[KindRaise](s, report)
		}
		return steps[KindSet](s, report)
	}
	return steps
}

// create implements the step that creates a pool.
type create struct {
	Create

	cluster   ceph.Cluster
	heartbeat func() // reports that the step is still running
}

var _ executor.Step = (*create)(nil)

// Check fails if the pool exists with another rule or a larger size, because another client must have created it.
func (s *create) Check(ctx context.Context) (executor.State, error) {
	w, err := readWithRetry(ctx, s.cluster, s.heartbeat)
	if err != nil || w.pool(s.Name) == nil {
		return executor.Todo, err
	}
	if now := w.state(s.Name); now.Rule != s.Name || now.Size > s.Advice.Size {
		return executor.Todo, fault.New(fault.Precondition,
			"pool %s was created in the meantime, with size %d and rule %s: use `holdfast pool set` to change it", s.Name, now.Size, now.Rule)
	}
	return executor.Begun, nil
}

// Do creates the rule or profile and the pool, and configures it. Every command is idempotent.
func (s *create) Do(ctx context.Context) error {
	a := s.Advice
	pool := map[string]any{
		"prefix": "osd pool create", "pool": s.Name, "pg_num": a.PGs, "pgp_num": a.PGs, "pool_type": a.Type, "autoscale_mode": "off",
	}
	if strings.HasPrefix(s.Name, ".") { // Ceph reserves such names for internal pools
		pool["yes_i_really_mean_it"] = true
	}
	var commands []map[string]any
	if a.Type == "erasure" {
		var profile []string
		for _, key := range slices.Sorted(maps.Keys(a.ECProfile)) {
			profile = append(profile, key+"="+a.ECProfile[key])
		}
		commands = append(commands, map[string]any{"prefix": "osd erasure-code-profile set", "name": s.Name, "profile": profile})
		pool["erasure_code_profile"] = s.Name
	} else {
		rule := map[string]any{"prefix": "osd crush rule create-replicated", "name": s.Name, "root": "default", "type": a.Domain}
		if a.Policy.Class != "" {
			rule["class"] = a.Policy.Class
		}
		if a.Policy.Grouping.Copies == 0 {
			commands = append(commands, rule)
		} else if err := s.ensureGroupingRule(ctx); err != nil {
			return fmt.Errorf("create the CRUSH rule of pool %s: %w", s.Name, err)
		}
		pool["rule"], pool["size"] = s.Name, a.Size // the size never exceeds the requested one; Check relies on that
	}
	commands = append(commands, pool)
	if a.Type == "erasure" {
		commands = append(commands, option(s.Name, "allow_ec_overwrites", "true"))
	} else if a.Size > 1 { // the pool was created with at least one copy, so size 1 needs no command
		commands = append(commands, option(s.Name, "size", strconv.Itoa(a.Size)))
	}
	commands = append(commands, option(s.Name, "min_size", strconv.Itoa(a.MinSize)))
	if s.Application != "" {
		commands = append(commands, map[string]any{"prefix": "osd pool application enable", "pool": s.Name, "app": s.Application})
	}
	for _, c := range commands {
		if err := sendMonCommand(ctx, s.cluster, s.heartbeat, c); err != nil {
			return fmt.Errorf("create pool %s: %w", s.Name, err)
		}
	}
	return nil
}

// sendMonCommand sends a command to the monitors, and retries during elections.
func sendMonCommand(ctx context.Context, c ceph.Cluster, works func(), command map[string]any) error {
	return ceph.Patiently(ctx, works, func() error { return ceph.Order(ctx, c, command, nil) })
}

// readWithRetry reads the cluster, and retries during elections.
func readWithRetry(ctx context.Context, c ceph.Cluster, works func()) (w world, err error) {
	err = ceph.Patiently(ctx, works, func() (err error) {
		w, err = read(ctx, c)
		return err
	})
	return w, err
}

func option(pool, name, value string) map[string]any {
	command := map[string]any{"prefix": "osd pool set", "pool": pool, "var": name, "val": value}
	if name == "size" && value == "1" { // the monitors require a confirmation for a single copy
		command["yes_i_really_mean_it"] = true
	}
	return command
}

// Verify checks that the pool matches the plan.
func (s *create) Verify(ctx context.Context) error {
	w, err := readWithRetry(ctx, s.cluster, s.heartbeat)
	if err != nil {
		return err
	}
	p := w.pool(s.Name)
	if p == nil {
		return fault.New(fault.NotFound, "pool %s was created but has since been deleted", s.Name)
	}
	a := s.Advice
	if p.Size != a.Size || p.MinSize != a.MinSize || w.layoutOf(p) != advisedLayout(a) || p.Erasure() != (a.Type == "erasure") {
		return fault.New(fault.Precondition, "pool %s is %s with size %d, min_size %d and %s, but should be %s with "+
			"size %d, min_size %d and %s, because a CRUSH rule or erasure code profile with the same name already existed",
			s.Name, typeOf(p.Erasure()), p.Size, p.MinSize, w.layoutOf(p), a.Type, a.Size, a.MinSize, advisedLayout(a))
	}
	return nil
}

// set implements the step that changes a pool.
type set struct {
	Set
	*meter

	cluster ceph.Cluster
}

var _ executor.Step = (*set)(nil)

// options returns two ordered lists of pool options: the options to set now, and the options to set after the data has been copied.
// min_size is lowered before the size, and raised only once the copies exist.
func (s *set) options() (list, last [][2]string) {
	if s.To.MinSize < s.From.MinSize {
		list = append(list, [2]string{"min_size", strconv.Itoa(s.To.MinSize)})
	}
	if s.To.Size != s.From.Size {
		list = append(list, [2]string{"size", strconv.Itoa(s.To.Size)})
	}
	if s.To.PGs != s.From.PGs {
		list = append(list, [2]string{"pg_num", strconv.Itoa(int(s.To.PGs))})
	}
	if s.To.MinSize > s.From.MinSize {
		last = append(last, [2]string{"min_size", strconv.Itoa(s.To.MinSize)})
	}
	return list, last
}

// Check fails unless the pool is in the plan's initial or final state, or between them.
func (s *set) Check(ctx context.Context) (executor.State, error) {
	w, err := readWithRetry(ctx, s.cluster, s.heartbeat)
	if err != nil {
		return executor.Todo, err
	}
	switch now := w.state(s.Name); {
	case now == s.To && (s.MovesPGs || s.To.Size > s.From.Size) && s.To.MinSize <= s.From.MinSize: // the data may still be moving
		return executor.Begun, nil
	case now == s.To:
		return executor.Done, nil
	case now == s.From:
		return executor.Todo, nil
	case between(now.Size, s.From.Size, s.To.Size) && between(now.MinSize, s.From.MinSize, s.To.MinSize) &&
		between(int(now.PGs), int(s.From.PGs), int(s.To.PGs)) && (now.Rule == s.From.Rule || now.Rule == s.To.Rule):
		return executor.Begun, nil
	default:
		return executor.Todo, fault.New(fault.Precondition,
			"pool %s has the settings %+v, but the plan expects to change them from %+v to %+v: create a new plan",
			s.Name, now, s.From, s.To)
	}
}

func between(n, a, b int) bool { return min(a, b) <= n && n <= max(a, b) }

// pgPollInterval is the shortest polling interval for pg_num and for the states of PGs.
const pgPollInterval = time.Second

// stallTimeout is how long splitting or copying may make no progress. Recovery of other pools counts as progress.
const stallTimeout = 10 * time.Minute

// Do sets the options that differ from the plan, and waits for the PGs.
func (s *set) Do(ctx context.Context) error {
	list, last := s.options()
	if err := s.apply(ctx, list); err != nil {
		return err
	}
	if err := s.waitWithMinSize(ctx); err != nil {
		return err
	}
	if err := s.awaitPGNum(ctx); err != nil {
		return err
	}
	if err := s.movePGs(ctx); err != nil || !s.awaitsCopies() {
		return err
	}
	if err := s.awaitCopies(ctx); err != nil || len(last) == 0 {
		return err
	}
	if err := s.apply(ctx, last); err != nil {
		return err
	}
	return s.awaitPeering(ctx, s.Name)
}

// awaitsCopies reports whether the change is complete only when all PGs have their copies.
func (s Set) awaitsCopies() bool { return s.To.MinSize > s.From.MinSize || s.To.Size > s.From.Size }

// awaitPeering waits until the pools serve requests again. A new min_size makes all PGs peer (PastIntervals::is_new_interval).
func (s *set) awaitPeering(ctx context.Context, pools ...string) error {
	if len(pools) == 0 {
		return nil
	}
	return s.awaitPools(ctx, pools, pgstate.State.Serving)
}

// waitWithMinSize sets the min_size that applies while the pool waits for new copies. This is needed because the monitors change min_size
// whenever the size changes. It uses the lower of the old and the new min_size, because with the higher value, PGs would block writes until
// the new copies exist.
func (s *set) waitWithMinSize(ctx context.Context) error {
	if s.To.Size == s.From.Size {
		return nil
	}
	least := min(s.From.MinSize, s.To.MinSize)
	w, err := readWithRetry(ctx, s.cluster, s.heartbeat)
	if err != nil || w.state(s.Name).MinSize == least {
		return err
	}
	return s.apply(ctx, [][2]string{{"min_size", strconv.Itoa(least)}})
}

func (s *set) apply(ctx context.Context, options [][2]string) error {
	for _, o := range options {
		if err := sendMonCommand(ctx, s.cluster, s.heartbeat, option(s.Name, o[0], o[1])); err != nil {
			return fmt.Errorf("set the option %s of pool %s: %w", o[0], s.Name, err)
		}
	}
	return nil
}

// pollUntil polls the done function, and keeps reporting that the step is still running.
func (s *set) pollUntil(ctx context.Context, done func(context.Context) (bool, error)) error {
	return wait.Until(ctx, pgPollInterval, func() (bool, error) {
		s.heartbeat()
		ok, err := done(ctx)
		if err != nil && ceph.Passing(err) && ctx.Err() == nil {
			return false, nil
		}
		return ok, err
	})
}

// awaitPGNum waits until the pool has its target pg_num. The manager adds PGs whenever little data is misplaced.
func (s *set) awaitPGNum(ctx context.Context) error {
	had, since := s.From.PGs, time.Now()
	return s.pollUntil(ctx, func(ctx context.Context) (bool, error) {
		w, err := read(ctx, s.cluster)
		if err != nil {
			since = time.Now() // progress is unknown
			return false, err
		}
		p := w.pool(s.Name)
		switch {
		case p == nil:
			return false, fault.New(fault.NotFound, "pool %s no longer exists", s.Name)
		case p.PGs == s.To.PGs:
			return true, nil
		case p.PGs != had || isRecovering(ctx, s.cluster):
			had, since = p.PGs, time.Now()
		case time.Since(since) > stallTimeout:
			return false, fault.New(fault.Precondition,
				"pool %s has %d PGs instead of %d, and the Ceph manager has added none for %v: `ceph health detail` shows why; fix the cause, then "+
					"resume the plan", s.Name, had, s.To.PGs, stallTimeout)
		}
		return false, nil
	})
}

// Verify checks that the pool matches the plan.
func (s *set) Verify(ctx context.Context) error {
	w, err := readWithRetry(ctx, s.cluster, s.heartbeat)
	if err != nil {
		return err
	}
	if now := w.state(s.Name); now != s.To {
		return fault.New(fault.Precondition, "pool %s has the settings %+v, but should have %+v", s.Name, now, s.To)
	}
	return nil
}
