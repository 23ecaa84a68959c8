package reconcile

import (
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/fleet"
)

func TestDaemonsRestartByKindAndOSDsByHost(t *testing.T) {
	all := []fleet.Daemon{
		{Kind: fleet.MDS, Name: "mds.a"}, {Kind: fleet.OSD, Name: "osd.0", Host: "a"}, {Kind: fleet.OSD, Name: "osd.1", Host: "b"},
		{Kind: fleet.OSD, Name: "osd.2", Host: "a"}, {Kind: fleet.Mon, Name: "mon.a"}, {Kind: fleet.Mon, Name: "mon.b"},
	}
	for i := range all {
		all[i].Ready = true
	}
	for _, want := range [][]string{{"mon.a"}, {"mon.b"}, {"osd.0", "osd.2"}, {"osd.1"}, {"mds.a"}} {
		pending := slices.DeleteFunc(slices.Clone(all), func(d fleet.Daemon) bool { return d.Image == "new" })
		state := fleet.State{Quorum: 2, Manager: true, Serving: true}
		if _, waits := NextRestart(pending, all, "new", state); waits == "" {
			t.Errorf("%s may restart while data is degraded", want)
		}
		state.Safe = true
		batch, waits := NextRestart(pending, all, "new", state)
		if waits != "" || !slices.EqualFunc(batch, want, func(d fleet.Daemon, name string) bool { return d.Name == name }) {
			t.Fatalf("got %v and %q, want %s", batch, waits, want)
		}
		for _, d := range batch {
			all[slices.Index(all, d)].Image = "new"
		}
	}
}
