package standalone

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/reconcile"
	"github.com/holdfast-storage/holdfast/tests/bubble"
)

// scriptedManager returns its errors in turn and repeats the last one. A nil error agrees to a stop. Like a real connection, it fails once
// the context is done.
type scriptedManager struct{ errs []error }

func (m *scriptedManager) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	return m.Mgr(ctx, cmd, input)
}

func (m *scriptedManager) Mgr(ctx context.Context, _ map[string]any, _ []byte) ([]byte, error) {
	if !sleep(ctx, time.Second) {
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
		bubble.Test(t, func(t *testing.T) {
			err := awaitConsent(t.Context(), &scriptedManager{c.errs}, time.Minute, []string{"0"}, nil)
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

func TestOSDsThatCannotStopTogetherRestartOneByOne(t *testing.T) {
	batch := []fleet.Daemon{{Kind: fleet.OSD, Name: "osd.0"}, {Kind: fleet.OSD, Name: "osd.1"}}
	for want, errs := range map[int][]error{2: {nil}, 1: {fault.Busy, nil}, 0: {fault.Busy}} {
		bubble.Test(t, func(t *testing.T) {
			got, err := restartableWithoutPause(t.Context(), &scriptedManager{errs}, batch)
			if (err != nil) != (want == 0) || err == nil && len(got) != want {
				t.Errorf("after %v: got %v, %v", errs, got, err)
			}
		})
	}
}

// managerMap is a cluster whose monitors respond with this text.
type managerMap struct {
	cephadmin.Conn

	text string
}

func (m managerMap) Mon(context.Context, map[string]any, []byte) ([]byte, error) {
	return []byte(m.text), nil
}

func TestAnUpgradeStopsWithoutTheModuleForVolumes(t *testing.T) {
	for module, want := range map[string]string{
		`"name": "volumes", "can_run": true`:                                 "",
		`"name": "volumes", "can_run": false, "error_string": "ImportError"`: "ImportError",
		`"name": "status", "can_run": true`:                                  "not installed",
	} {
		err := checkVolumesModule(t.Context(), managerMap{text: `{"available_modules": [{` + module + `}]}`})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", module, err)
		}
	}
}

func TestAnUpgradeIsNotFinishedWhileADaemonIsMissing(t *testing.T) {
	mon, mds := fleet.Daemon{Kind: fleet.Mon, Name: "mon.a", Ready: true}, fleet.Daemon{Kind: fleet.MDS, Name: "mds.a", Ready: true}
	dead := fleet.Daemon{Kind: fleet.MDS, Name: "mds.b", Host: "m2"}
	state := fleet.State{Quorum: 2, Manager: true, Serving: true, Safe: true}
	for want, all := range map[string][]fleet.Daemon{
		"":                     {mon, mon, mds},
		"not in the quorum":    {mon, mon, mon, mds},
		"mds.b is not working": {mon, mon, mds, dead},
	} {
		if got := whyNotFinish(all, state); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestADaemonThatDoesNotWorkRestartsFirstOfItsKind(t *testing.T) {
	all := []fleet.Daemon{
		{Kind: fleet.MDS, Name: "mds.a", Host: "m1", Ready: true}, {Kind: fleet.MDS, Name: "mds.b", Host: "m2"},
		{Kind: fleet.Mon, Name: "mon.a", Host: "m1", Ready: true},
	}
	got := strings.Join(describeDaemons(inRestartOrder(all, func(fleet.Daemon) bool { return true })), ", ")
	if got != "mon.a on m1, mds.b on m2, mds.a on m1" {
		t.Errorf("got %s", got)
	}
}

func TestADryRunReportsAWaitOnlyForADaemonThatTheUpgradeDoesNotRestart(t *testing.T) {
	active := fleet.Daemon{Kind: fleet.MDS, Name: "mds.a", Image: outdatedImage, Ready: true}
	dead := func(name, image string) fleet.Daemon { return fleet.Daemon{Kind: fleet.MDS, Name: name, Image: image} }
	state := fleet.State{Quorum: 1, Manager: true, Serving: true, Safe: true}
	for want, all := range map[string][]fleet.Daemon{
		"":      {active, dead("mds.b", outdatedImage)},
		"mds.b": {active, dead("mds.b", "new")},
		"mds.c": {active, dead("mds.c", outdatedImage), dead("mds.d", outdatedImage)},
	} {
		got := upgradeObstacle(all, state)
		pending := inRestartOrder(all, func(d fleet.Daemon) bool { return d.Image == outdatedImage })
		_, waits := reconcile.NextRestart(pending, all, "new", state)
		if (got == "") != (want == "") || (waits == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("the dry run reports %q and the upgrade %q, want %q", got, waits, want)
		}
	}
}
