package filecopy

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
)

// maxMemory limits the listings of the current directories, and the first names of hard links.
const maxMemory, entryMemory = 256 * storage.MiB, 100

var errTooLarge = fault.New(fault.Exhausted, "the volume has too many hard links, or too many entries in one directory")

// walker finds the steps that turn one directory into another, in the order of the names.
//
// Each entry and each byte has an offset that depends only on the two directories. A resumed walk leaves out the steps up to an offset.
// Every step can be repeated, also if later ones were applied before.
type walker struct {
	tree filetree.Reader
	// base is "" for an empty directory.
	base, root string
	// wasWritten reports whether a file's data may differ, although its inode, size and times do not.
	wasWritten func(inode uint64) bool
	from       uint64
	emit       func(step) error
	digest     digest

	offset  uint64
	summary content.Summary
	// pending are the directories that have not been entered, because nothing in them has differed yet.
	pending []string
	linked  map[uint64]firstName
	buffers [2][]byte
	// listed and remembered are the memory of the listings, and of linked.
	listed, remembered storage.Bytes
}

// firstName is where the walk has first met a file with several names. If isKept, the base has the same inode there.
type firstName struct {
	path   string
	isKept bool
}

// pair is an entry of the root, with the one of the same name and type in the base, if there is one.
type pair struct {
	filetree.Entry

	path       string
	attributes attributes
	old        *filetree.Entry
	// differs is set if the attributes differ, or the base has no such entry.
	differs bool
}

func (w *walker) run(ctx context.Context) error {
	w.linked = map[uint64]firstName{}
	root, err := w.tree.Stat(w.root)
	if err != nil {
		return err
	}
	if w.base == "" {
		return w.visit(ctx, ".", root, nil)
	}
	old, err := w.tree.Stat(w.base)
	if err != nil {
		return err
	}
	return w.visit(ctx, ".", root, &old)
}

// send emits a step that reaches the current offset, unless the receiver has it.
func (w *walker) send(s step) error {
	if s.Reached = w.offset; s.Reached <= w.from {
		return nil
	}
	return w.sendAlways(s)
}

func (w *walker) sendAlways(s step) error {
	for _, name := range w.pending {
		if err := w.emit(step{Do: enter, Name: []byte(name)}); err != nil {
			return err
		}
	}
	w.pending = nil
	return w.emit(s)
}

func (w *walker) visit(ctx context.Context, name string, e filetree.Entry, old *filetree.Entry) error {
	w.offset++
	if old != nil && old.Type() != e.Type() {
		old = nil
	}
	p, err := w.pairOf(name, e, old)
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return withPath(name, err)
	}
	if e.Type() == filetree.Directory {
		return w.visitDirectory(ctx, p)
	}
	if first, isKnown := w.linked[e.Inode]; isKnown {
		w.digest.add(name, attributes{}, 0, first.path)
		w.summary.Space += entryCost(attributes{})
		if first.isKept && old != nil && old.Inode == e.Inode {
			return nil
		}
		return w.send(step{Do: link, Name: []byte(e.Name), Target: []byte(first.path)})
	}
	if e.Links > 1 && e.Type() != filetree.Symlink { // libcephfs cannot link to a symbolic link
		w.linked[e.Inode] = firstName{name, old != nil && old.Inode == e.Inode && (e.Type() == filetree.Regular || !p.differs)}
		if w.remembered += entryMemory + storage.Bytes(len(name)); w.listed+w.remembered > maxMemory {
			return errTooLarge
		}
	}
	w.summary.Space += entryCost(p.attributes)
	if e.Type() == filetree.Regular {
		return withPath(name, w.visitFile(ctx, p))
	}
	return withPath(name, w.visitSpecial(p))
}

func withPath(name string, err error) error {
	if err != nil {
		return fmt.Errorf("%.200q: %w", name, err)
	}
	return nil
}

func (w *walker) pairOf(name string, e filetree.Entry, old *filetree.Entry) (p pair, err error) {
	p = pair{Entry: e, path: name, old: old, differs: true}
	if p.attributes, err = attributesOf(w.tree, path.Join(w.root, name), e); err != nil || old == nil {
		return p, err
	}
	before, err := attributesOf(w.tree, path.Join(w.base, name), *old)
	p.differs = !bytes.Equal(before.encode(nil, true), p.attributes.encode(nil, true))
	return p, err
}

