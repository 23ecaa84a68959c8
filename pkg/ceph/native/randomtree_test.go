package native_test

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"github.com/ceph/go-ceph/cephfs"

	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

func writeFileAt(t *testing.T, fs *cephfs.MountInfo, name string, offset int64, data []byte) {
	t.Helper()
	file, err := fs.Open(name, os.O_WRONLY|os.O_CREATE, 0o600)
	fatal(t, err)
	_, err = file.WriteAt(data, offset)
	fatal(t, errors.Join(err, file.Close()))
}

// acl returns an ACL with one named user, in the format of its extended attribute (linux/posix_acl_xattr.h).
func acl(user uint32, permissions uint16) []byte {
	const none = 1<<32 - 1
	text := binary.LittleEndian.AppendUint32(nil, 2)
	for _, e := range [][3]uint32{{0x01, 6, none}, {0x02, uint32(permissions), user}, {0x04, 0, none}, {0x10, 6, none}, {0x20, 0, none}} {
		text = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(text, e[0]|e[1]<<16), e[2])
	}
	return text
}

// treeBuilder creates a random tree.
type treeBuilder struct {
	*rand.Rand

	t           *testing.T
	fs          *cephfs.MountInfo
	dirs, files []string
}

func buildRandomTree(t *testing.T, bench *copyBench, seed uint64) {
	t.Helper()
	b := &treeBuilder{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, fs: bench.fs, dirs: []string{bench.root}}
	for i := range 250 {
		names := []string{"plain", "caf\xe9\xff", "two\nlines", " ", ".snapshot", strings.Repeat("long", 60)}
		b.add(fmt.Sprint(b.dirs[b.IntN(len(b.dirs))], "/", names[b.IntN(len(names))], i))
	}
	for name, layout := range map[string]string{"/striped": "stripe_unit=65536 stripe_count=3 object_size=131072", "/large": ""} {
		fatal(t, b.fs.MakeDir(bench.root+name, 0o755))
		if layout != "" {
			b.set(bench.root+name, "ceph.dir.layout", layout)
		}
		writeFileAt(t, b.fs, bench.root+name+"/file", 100, b.data(9<<20))
		b.set(bench.root+name, "ceph.quota", "max_bytes=4096 max_files=7") // it is exceeded
	}
	writeFileAt(t, b.fs, bench.root+"/sparse", 50<<20, []byte("x"))
	fatal(t, b.fs.Truncate(bench.root+"/sparse", 100<<20))
	addWhatGoCephCannot(t, bench)
	for _, name := range slices.Concat(b.files, b.dirs) {
		b.decorate(name, slices.Contains(b.dirs, name))
	}
	fatal(t, b.fs.SyncFs())
}

func (b *treeBuilder) data(limit int) []byte {
	data := make([]byte, limit/2+b.IntN(limit/2)+1)
	for i := range data {
		data[i] = byte(b.Uint32())
	}
	return data
}

func (b *treeBuilder) set(name, attribute, value string) {
	fatal(b.t, b.fs.LsetXattr(name, attribute, []byte(value), cephfs.XattrDefault))
}

func (b *treeBuilder) add(name string) {
	switch kind := b.IntN(12); {
	case kind < 2:
		fatal(b.t, b.fs.MakeDir(name, 0o755))
		b.dirs = append(b.dirs, name)
		return
	case kind < 4 && len(b.files) > 0:
		fatal(b.t, b.fs.Link(b.files[b.IntN(min(len(b.files), 8))], name))
		return
	case kind == 4:
		fatal(b.t, b.fs.Symlink([]string{"/", "../..", "missing\xff", "."}[b.IntN(4)], name))
		fatal(b.t, b.fs.Lchown(name, b.Uint32N(5), 1<<31))
		b.set(name, "trusted.link", "of a link")
		return
	case kind == 5:
		fatal(b.t, b.fs.Mknod(name, []uint16{syscall.S_IFIFO, syscall.S_IFSOCK, syscall.S_IFCHR, syscall.S_IFBLK}[b.IntN(4)], uint16(b.Uint32())))
	default:
		fatal(b.t, b.fs.Mknod(name, syscall.S_IFREG, 0))
		if kind == 6 {
			b.set(name, "ceph.file.layout", "stripe_unit=65536 stripe_count=2 object_size=65536")
		}
		for range b.IntN(3) {
			writeFileAt(b.t, b.fs, name, b.Int64N(3)*b.Int64N(100<<10), b.data(2<<b.IntN(17)))
		}
	}
	b.files = append(b.files, name)
}

