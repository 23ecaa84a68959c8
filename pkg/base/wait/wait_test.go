package wait

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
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
		if got := RecountPause(c.count, c.took); got != c.want {
			t.Errorf("%s: the pause is %v, want %v", name, got, c.want)
		}
	}
}

func TestARepeatedErrorIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		results, reported := []error{fault.Busy, fault.Busy, fault.Denied, nil, fault.Denied, nil}, []error(nil)
		Repeat(ctx, time.Minute, func() (err error) {
			if err, results = results[0], results[1:]; len(results) == 0 {
				cancel()
			}
			return err
		}, func(err error) { reported = append(reported, err) })
		if want := []error{fault.Busy, fault.Denied, fault.Denied}; !slices.Equal(reported, want) {
			t.Errorf("reported %v, want %v", reported, want)
		}
	})
}
