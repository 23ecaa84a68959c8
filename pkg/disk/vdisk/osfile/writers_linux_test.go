package osfile

import (
	"os"
	"path/filepath"
	"testing"
)

// The search replaces the lease for another user's file, on a network file system and for a device.
func TestTheSearchForDescriptorsFindsOnlyWriters(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk")
	writer, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	reader, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if !hasWritableDescriptor(reader) {
		t.Error("the writer was not found")
	}
	if err := writer.Close(); err != nil || hasWritableDescriptor(reader) {
		t.Errorf("a reader counts as a writer (%v)", err)
	}
}
