package native_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/ceph/go-ceph/cephfs"
	"github.com/google/go-cmp/cmp"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

var gibibyte = ceph.SubvolumeSpec{Size: storage.GiB, Mode: 0o777}

// dialDirectly returns a client that bypasses the manager.
func dialDirectly(t *testing.T, cluster realceph.Cluster, as ceph.Credentials, owner string) ceph.Cluster {
	t.Helper()
	dialer := native.NewDialer()
	dialer.BypassManager(owner, slog.New(slog.NewTextHandler(t.Output(), nil)))
	t.Cleanup(dialer.Close)
	c, err := dialer.Dial(t.Context(), cluster.Entry.Endpoint(), as)
	fatal(t, err)
	return c
}

// directBench has a group of its own, whose first subvolume the manager has created.
type directBench struct {
	cluster         realceph.Cluster
	groupName       string
	direct, manager ceph.Subvolumes // the manager only creates and describes for direct's user
	fs              *cephfs.MountInfo
}

func newDirectBench(t *testing.T, groupFlags ...string) *directBench {
	t.Helper()
	cluster, name := realceph.Need(t), "direct-"+rand.Text()
	cluster.Tool(t, append([]string{"ceph", "fs", "subvolumegroup", "create", "cephfs", name}, groupFlags...)...)
	caps := config.ProvisionerCaps(config.Volumes{Pools: []string{"rbd"}, Filesystems: []string{"cephfs"}})
	caps["mgr"] = "allow command 'fs subvolume create', allow command 'fs subvolume info'"
	b := &directBench{
		cluster: cluster, groupName: name, fs: mountAsAdmin(t, cluster),
		direct:  dialDirectly(t, cluster, newUser(t, cluster, "client."+name, caps), name).Subvolumes("cephfs", name),
		manager: dialAs(t, cluster, cluster.Credentials).Subvolumes("cephfs", name),
	}
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		names, err := b.manager.List(ctx)
		fatal(t, err)
		for _, name := range names {
			fatal(t, b.manager.Remove(ctx, name))
		}
		cluster.Tool(t, "ceph", "fs", "subvolumegroup", "rm", "cephfs", name)
	})
	b.create(t, "hf-first")
	return b
}

func (b *directBench) create(t *testing.T, name string) (root string) {
	t.Helper()
	root, err := b.direct.Create(t.Context(), name, gibibyte)
	fatal(t, err)
	return root
}

// isOfManager recognizes a subvolume by the manager's list of its Ceph users.
func (b *directBench) isOfManager(name string) bool {
	_, err := b.fs.Statx("/volumes/_"+b.groupName+":"+name+".meta", cephfs.StatxMode, 0)
	return err == nil
}

// describe returns the manager's description and the attributes of a subvolume, without its name and times.
func (b *directBench) describe(t *testing.T, name string) map[string]any {
	t.Helper()
	var all map[string]any
	fatal(t, json.Unmarshal([]byte(b.cluster.Tool(t, "ceph", "fs", "subvolume", "info", "cephfs", name, b.groupName, "-f", "json")), &all))
	root := fmt.Sprint(all["path"])
	for _, attribute := range []string{"ceph.dir.layout", "ceph.dir.charmap", "system.posix_acl_access", "system.posix_acl_default"} {
		value, _ := b.fs.GetXattr(root, attribute)
		all[attribute] = string(value)
	}
	all["path"] = strings.TrimSuffix(path.Dir(root), name)
	for _, own := range []string{"atime", "ctime", "mtime", "created_at"} {
		delete(all, own)
	}
	return all
}

func (b *directBench) purge(t *testing.T) {
	t.Helper()
	more, err := b.direct.Purge(t.Context())
	for ; more && err == nil; more, err = b.direct.Purge(t.Context()) { // the manager or another test purges too
		time.Sleep(100 * time.Millisecond)
	}
	fatal(t, err)
}

func TestDirectConforms(t *testing.T) {
	cluster := realceph.Need(t)
	client := dialDirectly(t, cluster, cluster.Credentials, rand.Text())
	cephtest.SubvolumeConformance(t, cephtest.Clients{A: client, Outside: outside{cluster}})
}