func attributesOf(tree filetree.Reader, file string, e filetree.Entry) (attributes, error) {
	a := attributes{Mode: e.Mode, UID: e.UID, GID: e.GID, Seconds: uint32(e.Modified.Seconds), Nanoseconds: uint32(e.Modified.Nanoseconds)}
	switch e.Type() {
	case filetree.Symlink: // go-ceph can set neither its mode nor its time
		a = attributes{Mode: filetree.Symlink, UID: e.UID, GID: e.GID}
	case filetree.BlockDevice, filetree.CharacterDevice:
		a.Device = uint16(e.Device)
	}
	all, err := tree.Xattrs(file)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if isCopied(name) {
			a.Xattrs = append(a.Xattrs, xattr{[]byte(name), []byte(all[name])})
		}
	}
	return a, err
}

// entryCost is more than an inode needs in the metadata pool.
func entryCost(a attributes) storage.Bytes { return content.Cost(0, uint64(len(a.encode(nil, true)))) }

// list returns the sorted entries that can be copied, and the number of the others.
func (w *walker) list(dir string) (entries []filetree.Entry, omitted int, err error) {
	err = w.tree.List(dir, func(e filetree.Entry) error {
		if isDevice := e.Type() == filetree.BlockDevice || e.Type() == filetree.CharacterDevice; isDevice && e.Device > filetree.MaxDevice {
			omitted++
			return nil
		}
		entries, w.listed = append(entries, e), w.listed+entryMemory+storage.Bytes(len(e.Name))
		if w.listed+w.remembered > maxMemory {
			return errTooLarge
		}
		return nil
	})
	slices.SortFunc(entries, func(a, b filetree.Entry) int { return strings.Compare(a.Name, b.Name) })
	return entries, omitted, err
}

func find(sorted []filetree.Entry, name string) *filetree.Entry {
	if i, found := slices.BinarySearchFunc(sorted, name, func(e filetree.Entry, n string) int { return strings.Compare(e.Name, n) }); found {
		return &sorted[i]
	}
	return nil
}

func (w *walker) visitDirectory(ctx context.Context, p pair) error {
	if len(p.path) > maxPath {
		return withPath(p.path, fault.New(fault.Exhausted, "the directory's path is longer than %d bytes", maxPath))
	}
	defer func(was storage.Bytes) { w.listed = was }(w.listed)
	var before []filetree.Entry
	entries, omitted, err := w.list(path.Join(w.root, p.path))
	if err == nil && p.old != nil {
		before, _, err = w.list(path.Join(w.base, p.path))
	}
	if err != nil {
		return withPath(p.path, err)
	}
	w.digest.add(p.path, p.attributes, 0, "")
	w.summary.Space, w.summary.Omitted = w.summary.Space+entryCost(p.attributes), w.summary.Omitted+omitted
	wasStarted := w.offset <= w.from // an earlier transfer may have changed the directory's time
	if p.path != "." {
		w.pending = append(w.pending, p.Name)
	}
	for _, old := range before {
		if find(entries, old.Name) == nil {
			w.offset++
			if err := w.send(step{Do: remove, Name: []byte(old.Name)}); err != nil {
				return err
			}
		}
	}
	for _, e := range entries {
		if err := w.visit(ctx, path.Join(p.path, e.Name), e, find(before, e.Name)); err != nil {
			return err
		}
	}
	w.offset++
	if len(w.pending) > 0 && (w.offset <= w.from || !p.differs && !wasStarted) {
		w.pending = w.pending[:len(w.pending)-1]
		return nil
	}
	return w.send(step{Do: leave, Attributes: p.attributes})
}

func (w *walker) visitSpecial(p pair) (err error) {
	var target, before string
	if p.Type() == filetree.Symlink {
		if target, err = w.tree.Readlink(path.Join(w.root, p.path)); err == nil && p.old != nil {
			before, err = w.tree.Readlink(path.Join(w.base, p.path))
		}
	}
	w.digest.add(p.path, p.attributes, 0, target)
	if err != nil || !p.differs && target == before && p.canReuse() {
		return err
	}
	return w.send(step{Do: special, Name: []byte(p.Name), Target: []byte(target), Attributes: p.attributes})
}

// canReuse reports whether the base's file may become the new one. That must not affect the other names of another file.
func (p pair) canReuse() bool { return p.old != nil && (p.old.Inode == p.Inode || p.old.Links == 1) }
