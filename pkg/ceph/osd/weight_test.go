package osd

import (
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestReplacementGetsTheWeightOfItsSize(t *testing.T) {
	const tib = storage.TiB
	for name, test := range map[string]struct {
		weight            float64
		oldSize, size, db storage.Bytes
		want              float64
	}{
		"smaller":                               {4, 4 * tib, 2 * tib, 0, 2},
		"smaller than a dead disk":              {4, 0, 2 * tib, 0, 2},
		"larger":                                {2, 2 * tib, 4 * tib, 0, 4},
		"larger than a dead disk":               {2, 0, 4 * tib, 0, 4},
		"a few sectors smaller":                 {4, 0, 4*tib - storage.GiB, 0, 0},
		"as large, with a DB":                   {4.25, 0, 4 * tib, tib / 4, 0},
		"as large, with a lowered weight":       {3, 4 * tib, 4 * tib, 0, 0},
		"smaller, but above the lowered weight": {1, 4 * tib, 2 * tib, 0, 0},
		"smaller than the lowered weight":       {3, 4 * tib, 2 * tib, 0, 2},
		"without a weight":                      {0, 4 * tib, 2 * tib, 0, 0},
	} {
		if got := replacementWeight(test.weight, test.oldSize, test.size, test.db); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestWeightOfAReplacementIsSetBeforeItStarts(t *testing.T) {
	steps, err := (&Node{}).Prepare(Request{UUID: madeUUID, Disk: "d", Replace: new(7), Weight: 2})
	at := func(kind string) int { return slices.IndexFunc(steps, func(s Step) bool { return s.Kind == kind }) }
	if err != nil || at(kindWeight) < at("osd-register") || at(kindWeight) > at("osd-activate") {
		t.Errorf("%+v, %v", steps, err)
	}
}
