package installation

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/control/admin"
)

func TestOSDsWithADiskInCommonFormOneGroup(t *testing.T) {
	got := admin.GroupByDisks(map[int][]string{0: {"sda"}, 1: {"sda", "sdb"}, 2: {"sdb"}, 3: {"sdc"}, 4: nil, 5: nil})
	if diff := cmp.Diff(map[int]string{0: "sda+sdb", 1: "sda+sdb", 2: "sda+sdb"}, got); diff != "" {
		t.Error(diff)
	}
}
