package disk

import (
	"errors"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestWantedDisksAreNamedByWhatTheyAre(t *testing.T) {
	for _, c := range [][2][]string{{{"size=4TB", "name=sdb"}, nil}, {{"count=2"}, nil}, {nil, {"/dev/sdb"}}} {
		if _, err := ParseWanted(c[0], c[1]); !errors.Is(err, fault.Invalid) {
			t.Errorf("%q: %v", c, err)
		}
	}
}

func TestANameOfTwoDisksSelectsNeither(t *testing.T) {
	w, err := ParseWanted(nil, []string{"12345", "a", "absent"})
	if err != nil {
		t.Fatal(err)
	}
	ids, err := w.Named([]storage.Disk{
		{ID: "a", Name: "sda"}, {ID: "b", Name: "sdb", Serial: "12345"}, {ID: "c", Name: "sdc", Serial: "12345"},
	})
	if err == nil || len(ids) != 1 || !ids["a"] {
		t.Errorf("selected are %v: %v", ids, err)
	}
}
