package fence_test

import (
	"os"
	"testing"

	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/fields"
)

// TestANoteOfTheReleasedVersionIsRead reads a node's note as the released version wrote it. Never edit that note.
func TestANoteOfTheReleasedVersionIsRead(t *testing.T) {
	const name = "f0606839902d54b5.b7cfc92970c1789fe92773af877995d7"
	data, err := os.ReadFile("testdata/released/" + name)
	if err != nil {
		t.Fatal(err)
	}
	cluster := cephtest.NewFake().Connect()
	if err := cluster.Notes(fence.Pool, fence.NotesIn).Swap(t.Context(), name, nil, data); err != nil {
		t.Fatal(err)
	}
	notes, err := fence.Notes(cluster, "").List(t.Context(), fence.Prefix("hf1:vm"))
	if err != nil || len(notes) != 1 {
		t.Fatalf("%d notes of the node: %v", len(notes), err)
	}
	note := notes[0].Value
	fields.KeepValue(t, "the note", data, note)
	if looked := fence.Name(note.Node, note.Volume); looked != name {
		t.Errorf("the note is looked for under %s, and is under %s", looked, name)
	}
}
