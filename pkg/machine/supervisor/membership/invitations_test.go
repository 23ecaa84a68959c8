package membership

import (
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

func TestInvitationShowsThatItWasUsedAlsoIfItsMachineWasReplaced(t *testing.T) {
	r := &roster.Roster{Machines: []roster.Machine{{Name: "m2", Key: "second", Stage: roster.Joining}}}
	got := DescribeInvitations(r, []roster.Invitation{{Hash: "a"}, {Hash: "b", Key: "first"}, {Hash: "c", Key: "second"}})
	want := []statusapi.OpenInvitation{{ID: "a"}, {ID: "b", Used: true}, {ID: "c", Used: true, UsedBy: "m2"}}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
