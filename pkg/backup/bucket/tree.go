package bucket

import (
	"slices"
	"strings"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// tree is a file system with the names, sizes and times of the objects. It never changes. It uses FUSE's raw interface, because the
// library's nodes would need several times the memory.
type tree struct {
	fuse.RawFileSystem

	nodes         []node // by their IDs, in the order in which restic visits them
	files, wanted int64
}

type node struct {
	name           string
	children       []uint64 // sorted by name
	object         *object  // nil for a directory
	size, modified int64
	isWanted       bool
}

func newTree(objects []*object) *tree {
	objects = slices.DeleteFunc(slices.Clone(objects), func(o *object) bool { return o.state == gone })
	slices.SortFunc(objects, func(a, b *object) int { return comparePaths(a.path, b.path) })
	t := &tree{RawFileSystem: fuse.NewDefaultRawFileSystem(), nodes: make([]node, fuse.FUSE_ROOT_ID+1, len(objects)+fuse.FUSE_ROOT_ID+1)}
	for _, o := range objects {
		id := uint64(fuse.FUSE_ROOT_ID)
		for name := range strings.SplitSeq(o.path, "/") {
			dir := &t.nodes[id]
			dir.modified = max(dir.modified, o.modified)
			if len(dir.children) == 0 || t.nodes[dir.children[len(dir.children)-1]].name != name {
				dir.children = append(dir.children, uint64(len(t.nodes)))
				t.nodes = append(t.nodes, node{name: name})
			}
			id = t.nodes[id].children[len(t.nodes[id].children)-1]
		}
		file := &t.nodes[id]
		file.object, file.size, file.modified, file.isWanted = o, o.size, o.modified, o.state == wanted
		t.files++
		if file.isWanted {
			t.wanted++
		}
	}
	return t
}

// attributes has no inode number that depends on other objects, so that restic stores an unchanged directory only once.
func (t *tree) attributes(id uint64) fuse.Attr {
	n := t.nodes[id]
	a := fuse.Attr{Ino: 1, Mode: unix.S_IFDIR | 0o700, Nlink: 1, Size: uint64(n.size)}
	if n.object != nil {
		a.Mode = unix.S_IFREG | 0o600
	}
	modified := time.Unix(0, n.modified)
	a.SetTimes(&modified, &modified, &modified)
	return a
}

const cacheTime = 24 * time.Hour

func (t *tree) describe(id uint64, out *fuse.EntryOut) {
	out.NodeId, out.Attr = id, t.attributes(id)
	out.SetEntryTimeout(cacheTime)
	out.SetAttrTimeout(cacheTime)
}

func (t *tree) Lookup(_ <-chan struct{}, in *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	children := t.nodes[in.NodeId].children
	i, found := slices.BinarySearchFunc(children, name, func(id uint64, name string) int { return strings.Compare(t.nodes[id].name, name) })
	if !found {
		return fuse.ENOENT
	}
	t.describe(children[i], out)
	return fuse.OK
}

func (t *tree) GetAttr(_ <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	out.Attr = t.attributes(in.NodeId)
	out.SetTimeout(cacheTime)
	return fuse.OK
}

func (t *tree) OpenDir(<-chan struct{}, *fuse.OpenIn, *fuse.OpenOut) fuse.Status { return fuse.OK }

func (t *tree) ReadDir(_ <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return t.readDir(in, func(_ uint64, e fuse.DirEntry) bool { return out.AddDirEntry(e) })
}

func (t *tree) ReadDirPlus(_ <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return t.readDir(in, func(id uint64, e fuse.DirEntry) bool {
		entry := out.AddDirLookupEntry(e)
		if entry != nil {
			t.describe(id, entry)
		}
		return entry != nil
	})
}

func (t *tree) readDir(in *fuse.ReadIn, add func(uint64, fuse.DirEntry) bool) fuse.Status {
	children := t.nodes[in.NodeId].children
	for i := in.Offset; i < uint64(len(children)); i++ {
		if id := children[i]; !add(id, fuse.DirEntry{Name: t.nodes[id].name, Mode: t.attributes(id).Mode, Ino: 1, Off: i + 1}) {
			break
		}
	}
	return fuse.OK
}
