package imageio

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
)

func TestExtentsAreJoined(t *testing.T) {
	type list = []volumeapi.ImageExtent
	for what, c := range map[string]struct{ given, want list }{
		"none":           {list{}, list{}},
		"neighbours":     {list{{Offset: 0, Length: 1}, {Offset: 1, Length: 2}}, list{{Offset: 0, Length: 3}}},
		"out of order":   {list{{Offset: 8, Length: 1}, {Offset: 2, Length: 1}}, list{{Offset: 2, Length: 1}, {Offset: 8, Length: 1}}},
		"one in another": {list{{Offset: 0, Length: 9}, {Offset: 2, Length: 1}}, list{{Offset: 0, Length: 9}}},
		"more than limit": {list{{Offset: 0, Length: 1}, {Offset: 2, Length: 1}, {Offset: 4, Length: 1}, {Offset: 6, Length: 1}},
			list{{Offset: 0, Length: 1}, {Offset: 2, Length: 1}, {Offset: 4, Length: 3}}},
	} {
		if diff := cmp.Diff(c.want, mergeExtents(c.given, 3)); diff != "" {
			t.Errorf("%s: %s", what, diff)
		}
	}
}
