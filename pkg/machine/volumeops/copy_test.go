package volumeops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

func TestCloneWaitsOnlyWhileCopying(t *testing.T) {
	const running, pending, unknown storage.CopyState = storage.CopyRunning, storage.CopyPending, ""
	const failed, gone storage.CopyState = "the lookup fails", "the volume is gone"
	repeat := func(s storage.CopyState, n int) []storage.CopyState { return slices.Repeat([]storage.CopyState{s}, n) }
	for name, test := range map[string]struct {
		states []storage.CopyState // one for each minute; the copy is complete afterwards
		want   string
	}{
		"a copy of hours":              {repeat(running, 200), "<nil>"},
		"a queued copy":                {append(repeat(pending, 100), running), "<nil>"},
		"a restart of the controller":  {[]storage.CopyState{running, failed, unknown, running}, "<nil>"},
		"a first lookup that fails":    {[]storage.CopyState{failed, running}, "<nil>"},
		"lookups that keep failing":    {repeat(failed, 10), "the call did not finish"},
		"no copy":                      {repeat(unknown, 1), "the call did not finish"},
		"a controller that stays away": {append(repeat(running, 1), repeat(unknown, 10)...), "the call did not finish"},
		"a deletion":                   {[]storage.CopyState{running, gone}, "deleted during its copy"},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			minute := func() int { return int(time.Since(start) / time.Minute) }
			c := volumeCopy{
				create: func(ctx context.Context) (csiclient.Volume, error) {
					wait.For(ctx, 20*time.Second)
					if minute() >= len(test.states) {
						return csiclient.Volume{Name: "copy"}, nil
					}
					return csiclient.Volume{}, fault.New(fault.Unavailable, "the call did not finish")
				},
				lookUp: func(context.Context) ([]volumeapi.Record, error) {
					switch state := append(test.states, unknown)[min(minute(), len(test.states))]; state {
					case failed:
						return nil, fault.Unavailable
					case gone:
						return nil, nil
					default:
						return []volumeapi.Record{{Work: &volumeapi.Work{What: "working", Copy: state}}}, nil
					}
				},
			}
			var progress strings.Builder
			v, err := c.await(t.Context(), func(line string) { fmt.Fprintln(&progress, line) })
			isComplete := v.Name == "copy" && strings.Count(progress.String(), "so far") >= len(test.states)
			if !strings.Contains(fmt.Sprint(err), test.want) || isComplete != (err == nil) {
				t.Errorf("%s: got %v, %v after %.200q", name, v, err, &progress)
			}
		})
	}
}
