package diskcmd

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func TestOutlookOfANewDisk(t *testing.T) {
	const tb = 1e12
	for name, c := range map[string]struct {
		osds, copies       int
		stored, added      storage.Bytes
		keeps, isAutomatic bool
		wantCopies         int
		wantUsable         storage.Bytes
	}{
		"a second disk":          {1, 1, tb, 4 * tb, false, true, 2, 3.8 * tb},
		"a third disk":           {2, 2, tb, 4 * tb, false, true, 3, 3.8 * tb},
		"a fourth disk":          {3, 3, tb, 3 * tb, false, true, 3, 4.75 * tb},
		"--keep-copies":          {1, 1, tb, 4 * tb, true, true, 1, 7.6 * tb},
		"the data would not fit": {1, 1, 2 * tb, tb, false, true, 1, 4.75 * tb},
		"the user has set sizes": {1, 1, tb, 4 * tb, false, false, 0, 0},
	} {
		s := &statusapi.Status{Pools: []statusapi.Pool{{Size: c.copies, Stored: int64(c.stored), Automatic: c.isAutomatic}}}
		for range c.osds {
			s.OSDs.List = append(s.OSDs.List, statusapi.OSD{Up: true, In: true, Size: 4 * tb})
		}
		if o, ok := outlookOf(s, c.added, c.keeps); ok != c.isAutomatic || o.newCopies != c.wantCopies || o.newUsable != c.wantUsable {
			t.Errorf("%s: %#v", name, o)
		}
	}
	trial := &statusapi.Status{DataDir: "/data", Pools: []statusapi.Pool{{Size: 1, Automatic: true}}}
	trial.OSDs.List = []statusapi.OSD{{Up: true, In: true, Size: 4 << 30, Store: "/data/osd.0/block"}}
	if o, _ := outlookOf(trial, 4*tb, false); o.newCopies != 1 {
		t.Errorf("the first disk of a trial cluster: %#v", o)
	}
}
