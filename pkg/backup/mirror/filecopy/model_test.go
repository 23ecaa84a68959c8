package filecopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
)

// model is a subvolume in memory. It fails the test if a path leads through a link, or if anything outside of the volume is changed.
type model struct {
	t       testing.TB
	top     *node
	inodes  uint64
	written map[uint64]bool // since the last snapshot
	deleted error           // the result of CheckSnapshots
}

type node struct {
	filetree.Entry

	model    *model
	children map[string]*node
	xattrs   map[string]string
	target   string
	data     []byte // may be shorter than Size
}

func newModel(t testing.TB) *model {
	m := &model{t: t, written: map[uint64]bool{}}
	m.top = m.newNode(filetree.Directory)
	m.top.children["root"], m.top.children[".snap"] = m.newNode(filetree.Directory), m.newNode(filetree.Directory)
	return m
}

func (m *model) volume() Volume { return Volume{Group: m, Path: "/group/subvolume/root", IsCopy: true} }

func (m *model) newNode(mode uint32) *node {
	m.inodes++
	e := filetree.Entry{Mode: mode, Inode: m.inodes, Links: 1}
	return &node{Entry: e, model: m, children: map[string]*node{}, xattrs: map[string]string{}}
}

func (m *model) snapshot(name string) {
	dir := m.newNode(filetree.Directory)
	dir.children["root"] = m.top.children["root"].clone()
	m.top.children[".snap"].children[name] = dir
}

func (n *node) clone() *node {
	c := *n
	c.children, c.xattrs, c.data = map[string]*node{}, maps.Clone(n.xattrs), slices.Clone(n.data)
	for name, child := range n.children {
		c.children[name] = child.clone()
	}
	return &c
}

// describe lists everything that a copy must have.
func (m *model) describe(dir string) (lines []string) {
	firstNames := map[uint64]string{}
	var visit func(name string, n *node)
	visit = func(name string, n *node) {
		if firstNames[n.Inode] == "" {
			firstNames[n.Inode] = name
		}
		e := filetree.Entry{Mode: n.Mode, UID: n.UID, GID: n.GID, Size: n.Size, Device: n.Device, Modified: n.Modified}
		if n.Type() == filetree.Symlink {
			e.Modified = filetree.Time{}
		}
		data := (&digest{})
		data.add(strings.TrimRight(string(n.data), "\x00"), attributes{}, 0, "")
		lines = append(lines, fmt.Sprintf("%q is %q: %v %q %q %x", name, firstNames[n.Inode], e, n.xattrs, n.target, data.chain[:4]))
		for _, child := range slices.Sorted(maps.Keys(n.children)) {
			visit(name+"/"+child, n.children[child])
		}
	}
	visit(".", m.find(dir))
	return lines
}

func (m *model) find(name string) *node {
	n := m.top
	for part := range strings.SplitSeq(name[1:], "/") {
		if n == nil {
			return nil
		}
		if n.Type() != filetree.Directory {
			m.t.Fatalf("%q leads through a file or a link", name)
		}
		n = n.children[part]
	}
	return n
}

func (m *model) edit(name string, change func(*node)) error {
	if !strings.HasPrefix(name+"/", "/root/") {
		m.t.Fatalf("%q is outside of the volume", name)
	}
	n := m.find(name)
	if n == nil {
		return fault.NotFound
	}
	change(n)
	return nil
}

func (m *model) put(name string, n *node) error {
	if m.find(name) != nil {
		return fault.Exists
	}
	return m.edit(path.Dir(name), func(dir *node) { dir.children[path.Base(name)], dir.Modified.Seconds = n, dir.Modified.Seconds+1 })
}

func (m *model) WithFiles(_ context.Context, _ string, work func(filetree.Tree) error) error {
	return work(m)
}

func (m *model) ChangedFiles(context.Context, string, string, *atomic.Int64) (ceph.FileChanges, error) {
	return ceph.FileChanges{Inodes: slices.Sorted(maps.Keys(m.written))}, nil
}