func TestDirectCreateEqualsManager(t *testing.T) {
	b := newDirectBench(t, "--uid", "1234", "--gid", "4321", "--mode", "750")
	group := "/volumes/" + b.groupName
	for attribute, value := range map[string]string{
		"ceph.dir.layout": "stripe_unit=65536 stripe_count=2 pool_namespace=own", "system.posix_acl_default": string(acl(1000, 6)),
		"ceph.quota.max_bytes": "1099511627776",
	} {
		fatal(t, b.fs.SetXattr(group, attribute, []byte(value), 0))
	}
	_, err := b.manager.Create(t.Context(), "hf-manager", gibibyte)
	fatal(t, err)
	root := b.create(t, "hf-direct")
	if !b.isOfManager("hf-manager") || b.isOfManager("hf-direct") {
		t.Fatal("the subvolumes were not created in the two ways")
	}
	if diff := cmp.Diff(b.describe(t, "hf-manager"), b.describe(t, "hf-direct")); diff != "" {
		t.Errorf("the subvolume differs from the manager's:\n%s", diff)
	}
	if info, err := b.manager.Info(t.Context(), "hf-direct"); err != nil || info.Path != root {
		t.Errorf("the manager has %+v, %v; want the path %s", info, err, root)
	}
	fatal(t, b.direct.Remove(t.Context(), "hf-manager")) // out of the group's quota
	if b.isOfManager("hf-manager") {
		t.Error("the list of the subvolume's users is left")
	}
	b.purge(t)
}

// The manager permanently treats a subvolume that it has seen without its metadata as one of Ceph 13.
func TestDirectCreateWhileManagerReads(t *testing.T) {
	b := newDirectBench(t)
	roots, done := make([]string, 32), make(chan error)
	go func() {
		var work errgroup.Group
		work.SetLimit(4)
		for i := range roots {
			work.Go(func() (err error) {
				roots[i], err = b.direct.Create(t.Context(), fmt.Sprint("hf-", i), gibibyte)
				return err
			})
		}
		done <- work.Wait()
	}()
	for isDone := false; !isDone; {
		names, err := b.manager.List(t.Context())
		fatal(t, err)
		for _, name := range slices.Backward(slices.Sorted(slices.Values(names))) {
			if strings.HasSuffix(name, ".new") {
				_, _ = b.manager.Info(t.Context(), name) // it may be gone
			}
		}
		select {
		case err := <-done:
			fatal(t, err)
			isDone = true
		default:
		}
	}
	for i, root := range roots {
		if info, err := b.manager.Info(t.Context(), fmt.Sprint("hf-", i)); err != nil || info.Path != root || info.Quota != storage.GiB {
			t.Errorf("the manager has %+v, %v; want the path %s", info, err, root)
		}
	}
}

func TestDirectNeedsNoManager(t *testing.T) {
	b, ctx := newDirectBench(t), t.Context()
	fatal(t, b.direct.SetQuota(ctx, "hf-first", 2*storage.GiB))
	fatal(t, errors.Join(b.direct.EnsureSnapshot(ctx, "hf-first", "s"), b.direct.EnsureSnapshot(ctx, "hf-first", "s")))
	info, err := b.manager.Info(ctx, "hf-first")
	snapshots, listErr := b.manager.Snapshots(ctx, "hf-first")
	if err := errors.Join(err, listErr); err != nil || info.Quota != 2*storage.GiB || !slices.Equal(snapshots, []string{"s"}) {
		t.Errorf("the manager has %+v with the snapshots %v, %v", info, snapshots, err)
	}
	if err := b.direct.Remove(ctx, "hf-first"); !errors.Is(err, fault.Denied) {
		t.Fatalf("a subvolume with a snapshot was not left to the manager: %v", err)
	}
	fatal(t, b.manager.RemoveSnapshot(ctx, "hf-first", "s"))
	fatal(t, b.direct.Remove(ctx, "hf-first"))
	if names, err := b.manager.List(ctx); err != nil || len(names) > 0 {
		t.Errorf("the manager lists %v, %v", names, err)
	}
	b.purge(t)
}

