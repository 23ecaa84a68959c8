//go:build linux || darwin

package osfile

import (
	"math"
	"testing"
)

func TestWhatIsFree(t *testing.T) {
	for _, c := range []struct {
		blocks, free uint64
		size, want   int64
		known        bool
	}{
		{100, 10, 4096, 40960, true}, {0, 0, 4096, 0, false}, {100, 0, 0, 0, false},
		{math.MaxUint64, math.MaxUint64, 4096, math.MaxInt64 / 4096 * 4096, true},
	} {
		if got, known := available(c.blocks, c.free, c.size); got != c.want || known != c.known {
			t.Errorf("%+v: %d, %v", c, got, known)
		}
	}
}
