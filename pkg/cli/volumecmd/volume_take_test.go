package volumecmd

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func TestTokenOfATakeDoesNotApplyToAnotherAttachment(t *testing.T) {
	seen := volumeapi.Node{ID: "hf1:m1", Since: time.Unix(100, 0)}
	later, other := volumeapi.Node{ID: seen.ID, Since: time.Unix(200, 0)}, volumeapi.Node{ID: "hf1:m2", Since: seen.Since}
	for _, holders := range [][]volumeapi.Node{nil, {later}, {other}, {seen, other}} {
		if unpublishToken("v", holders...) == unpublishToken("v", seen) {
			t.Errorf("the token also applies to %v", holders)
		}
	}
}

func TestTakingFromARunningMachineHasTheStrongestWarning(t *testing.T) {
	for want, m := range map[string]*statusapi.Machine{
		"it is unknown whether m1":     nil,
		"m1 does not respond":          {State: statusapi.MachineMaintenance},
		"WARNING: m1 is still running": {State: statusapi.MachineMaintenance, Ceph: "16.2.15"},
	} {
		if got := takeWarning("m1", m); !strings.HasPrefix(got, want) {
			t.Errorf("%+v: %q, want %q", m, got, want)
		}
	}
}

func TestOnlyAMemberListsTheOtherMachinesOfAVolume(t *testing.T) {
	list := []csiclient.Volume{{Name: "b", ID: "1", Nodes: []string{"hf1:m1", "hf1:m2", "hf1:m3"}}, {Name: "a", ID: "2"}}
	if slices.Contains(memberVolumeTable(list, "").Header, "OTHER MACHINES") {
		t.Error("a single machine has the column")
	}
	table := memberVolumeTable(list, "m2")
	if i := slices.Index(table.Header, "OTHER MACHINES"); i < 0 || table.Rows[0][i] != "-" || table.Rows[1][i] != "m1,m3" {
		t.Errorf("the table is %v", table)
	}
}
