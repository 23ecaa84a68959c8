package volumeops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestACloneWaitsOnlyWhileCephIsCopying(t *testing.T) {
	const running, pending, unknown, failed storage.CopyState = storage.CopyRunning, storage.CopyPending, "", "the lookup fails"
	repeat := func(s storage.CopyState, n int) []storage.CopyState { return slices.Repeat([]storage.CopyState{s}, n) }
	for name, test := range map[string]struct {
		states []storage.CopyState // after each call that times out; the next call succeeds
		want   string
	}{
		"a copy of hours":              {repeat(running, 100), "<nil>"},
		"a queued copy":                {[]storage.CopyState{pending, pending, running}, "<nil>"},
		"a failover of the manager":    {[]storage.CopyState{running, unknown, running}, "<nil>"},
		"a first lookup that fails":    {[]storage.CopyState{failed, running}, "<nil>"},
		"lookups that keep failing":    {repeat(failed, 5), "the call did not finish"},
		"no copy":                      {repeat(unknown, 1), "the call did not finish"},
		"a manager that stays away":    {append(repeat(running, 1), repeat(unknown, 5)...), "the call did not finish"},
		"a copy that is never started": {repeat(pending, 100), "Ceph has not started the copy"},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			c := volumeCopy{
				create: func(ctx context.Context) (csiclient.Volume, error) {
					if calls++; calls > len(test.states) {
						return csiclient.Volume{Name: "copy"}, nil
					}
					<-ctx.Done()
					return csiclient.Volume{}, fault.New(fault.Unavailable, "the call did not finish")
				},
				lookUp: func(context.Context) ([]volumeapi.Record, error) {
					if test.states[calls-1] == failed {
						return nil, fault.Unavailable
					}
					return []volumeapi.Record{{Work: &volumeapi.Work{What: "working", Copy: test.states[calls-1]}}}, nil
				},
			}
			var progress strings.Builder
			v, err := c.await(t.Context(), func(line string) { fmt.Fprintln(&progress, line) })
			isComplete := v.Name == "copy" && strings.Count(progress.String(), "so far") == len(test.states)
			if !strings.Contains(fmt.Sprint(err), test.want) || isComplete != (err == nil) {
				t.Errorf("%s: got %v, %v after %q", name, v, err, &progress)
			}
		})
	}
}
