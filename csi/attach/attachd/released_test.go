package attachd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
)

// TestAttachmentsOfTheReleasedVersionAreFound reads the released version's records of its helper processes, which outlive an upgrade. Never
// edit the files.
func TestAttachmentsOfTheReleasedVersionAreFound(t *testing.T) {
	k := &server{cfg: Config{StateDir: "testdata/released"}}
	list := k.records()
	if len(list) != 2 {
		t.Fatalf("%d attachments", len(list))
	}
	for _, r := range list {
		data, err := os.ReadFile(filepath.Join(k.dir(r.Spec.ID), "state.json"))
		if err != nil {
			t.Fatal(err)
		}
		fields.KeepValue(t, r.Spec.ID, data, r)
	}
}
