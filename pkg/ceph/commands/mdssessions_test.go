package commands_test

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func TestOnlyAMountWithinADirectoryCounts(t *testing.T) {
	for root, want := range map[string]bool{
		"/volumes/a/1": true, "/volumes//a/1/": true, "volumes/a/1": true, "/volumes/a/1/photos": true, "/volumes/a/1/.snapper": true,
		"": false, "/": false, "/volumes/a": false, "/volumes/a/10": false, "/volumes/a/.snap/x/1": false, "/volumes/a/1/.snap": false,
	} {
		var s commands.MDSSession
		s.Metadata.Root = root
		if got := s.HasMounted("/volumes/a/1"); got != want {
			t.Errorf("%q: got %t", root, got)
		}
	}
}

func TestTheServersOfAllRanksAreUnknownWhileOneRankHasNone(t *testing.T) {
	var f commands.Filesystem
	f.MDSMap.In = []int{0, 1}
	for state, want := range map[string]int{"up:active": 2, "up:replay": 0, "up:standby-replay": 0} {
		f.MDSMap.Info = map[string]commands.MDS{"gid_1": {Name: "a", State: "up:active"}, "gid_2": {Name: "b", Rank: 1, State: state}}
		if got := f.ServersOfAllRanks(); len(got) != want {
			t.Errorf("with a server in the state %s: %q", state, got)
		}
	}
}
