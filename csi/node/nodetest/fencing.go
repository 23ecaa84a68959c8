package nodetest

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/csi/attach/attachd"
	"github.com/holdfast-storage/holdfast/csi/cephfs"
	"github.com/holdfast-storage/holdfast/csi/controller"
	"github.com/holdfast-storage/holdfast/csi/fence"
	"github.com/holdfast-storage/holdfast/csi/node"
	"github.com/holdfast-storage/holdfast/csi/rbd"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// These tests add a controller, which fences volumes from nodes that still use them.

// testController is a controller on the suite's cluster.
type testController struct {
	*controller.Server
	b *bench
}

func (b *bench) authority(driver storage.Driver) *testController {
	b.t.Helper()
	var backend controller.Backend = &rbd.Backend{}
	if driver == storage.CephFS {
		backend = &cephfs.Backend{Log: b.log}
	}
	s := controller.New(controller.Config{
		Backend: backend, Dialer: b.Dialer, Clusters: oneCluster{b.Entry, b.Credentials}, Owner: "suite", Log: b.log, Now: time.Now,
	})
	b.t.Cleanup(s.Close)
	return &testController{s, b}
}

func (a *testController) secrets() map[string]string {
	return map[string]string{"userID": a.b.Credentials.User, "userKey": a.b.Credentials.Key.Reveal()}
}

// make creates a volume that is deleted after the test.
func (a *testController) make(size storage.Bytes, c *csi.VolumeCapability) *volume {
	a.b.t.Helper()
	parameters := map[string]string{"fsName": a.b.Filesystem, "mounter": a.b.FSMounter}
	if a.Backend.Driver() == storage.RBD {
		parameters = map[string]string{"pool": a.b.Pool, "mounter": a.b.RBDMounter}
	}
	created, err := a.CreateVolume(a.b.t.Context(), &csi.CreateVolumeRequest{
		Name: "펜스-" + random(8), CapacityRange: &csi.CapacityRange{RequiredBytes: int64(size)}, VolumeCapabilities: []*csi.VolumeCapability{c},
		Parameters: parameters, Secrets: a.secrets(),
	})
	a.b.must(err)
	v := created.GetVolume()
	a.b.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		_, err := a.ControllerUnpublishVolume(ctx, &csi.ControllerUnpublishVolumeRequest{VolumeId: v.GetVolumeId(), Secrets: a.secrets()})
		if err == nil {
			_, err = a.DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: v.GetVolumeId(), Secrets: a.secrets()})
		}
		if err != nil {
			a.b.t.Errorf("delete volume: %v", err)
		}
	})
	return &volume{
		b: a.b, id: v.GetVolumeId(), context: v.GetVolumeContext(), image: v.GetVolumeContext()["image"],
		staging: a.b.path("staging-" + random(2)), size: storage.Bytes(v.GetCapacityBytes()),
	}
}

func (a *testController) publish(v *volume, to string, c *csi.VolumeCapability, readOnly bool) map[string]string {
	a.b.t.Helper()
	r, err := a.ControllerPublishVolume(a.b.t.Context(), &csi.ControllerPublishVolumeRequest{
		VolumeId: v.id, NodeId: "hf1:" + to, VolumeCapability: c, Readonly: readOnly, Secrets: a.secrets(),
	})
	a.b.must(err)
	return r.GetPublishContext()
}

func (a *testController) unpublish(v *volume, from string) {
	a.b.t.Helper()
	_, err := a.ControllerUnpublishVolume(a.b.t.Context(), &csi.ControllerUnpublishVolumeRequest{
		VolumeId: v.id, NodeId: "hf1:" + from, Secrets: a.secrets(),
	})
	a.b.must(err)
}

// condition returns the volume's condition from the controller.
func (a *testController) condition(v *volume) string {
	a.b.t.Helper()
	r, err := a.ControllerGetVolume(a.b.t.Context(), &csi.ControllerGetVolumeRequest{VolumeId: v.id})
	a.b.must(err)
	return r.GetStatus().GetVolumeCondition().GetMessage()
}

// clientsInNote returns the clients in the node's fencing note.
func (b *bench) clientsInNote(v *volume, of string) []fence.Client {
	b.t.Helper()
	note, err := fence.Notes(b.cluster, "").Read(b.t.Context(), fence.Name(storage.NodeID("hf1:"+of), v.id))
	b.must(err)
	if note == nil {
		return nil
	}
	return note.Value.Clients
}

