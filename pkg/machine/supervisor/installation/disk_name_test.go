package installation

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

func TestDiskKeepsThePathThatItsOSDHas(t *testing.T) {
	dir := t.TempDir()
	device := filepath.Join(dir, "sda")
	if err := os.WriteFile(device, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"ata-1", "wwn-1"} {
		if err := os.Symlink(device, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	osds := []OSDState{{}, {Disk: filepath.Join(dir, "gone")}, {Disk: filepath.Join(dir, "ata-1")}}
	for given, want := range map[string]string{"wwn-1": "ata-1", "ata-1": "ata-1", "gone": "gone", "other": "other"} {
		if got := existingOSDPath(filepath.Join(dir, given), osds); got != filepath.Join(dir, want) {
			t.Errorf("%s: %s", given, got)
		}
	}
}

func TestDiskIsNamedByIDOrPath(t *testing.T) {
	given := []string{"/dev/disk/by-id/there-is-none", "/dev/disk/by-path/there-is-none"}
	if got, err := Resolve(t.Context(), given, nil); err != nil || len(got) != 2 || got[0] != given[0] || got[1] != given[1] {
		t.Errorf("%v, %v", got, err)
	}
	if got, err := Resolve(t.Context(), []string{"there-is-no-such-serial-number"}, nil); !errors.Is(err, fault.NotFound) {
		t.Errorf("%v, %v", got, err)
	}
}
