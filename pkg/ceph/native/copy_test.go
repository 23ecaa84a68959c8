package native_test

import (
	"context"
	crand "crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ceph/go-ceph/cephfs"
	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// copyBench has a source subvolume, and a mount that is independent of the copier.
type copyBench struct {
	cluster      realceph.Cluster
	group        ceph.Subvolumes
	fs           *cephfs.MountInfo
	source, root string
}

func dialAs(t *testing.T, cluster realceph.Cluster, as ceph.Credentials) ceph.Cluster {
	t.Helper()
	dialer := native.NewDialer()
	t.Cleanup(dialer.Close)
	c, err := dialer.Dial(t.Context(), cluster.Entry.Endpoint(), as)
	fatal(t, err)
	return c
}

func newUser(t *testing.T, cluster realceph.Cluster, name string, caps config.Caps) ceph.Credentials {
	t.Helper()
	key := cluster.Tool(t, append([]string{"ceph", "auth", "get-or-create-key", name}, caps.Pairs()...)...)
	t.Cleanup(func() { cluster.Tool(t, "ceph", "auth", "rm", name) })
	return ceph.Credentials{User: strings.TrimPrefix(name, "client."), Key: storage.NewSecret(strings.TrimSpace(key))}
}

func newCopyBench(t *testing.T, cluster realceph.Cluster, as ceph.Credentials, group string) *copyBench {
	t.Helper()
	b := &copyBench{cluster: cluster, group: dialAs(t, cluster, as).Subvolumes("cephfs", group)}
	b.source, b.root = b.create(t)
	b.fs = mountAsAdmin(t, cluster)
	return b
}

// create returns a subvolume without a quota, which is removed with its snapshot "s" at the end of the test.
func (b *copyBench) create(t *testing.T) (name, root string) {
	t.Helper()
	name = "hf-copy-" + crand.Text()
	root, err := b.group.Create(t.Context(), name, ceph.SubvolumeSpec{Mode: 0o700})
	fatal(t, err)
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		for _, err := range []error{b.group.RemoveSnapshot(ctx, name, "s"), b.group.Remove(ctx, name)} {
			if err != nil && !errors.Is(err, fault.NotFound) {
				t.Error(err)
			}
		}
	})
	return name, root
}

func (b *copyBench) newSpec(t *testing.T) ceph.CopySpec {
	t.Helper()
	name, root := b.create(t)
	return ceph.CopySpec{From: ceph.SubvolumeSnapshot{Subvolume: b.source, Snapshot: "s"}, Name: name, Path: root, Quota: 4 * storage.MiB}
}

func (b *copyBench) wantQuota(t *testing.T, spec ceph.CopySpec, quota storage.Bytes) {
	t.Helper()
	if info, err := b.group.Info(t.Context(), spec.Name); err != nil || info.Quota != quota {
		t.Errorf("the copy has %+v, %v; want the quota %d", info, err, quota)
	}
}

// wantCopy compares a new copy with the description of its source.
func (b *copyBench) wantCopy(t *testing.T, want map[string]string) ceph.CopySpec {
	t.Helper()
	spec := b.newSpec(t)
	fatal(t, b.group.Copy(t.Context(), spec, &ceph.CopyProgress{}))
	if diff := cmp.Diff(want, describeTree(t, mountAsAdmin(t, b.cluster), spec.Path)); diff != "" {
		t.Errorf("the copy differs from its source:\n%s", diff)
	}
	b.wantQuota(t, spec, spec.Quota)
	return spec
}

// newClientBench has a user that is restricted to its group and its RADOS namespace. The MDS refuses it requests for the files of deleted
// directories.
func newClientBench(t *testing.T, cluster realceph.Cluster) *copyBench {
	t.Helper()
	client := config.Client("copy-" + strings.ToLower(crand.Text()[:8]))
	cluster.Tool(t, "ceph", "fs", "subvolumegroup", "create", "cephfs", client.Namespace())
	t.Cleanup(func() { cluster.Tool(t, "ceph", "fs", "subvolumegroup", "rm", "cephfs", client.Namespace()) })
	fatal(t, mountAsAdmin(t, cluster).SetXattr("/volumes/"+client.Namespace(), "ceph.dir.layout.pool_namespace",
		[]byte(client.Namespace()), 0))
	user := client.Users([]string{"rbd"})[0]
	return newCopyBench(t, cluster, newUser(t, cluster, user.Name, user.Caps), client.Namespace())
}

