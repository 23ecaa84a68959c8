package clustercmd

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

func TestNotifyAddRefusesOversizeCAFile(t *testing.T) {
	image := filepath.Join(t.TempDir(), "disk.img")
	if err := cmp.Or(os.WriteFile(image, nil, 0o600), os.Truncate(image, int64(2*storage.GiB))); err != nil {
		t.Fatal(err)
	}
	_, err := (&notifyAddFlags{caFile: image}).target(nil, "x")
	if err == nil || !strings.Contains(err.Error(), "larger than the limit of") {
		t.Error(err)
	}
}
