package operator

import (
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

func TestALostVolumeReachesTheStatusAndSurvivesARestartOfTheOperator(t *testing.T) {
	c, show := runningBed(t)
	fake, list := cephtest.NewFake(), []byte(`[{"key": "a"}, {"key": "b"}]`)
	notes := fake.Connect().Notes(config.PoolRecords, config.NamespaceLost)
	c.observer.Dialer, c.observer.Changes = fake.Dialer(), make(chan event.TypedGenericEvent[*v1alpha1.CephCluster], 10)
	count := func() {
		c.jobs.Lifetime = t.Context()
		c.jobs.Forget(lostVolumesJob(name.Name))
		c.lostVolumeChecks(name, &v1alpha1.CephClusterStatus{})
		c.jobs.Wait()
		c.jobs.Lifetime = stopped()
	}
	expect := func(when string, want bool) {
		t.Helper()
		status, _ := show(working())
		isReported := slices.ContainsFunc(status.Checks, func(c v1alpha1.StatusCheck) bool {
			return c.Code == string(codes.VolumeLost) && strings.HasSuffix(c.Message, "found 2")
		})
		if isReported != want || want && status.Health != string(health.Err) {
			t.Errorf("%s: the status has %s with %+v", when, status.Health, status.Checks)
		}
	}
	expect("at first", false)
	noError(t, notes.Swap(t.Context(), "rbd/f", nil, list))
	count()
	expect("after a loss", true)
	c.lostVolumes.Clear()
	expect("after a restart", true)
	noError(t, notes.Swap(t.Context(), "rbd/f", list, nil))
	count()
	expect("after the repair", false)
	noError(t, notes.Swap(t.Context(), "rbd/f", nil, []byte("damaged")))
	count()
	if status, _ := show(working()); !strings.Contains(strings.Join(status.Warnings, "\n"), "unknown whether volumes have lost") {
		t.Errorf("with an unreadable list, the warnings are %q", status.Warnings)
	}
}
