package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
)

// TestStagedVolumesOfTheReleasedVersionAreFound reads the released version's state files for an encrypted volume, a raw volume and a CephFS
// volume. An upgraded node service must find them staged. Never edit the files.
func TestStagedVolumesOfTheReleasedVersionAreFound(t *testing.T) {
	s := store{dir: "testdata/released"}
	volumes, err := s.volumes()
	if err != nil || len(volumes) != 3 {
		t.Fatalf("%d volumes: %v", len(volumes), err)
	}
	for _, volume := range volumes {
		data, err := os.ReadFile(s.path(volume))
		if err != nil {
			t.Fatal(err)
		}
		v, err := s.load(volume)
		if err != nil || v == nil {
			t.Fatalf("%s is not found: %v", filepath.Base(s.path(volume)), err)
		}
		fields.KeepValue(t, volume, data, v)
	}
}
