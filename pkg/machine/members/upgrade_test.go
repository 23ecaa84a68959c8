package members

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// scriptedManager returns its errors in turn and repeats the last one. A nil error agrees to a stop. Like a real connection, it fails once
// the context is done.
type scriptedManager struct {
	ceph.Cluster
	errs []error
}

func (m *scriptedManager) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	return m.Mgr(ctx, cmd, input)
}

func (m *scriptedManager) Mgr(ctx context.Context, _ map[string]any, _ []byte) ([]byte, error) {
	if !wait.For(ctx, time.Second) {
		return nil, ctx.Err()
	}
	err := m.errs[0]
	m.errs = m.errs[min(1, len(m.errs)-1):]
	return []byte(`{"ok_to_stop": true}`), err
}

func TestAnUpgradeOffersAPauseOnlyAfterARefusal(t *testing.T) {
	refusal, silence := fault.New(fault.Busy, "2 PGs would be offline"), fault.New(fault.Unavailable, "no statistics yet")
	for name, c := range map[string]struct {
		errs        []error
		want        error
		offersPause bool
	}{
		"a new manager":     {errs: []error{silence, refusal, nil}},
		"a refusal":         {errs: []error{silence, refusal}, want: refusal, offersPause: true},
		"no answer anymore": {errs: []error{refusal, silence}, want: silence},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, err := awaitConsent(t.Context(), rolloutOfOneOSD(c.errs...), time.Minute)
			if c.want == nil && err == nil {
				return
			}
			if c.want == nil || !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), c.want.Error()) ||
				strings.Contains(err.Error(), "--allow-pause") != c.offersPause {
				t.Errorf("%s: got %v", name, err)
			}
		})
	}
}

func TestAnUpgradeWithAPauseKeepsWaitingForASlowManager(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rolloutOfOneOSD(fault.New(fault.Unavailable, "the manager does not respond"))
		r.AllowPause = true
		if step, err := awaitConsent(t.Context(), r, time.Minute); err != nil || step.Kind != rollout.Wait {
			t.Errorf("got %+v, %v", step, err)
		}
	})
}

func rolloutOfOneOSD(responses ...error) rollout.Rollout {
	osds := []decide.Daemon{{Kind: decide.OSD, Name: "osd.0", ID: "0", Ready: true}}
	healthy := decide.State{Quorum: 1, Manager: true, Serving: true, Safe: true}
	return rollout.Rollout{Ceph: &scriptedManager{errs: responses}, All: osds, Pending: osds, State: healthy}
}
