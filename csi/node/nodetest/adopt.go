package nodetest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// published returns a published CephFS volume, and a file in that volume that a pod keeps open.
func (b *bench) published() (v *volume, target string, file *os.File) {
	b.t.Helper()
	ctx := b.t.Context()
	v, target = b.directoryVolume(64*storage.MiB), b.path("pod")
	b.must(v.stage(ctx, b.cephfs, mountCap("", rwx)))
	b.must(v.publish(ctx, b.cephfs, mountCap("", rwx), target, false))
	f, err := os.Create(filepath.Join(target, "열린 파일"))
	b.must(err)
	b.t.Cleanup(func() { _ = f.Close() })
	return v, target, f
}

// forget deletes the node's records and restarts the service.
func (b *bench) forget() {
	b.t.Helper()
	b.must(os.RemoveAll(filepath.Join(b.Dir, "node-n1")))
	b.rbd, b.cephfs = b.newNode("n1", storage.RBD), b.newNode("n1", storage.CephFS)
}

// checkMountWorks checks that the pod's open file and the staging path are on the same working mount.
func (b *bench) checkMountWorks(v *volume, target string, f *os.File, pid int) {
	b.t.Helper()
	if _, err := f.WriteString("계속"); err != nil {
		b.t.Fatalf("a pod's open file: %v", err)
	}
	b.must(f.Sync())
	if now := b.helper().PID; now != pid {
		b.t.Errorf("the volume has another ceph-fuse, %d, not %d", now, pid)
	}
	var one, two unix.Stat_t
	b.must(unix.Stat(target, &one))
	b.must(unix.Stat(v.staging, &two))
	if one.Dev != two.Dev {
		b.t.Error("pod and staging path are on different mounts")
	}
	b.must(os.WriteFile(filepath.Join(v.staging, "쓰기"), nil, 0o600))
}

// tearDown unpublishes and unstages the volume.
func (b *bench) tearDown(v *volume, f *os.File, targets ...string) {
	b.t.Helper()
	b.must(f.Close())
	for _, target := range targets {
		b.must(v.unpublish(b.t.Context(), b.cephfs, target))
	}
	b.must(v.unstage(b.t.Context(), b.cephfs))
}

func lostRecordStage(t *testing.T, env Env) {
	b := newBench(t, env)
	v, target, f := b.published()
	pid := b.helper().PID
	b.forget()
	b.must(v.stage(t.Context(), b.cephfs, mountCap("", rwx)))
	b.checkMountWorks(v, target, f, pid)
	b.must(v.publish(t.Context(), b.cephfs, mountCap("", rwx), b.path("another pod"), false))
	b.checkMountWorks(v, b.path("another pod"), f, pid)
	b.tearDown(v, f, target, b.path("another pod"))
}

func lostStagingMount(t *testing.T, env Env) {
	b := newBench(t, env)
	ctx := t.Context()
	v, target, f := b.published()
	reader := b.path("a reader, listed after")
	b.must(v.publish(ctx, b.cephfs, mountCap("", rwx), reader, true))
	pid := b.helper().PID
	b.must(unix.Unmount(v.staging, 0))
	b.must(v.stage(ctx, b.cephfs, mountCap("", rwx)))
	b.checkMountWorks(v, target, f, pid)
	if err := v.unstage(ctx, b.cephfs); !errors.Is(err, fault.Precondition) {
		t.Errorf("unstage a volume that is still published: got %v, want a precondition", err)
	}
	// The staging mount can now be restored only from the reader's mount.
	b.must(f.Close())
	b.must(v.unpublish(ctx, b.cephfs, target))
	b.must(unix.Unmount(v.staging, 0))
	f, err := os.Open(filepath.Join(reader, "쓰기"))
	b.must(err)
	b.must(v.stage(ctx, b.cephfs, mountCap("", rwx)))
	b.must(os.WriteFile(filepath.Join(v.staging, "다시"), nil, 0o600))
	if err := os.WriteFile(filepath.Join(reader, "no"), nil, 0o600); !errors.Is(err, unix.EROFS) {
		t.Errorf("write through the read-only target: got %v, want EROFS", err)
	}
	b.tearDown(v, f, reader)
}

func lostRecordUnstage(t *testing.T, env Env) {
	b := newBench(t, env)
	ctx := t.Context()
	v, target, f := b.published()
	pid := b.helper().PID
	b.forget()
	if err := v.unstage(ctx, b.cephfs); !errors.Is(err, fault.Busy) {
		t.Errorf("unstage while a pod has the volume: got %v, want busy", err)
	}
	// A mount in the pod's own namespace is not in the mount table. The running ceph-fuse shows that it exists.
	b.must(unix.Unmount(target, unix.MNT_DETACH))
	if err := v.unstage(ctx, b.cephfs); !errors.Is(err, fault.Busy) {
		t.Errorf("unstage while a file is open: got %v, want busy", err)
	}
	if _, err := f.WriteString("계속"); err != nil || b.helper().PID != pid || !b.helper().Alive {
		t.Errorf("the pod's open file: %v", err)
	}
	b.tearDown(v, f, target)
}

// stageAgain stages a CephFS volume whose client was evicted. It retries while the old client exits.
func (v *volume) stageAgain(ctx context.Context) {
	v.b.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	c := mountCap("", rwx)
	err := v.stage(ctx, v.b.cephfs, c)
	for ; errors.Is(err, fault.Unavailable) || errors.Is(err, fault.Busy); err = v.stage(ctx, v.b.cephfs, c) {
		v.b.t.Log("stage again: ", err)
		time.Sleep(time.Second)
	}
	v.b.must(err)
}

// blocklistedFuse tests a ceph-fuse that is blocklisted while it is still running.
func blocklistedFuse(t *testing.T, env Env) {
	b := newBench(t, env)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	v, target, f := b.published()
	old := b.helper()
	blocklist := func(verb string) error {
		_, err := b.cluster.Mon(ctx, map[string]any{"prefix": "osd blocklist", "blocklistop": verb, "addr": old.Client}, nil)
		return err
	}
	if err := blocklist("add"); errors.Is(err, fault.Denied) {
		t.Skip("the provisioner may not fence here")
	} else {
		b.must(err)
	}
	_ = f.Close()
	for {
		r, err := v.stats(ctx, b.cephfs, target)
		b.must(err)
		if r.GetVolumeCondition().GetAbnormal() {
			t.Log(r.GetVolumeCondition().GetMessage())
			break
		}
		time.Sleep(time.Second)
	}
	v.stageAgain(ctx)
	b.must(v.publish(ctx, b.cephfs, mountCap("", rwx), target, false))
	b.must(os.WriteFile(filepath.Join(target, "새로"), nil, 0o600))
	b.must(v.unpublish(ctx, b.cephfs, target))
	b.must(v.unstage(ctx, b.cephfs))
}
