package rollout

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// fakeRuntime returns its rollout, and records the restarts of monitors.
type fakeRuntime struct {
	rollout   *Rollout
	busy      error
	restarted []string
}

func (r *fakeRuntime) Rollout(context.Context) (Rollout, error) { return *r.rollout, r.busy }

func (r *fakeRuntime) RestartMonitor(_ context.Context, monitor decide.Daemon) error {
	r.restarted = append(r.restarted, monitor.Name)
	return nil
}

func newTestUpkeep() *Upkeep {
	return &Upkeep{Log: slog.New(slog.DiscardHandler), Omitted: map[Duty]string{RecreateFilesystem: "the fake has no pools"}}
}

func TestTheUpkeepCompletesAnInterruptedUpgrade(t *testing.T) {
	f := newFakeCeph()
	f.required, f.store["holdfast/ranks-before-upgrade"] = "pacific", `{"fs": {"active": 2}}`
	runtime, u := &fakeRuntime{rollout: rolloutOn(f, "mds.a")}, newTestUpkeep()
	expect := func(when, want string) {
		t.Helper()
		for range 4 {
			if err := u.Run(t.Context(), Round{Ceph: f, Runtime: runtime, Target: reef}); err != nil {
				t.Fatal(err)
			}
		}
		if got := strings.Join(f.changes, ", "); got != want || u.HasFinished(reef) != (want != "") {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}
	expect("while a daemon is pending", "")
	runtime.rollout.Pending, runtime.busy = nil, fault.Busy
	expect("during a maintenance", "")
	runtime.rollout.State.Safe, runtime.busy = false, nil
	expect("while data is degraded", "")
	if u.WhyUnfinished() == "" {
		t.Error("degraded data is not given as the reason")
	}
	runtime.rollout.Pending = runtime.rollout.All
	expect("during a later rollout", "")
	if u.WhyUnfinished() != "" {
		t.Errorf("during a later rollout, the reason is still %q", u.WhyUnfinished())
	}
	runtime.rollout.Pending = nil
	runtime.rollout.State.Safe = true
	expect("in a healthy cluster", "max_mds=2, require reef")
}

type stuckCeph struct {
	*fakeCeph
	opAges
}

func TestAStuckMonitorRestartsOnlyIfTheClusterCanSpareIt(t *testing.T) {
	for name, prepare := range map[string]func(*fakeCeph, *fakeRuntime){
		"":                    func(*fakeCeph, *fakeRuntime) {},
		"a maintenance":       func(_ *fakeCeph, r *fakeRuntime) { r.busy = fault.Busy },
		"a pending upgrade":   func(_ *fakeCeph, r *fakeRuntime) { r.rollout.Pending = r.rollout.All },
		"degraded data":       func(_ *fakeCeph, r *fakeRuntime) { r.rollout.State.Safe = false },
		"a cleared warning":   func(f *fakeCeph, _ *fakeRuntime) { f.status = commands.Status{} },
		"a monitor is needed": func(f *fakeCeph, r *fakeRuntime) { f.canSpare, r.rollout.AllowPause = refuseMoreThan(0), true },
	} {
		f, u := newFakeCeph(), newTestUpkeep()
		f.status = slowOps("290 sec, mon.b has slow ops", "a b c", false)
		runtime := &fakeRuntime{rollout: rolloutOn(f, "mon.a", "mon.b", "mon.c")}
		round := Round{Ceph: stuckCeph{f, allStuck}, Seen: admin.Snapshot{Status: f.status}, Runtime: runtime, Target: reef}
		runtime.rollout.Pending = nil
		prepare(f, runtime)
		for range 2 {
			if err := u.Run(t.Context(), round); err != nil {
				t.Fatal(err)
			}
		}
		if got := strings.Join(runtime.restarted, " "); got != map[string]string{"": "mon.b"}[name] {
			t.Errorf("%q: restarted %q", name, got)
		}
	}
}

func TestAnUpgradeByRebootsIsNotFinalizedWithoutConsent(t *testing.T) {
	f := newFakeCeph()
	f.required = "pacific"
	runtime, u := &fakeRuntime{rollout: rolloutOn(f)}, newTestUpkeep()
	runtime.rollout.NeedsConsent = true
	if err := u.Run(t.Context(), Round{Ceph: f, Runtime: runtime, Target: reef}); err != nil || len(f.changes) > 0 ||
		u.WhyUnfinished() != AwaitsConsent {
		t.Errorf("changed %q, and waits because %q: %v", f.changes, u.WhyUnfinished(), err)
	}
}

func TestDeadMetadataServersOfTwoRanksMayChangeTheirVersion(t *testing.T) {
	var fs commands.Filesystem
	fs.MDSMap.Max, fs.MDSMap.In = 1, []int{0, 1}
	for _, secondSilentSince := range []string{"", "noon"} {
		fs.MDSMap.Info = map[string]commands.MDS{"1": {Name: "a", LaggySince: "noon"}, "2": {Name: "b", LaggySince: secondSilentSince}}
		if _, mayChange := (ServerUpgrade{Outdated: true}).Next(&fs); mayChange != (secondSilentSince != "") {
			t.Errorf("%+v: %t", fs.MDSMap.Info, mayChange)
		}
	}
}
