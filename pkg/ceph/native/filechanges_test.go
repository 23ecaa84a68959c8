package native_test

import (
	"crypto/rand"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/ceph/go-ceph/cephfs"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

func mountAsAdmin(t *testing.T, cluster realceph.Cluster) *cephfs.MountInfo {
	t.Helper()
	fs, err := cephfs.CreateMount()
	fatal(t, err)
	fatal(t, fs.ReadConfigFile(filepath.Join(cluster.Dir, "ceph.conf")))
	fatal(t, fs.SetConfigOption("client_acl_type", "posix_acl"))
	fatal(t, fs.Mount())
	t.Cleanup(func() { fatal(t, errors.Join(fs.Unmount(), fs.Release())) })
	return fs
}

// The writer keeps its files open and never syncs, so much of its data is still in its cache when a snapshot is taken.
func TestChangedFilesAreExactlyThoseThatWereWrittenBetweenTheSnapshots(t *testing.T) {
	cluster, dialer := realceph.Need(t), native.NewDialer()
	t.Cleanup(dialer.Close)
	dial := func(as ceph.Credentials) ceph.Subvolumes {
		c, err := dialer.Dial(t.Context(), cluster.Entry.Endpoint(), as)
		fatal(t, err)
		return c.Subvolumes("cephfs", "csi")
	}
	node := cluster.Secrets(t)["NodeStageVolumeSecret"]
	group, name := dial(cluster.Credentials), "hf-changes-"+rand.Text()
	comparer := dial(ceph.Credentials{User: node["userID"], Key: storage.NewSecret(node["userKey"])})
	root, err := group.Create(t.Context(), name, ceph.SubvolumeSpec{Size: 100 * storage.GiB, Mode: 0o777})
	fatal(t, err)
	fs, files, names := mountAsAdmin(t, cluster), map[string]*cephfs.File{}, map[uint64]string{}
	fatal(t, fs.MakeDir(root+"/striped", 0o755))
	fatal(t, fs.SetXattr(root+"/striped", "ceph.dir.layout", []byte("stripe_unit=65536 stripe_count=4"), cephfs.XattrDefault))
	write := func(name string, offset int64) {
		if files[name] == nil {
			files[name], err = fs.Open(path.Join(root, name), os.O_RDWR|os.O_CREATE, 0o600)
			fatal(t, err)
			stat, err := files[name].Fstatx(cephfs.StatxIno, 0)
			fatal(t, err)
			names[uint64(stat.Inode)] = name
		}
		_, err := files[name].WriteAt([]byte(rand.Text()), offset)
		fatal(t, err)
	}
	snapshot := func(called string) string {
		fatal(t, group.EnsureSnapshot(t.Context(), name, called))
		return path.Join(path.Dir(root), ".snap", called, path.Base(root))
	}
	const far = 1100 << 20 // in the second task of a file
	for _, name := range []string{"idle", "first", "far", "punched", "deleted", "later", "striped/idle", "striped/third"} {
		write(name, 0)
		write(name, map[bool]int64{true: far, false: 3 << 16}[name == "far" || name == "punched"])
	}
	since := snapshot("a")
	_, err = fs.Statx(since, cephfs.StatxIno, 0) // the writer knows the snapshot now
	fatal(t, err)
	write("first", 0)
	write("far", far)
	write("striped/third", 2<<16)
	write("new", 0)
	write("deleted", 0)
	fatal(t, files["punched"].Fallocate(cephfs.FallocFlPunchHole|cephfs.FallocFlKeepSize, 0, 4<<20))
	until := snapshot("b")
	fatal(t, fs.Unlink(root+"/deleted"))
	write("later", 0)

	changes, err := comparer.ChangedFiles(t.Context(), since, until, &atomic.Int64{})
	fatal(t, err)
	var got []string
	for _, inode := range changes.Inodes {
		got = append(got, names[inode])
	}
	slices.Sort(got)
	if !slices.Equal(got, []string{"deleted", "far", "first", "new", "punched", "striped/third"}) {
		t.Errorf("the changed files are %q", got)
	}
	if _, err := comparer.ChangedFiles(t.Context(), until, since, &atomic.Int64{}); !errors.Is(err, fault.Invalid) {
		t.Errorf("with the snapshots swapped: %v", err)
	}
	for _, file := range files {
		fatal(t, file.Close())
	}
	fatal(t, group.RemoveSnapshot(t.Context(), name, "a"))
	if _, err := comparer.ChangedFiles(t.Context(), since, until, &atomic.Int64{}); !errors.Is(err, fault.NotFound) {
		t.Errorf("without the first snapshot: %v", err)
	}
	fatal(t, errors.Join(group.RemoveSnapshot(t.Context(), name, "b"), group.Remove(t.Context(), name)))
}
