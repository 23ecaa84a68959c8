package csiuser

import (
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestGenerationsIgnoreOtherUsersAndIncompleteNewerOnes(t *testing.T) {
	entities := []string{
		config.Admin, config.Node, Name(config.Provisioner, 2), Name(config.Node, 2), Name(config.Node, 10), Name(config.Provisioner, 10),
		Name(config.Node, 11), config.Node + ".mine", config.Node + ".03", config.Node + ".-1", config.Node + ".0", config.Node + "s",
	}
	if current, prior := Generations(entities); current != 10 || !slices.Equal(prior, []int64{2, 0}) {
		t.Errorf("the current generation is %d, and the prior ones are %v", current, prior)
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{config.Node, config.Provisioner + ".7", config.Node + ".99999999999999999999", "7", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, entity string) {
		if role, generation, ok := Parse(entity); Name(role, generation) != entity || ok != slices.Contains(Roles(), role) {
			t.Errorf("%q is read as %q, %d, %v", entity, role, generation, ok)
		}
	})
}