func (b *treeBuilder) decorate(name string, isDirectory bool) {
	ids := []uint32{0, 1000, 1 << 31, 1<<32 - 2}
	fatal(b.t, b.fs.Lchown(name, ids[b.IntN(4)], ids[b.IntN(4)]))
	for attribute, value := range map[string]string{
		"user.empty": "", "user.caf\xe9": "\x00\xff", "trusted.large": strings.Repeat("x", 5000), "security.capability": "raw",
		"system.posix_acl_access": string(acl(65534, 0)), "system.posix_acl_default": string(acl(1000, 6)),
	} {
		if (len(name)+len(attribute))%4 == 0 && (isDirectory || attribute != "system.posix_acl_default") {
			b.set(name, attribute, value)
		}
	}
	file, err := b.fs.Open(name, os.O_RDONLY, 0)
	fatal(b.t, err)
	at := func() cephfs.Timespec { return cephfs.Timespec{Sec: b.Int64N(1 << 32), Nsec: b.Int64N(1e9)} }
	fatal(b.t, errors.Join(file.Fchmod(b.Uint32N(0o10000)), file.Futimens([]cephfs.Timespec{at(), at()}), file.Close()))
}

// addWhatGoCephCannot adds a device with a large number, and a symbolic link with two names.
func addWhatGoCephCannot(t *testing.T, b *copyBench) {
	t.Helper()
	conn := outside{b.cluster}.connect(t)
	defer conn.Shutdown()
	mount, err := libcephfs.Filesystem{Cluster: unsafe.Pointer(conn.Cluster()), Name: "cephfs"}.Mount(b.root, b.source)
	fatal(t, err)
	defer mount.Close()
	root, err := mount.Root()
	fatal(t, err)
	_, _, err = root.Create("device", libcephfs.Stat{Mode: syscall.S_IFBLK, Device: 259<<20 | 3}, "")
	fatal(t, err)
	link, _, err := root.Create("link", libcephfs.Stat{Mode: syscall.S_IFLNK}, "device")
	fatal(t, err)
	fatal(t, errors.Join(root.Link("second link", link), mount.Sync()))
}

func namesOf(t *testing.T, fs *cephfs.MountInfo, dir string) (names []string) {
	t.Helper()
	d, err := fs.OpenDir(dir)
	fatal(t, err)
	defer d.Close()
	for {
		entry, err := d.ReadDir()
		fatal(t, err)
		if entry == nil {
			return slices.Sorted(slices.Values(names))
		}
		if entry.Name() != "." && entry.Name() != ".." {
			names = append(names, entry.Name())
		}
	}
}

func removeEntries(t *testing.T, fs *cephfs.MountInfo, dir string) {
	t.Helper()
	for _, name := range namesOf(t, fs, dir) {
		stat, err := fs.Statx(dir+"/"+name, cephfs.StatxMode, cephfs.AtSymlinkNofollow)
		fatal(t, err)
		if stat.Mode&syscall.S_IFMT == syscall.S_IFDIR {
			removeEntries(t, fs, dir+"/"+name)
			fatal(t, fs.RemoveDir(dir+"/"+name))
		} else {
			fatal(t, fs.Unlink(dir+"/"+name))
		}
	}
}

// describeTree returns all that a copy must preserve, by path.
func describeTree(t *testing.T, fs *cephfs.MountInfo, root string) map[string]string {
	t.Helper()
	all, firstNames := map[string]string{}, map[cephfs.Inode]string{}
	for queue := []string{""}; len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		s, err := fs.Statx(root+name, cephfs.StatxBasicStats, cephfs.AtSymlinkNofollow)
		fatal(t, err)
		if first, isKnown := firstNames[s.Inode]; isKnown {
			all[name] = "another name of " + first
			continue
		}
		firstNames[s.Inode] = name
		attributes, err := fs.LlistXattr(root + name)
		fatal(t, err)
		var content string
		switch s.Mode & syscall.S_IFMT {
		case syscall.S_IFDIR:
			for _, entry := range namesOf(t, fs, root+name) {
				queue = append(queue, name+"/"+entry)
			}
			attributes = append(attributes, "ceph.dir.layout")
			if name != "" {
				attributes = append(attributes, "ceph.quota")
			}
		case syscall.S_IFLNK:
			content, err = fs.Readlink(root + name)
			fatal(t, err)
		case syscall.S_IFREG:
			content, attributes = checksum(t, fs, root+name), append(attributes, "ceph.file.layout")
		}
		all[name] = fmt.Sprintf("mode %o owner %d:%d links %d device %d times %v %v content %q", s.Mode, s.Uid, s.Gid, s.Nlink, s.Rdev, s.Atime,
			s.Mtime, content)
		for _, attribute := range slices.DeleteFunc(attributes, func(a string) bool { return a == "" }) {
			value, err := fs.LgetXattr(root+name, attribute)
			all[name+" @"+attribute] = fmt.Sprintf("%.100q of %d bytes, %v", value, len(value), err)
		}
	}
	return all
}

func checksum(t *testing.T, fs *cephfs.MountInfo, name string) string {
	t.Helper()
	file, err := fs.Open(name, os.O_RDONLY, 0)
	fatal(t, err)
	defer file.Close()
	sum := sha256.New()
	size, err := io.CopyBuffer(sum, file, make([]byte, 1<<20))
	fatal(t, err)
	return fmt.Sprintf("%d bytes, %x", size, sum.Sum(nil))
}
