package rollout

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func refuseMoreThan(n int) func([]string) error {
	return func(ids []string) error {
		if len(ids) > n {
			return fault.New(fault.Busy, "needed")
		}
		return nil
	}
}

func TestTheStepsOfARollout(t *testing.T) {
	const osds, servers = "osd.0@a osd.1@b osd.2@a", "mds.a mds.b"
	for name, c := range map[string]struct {
		daemons string
		prepare func(*fakeCeph, *Rollout)
		want    string
	}{
		"daemons restart by kind, and OSDs by host": {
			"mds.a " + osds + " mon.a mon.b", func(*fakeCeph, *Rollout) {}, "mon.a, mon.b, osd.0 osd.2, osd.1, mds.a",
		},
		"nothing restarts while data is degraded": {
			osds, func(_ *fakeCeph, r *Rollout) { r.State.Safe = false }, "wait: some data is degraded (copies are missing)",
		},
		"OSDs that cannot stop together restart one by one": {
			osds, func(f *fakeCeph, _ *Rollout) { f.canSpare = refuseMoreThan(1) }, "osd.0, osd.2, osd.1",
		},
		"a monitor that is needed stays": {
			"mon.a", func(f *fakeCeph, _ *Rollout) { f.canSpare = refuseMoreThan(0) }, "wait: stopping mon.a would break the quorum: needed",
		},
		"a pause is reported": {
			"mon.a osd.0@a osd.2@a", func(f *fakeCeph, r *Rollout) { f.canSpare, r.AllowPause = refuseMoreThan(0), true },
			"mon.a (pause), osd.0 (pause), osd.2 (pause)",
		},
		"a pause is not allowed because of a failure since the last observation": {
			"mon.a mon.b mon.c", func(f *fakeCeph, r *Rollout) {
				f.canSpare, f.status, r.AllowPause = refuseMoreThan(0), withPGs("active+clean", "a", "b"), true
			}, "wait: a monitor is not in the quorum",
		},
		"only the pause for an OSD waits for moving data": {
			"mon.a osd.0@a", func(f *fakeCeph, r *Rollout) {
				f.canSpare, f.status, r.AllowPause, r.AwaitsMoves = refuseMoreThan(0), withPGs("active+backfill_toofull", "a"), true, true
			}, "mon.a (pause), wait: data is moving, and stopping osd.0 would make data unavailable: needed",
		},
		"a stopped file system stays stopped": {servers, func(f *fakeCeph, _ *Rollout) { f.ranks = 0 }, "mds.a, mds.b"},
		"an allowed pause does not replace Ceph's response": {
			"osd.0@a", func(f *fakeCeph, r *Rollout) {
				f.canSpare, r.AllowPause = func([]string) error { return fault.New(fault.Unavailable, "no statistics") }, true
			}, "wait: Ceph cannot confirm that osd.0 can safely be stopped: no statistics",
		},
		"a daemon that does not work restarts first of its kind": {
			servers, func(_ *fakeCeph, r *Rollout) { r.All[1].Ready, r.Pending[1].Ready = false, false }, "mds.b, wait: mds.b is not working",
		},
		"one rank is left while the servers change their version": {
			"mon.a " + servers, func(f *fakeCeph, _ *Rollout) { f.ranks, f.in, f.replay = 2, 2, true },
			"mon.a, max_mds=1, allow_standby_replay=false, mds.a, mds.b, max_mds=2, allow_standby_replay=true",
		},
		"an interrupted reduction restores the first settings": {
			servers, func(f *fakeCeph, _ *Rollout) {
				f.ranks, f.in, f.replay, f.failChange = 2, 2, true, "allow_standby_replay"
			},
			"max_mds=1, allow_standby_replay=false, mds.a, mds.b, max_mds=2, allow_standby_replay=true",
		},
		"the ranks stay for a restart with the same version": {
			servers, func(f *fakeCeph, r *Rollout) { f.ranks, f.in, r.Image = 2, 2, "old" }, "mds.a, mds.b",
		},
		"the upgrade is finalized last": {
			"mon.a osd.0@a", func(f *fakeCeph, _ *Rollout) { f.required = "pacific" }, "mon.a, osd.0, require reef",
		},
		"OSDs are admitted after an unfinished upgrade, even while they are down": {
			"osd.0@a", func(f *fakeCeph, r *Rollout) { f.required, r.Target.Major, r.State.Down = "pacific", 20, 1 },
			"require reef, wait: an OSD is down",
		},
		"an unhealthy cluster is not finalized": {
			"", func(f *fakeCeph, r *Rollout) { f.required, r.State.Down = "pacific", 1 }, "wait: an OSD is down",
		},
		"an old OSD elsewhere prevents the finalization": {
			"", func(f *fakeCeph, _ *Rollout) { f.required, f.versions = "pacific", []string{"18.2.7", "16.2.15"} },
			"wait: the daemons run Ceph 16.2.15 (1), 18.2.7 (1), and not all of them 18.2.7: see `ceph versions`",
		},
		"a broken module for volumes stops the upgrade before the OSDs": {
			"mgr.a osd.0@a", func(f *fakeCeph, _ *Rollout) { f.noVolumes = true }, "mgr.a, error: " + ErrNoVolumesModule.Error() + ": ImportError",
		},
		"a broken module for volumes prevents the finalization": {
			"", func(f *fakeCeph, _ *Rollout) { f.required, f.noVolumes = "pacific", true }, "error: " + ErrNoVolumesModule.Error() +
				": ImportError",
		},
	} {
		f := newFakeCeph()
		r := rolloutOn(f, strings.Fields(c.daemons)...)
		c.prepare(f, r)
		if got := roll(t, f, r); got != c.want || len(f.store) > 0 {
			t.Errorf("%s:\n got %s\nwant %s\nstored: %v", name, got, c.want, f.store)
		}
	}
}

func TestAnObstacleIsOnlyADaemonThatTheRolloutDoesNotRepair(t *testing.T) {
	for _, c := range []struct {
		daemons       string
		failed, fixed int // how many of the last daemons do not work, and how many of the last ones are not pending
		want          string
	}{{"mds.a mds.b", 1, 0, ""}, {"mds.a mds.b", 1, 1, "mds.b"}, {"mds.a mds.c mds.d", 2, 0, "mds.c"}} {
		r := rolloutOn(newFakeCeph(), strings.Fields(c.daemons)...)
		for i := range c.failed {
			r.All[len(r.All)-1-i].Ready = false
		}
		r.Pending = r.All[:len(r.All)-c.fixed]
		obstacle, waits := r.Obstacle()
		if next, _ := r.Peek(); obstacle.Failed.Name != c.want || waits != (c.want != "") || waits != (next.Kind == Wait) {
			t.Errorf("%+v: the obstacle is %+v, and the next step %+v", c, obstacle, next)
		}
	}
}
