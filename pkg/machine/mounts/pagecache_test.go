package mounts

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
)

func TestACachedVolumeIsNotedWhileAnotherMachineHasIt(t *testing.T) {
	m := Machine{Name: "m1"}
	cached := []csiclient.Volume{{Name: "own", Nodes: []string{"hf1:m1"}}, {Name: "shared", Nodes: []string{"hf1:m1", "hf1:m2"}}}
	got := m.notesOf(cached, nil)
	if len(got) != 1 || !strings.Contains(got[0].Message, `"shared"`) || !strings.HasSuffix(got[0].Message, "changed on m2") {
		t.Errorf("got %v", got)
	}
	if got := m.notesOf(cached[:1], errors.New("timeout")); len(got) != 1 || !strings.Contains(got[0].Message, "unknown") {
		t.Errorf("with an incomplete list: got %v", got)
	}
}