// checkFencesLifted sweeps the fences, and checks that the volume has none left.
func (a *testController) checkFencesLifted(v *volume, was []fence.Client) {
	a.b.t.Helper()
	a.b.must(a.Fencer.SweepFences(a.b.t.Context()))
	if c := a.condition(v); strings.Contains(c, "fenced") {
		a.b.t.Errorf("the node has released the volume, but the condition is still: %s", c)
	}
	data, err := a.b.cluster.Mon(a.b.t.Context(), map[string]any{"prefix": "osd blocklist ls"}, nil)
	a.b.must(err)
	// librbd blocklists the former owner of an image's lock again, for an hour, if a sweep lifts the fence before the first write.
	soon := time.Now().Add(fence.Lasting / 2).Format(time.DateOnly)
	for _, c := range was {
		entry := regexp.MustCompile(regexp.QuoteMeta(string(c.Address)) + `"(?:,\s*"until":\s*"([0-9-]{10}))?`).FindSubmatch(data)
		if entry != nil && (entry[1] == nil || string(entry[1]) > soon) {
			a.b.t.Errorf("client %s is still on the blocklist", c.Address)
		}
	}
}

// content returns up to the first MiB of an image, read from the OSDs.
func (b *bench) content(v *volume, size int) []byte {
	b.t.Helper()
	info, err := b.images().Info(b.t.Context(), v.image)
	b.must(err)
	data, err := b.cluster.Objects(b.Pool, b.Entry.RadosNamespace).Read(b.t.Context(), "rbd_data."+info.ID+".0000000000000000")
	b.must(err)
	return data[:min(size, len(data))]
}

// fencedDevice checks that a node's writes after the fence do not reach the image, and that its other volume stays writable.
func fencedDevice(t *testing.T, env Env) {
	b := newBench(t, env)
	ctx, a, c := t.Context(), b.authority(storage.RBD), blockCap(rwo)
	v, neighbour := a.make(storage.MiB, c), a.make(storage.MiB, c)
	devices := map[*volume]string{v: b.path("device"), neighbour: b.path("neighbour")}
	before, after := bytes.Repeat([]byte("전"), 4096), bytes.Repeat([]byte("후"), 4096)
	for _, each := range []*volume{v, neighbour} {
		a.publish(each, "n1", c, false)
		b.must(each.stage(ctx, b.rbd, c))
		b.must(each.publish(ctx, b.rbd, c, devices[each], false))
		b.must(writeDevice(devices[each], before))
	}
	clients := b.clientsInNote(v, "n1")
	if len(clients) != 1 {
		t.Fatalf("the note names %v", clients)
	}
	late := make(chan error, 1)
	stopped := b.helperOf(v)
	if stopped != 0 { // the machine freezes with a write in flight
		b.must(syscall.Kill(stopped, syscall.SIGSTOP))
		go func() { late <- writeDevice(devices[v], after) }()
	}
	start := time.Now()
	a.unpublish(v, "n1")
	t.Logf("fenced in %v: %s", time.Since(start), a.condition(v))
	a.publish(v, "n2", c, false) // another node may use the volume now
	if c := a.condition(v); !strings.Contains(c, "fenced node hf1:n1") || !strings.Contains(c, string(clients[0].Address)) {
		t.Errorf("the condition does not report the fence: %s", c)
	}
	if stopped != 0 {
		b.must(syscall.Kill(stopped, syscall.SIGCONT))
	} else {
		late <- writeDevice(devices[v], after)
	}
	if err := <-late; err == nil {
		t.Error("a fenced node wrote")
	} else {
		t.Logf("the write of a fenced node: %v", err)
	}
	if got := b.content(v, len(before)); !bytes.Equal(got, before) {
		t.Errorf("a fenced node's write reached the image: %.20q", got)
	}
	b.must(writeDevice(devices[neighbour], after))
	if got := b.content(neighbour, len(after)); !bytes.Equal(got, after) {
		t.Errorf("the other volume contains %.20q", got)
	}
	r, err := v.stats(ctx, b.rbd, devices[v])
	b.must(err)
	if !r.GetVolumeCondition().GetAbnormal() || !strings.Contains(r.GetVolumeCondition().GetMessage(), "fenced") {
		t.Errorf("the node's condition: %v", r.GetVolumeCondition())
	}
	a.unpublish(v, "n2")
	for _, each := range []*volume{v, neighbour} {
		b.must(each.unpublish(ctx, b.rbd, devices[each]))
		b.must(each.unstage(ctx, b.rbd))
	}
	if left := b.clientsInNote(v, "n1"); left != nil {
		t.Errorf("unstaged, and the note still names %v", left)
	}
	a.checkFencesLifted(v, clients)
	a.unpublish(neighbour, "n1")
	if c := a.condition(neighbour); strings.Contains(c, "fenced") {
		t.Errorf("unstaged before it was unpublished, but the condition is: %s", c)
	}
}

