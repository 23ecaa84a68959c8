package members

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

func TestClusterVersionWaitsForAllMachines(t *testing.T) {
	w := newWorld(t)
	w.member.Roster().Format = 1
	w.member.Roster().Machines = append(w.member.Roster().Machines, roster.Machine{Name: "m4", Address: "192.0.2.4", Stage: roster.Joining})
	report := func(name string, support Support) {
		r := w.Describe(t.Context(), false)
		r.Support = support
		w.member.Record(*w.member.Roster().Machine(name), r, nil)
	}
	require := func(want string, isSupported bool) {
		t.Helper()
		w.pass(t)
		if got, err := w.member.ClusterVersion(), w.member.CheckPeersSupported(); fmt.Sprint(got.Version, got.Behind) != want ||
			(err == nil) != isSupported {
			t.Fatalf("got %s, and %v; want %s", got, err, want)
		}
	}
	report("m2", Support{BackupFormat: 3, ShareFormat: 2, StandsIn: true})
	report("m3", Support{BackupFormat: 4, ShareFormat: 2, StandsIn: true})
	require("5 [{machine m2 4} {machine m3 5} {machine m4 0}]", false)
	report("m2", ownSupport())
	report("m4", ownSupport())
	require("5 [{machine m3 5}]", true)
	report("m3", ownSupport())
	require("6 []", true)
	report("m3", Support{BackupFormat: 4})
	require("6 []", true)
	behind := w.member.Roster().Clone()
	behind.Format, behind.Rescues = 1, 1
	if err := w.member.Adopt(behind); err != nil {
		t.Fatal(err)
	}
	if stored, err := ReadRoster(w.member.Dir); err != nil || stored.Format != int(clusterversion.Current) {
		t.Errorf("the stored roster is %+v, %v", stored, err)
	}
}

func TestAChangeOfTheRosterKeepsUnknownFields(t *testing.T) {
	w := newWorld(t)
	w.pass(t)
	w.stored.Revision++
	newer := w.member.Roster().Clone()
	newer.Revision = w.stored.Revision
	w.stored.Data = bytes.Replace(newer.Encode(), []byte(`"name": "m2"`), []byte(`"name": "m2", "rack": "r7"`), 1)
	err := w.member.ChangeMachine(t.Context(), "m2", "", func(_ *roster.Roster, m *roster.Machine) error {
		m.NoMonitor = true
		return nil
	})
	if text := string(w.stored.Data); err != nil ||
		!strings.Contains(text, `"rack": "r7"`) || !strings.Contains(text, `"no_monitor": true`) {
		t.Errorf("%v:\n%s", err, w.stored.Data)
	}
}
