package vdisk

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

const gib = 1 << 30

// roomOf returns the Room for exporting a 100 GiB disk to target.
func roomOf(t *testing.T, target Target, spans ...content.Span) *Room {
	t.Helper()
	target.Path = filepath.Join(t.TempDir(), "disk")
	p, err := OpenPartial(target.Path, "rbd:p/i", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := p.Start(100*gib, "1"); err != nil {
		t.Fatal(err)
	}
	r := p.Room(target)
	for range 2 { // an interrupted listing starts over
		for _, s := range spans {
			r.Add(s)
		}
	}
	if err := r.target.Check(p.state.Size); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestWhatAnExportNeeds(t *testing.T) {
	data := []content.Span{{Offset: 10, Length: 1}, {Offset: 20, Length: 70 << 10}, {Offset: gib, Length: gib}}
	const bytes = 2*grain + gib // the size of the grains that the spans touch
	beside := tables(100 * gib)
	stream := Target{Format: VMDK, Subformat: "streamOptimized"}
	for what, c := range map[string]struct {
		target Target
		taken  int64
		shared bool
		want   need
	}{
		"a raw file is the copy":        {Target{Format: Raw}, 0, false, need{copy: bytes}},
		"of which a part is there":      {Target{Format: Raw}, gib, true, need{copy: 2 * grain}},
		"or more than the disk's data":  {Target{Format: Raw}, 3 * gib, false, need{}},
		"a larger raw file is another":  {Target{Format: Raw, Size: 200 * gib}, 0, false, need{bytes, bytes + tables(200*gib)}},
		"a VDI is another":              {Target{Format: VDI}, 0, false, need{bytes, bytes + beside}},
		"of the copy a part is there":   {Target{Format: VDI}, gib, false, need{2 * grain, bytes + beside}},
		"blocks are shared":             {Target{Format: VMDK}, 0, true, need{bytes, beside}},
		"but not by what is compressed": {stream, 0, true, need{bytes, bytes + bytes/128 + beside}},
	} {
		if got := roomOf(t, c.target, data...).need(c.taken, c.shared); got != c.want {
			t.Errorf("%s: %+v, want %+v", what, got, c.want)
		}
	}
}

// Data before the mark has already been copied, so it needs no additional space, however much space the copy occupies.
func TestWhatWasCopiedIsNotNeededAgain(t *testing.T) {
	r := roomOf(t, Target{Format: Raw})
	r.partial.state.Mark.UpTo = 2 * gib
	for _, s := range []content.Span{{Length: gib}, {Offset: gib + gib/2, Length: gib}, {Offset: 5 * gib, Length: gib}} {
		r.Add(s)
	}
	if got, want := r.need(10, false), (need{copy: gib + gib/2}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// No file uses more space than was estimated for it.
func TestWhatIsNeededIsEnough(t *testing.T) {
	const size = 40 << 20
	for _, target := range []Target{{Format: Raw}, {Format: VDI}, {Format: VMDK}, {Format: VMDK, Subformat: "streamOptimized"}} {
		folder := t.TempDir()
		source := &noise{size: size}
		target.Path = filepath.Join(folder, "made")
		p, err := OpenPartial(filepath.Join(folder, "copy"), "rbd:p/i", "")
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Start(size, "1"); err != nil {
			t.Fatal(err)
		}
		r := p.Room(target)
		if err := content.Each(source, func(s content.Span) error {
			if s.Kind == content.Data {
				r.Add(s)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(r.target.Check(size), Convert(t.Context(), source, target, nil), p.Close()); err != nil {
			t.Fatal(err)
		}
		var s unix.Stat_t
		if err := unix.Stat(target.Path, &s); err != nil {
			t.Fatal(err)
		}
		n := r.need(0, false)
		if n.target == 0 {
			n.target = n.copy
		}
		if took := s.Blocks * 512; took > n.target || took < n.target/4 {
			t.Errorf("%s %s takes %d bytes, and %d were said", target.Format, target.Subformat, took, n.target)
		}
	}
}

// noise is a disk in which every second run of 500,000 bytes is incompressible.
type noise struct{ size int64 }

const noisePart = 500_000

func (n *noise) Size() int64  { return n.size }
func (n *noise) Close() error { return nil }

func (n *noise) Span(off int64) (content.Span, error) {
	s := content.Span{Offset: off, Length: min(noisePart-off%noisePart, n.size-off)}
	if off/noisePart%2 == 1 {
		s.Kind = content.Hole
	}
	return s, nil
}

func (n *noise) ReadAt(p []byte, off int64) (int, error) {
	for i := range p {
		at := uint64(off) + uint64(i)
		p[i] = 0
		if at/noisePart%2 == 0 {
			h := (at + 1) * 0x9e3779b97f4a7c15
			p[i] = byte((h ^ h>>29) * 0xbf58476d1ce4e5b9 >> 56)
		}
	}
	return len(p), nil
}

// allData returns a span whose length is the given fraction of the free space.
func allData(r *Room, t *testing.T, part float64) content.Span {
	t.Helper()
	bytes, known := osfile.FreeSpace(filepath.Dir(r.partial.file.Name()))
	if !known {
		tier.Missing(t, "needs a file system that reports its free space")
	}
	return content.Span{Length: int64(float64(bytes) * part)}
}

func TestAnExportIsRefusedBeforeItBegins(t *testing.T) {
	for _, c := range []struct {
		format Format
		part   float64
		fits   bool
		say    []string
		not    string
	}{
		{Raw, 0.7, true, nil, ""},
		{Raw, 1.4, false, []string{"the file system of ", " free, and up to ", " needed: free some space there, or use another directory"},
			"--format raw"},
		{VDI, 0.7, false, []string{" for the intermediate raw disk", "--format raw needs ", "image convert"}, ""},
		{VDI, 1.4, false, []string{" for the intermediate raw disk", "another directory"}, "--format raw"},
	} {
		r := roomOf(t, Target{Format: c.format})
		if osfile.CanClone(r.partial.file.File) && c.part < 1 {
			continue // both fit
		}
		r.Add(allData(r, t, c.part))
		err := r.Check()
		if c.fits && err != nil || !c.fits && !errors.Is(err, fault.Exhausted) {
			t.Errorf("%s of %g of what is free: %v", c.format, c.part, err)
			continue
		}
		for _, part := range c.say {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%q is not said: %v", part, err)
			}
		}
		if c.not != "" && strings.Contains(err.Error(), c.not) {
			t.Errorf("%q is of no use: %v", c.not, err)
		}
	}
}