// helperOf returns the PID of the helper that has an image open, or 0 if the kernel has it open.
func (b *bench) helperOf(v *volume) int {
	status, err := attachd.NewClient(b.socket).Describe(b.t.Context(), attach.ID(v.id))
	if err != nil {
		return 0
	}
	return status.PID
}

// fencedMount checks that a node that returns can unstage a fenced volume, or stage it again.
func fencedMount(t *testing.T, env Env) {
	b := newBench(t, env)
	ctx, a, c := t.Context(), b.authority(storage.RBD), mountCap("xfs", rwo)
	v := a.make(320*storage.MiB, c)
	target := b.path("pod")
	for range 2 {
		a.publish(v, "n1", c, false)
		b.must(v.stage(ctx, b.rbd, c))
		b.must(v.publish(ctx, b.rbd, c, target, false))
		clients := b.clientsInNote(v, "n1")
		synced(b, filepath.Join(target, "a"))
		a.unpublish(v, "n1")
		f, err := os.Create(filepath.Join(target, "b"))
		if err == nil {
			_, err = f.WriteString("fenced")
			err = errors.Join(err, f.Sync(), f.Close())
		}
		if err == nil {
			t.Error("a fenced node wrote")
		}
		b.must(v.unpublish(ctx, b.rbd, target))
		b.must(v.unstage(ctx, b.rbd))
		a.checkFencesLifted(v, clients)
	}
	// Stage again without unstaging first, as kubelet does after it has lost its state.
	a.publish(v, "n1", c, false)
	b.must(v.stage(ctx, b.rbd, c))
	clients := b.clientsInNote(v, "n1")
	a.unpublish(v, "n1")
	a.publish(v, "n1", c, false)
	b.must(v.stage(ctx, b.rbd, c))
	a.checkFencesLifted(v, clients)
	b.must(v.publish(ctx, b.rbd, c, target, false))
	if data, err := os.ReadFile(filepath.Join(target, "a")); err != nil || string(data) != "synced" {
		t.Errorf("after the fences: %q, %v", data, err)
	}
	b.must(v.unpublish(ctx, b.rbd, target))
	b.must(v.unstage(ctx, b.rbd))
	b.unwatched(v)
}

// evictedDirectory evicts the node's client, as the MDS does after a long silence. The volume is still published to the node.
func evictedDirectory(t *testing.T, env Env) {
	b := newBench(t, env)
	ctx, c, v := t.Context(), mountCap("", rwx), b.directoryVolume(64*storage.MiB)
	b.must(v.stage(ctx, b.cephfs, c))
	b.nameKernelClient(v, "n1")
	clients := b.clientsInNote(v, "n1")
	if len(clients) != 1 {
		t.Fatalf("the note names %v", clients)
	}
	b.must(b.cluster.Fence(ctx, clients[0].Address, time.Hour))
	t.Cleanup(func() { _ = b.cluster.Unfence(context.Background(), clients[0].Address) })
	b.must(wait.Until(ctx, 100*time.Millisecond, func() (bool, error) {
		_, err := os.ReadDir(v.staging)
		if err != nil {
			t.Logf("the mount returned %v", err)
		}
		return err != nil, nil
	}))
	v.stageAgain(ctx)
	synced(b, filepath.Join(v.staging, "a"))
	b.must(v.unstage(ctx, b.cephfs))
}