func TestDirectLeavesOtherFormatToManager(t *testing.T) {
	b, ctx := newDirectBench(t), t.Context()
	b.cluster.Tool(t, "ceph", "fs", "subvolume", "metadata", "set", "cephfs", "hf-first", "key", "value", b.groupName)
	for verb, err := range map[string]error{
		"resize": b.direct.SetQuota(ctx, "hf-first", 2*storage.GiB), "snapshot": b.direct.EnsureSnapshot(ctx, "hf-first", "s"),
		"remove": b.direct.Remove(ctx, "hf-first"),
	} {
		if !errors.Is(err, fault.Denied) {
			t.Errorf("%s was not left to the manager: %v", verb, err)
		}
	}
}

// These are the caps of an external cluster whose administrator has not added those for the files.
func TestDirectWithoutCapsUsesManager(t *testing.T) {
	cluster := realceph.Need(t)
	caps := config.ProvisionerCaps(config.Volumes{Pools: []string{"rbd"}, Filesystems: []string{"cephfs"}})
	delete(caps, "mds")
	caps["osd"] = "profile rbd pool=rbd"
	c := dialDirectly(t, cluster, newUser(t, cluster, "client.old-"+rand.Text(), caps), rand.Text())
	group, ctx := c.Subvolumes("cephfs", "csi"), t.Context()
	for range 2 {
		name := "hf-direct-" + rand.Text()
		_, err := group.Create(ctx, name, gibibyte)
		fatal(t, errors.Join(err, group.SetQuota(ctx, name, 2*storage.GiB), group.EnsureSnapshot(ctx, name, "s"),
			group.RemoveSnapshot(ctx, name, "s"), group.Remove(ctx, name)))
	}
	if more, err := group.Purge(ctx); more || err != nil {
		t.Errorf("the purge returned %t, %v", more, err)
	}
}

func TestRemoveFindsInterruptedCreation(t *testing.T) {
	b := newDirectBench(t)
	const uuid = "01234567-0123-0123-0123-0123456789ab"
	whole := "[GLOBAL]\nversion = 2\ntype = subvolume\npath = /volumes/" + b.groupName + "/hf-dead/" + uuid + "\nstate = complete\n\n"
	staged := "/volumes/" + b.groupName + "/hf-dead.new"
	steps := []func(){
		func() { fatal(t, b.fs.MakeDir(staged, 0o755)) },
		func() { fatal(t, b.fs.MakeDir(staged+"/"+uuid, 0o755)) },
		func() { writeFileAt(t, b.fs, staged+"/.meta", 0, nil) },
		func() { writeFileAt(t, b.fs, staged+"/.meta", 0, []byte(whole)) },
	}
	for last := range steps {
		for _, step := range steps[:last+1] {
			step()
		}
		fatal(t, b.manager.Remove(t.Context(), "hf-dead"))
		if names, err := b.manager.List(t.Context()); err != nil || len(names) != 1 {
			t.Fatalf("after step %d the manager lists %v, %v", last, names, err)
		}
	}
}

func TestDirectEvictsOnlyPredecessor(t *testing.T) {
	cluster, owner := realceph.Need(t), rand.Text()
	cluster.Tool(t, "ceph", "fs", "subvolumegroup", "create", "cephfs", "csi")
	conn := outside{cluster}.connect(t)
	defer conn.Shutdown()
	for _, name := range []string{owner, owner + "-other"} {
		session := fmt.Sprintf("holdfast %s %s %s cephfs 2", name, cluster.Entry.ID, cluster.Credentials.User)
		mount, err := libcephfs.Filesystem{Cluster: unsafe.Pointer(conn.Cluster()), Name: "cephfs"}.Mount("/volumes", session)
		fatal(t, err)
		defer mount.Close()
	}
	_, err := dialDirectly(t, cluster, cluster.Credentials, owner).Subvolumes("cephfs", "csi").Purge(t.Context())
	fatal(t, err)
	sessions := cluster.Tool(t, "ceph", "tell", "mds.a", "session", "ls")
	got := regexp.MustCompile(`"holdfast `+owner+`(\S*) .* 2"`).FindAllStringSubmatch(sessions, -1)
	if len(got) != 1 || got[0][1] != "-other" {
		t.Errorf("the sessions are %q, want only the other owner's", got)
	}
}

