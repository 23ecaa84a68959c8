package csiclient

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
)

// TestMountsOfTheReleasedVersionAreFound reads the released version's record of a mounted volume. Never edit the file.
func TestMountsOfTheReleasedVersionAreFound(t *testing.T) {
	const volume = "hf1.r.66383b5f-f61b-4a93-b7e6-319ece2d09ed.1.b1e5b4b25373a9f5e50fe5d91f9643f6.6095cd07a47e471c14803c69c369e63b"
	c := &Client{dir: "testdata/released"}
	data, err := os.ReadFile(filepath.Join(c.recordDir(volume), "mounts.json"))
	if err != nil {
		t.Fatal(err)
	}
	fields.KeepValue(t, "the mounts", data, c.mounts(volume))
}
