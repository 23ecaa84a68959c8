package vdisk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// Inode numbers are reused, but a test cannot wait for that to happen.
func TestAFileIsKnownByItsInodeAndItsBirth(t *testing.T) {
	folder := t.TempDir()
	path, link := filepath.Join(folder, "file"), filepath.Join(folder, "link")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	open, err := identityOf(file)
	if err := errors.Join(err, file.Close(), os.Symlink(path, link)); err != nil {
		t.Fatal(err)
	}
	if existing, err := identityAt(path); err != nil || existing != open || existing.Inode == 0 || existing.Time == 0 {
		t.Errorf("%+v, %+v, %v", open, existing, err)
	}
	if existing, err := identityAt(link); err != nil || existing == open {
		t.Errorf("a link is the file: %+v, %v", existing, err)
	}
	if _, err := identityAt(path + "x"); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
	older := open
	older.Time--
	if older.is(open) || !open.is(open) {
		t.Error("one that had the same inode is the file")
	}
}
