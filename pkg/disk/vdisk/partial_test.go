package vdisk_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/transfer"
)

const partialSize = 1 << 20

func openPartial(t *testing.T, path string) *vdisk.Partial {
	t.Helper()
	p, err := vdisk.OpenPartial(path, "rbd:p/i", "tag")
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// collected returns a partial file that contains the whole disk.
func collected(t *testing.T, path string) *vdisk.Partial {
	t.Helper()
	p := openPartial(t, path)
	if err := p.Start(partialSize, "1"); err != nil {
		t.Fatal(err)
	}
	if err := p.Write(t.Context(), transfer.Chunk{Offset: 4096, Length: 4096}, bytes.Repeat([]byte("x"), 4096)); err != nil {
		t.Fatal(err)
	}
	if err := p.Keep(t.Context(), transfer.Mark{UpTo: partialSize, Digest: "d"}); err != nil {
		t.Fatal(err)
	}
	return p
}

func closePartial(t *testing.T, p *vdisk.Partial) {
	t.Helper()
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
}

func only(t *testing.T, folder string, want int) {
	t.Helper()
	entries, err := os.ReadDir(folder)
	if err != nil || len(entries) != want {
		t.Errorf("%v in the folder, %v: want %d", entries, err, want)
	}
}

func TestAPartialGoesOnAndBecomesTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk.img")
	p := collected(t, path)
	if _, err := vdisk.OpenPartial(path, "rbd:p/i", ""); !errors.Is(err, fault.Busy) {
		t.Errorf("a second one: %v", err)
	}
	closePartial(t, p)
	if _, err := vdisk.OpenPartial(path, "rbd:p/other", ""); !errors.Is(err, fault.Precondition) {
		t.Errorf("of another source: %v", err)
	}
	p = openPartial(t, path)
	requested := vdisk.Target{Path: path, Format: vdisk.Raw}
	if p.Made(requested) != vdisk.NotMade || !p.Begun() || p.Tag() != "tag" || p.Mark().UpTo != partialSize {
		t.Errorf("what is left: %v %v %q %v", p.Made(requested), p.Begun(), p.Tag(), p.Mark())
	}
	if err := p.Start(partialSize, "2"); !errors.Is(err, fault.Precondition) {
		t.Errorf("a source that was made anew: %v", err)
	}
	if err := p.Become(t.Context(), vdisk.Target{Path: path, Format: vdisk.Raw}, nil); err != nil {
		t.Fatal(err)
	}
	closePartial(t, p)
	if vdisk.WasMade("rbd:p/i", requested) != vdisk.MadeWhole || vdisk.WasMade("rbd:p/other", requested) != vdisk.NotMade {
		t.Error("WasMade")
	}
	if err := vdisk.Discard(path); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(path)
	if err != nil || len(got) != partialSize || got[4096] != 'x' {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	only(t, filepath.Dir(path), 1)
}

// If a copy is interrupted after it has recorded the rename but before the rename itself, it is not complete and can be resumed.
func TestAPartialThatIsCutOffBeforeItHasItsName(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk.img")
	p := collected(t, path)
	if err := os.WriteFile(path, make([]byte, partialSize), 0o600); err != nil { // an unrelated file of the same size
		t.Fatal(err)
	}
	if err := p.Become(t.Context(), vdisk.Target{Path: path, Format: vdisk.Raw}, nil); !errors.Is(err, fault.Exists) {
		t.Fatal(err)
	}
	closePartial(t, p)
	requested := vdisk.Target{Path: path, Format: vdisk.Raw}
	if vdisk.WasMade("rbd:p/i", requested) != vdisk.NotMade {
		t.Error("somebody's file is taken for the copy")
	}
	p = openPartial(t, path)
	if result := p.Made(requested); result != vdisk.NotMade || p.Mark().UpTo != partialSize {
		t.Errorf("made %v, up to %d", result, p.Mark().UpTo)
	}
	if err := p.Become(t.Context(), vdisk.Target{Path: path, Format: vdisk.Raw, Overwrite: true}, nil); err != nil {
		t.Fatal(err)
	}
	closePartial(t, p)
}

// A process that dies right after the rename leaves the same state as when Become returns.
func TestAPartialThatIsCutOffBehindItsName(t *testing.T) {
	for _, format := range []vdisk.Format{vdisk.Raw, vdisk.VDI} {
		path := filepath.Join(t.TempDir(), "disk")
		p := collected(t, path)
		must(t, p.Become(t.Context(), vdisk.Target{Path: path, Format: format}, nil))
		closePartial(t, p)
		before, err := os.ReadDir(filepath.Dir(path))
		must(t, err)
		requested := vdisk.Target{Path: path, Format: format}
		if vdisk.WasMade("rbd:p/i", requested) != vdisk.MadeWhole || vdisk.WasMade("rbd:p/other", requested) != vdisk.NotMade {
			t.Errorf("%s: the file is not known again", format)
		}
		if vdisk.WasMade("rbd:p/i", vdisk.Target{Path: path, Format: vdisk.VMDK}) != vdisk.MadeGone {
			t.Errorf("%s: it is taken for a VMDK", format)
		}
		must(t, os.Truncate(path, partialSize*2)) // the user may modify the file
		if vdisk.WasMade("rbd:p/i", requested) != vdisk.MadeChanged {
			t.Errorf("%s: it is not seen that the file was changed", format)
		}
		only(t, filepath.Dir(path), len(before)) // the query creates no file
		p = openPartial(t, path)
		if p.Made(requested) != vdisk.MadeChanged || p.Size() != partialSize {
			t.Errorf("%s: the file is not known again: %d bytes", format, p.Size())
		}
		must(t, vdisk.Discard(path))
		closePartial(t, p)
		only(t, filepath.Dir(path), 1)
	}
}

// The raw copy's space is freed as soon as the converted file has its name.
func TestACopyThatWasConvertedTakesNoRoom(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk.vdi")
	p := collected(t, path)
	must(t, p.Become(t.Context(), vdisk.Target{Path: path, Format: vdisk.VDI}, nil))
	var s unix.Stat_t
	must(t, unix.Stat(filepath.Join(filepath.Dir(path), ".disk.vdi.partial"), &s))
	if s.Size != 0 || s.Blocks > 8 {
		t.Errorf("%d bytes in %d blocks", s.Size, s.Blocks)
	}
	if _, err := vdisk.OpenPartial(path, "rbd:p/i", ""); !errors.Is(err, fault.Busy) {
		t.Errorf("it is not locked any more: %v", err)
	}
	closePartial(t, p)
}

// A second run must not start while the first run, which has finished its file, still has to remove a snapshot.
func TestNobodyBeginsAnewWhileAnotherOneCleansUp(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk")
	p := collected(t, path)
	must(t, p.Become(t.Context(), vdisk.Target{Path: path, Format: vdisk.Raw}, nil))
	if _, err := vdisk.OpenPartial(path, "rbd:p/i", "tag"); !errors.Is(err, fault.Busy) {
		t.Error(err)
	}
	closePartial(t, p)
}

// A different file that has since taken the name is not mistaken for the copy.
func TestAFileThatTookThePlaceOfTheOneThatWasMade(t *testing.T) {
	for _, format := range []vdisk.Format{vdisk.Raw, vdisk.VDI} {
		path := filepath.Join(t.TempDir(), "disk")
		p := collected(t, path)
		must(t, p.Become(t.Context(), vdisk.Target{Path: path, Format: format}, nil))
		closePartial(t, p)
		for _, change := range []func() error{
			func() error {
				return errors.Join(os.WriteFile(path+".new", make([]byte, partialSize), 0o600), os.Rename(path+".new", path))
			},
			func() error { return os.Remove(path) },
			func() error { return os.Symlink("/dev/null", path) },
		} {
			must(t, change())
			requested := vdisk.Target{Path: path, Format: format}
			if vdisk.WasMade("rbd:p/i", requested) != vdisk.MadeGone {
				t.Errorf("%s: another file is taken for the copy", format)
			}
			p := openPartial(t, path)
			if result := p.Made(requested); result != vdisk.MadeGone || p.Mark().UpTo != 0 {
				t.Errorf("%s: made %v, up to %d, of a copy that is gone", format, result, p.Mark().UpTo)
			}
			closePartial(t, p)
		}
	}
}

// Without the hidden file there is nothing to resume, whatever the state file says.
func TestAPartialWhoseFileIsGoneBeginsAnew(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk.img")
	closePartial(t, collected(t, path))
	if err := os.Remove(filepath.Join(filepath.Dir(path), ".disk.img.partial")); err != nil {
		t.Fatal(err)
	}
	requested := vdisk.Target{Path: path, Format: vdisk.Raw}
	if vdisk.WasMade("rbd:p/i", requested) != vdisk.NotMade {
		t.Error("made, and there is no file")
	}
	p := openPartial(t, path)
	defer closePartial(t, p)
	if result := p.Made(requested); result != vdisk.NotMade || p.Mark().UpTo != 0 || p.Tag() != "tag" {
		t.Errorf("made %v, up to %d, tag %q", result, p.Mark().UpTo, p.Tag())
	}
}

// A process that is interrupted while it checks for leftovers leaves an empty state file.
func TestANoteOfNothingIsNoCopy(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk.img")
	p, err := vdisk.OpenPartial(path, "", "")
	must(t, err)
	closePartial(t, p)
	p = openPartial(t, path)
	if p.Tag() != "tag" || vdisk.Left(path) != "rbd:p/i" {
		t.Errorf("tag %q of %q", p.Tag(), vdisk.Left(path))
	}
	closePartial(t, p)
}

// The leftovers of a killed conversion do not block later ones.
func TestWhatAKilledConversionLeftIsThrownAway(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk.vdi")
	left := filepath.Join(filepath.Dir(path), ".disk.vdi.partial-123")
	must(t, os.WriteFile(left, []byte("half"), 0o600))
	p := collected(t, path)
	must(t, p.Room(vdisk.Target{Path: path, Format: vdisk.VDI}).Check())
	if _, err := os.Stat(left); !errors.Is(err, fs.ErrNotExist) {
		t.Error("it takes room:", err)
	}
	must(t, os.WriteFile(left, []byte("half"), 0o600))
	must(t, vdisk.Discard(path))
	closePartial(t, p)
	only(t, filepath.Dir(path), 0)
}
