package placement

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestRawCapacityAndFullRatio(t *testing.T) {
	for _, c := range []struct {
		gib          []storage.Bytes
		copies       int
		wantCapacity storage.Bytes
		wantRatio    float64
	}{
		{[]storage.Bytes{2}, 1, 2, 0.6},
		{[]storage.Bytes{4, 4, 4}, 3, 4, 0.75},
		{[]storage.Bytes{20, 20, 20}, 3, 20, 0.9},
		{[]storage.Bytes{10000, 4}, 2, 4, 0.75},
		{[]storage.Bytes{1000, 1000, 10, 6}, 3, 16, 0.87},
		{[]storage.Bytes{1000, 1000, 1000, 6}, 3, 1002, 0.95},
		{[]storage.Bytes{1000}, 2, 0, 0.6},
	} {
		for i := range c.gib {
			c.gib[i] *= storage.GiB
		}
		capacity := RawCapacity(c.gib, c.copies)
		if ratio := FullRatioFor(capacity); capacity != c.wantCapacity*storage.GiB || ratio != c.wantRatio {
			t.Errorf("%v with %d copies: %s, %v", c.gib, c.copies, capacity, ratio)
		}
	}
}