func (m *model) CheckSnapshots() error { return m.deleted }

func (m *model) Stat(name string) (filetree.Entry, error) {
	if n := m.find(name); n != nil {
		return n.Entry, nil
	}
	return filetree.Entry{}, fault.NotFound
}

func (m *model) List(dir string, fn func(filetree.Entry) error) error {
	for name, n := range m.find(dir).children {
		e := n.Entry
		e.Name = name
		if err := fn(e); err != nil {
			return err
		}
	}
	return nil
}

func (m *model) Readlink(name string) (string, error) { return m.find(name).target, nil }
func (m *model) Xattrs(name string) (map[string]string, error) {
	return maps.Clone(m.find(name).xattrs), nil
}
func (m *model) Sync() error                   { return nil }
func (m *model) Usage(string) (uint64, error)  { return 0, nil }
func (m *model) SetQuota(string, uint64) error { return nil }

func (m *model) Open(name string, flags int) (filetree.File, error) {
	if flags&os.O_CREATE != 0 {
		if err := m.put(name, m.newNode(filetree.Regular)); err != nil && !errors.Is(err, fault.Exists) {
			return nil, err
		}
		_ = m.edit(name, func(*node) {}) // checks the path
	}
	if m.find(name).Type() != filetree.Regular {
		m.t.Fatalf("%q is not a regular file", name)
	}
	return m.find(name), nil
}

func (m *model) Create(name string, e filetree.Entry, target string) error {
	n := m.newNode(e.Mode)
	n.Device, n.target = e.Device, target
	return m.put(name, n)
}

func (m *model) Link(existing, name string) error {
	var n *node
	err := m.edit(existing, func(found *node) { n = found })
	if err != nil || n.Type() == filetree.Symlink || n.Type() == filetree.Directory {
		m.t.Fatalf("cannot link to %q", existing)
	}
	if err = m.put(name, n); err == nil {
		n.Links++
	}
	return err
}

func (m *model) Remove(name string, _ bool) error {
	n := m.find(name)
	if len(n.children) > 0 {
		return fault.Busy
	}
	n.Links--
	return m.edit(path.Dir(name), func(dir *node) {
		delete(dir.children, path.Base(name))
		dir.Modified.Seconds++
	})
}

func (m *model) Chown(name string, uid, gid uint32) error {
	return m.edit(name, func(n *node) { n.UID, n.GID = uid, gid })
}

func (m *model) SetModeAndTime(name string, mode uint32, modified filetree.Time) error {
	return m.edit(name, func(n *node) {
		if n.Type() == filetree.Symlink {
			m.t.Fatalf("%q is a link", name)
		}
		n.Mode, n.Modified = n.Type()|mode&^filetree.TypeMask, modified
	})
}

func (m *model) SetXattr(name, key, value string) error {
	if strings.HasPrefix(key, "ceph.") {
		m.t.Fatalf("%q gets %s", name, key)
	}
	return m.edit(name, func(n *node) { n.xattrs[key] = value })
}

func (m *model) RemoveXattr(name, key string) error {
	return m.edit(name, func(n *node) { delete(n.xattrs, key) })
}

func (n *node) Close() error { return nil }
func (n *node) Sync() error  { return nil }

func (n *node) ReadAt(into []byte, offset int64) (int, error) {
	if offset >= int64(len(n.data)) {
		return 0, io.EOF
	}
	return copy(into, n.data[offset:]), nil
}

func (n *node) WriteAt(data []byte, offset int64) (int, error) {
	last := int(offset) + len(data)
	if last > 16<<20 {
		return 0, fault.Exhausted
	}
	n.data = append(n.data, make([]byte, max(0, last-len(n.data)))...)
	n.Size, n.model.written[n.Inode] = max(n.Size, uint64(last)), true
	n.Modified.Seconds++
	return copy(n.data[offset:], data), nil
}

func (n *node) Truncate(size int64) error {
	n.data, n.Size, n.model.written[n.Inode] = n.data[:min(int64(len(n.data)), size)], uint64(size), true
	return nil
}
