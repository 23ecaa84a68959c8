package csiuser

import (
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
)

func TestGenerationsIgnoreOtherUsersAndIncompleteNewerOnes(t *testing.T) {
	entities := []string{
		daemon.Admin, daemon.Node, Name(daemon.Provisioner, 2), Name(daemon.Node, 2), Name(daemon.Node, 10), Name(daemon.Provisioner, 10),
		Name(daemon.Node, 11), daemon.Node + ".mine", daemon.Node + ".03", daemon.Node + ".-1", daemon.Node + ".0", daemon.Node + "s",
	}
	if current, prior := Generations(entities); current != 10 || !slices.Equal(prior, []int64{2, 0}) {
		t.Errorf("the current generation is %d, and the prior ones are %v", current, prior)
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{daemon.Node, daemon.Provisioner + ".7", daemon.Node + ".99999999999999999999", "7", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, entity string) {
		if role, generation, ok := Parse(entity); Name(role, generation) != entity || ok != slices.Contains(Roles(), role) {
			t.Errorf("%q is read as %q, %d, %v", entity, role, generation, ok)
		}
	})
}