func TestPurgeRandomTree(t *testing.T) {
	b := newDirectBench(t)
	kept, root := b.create(t, "hf-kept"), b.create(t, "hf-removed")
	writeFileAt(t, b.fs, kept+"/file", 0, []byte("kept"))
	buildRandomTree(t, &copyBench{cluster: b.cluster, fs: b.fs, source: b.groupName, root: root}, tier.Seed(t, "HOLDFAST_COPY_SEED"))
	fatal(t, errors.Join(b.fs.Symlink(kept, root+"/absolute"), b.fs.Symlink(strings.TrimPrefix(kept, "/volumes"), root+"/in the mount")))
	fatal(t, b.fs.ChangeDir(root))
	for range 300 { // longer than PATH_MAX
		fatal(t, errors.Join(b.fs.MakeDir("twenty characters...", 0o700), b.fs.ChangeDir("twenty characters...")))
	}
	fatal(t, b.fs.ChangeDir("/"))
	fatal(t, b.direct.Remove(t.Context(), "hf-removed"))
	b.purge(t)
	if trash := namesOf(t, b.fs, "/volumes/_deleting"); slices.Contains(trash, "holdfast-"+path.Base(root)) {
		t.Errorf("the trash has %v", trash)
	}
	if names := namesOf(t, b.fs, kept); !slices.Equal(names, []string{"file"}) {
		t.Errorf("another subvolume has %v", names)
	}
}

// The manager of Ceph 20 cannot purge these trees.
func TestSweepFinishesPurgeOfManager(t *testing.T) {
	b, ctx := newDirectBench(t), t.Context()
	for _, name := range []string{"hf-removed", "hf-retired", "hf-retained"} {
		root := b.create(t, name)
		fatal(t, b.fs.MakeDir(root+"/caf\xe9", 0o700))
		writeFileAt(t, b.fs, root+"/caf\xe9/"+name, 0, []byte(name))
	}
	before := namesOf(t, b.fs, "/volumes/"+b.groupName+"/hf-removed") // its metadata file and its UUID
	fatal(t, b.manager.Remove(ctx, "hf-removed"))
	for _, name := range []string{"hf-retired", "hf-retained"} {
		fatal(t, errors.Join(b.manager.EnsureSnapshot(ctx, name, "s"), b.manager.Retire(ctx, name)))
	}
	fatal(t, b.manager.RemoveSnapshot(ctx, "hf-retired", "s"))

	_, err := dialDirectly(t, b.cluster, b.cluster.Credentials, rand.Text()).Subvolumes("cephfs", "csi").Purge(ctx)
	fatal(t, err)
	base := "/volumes/" + b.groupName + "/hf-retained"
	isPurged := func() (bool, error) { // an older manager may still be purging
		for _, entry := range namesOf(t, b.fs, "/volumes/_deleting") {
			if _, err := b.fs.Statx("/volumes/_deleting/"+entry+"/"+before[1], cephfs.StatxMode, 0); err == nil {
				return false, nil
			}
		}
		names, err := b.manager.List(ctx)
		return len(names) == 2 && len(namesOf(t, b.fs, base+"/.trash")) == 0, err
	}
	waiting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	fatal(t, wait.Until(waiting, 200*time.Millisecond, isPurged))
	if kept := describeTree(t, b.fs, base+"/.snap/s"); !strings.Contains(fmt.Sprint(kept), "/caf\xe9/hf-retained") {
		t.Errorf("the snapshot has %v", kept)
	}
	fatal(t, b.manager.RemoveSnapshot(ctx, "hf-retained", "s"))
}
