package native

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

func TestAFreshAnswerReplacesTheOneThatWasKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // no time passes
		m, requests := newMemo[int](), 0
		query := func(context.Context) (int, error) { requests++; return requests, nil }
		var got [4]int
		for i, ctx := range []context.Context{t.Context(), t.Context(), ceph.Fresh(t.Context()), t.Context()} {
			got[i], _ = m.get(ctx, query)
		}
		if got != [4]int{1, 1, 2, 2} {
			t.Errorf("the answers are %v", got)
		}
	})
}
