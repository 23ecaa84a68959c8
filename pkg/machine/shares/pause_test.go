package shares

import (
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

func TestOnlyAPauseWithoutRenewalsIsAbandoned(t *testing.T) {
	var watch pauseWatch
	now := time.Unix(0, 0)
	for i, renewals := range []uint64{0, 1, 2, 2} {
		now = now.Add(shareapi.PauseLimit + time.Second)
		if got := watch.abandoned([]share.Pause{{Renewals: renewals}}, now); (len(got) > 0) != (i == 3) {
			t.Errorf("step %d: %q", i, got)
		}
	}
}
