package standalone

import (
	"testing"
	"time"
)

func TestOnlyALargeCountDelaysTheNextOne(t *testing.T) {
	for name, c := range map[string]struct {
		count      int
		took, want time.Duration
	}{
		"many items":                     {1 << 18, 5 * time.Second, 100 * time.Second},
		"few items on a stalled cluster": {20, 25 * time.Second, time.Second},
		"a timeout":                      {-1, 30 * time.Second, 30 * time.Second},
		"an immediate failure":           {-1, time.Millisecond, 20 * time.Millisecond},
	} {
		if got := recountPause(c.count, c.took); got != c.want {
			t.Errorf("%s: the pause is %v, want %v", name, got, c.want)
		}
	}
}
