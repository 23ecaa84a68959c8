package osd

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestOnlyAnEmptyClaimMayBeFormatted(t *testing.T) {
	for name, c := range map[string]struct {
		at                  int
		content             string
		existing, whenFresh error
	}{
		"empty":                   {0, "", nil, nil},
		"unknown data":            {0, "data", fault.Precondition, nil},
		"unknown data further in": {3 << 20, "data", fault.Precondition, nil},
		"a file system":           {0, "XFSB", fault.Precondition, fault.Precondition},
		"another OSD":             {0, "bluestore block device\n", fault.Precondition, fault.Precondition},
	} {
		a, data := Attached{UUID: "uuid", Device: filepath.Join(t.TempDir(), "volume")}, make([]byte, 8<<20)
		copy(data[c.at:], c.content)
		if err := os.WriteFile(a.Device, data, 0o600); err != nil {
			t.Fatal(err)
		}
		for isFresh, want := range map[bool]error{false: c.existing, true: c.whenFresh} {
			if err := a.checkFormattable(a.Device, isFresh); !errors.Is(err, want) {
				t.Errorf("%s, fresh is %t: got %v, want %v", name, isFresh, err, want)
			}
		}
		if err := a.Open(t.Context()); !errors.Is(err, fault.Precondition) {
			t.Errorf("%s was opened as the OSD: %v", name, err)
		}
	}
}
