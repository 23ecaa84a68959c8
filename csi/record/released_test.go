package record_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
)

// TestRecordsOfTheReleasedVersionAreRead reads objects written by the released version, each stored under its own name. Never edit them.
func TestRecordsOfTheReleasedVersionAreRead(t *testing.T) {
	files, err := filepath.Glob("testdata/released/*/*")
	if err != nil || len(files) != 5 {
		t.Fatalf("%d records: %v", len(files), err)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		key := filepath.Base(file)
		objects := cephtest.NewFake().Connect().Objects(record.Pool, "rbd")
		if err := objects.CreateLocked(t.Context(), key, data, ceph.Lease{}); err != nil {
			t.Fatal(err)
		}
		r, err := record.NewStore(objects, "test").Read(t.Context(), key)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			continue
		}
		fields.KeepValue(t, file, data, r)
		if name := volumeid.Hash(r.Driver, r.Kind, r.Name); name != key {
			t.Errorf("%s %s is looked for under %s, and is under %s", r.Kind, r.Name, name, key)
		}
		if r.Origin != nil {
			if _, _, err := r.Origin.Place(r.Driver); err != nil {
				t.Errorf("%s: its origin: %v", file, err)
			}
		}
	}
}
