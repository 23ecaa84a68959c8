package rollout

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// fakeCeph models the parts of a cluster that a rollout reads and changes.
type fakeCeph struct {
	ceph.Cluster

	required   string   // the name of the required release
	versions   []string // of the OSDs; the monitors run the first
	noVolumes  bool     // the manager cannot run its module
	canSpare   func(ids []string) error
	ranks, in  int // max_mds, and the ranks that have not stopped yet
	replay     bool
	store      map[string]string
	changes    []string
	failChange string // the first change with this prefix fails
	status     commands.Status
}

func newFakeCeph() *fakeCeph {
	return &fakeCeph{
		required: "reef", versions: []string{"18.2.7"}, ranks: 1, in: 1, store: map[string]string{},
		canSpare: func([]string) error { return nil }, status: withPGs("active+clean", "a", "b", "c"),
	}
}

func withPGs(state string, quorum ...string) (s commands.Status) {
	_ = json.Unmarshal(fmt.Appendf(nil, `{"pgmap": {"num_pgs": 1, "pgs_by_state": [{"state_name": %q, "count": 1}]}}`, state), &s)
	s.Quorum, s.MgrMap.Available = quorum, true
	return s
}

func (*fakeCeph) Pools(context.Context) ([]ceph.PoolInfo, error) { return nil, nil }

func (f *fakeCeph) Mgr(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	ids, _ := cmd["ids"].([]string)
	return []byte(`{"ok_to_stop": true}`), f.canSpare(ids)
}

func (f *fakeCeph) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	switch key := fmt.Sprint(cmd["key"]); cmd["prefix"] {
	case "mon ok-to-stop":
		return f.Mgr(ctx, cmd, input)
	case "status":
		return json.Marshal(f.status)
	case "osd dump":
		return fmt.Appendf(nil, `{"require_osd_release": %q}`, f.required), nil
	case "mon dump", "config-key dump":
		return []byte("{}"), nil
	case "mgr dump":
		return fmt.Appendf(nil, `{"available_modules": [{"name": "volumes", "can_run": %t, "error_string": "ImportError"}]}`, !f.noVolumes), nil
	case "versions":
		return f.describeVersions()
	case "fs ls":
		return []byte(`[{"name": "fs", "metadata_pool": "meta"}]`), nil
	case "fs dump":
		return f.describeFilesystem(), nil
	case "config-key get":
		if f.store[key] == "" {
			return nil, fault.NotFound
		}
		return []byte(f.store[key]), nil
	}
	return nil, f.change(cmd)
}

func (f *fakeCeph) describeVersions() ([]byte, error) {
	count := func(versions []string) map[string]int {
		all := map[string]int{}
		for _, v := range versions {
			all["ceph version "+v+" (abc) name (stable)"]++
		}
		return all
	}
	return json.Marshal(map[string]any{"mon": count(f.versions[:1]), "osd": count(f.versions), "overall": count(f.versions)})
}

// describeFilesystem has two servers. Their ranks follow max_mds one call later.
func (f *fakeCeph) describeFilesystem() []byte {
	flags := map[bool]int{true: 1 << 5}[f.replay]
	servers := `"in": [0], "stopped": [1], "info": {"a": {"name": "a", "state": "up:active"}}}}], "standbys": [{"name": "b"}]}`
	if f.in == 2 {
		servers = `"in": [0, 1], "info": {"a": {"name": "a", "state": "up:active"}, "b": {"name": "b", "state": "up:active"}}}}]}`
	}
	f.in = f.ranks
	return fmt.Appendf(nil, `{"filesystems": [{"mdsmap": {"fs_name": "fs", "max_mds": %d, "flags": %d, %s`, f.ranks, flags, servers)
}

func (f *fakeCeph) change(cmd map[string]any) error {
	text := func(name string) string { return fmt.Sprint(cmd[name]) }
	line := text("prefix")
	if line == "fs set" {
		line = text("var") + "=" + text("val")
	}
	if f.failChange != "" && strings.HasPrefix(line, f.failChange) {
		f.failChange = ""
		return fault.Unavailable
	}
	switch {
	case line == "config-key set":
		f.store[text("key")] = text("val")
		return nil
	case line == "config-key rm":
		delete(f.store, text("key"))
		return nil
	case line == "osd require-osd-release":
		f.required, line = text("release"), "require "+text("release")
	case text("var") == "max_mds":
		f.ranks, _ = strconv.Atoi(text("val"))
	case text("var") == "allow_standby_replay":
		f.replay = text("val") == "true"
	}
	f.changes = append(f.changes, line)
	return nil
}

var reef = config.Version{Major: 18, Minor: 2, Patch: 7}

// rolloutOn returns a healthy cluster's rollout to Ceph 18. A daemon is given as NAME or NAME@HOST, and has the old image.
func rolloutOn(f *fakeCeph, names ...string) *Rollout {
	r := &Rollout{Ceph: f, Image: "new", Target: reef, State: decide.State{Quorum: 3, Manager: true, Serving: true, Safe: true}}
	for _, name := range names {
		name, host, _ := strings.Cut(name, "@")
		kind, id, _ := strings.Cut(name, ".")
		r.All = append(r.All, decide.Daemon{Kind: decide.Kind(kind), Name: name, ID: id, Host: host, Image: "old", Ready: true})
	}
	r.Pending = slices.Clone(r.All)
	return r
}

// roll executes steps until the rollout is done or has waited three times, and returns the changes and restarts in their order.
func roll(t *testing.T, f *fakeCeph, r *Rollout) string {
	t.Helper()
	for steps, waits := 0, 0; steps < 50; steps++ {
		r.Required = config.ReleaseNumber(f.required)
		step, err := r.Next(t.Context())
		if err != nil {
			return strings.Join(append(f.changes, "error: "+err.Error()), ", ")
		}
		waits++
		if step.Kind != Wait {
			waits = 0
		}
		switch {
		case step.Kind == Done:
			return strings.Join(f.changes, ", ")
		case waits == 3:
			return strings.Join(append(f.changes, "wait: "+step.Reason), ", ")
		case step.Kind == Restart:
			f.changes = append(f.changes, restart(r, step))
		}
		_, _ = r.Execute(t.Context(), step) // a failed step is chosen again
	}
	t.Fatalf("the rollout does not end: %q", f.changes)
	return ""
}

func restart(r *Rollout, step Step) string {
	var names []string
	for _, d := range step.Daemons {
		r.All[slices.Index(r.All, d)].Image = r.Image
		r.Pending, names = slices.DeleteFunc(r.Pending, func(p decide.Daemon) bool { return p == d }), append(names, d.Name)
	}
	if step.Need.Reason != "" {
		names = append(names, "(pause)")
	}
	return strings.Join(names, " ")
}
