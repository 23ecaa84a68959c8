package agent

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/storage"
)

func TestThePageOffersToWipeOnlyUnusedDisksWithKnownContents(t *testing.T) {
	for name, c := range map[string]struct {
		reason storage.ReasonCode
		label  *storage.OSD
		want   bool
	}{
		"a file system":        {storage.ReasonContent, nil, true},
		"mounted":              {storage.ReasonMounted, nil, false},
		"unknown data":         {storage.ReasonData, nil, false},
		"Rook's encrypted OSD": {storage.ReasonCeph, &storage.OSD{FSID: "f", Encrypted: true}, false},
	} {
		var a Agent
		a.Root = t.TempDir()
		d := storage.Disk{ID: "D1", Reasons: []storage.Reason{{Code: c.reason}}, Contents: []storage.Content{{OSD: c.label}}}
		if got := a.describeDisk(d, nil, Sight{}).Wipeable; got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
