package protect

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/internal/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backupapi"
)

func TestARestoreDoesNotGuessBetweenClusters(t *testing.T) {
	own := backupapi.Backup{Backup: backup.Backup{ID: "aa", Volume: backup.Volume{Name: "data"}}}
	other := backupapi.Backup{Backup: backup.Backup{ID: "bb", Volume: own.Volume}, OtherCluster: true}
	for name, c := range map[string]struct {
		found []backupapi.Backup // the first one is chosen
		id    string
		ok    bool
	}{
		"the other cluster's is newer": {[]backupapi.Backup{other, own}, "", false},
		"it is chosen by its ID":       {[]backupapi.Backup{other, own}, "bb", true},
		"this cluster's is newer":      {[]backupapi.Backup{own, other}, "", true},
		"this cluster is new":          {[]backupapi.Backup{other}, "", true},
	} {
		if err := checkOwnCluster(c.found[:1], c.found, backup.Selector{ID: c.id}); (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}