func TestCopyEqualsRandomTree(t *testing.T) {
	cluster := realceph.Need(t)
	b := newClientBench(t, cluster)
	buildRandomTree(t, b, tier.Seed(t, "HOLDFAST_COPY_SEED"))
	want := describeTree(t, b.fs, b.root)
	fatal(t, b.group.EnsureSnapshot(t.Context(), b.source, "s"))
	spec := b.wantCopy(t, want)
	sparse, err := b.fs.Statx(spec.Path+"/sparse", cephfs.StatxIno, 0)
	fatal(t, err)
	objects := cluster.Tool(t, "rados", "-p", "cephfs.data", "-N", strings.Split(b.root, "/")[2], "ls")
	if n := strings.Count(objects, fmt.Sprintf("%x.", sparse.Inode)); n != 1 {
		t.Errorf("the copy of a file with one byte between holes has %d objects", n)
	}

	// The copies are emptied too, because the manager of Ceph 20 stops purging at a directory whose name is not UTF-8.
	removeEntries(t, b.fs, spec.Path)
	removeEntries(t, b.fs, b.root)
	removeEntries(t, b.fs, b.wantCopy(t, want).Path)
	fatal(t, b.group.Retire(t.Context(), b.source))
	removeEntries(t, b.fs, b.wantCopy(t, want).Path)
}

// libcephfs reads the present directory in place of the snapshot's if its entry has left the cache.
func TestCopyLargerThanCache(t *testing.T) {
	tier.System(t)
	cluster := realceph.Need(t)
	b := newClientBench(t, cluster)
	for _, dir := range []string{"/a", "/b", "/a/a", "/a/b"} {
		fatal(t, b.fs.MakeDir(b.root+dir, 0o755))
		for i := range map[bool]int{true: 100, false: 5000}[len(dir) > 2] {
			fatal(t, b.fs.Mknod(fmt.Sprint(b.root, dir, "/", i), syscall.S_IFIFO|0o644, 0))
		}
	}
	want := describeTree(t, b.fs, b.root)
	fatal(t, b.group.EnsureSnapshot(t.Context(), b.source, "s"))
	removeEntries(t, b.fs, b.root)
	b.wantCopy(t, want)
}

// Each cap costs the client and the MDS some kilobytes. libcephfs keeps the cap of a changed file until it has flushed the change, and
// returns the others with a delay. While files are created, the number of caps therefore depends on the machine's speed. So this test
// counts the unflushed files meanwhile, and the caps afterwards, while a file of 1 TiB keeps the copy running.
func TestCopyLargerThanCacheReturnsCaps(t *testing.T) {
	tier.System(t)
	const files, maxUnflushed, limit = 11000, 2100, 6100 // one sync interval, and the cache too
	cluster := realceph.Need(t)
	b := newCopyBench(t, cluster, cluster.Credentials, "csi")
	for i := range files { // regular files, because the MDS itself changes the attributes of other types
		writeFileAt(t, b.fs, fmt.Sprint(b.root, "/", i), 0, []byte("x"))
	}
	writeFileAt(t, b.fs, b.root+"/huge", 1<<40-2, []byte("x"))
	fatal(t, b.group.EnsureSnapshot(t.Context(), b.source, "s"))
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	spec, progress, result := b.newSpec(t), &ceph.CopyProgress{}, make(chan error, 1)
	fatal(t, b.fs.SyncFs())
	before, unflushed := flushedCaps(t, cluster), int64(0)
	go func() { result <- b.group.Copy(ctx, spec, progress) }()
	fatal(t, wait.Until(ctx, 10*time.Millisecond, func() (bool, error) {
		copied := progress.Files.Load() // first, so that a slow response cannot raise the difference
		unflushed = max(unflushed, copied-(flushedCaps(t, cluster)-before))
		return copied == files, nil
	}))
	t.Logf("up to %d new files were not flushed", unflushed)
	if unflushed > maxUnflushed {
		t.Errorf("that is more than %d", maxUnflushed)
	}
	counting, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	var caps int
	err := wait.Until(counting, 200*time.Millisecond, func() (bool, error) {
		caps = capsOfSession(t, cluster, spec.Name+"-target")
		return caps <= limit, nil
	})
	t.Logf("the copier has the caps of %d new files", caps)
	if err != nil {
		t.Errorf("it keeps more than %d", limit)
	}
	stop()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("the copy was not running any more: %v", err)
	}
}

// flushedCaps returns how many flushes of changed files the MDS has received.
func flushedCaps(t *testing.T, cluster realceph.Cluster) int64 {
	t.Helper()
	var counters struct {
		MDS struct {
			Flushes int64 `json:"handle_client_caps_dirty"`
		}
	}
	fatal(t, json.Unmarshal([]byte(cluster.Tool(t, "ceph", "tell", "mds.a", "perf", "dump", "mds")), &counters))
	return counters.MDS.Flushes
}

func capsOfSession(t *testing.T, cluster realceph.Cluster, name string) int {
	t.Helper()
	var sessions []struct {
		Caps     int                   `json:"num_caps"`
		Metadata struct{ UUID string } `json:"client_metadata"`
	}
	fatal(t, json.Unmarshal([]byte(cluster.Tool(t, "ceph", "tell", "mds.a", "session", "ls")), &sessions))
	for _, s := range sessions {
		if s.Metadata.UUID == name {
			return s.Caps
		}
	}
	t.Fatalf("the MDS has no session %s", name)
	return 0
}

