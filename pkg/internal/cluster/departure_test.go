package cluster

import (
	"context"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// emptyOSD is a cluster whose manager fails with err, or else reports that osd.4 is safe to destroy.
type emptyOSD struct {
	ceph.Cluster

	err error
}

func (c emptyOSD) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	return []byte(`{"safe_to_destroy": [4]}`), c.err
}

func TestAnEvacuationReportsWhatItWaitsFor(t *testing.T) {
	for _, c := range []struct {
		err        error
		reweighted bool
		want       string
	}{
		{nil, false, ""},
		{nil, true, "osd.4 still has data"},
		{fault.Busy, false, "osd.4 still has data"},
		{fault.New(fault.Unavailable, "ETIMEDOUT"), false, "ETIMEDOUT"},
	} {
		got := whyNotEmpty(t.Context(), emptyOSD{err: c.err}, []int{4}, c.reweighted)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
