//go:build linux

package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/rpc/volumeapi"
	"github.com/holdfast-storage/holdfast/tests/bubble"
)

func TestACloneWaitsOnlyWhileCephIsCopying(t *testing.T) {
	late := fault.New(fault.Unavailable, "the call did not finish")
	for work, want := range map[string]error{volumeapi.BeingCopied + "in-progress": nil, "being created": late} {
		bubble.Test(t, func(t *testing.T) {
			calls := 0
			c := volumeCopy{
				create: func(ctx context.Context) (csiclient.Volume, error) {
					if calls++; calls > 3 {
						return csiclient.Volume{Name: "copy"}, nil
					}
					<-ctx.Done()
					return csiclient.Volume{}, late
				},
				lookUp: func(context.Context) ([]volumeapi.Record, error) {
					return []volumeapi.Record{{Work: &volumeapi.Work{What: work}}}, nil
				},
			}
			var progress strings.Builder
			v, err := c.await(t.Context(), &progress)
			if !errors.Is(err, want) || want == nil && (v.Name != "copy" || strings.Count(progress.String(), work) != 3) {
				t.Errorf("%s: got %v, %v after %q", work, v, err, &progress)
			}
		})
	}
}
