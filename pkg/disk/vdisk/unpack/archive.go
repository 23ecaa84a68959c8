package unpack

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// maxEntries limits the entries of an archive.
const maxEntries = 10000

// IsTar reports whether a file starts like a tar archive.
func IsTar(head []byte) bool { return len(head) >= 263 && string(head[257:262]) == "ustar" }

// Archive is a tar archive. Only its regular files are members: links are never followed.
type Archive struct {
	config  Config
	file    content.Disk
	members map[string][]entry // a member's chunks, in order
	users   atomic.Int64       // one reference for the caller of OpenArchive, and one per open member

	checksums map[string]checksum // nil until the first Verify
}

type entry struct {
	index        int // among all entries
	from, length int64
	sparse       bool // the archive omits the holes, so the content is not contiguous
}

// chunkName matches the name of a chunk, into which an OVA splits a large file (DMTF DSP0243, 7.1).
var chunkName = regexp.MustCompile(`^(.+)\.\d{9}$`)

// OpenArchive lists the members of an archive. On success, the file is closed once the archive and all its open members have been closed.
func (c Config) OpenArchive(file content.Disk) (*Archive, error) {
	a := &Archive{config: c, file: file, members: map[string][]entry{}}
	a.users.Store(1)
	entries, err := listEntries(file)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		whole := name
		if match := chunkName.FindStringSubmatch(name); match != nil && !entries[name].sparse {
			whole = match[1]
			_, unsplit := entries[whole]
			if want := fmt.Sprintf("%s.%09d", whole, len(a.members[whole])); unsplit || name != want {
				return nil, fault.New(fault.Invalid, "the chunks of %q in the archive are incomplete or ambiguous at %q", whole, want)
			}
		}
		a.members[whole] = append(a.members[whole], entries[name])
	}
	return a, nil
}

// listEntries returns the regular files. If several have the same name, the last one wins, as in tar(1).
func listEntries(file content.Disk) (map[string]entry, error) {
	section := io.NewSectionReader(file, 0, file.Size())
	reader, entries := tar.NewReader(section), map[string]entry{}
	for index := 0; index <= maxEntries; index++ {
		h, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return entries, nil
		}
		if err != nil && !errors.Is(err, tar.ErrInsecurePath) { // entry names are never used as paths
			return nil, fault.New(fault.Invalid, "read the archive: %v: it is truncated or damaged", err)
		}
		from, _ := section.Seek(0, io.SeekCurrent) // tar.Reader does not read ahead, so the content starts here
		sparse := h.Typeflag == tar.TypeGNUSparse || h.PAXRecords["GNU.sparse.major"] != "" || h.PAXRecords["GNU.sparse.map"] != "" ||
			h.PAXRecords["GNU.sparse.size"] != ""
		name := path.Clean(h.Name)
		if len(name) > 4096 {
			return nil, fault.New(fault.Invalid, "entry %d of the archive has a name of %d bytes, which is too long", index+1, len(name))
		}
		if (h.Typeflag == tar.TypeReg || sparse) && !strings.HasPrefix(path.Base(name), "._") { // macOS stores attributes in ._NAME
			entries[name] = entry{index, from, h.Size, sparse}
		}
	}
	return nil, fault.New(fault.Range, "the archive has more than %d entries: unpack the disk with tar", maxEntries)
}

// Names lists the members in alphabetical order. The chunks of a file are one member.
func (a *Archive) Names() []string { return slices.Sorted(maps.Keys(a.members)) }

// Peek returns the stored bytes of a member without unpacking anything. They are empty for a sparse member. The result needs no Close.
func (a *Archive) Peek(name string) content.Disk { return blob.Join(nil, a.ranges(name)...) }

func (a *Archive) ranges(name string) (ranges []blob.Range) {
	for _, e := range a.members[name] {
		if !e.sparse {
			ranges = append(ranges, blob.Range{File: a.file, From: e.from, Length: e.length})
		}
	}
	return ranges
}

// Open returns the content of one of the members that Names lists.
func (a *Archive) Open(name string) (content.Disk, error) {
	chunks := a.members[name]
	if len(chunks) != 1 || !chunks[0].sparse {
		a.users.Add(1)
		return blob.Join(a.Close, a.ranges(name)...), nil
	}
	reader := tar.NewReader(io.NewSectionReader(a.file, 0, a.file.Size()))
	for range chunks[0].index + 1 {
		if _, err := reader.Next(); err != nil && !errors.Is(err, tar.ErrInsecurePath) {
			return nil, damaged("tar", err)
		}
	}
	return a.config.spool(reader, "tar", func() {})
}

// Close releases the archive. Open members stay readable.
func (a *Archive) Close() error {
	if a.users.Add(-1) == 0 {
		return a.file.Close()
	}
	return nil
}