func TestCopyHasUnflushedWrites(t *testing.T) {
	cluster := realceph.Need(t)
	b := newCopyBench(t, cluster, cluster.Credentials, "csi")
	for i := range 40 {
		file, err := b.fs.Open(fmt.Sprint(b.root, "/", i), os.O_WRONLY|os.O_CREATE, 0o600)
		fatal(t, err)
		defer file.Close()
		_, err = file.Write([]byte(crand.Text()))
		fatal(t, errors.Join(err, file.Fchown(uint32(i), 7)))
	}
	fatal(t, b.group.EnsureSnapshot(t.Context(), b.source, "s"))
	spec := b.newSpec(t)
	fatal(t, b.group.Copy(t.Context(), spec, &ceph.CopyProgress{}))
	if diff := cmp.Diff(describeTree(t, b.fs, b.root), describeTree(t, b.fs, spec.Path)); diff != "" {
		t.Error(diff)
	}
}

// The copy of a file of 1 TiB is still running when it is interrupted.
func TestCopyInterruptedIsNotComplete(t *testing.T) {
	cluster := realceph.Need(t)
	b := newCopyBench(t, cluster, cluster.Credentials, "csi")
	writeFileAt(t, b.fs, b.root+"/huge", 1<<40-2, []byte("x"))
	fatal(t, b.group.EnsureSnapshot(t.Context(), b.source, "s"))
	for _, how := range []string{"cancel", "evict"} {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		spec, progress, result := b.newSpec(t), &ceph.CopyProgress{}, make(chan error, 1)
		copier := dialAs(t, cluster, cluster.Credentials).Subvolumes("cephfs", "csi")
		go func() { result <- copier.Copy(ctx, spec, progress) }()
		fatal(t, wait.Until(ctx, 10*time.Millisecond, func() (bool, error) { return progress.Bytes.Load() > 0, nil }))
		want := fault.Unavailable
		if how == "cancel" {
			want = context.Canceled
			cancel()
		} else {
			fatal(t, b.group.EvictCopier(ctx, spec.Name))
		}
		if err := <-result; !errors.Is(err, want) {
			t.Errorf("%s: %v", how, err)
		}
		cancel()
		b.wantQuota(t, spec, 0)
		if sessions := cluster.Tool(t, "ceph", "tell", "mds.cephfs:0", "session", "ls"); strings.Contains(sessions, spec.Name) {
			t.Errorf("%s: a session is left: %s", how, sessions)
		}
	}
}

func TestCopyWithoutCapsIsDenied(t *testing.T) {
	cluster := realceph.Need(t)
	caps := config.ProvisionerCaps(config.FirstVolumes())
	delete(caps, "mds")
	caps["osd"] = strings.TrimSuffix(caps["osd"], ", allow rw tag cephfs data=cephfs")
	b := newCopyBench(t, cluster, newUser(t, cluster, "client.copy-"+crand.Text(), caps), "csi")
	fatal(t, b.group.EnsureSnapshot(t.Context(), b.source, "s"))
	spec := b.newSpec(t)
	if err := b.group.Copy(t.Context(), spec, &ceph.CopyProgress{}); !errors.Is(err, fault.Denied) {
		t.Errorf("copy: %v", err)
	}
	if err := b.group.CheckCopyCaps(t.Context()); !errors.Is(err, fault.Denied) {
		t.Errorf("check: %v", err)
	}
	if err := b.group.EvictCopier(t.Context(), spec.Name); !errors.Is(err, fault.Denied) {
		t.Errorf("evict: %v", err)
	}
}

// The manager's clone of a file with such an owner never ends.
func TestRemoveCancelsCloneOfManager(t *testing.T) {
	cluster := realceph.Need(t)
	b := newCopyBench(t, cluster, cluster.Credentials, "csi")
	writeFileAt(t, b.fs, b.root+"/file", 0, []byte("x"))
	fatal(t, errors.Join(b.fs.Chown(b.root+"/file", 1<<32-2, 1<<32-2), b.fs.SyncFs(), b.group.EnsureSnapshot(t.Context(), b.source, "s")))
	clone := b.source + "-clone"
	cluster.Tool(t, "ceph", "fs", "subvolume", "snapshot", "clone", "cephfs", b.source, "s", clone,
		"--group_name=csi", "--target_group_name=csi")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	fatal(t, wait.Retry(ctx, time.Second, time.Minute, func() error { return b.group.Remove(ctx, clone) },
		func(err error) bool { return errors.Is(err, fault.Unavailable) }))
	if _, err := b.fs.Statx(path.Join("/volumes/csi", clone), cephfs.StatxIno, 0); err == nil {
		t.Error("the clone still exists")
	}
}