// fencedDirectory checks that, of two nodes that share a volume, only the fenced one cannot write.
func fencedDirectory(t *testing.T, env Env) {
	one := newBench(t, env)
	two := newBench(t, env)
	two.cephfs = two.newNode("n2", storage.CephFS)
	ctx, a, c := t.Context(), one.authority(storage.CephFS), mountCap("", rwx)
	v := a.make(64*storage.MiB, c)
	other := &volume{b: two, id: v.id, context: v.context, staging: two.path("staging"), size: v.size}
	first, second := one.path("pod"), two.path("pod")
	bring := func(v *volume, s *node.Server, to, target string) {
		t.Helper()
		a.publish(v, to, c, false)
		one.must(v.stage(ctx, s, c))
		one.must(v.publish(ctx, s, c, target, false))
	}
	bring(v, one.cephfs, "n1", first)
	bring(other, two.cephfs, "n2", second)
	named := one.nameKernelClient(v, "n1") && two.nameKernelClient(other, "n2")
	clients := one.clientsInNote(v, "n1")
	if len(clients) != 1 || len(one.clientsInNote(v, "n2")) != 1 || clients[0] == one.clientsInNote(v, "n2")[0] {
		t.Fatalf("the notes name %v and %v", clients, one.clientsInNote(v, "n2"))
	}
	synced(one, filepath.Join(first, "a"))
	a.unpublish(v, "n1")
	start, late := time.Now(), make(chan error, 1)
	go func() { // the MDS learns of the fence a moment later
		var err error
		for err == nil && time.Since(start) < 30*time.Second {
			var f *os.File
			if f, err = os.Create(filepath.Join(first, "b")); err == nil {
				_, err = f.WriteString("fenced")
				err = errors.Join(err, f.Sync(), f.Close())
			}
		}
		late <- err
	}()
	synced(two, filepath.Join(second, "c"))
	if data, err := os.ReadFile(filepath.Join(second, "a")); err != nil || string(data) != "synced" {
		t.Errorf("the other node reads %q, %v", data, err)
	}
	r, err := v.stats(ctx, one.cephfs, first)
	one.must(err)
	if !strings.Contains(r.GetVolumeCondition().GetMessage(), "fenced") {
		t.Errorf("the node's condition: %v", r.GetVolumeCondition())
	}
	select {
	case err := <-late:
		if err == nil {
			t.Error("a fenced node wrote")
		}
		t.Logf("the write of a fenced node, after %v: %v", time.Since(start), err)
	case <-time.After(time.Minute):
		t.Error("the write of a fenced node hangs")
	}
	one.must(v.unpublish(ctx, one.cephfs, first))
	one.must(v.unstage(ctx, one.cephfs))
	if named {
		one.forgetNote(v, "n1")
	}
	a.checkFencesLifted(v, clients)
	bring(v, one.cephfs, "n1", first) // node n1 stages the volume again
	synced(one, filepath.Join(first, "d"))
	for _, n := range []struct {
		v      *volume
		s      *node.Server
		target string
	}{{v, one.cephfs, first}, {other, two.cephfs, second}} {
		one.must(n.v.unpublish(ctx, n.s, n.target))
		one.must(n.v.unstage(ctx, n.s))
	}
	if named {
		one.forgetNote(v, "n2")
	}
	a.unpublish(v, "")
	if c := a.condition(v); strings.Contains(c, "fenced") {
		t.Errorf("unstaged before it was unpublished, but the condition is: %s", c)
	}
}

// nameKernelClient writes the client's address into a node's note, as the node would if its kernel had debugfs. It reports whether that was
// needed.
func (b *bench) nameKernelClient(v *volume, of string) bool {
	b.t.Helper()
	id, notes, name := make([]byte, 64), fence.Notes(b.cluster, ""), fence.Name(storage.NodeID("hf1:"+of), v.id)
	note, err := notes.Read(b.t.Context(), name)
	b.must(err)
	if note == nil || note.Value.Unknown == "" {
		return false
	}
	n, err := unix.Getxattr(v.staging, "ceph.client_id", id)
	b.must(err)
	changed := note.Value
	changed.Unknown, changed.Clients = "", []fence.Client{{Address: b.Session(b.t, string(id[:n])), Mounter: attach.KernelFS}}
	_, err = notes.Write(b.t.Context(), name, note, changed)
	b.must(err)
	return true
}

// forgetNote deletes the note of a node that cannot determine which of its clients are still running.
func (b *bench) forgetNote(v *volume, of string) {
	b.t.Helper()
	notes := fence.Notes(b.cluster, "")
	note, err := notes.Read(b.t.Context(), fence.Name(storage.NodeID("hf1:"+of), v.id))
	b.must(err)
	if note != nil {
		b.must(notes.Remove(b.t.Context(), note))
	}
}

// givenReadOnly checks that the controller's read-only flag reaches the device.
func givenReadOnly(t *testing.T, env Env) {
	b := newBench(t, env)
	ctx, a, c := t.Context(), b.authority(storage.RBD), mountCap("ext4", rwo)
	v, target := a.make(64*storage.MiB, c), b.path("pod")
	for _, readOnly := range []bool{false, true} {
		given := a.publish(v, "n1", c, readOnly)
		b.must(os.MkdirAll(v.staging, 0o750))
		_, err := b.rbd.NodeStageVolume(ctx, &csi.NodeStageVolumeRequest{
			VolumeId: v.id, StagingTargetPath: v.staging, VolumeCapability: c, VolumeContext: v.context, Secrets: v.secrets(), PublishContext: given,
		})
		b.must(err)
		b.must(v.publish(ctx, b.rbd, c, target, false))
		err = os.WriteFile(filepath.Join(target, "a"), nil, 0o600)
		if readOnly != errors.Is(err, syscall.EROFS) || !readOnly && err != nil {
			t.Errorf("published read-only %t, and a write gives %v", readOnly, err)
		}
		b.must(v.unpublish(ctx, b.rbd, target))
		b.must(v.unstage(ctx, b.rbd))
		a.unpublish(v, "n1")
	}
	b.unwatched(v)
}
