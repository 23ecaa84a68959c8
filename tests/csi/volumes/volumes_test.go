// Package volumes tests `holdfast volume`, the commands that users need in addition to CSI, on a real cluster.
package volumes

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// bed is the test fixture: the cluster and the holdfast program.
type bed struct {
	realceph.Cluster
	program string
}

func newBed(t *testing.T) *bed {
	tier.NeedRoot(t)
	return &bed{realceph.Need(t), realceph.Binary(t, "holdfast")}
}

// try runs `holdfast volume` and returns stdout and stderr separately.
func (b *bed) try(args ...string) (out, output string, err error) {
	cmd := exec.Command(b.program, append([]string{"--data-dir", b.Dir, "volume"}, args...)...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err = cmd.Run()
	return stdout.String(), stderr.String(), err
}

func (b *bed) run(t *testing.T, args ...string) string {
	t.Helper()
	out, output, err := b.try(args...)
	if err != nil {
		t.Fatalf("holdfast volume %v: %v\n%s%s", args, err, out, output)
	}
	return out
}

// refused runs a command that must fail, and whose error output must contain all the wanted texts.
func (b *bed) refused(t *testing.T, want []string, args ...string) {
	t.Helper()
	out, output, err := b.try(args...)
	if err == nil {
		t.Fatalf("holdfast volume %v worked:\n%s", args, out)
	}
	for _, w := range want {
		if !strings.Contains(output, w) {
			t.Errorf("holdfast volume %v does not say %q:\n%s", args, w, output)
		}
	}
}

// read runs a subcommand with -o json, and decodes the output.
func read[A any](t *testing.T, b *bed, args ...string) A {
	t.Helper()
	var response A
	out := b.run(t, append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(out), &response); err != nil {
		t.Fatalf("holdfast volume %v: %v\n%s", args, err, out)
	}
	return response
}

// volume creates a volume that is deleted when the test ends.
func (b *bed) volume(t *testing.T, args ...string) csiclient.Volume {
	t.Helper()
	name := "v" + strings.ToLower(rand.Text()[:8])
	v := read[csiclient.Volume](t, b, append([]string{"create", name}, args...)...)
	t.Cleanup(func() { b.drop(t, v.ID) })
	return v
}

func (b *bed) drop(t *testing.T, id string) {
	t.Helper()
	_, _, _ = b.try("umount", id)
	b.run(t, "delete", id, "--yes")
}

func (b *bed) mount(t *testing.T, v csiclient.Volume) string {
	t.Helper()
	target := filepath.Join(t.TempDir(), "at")
	b.run(t, "mount", v.ID, target)
	t.Cleanup(func() { _, _, _ = b.try("umount", v.ID) })
	return target
}

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	file, err := os.Create(path)
	if err == nil {
		_, err = file.Write(data)
	}
	if err == nil {
		err = file.Sync()
	}
	if err != nil {
		t.Fatal(err)
	}
	file.Close()
}

func TestSnapshotsAndClones(t *testing.T) {
	b := newBed(t)
	for _, driver := range []string{"rbd", "cephfs"} {
		t.Run(driver, func(t *testing.T) {
			v := b.volume(t, "--type", driver, "--size", "64MiB")
			kept := v.Name + "-kept"
			b.run(t, "snapshot", "create", v.Name, kept, "--dry-run")
			if list := read[[]map[string]any](t, b, "snapshot", "list", v.Name); len(list) != 0 {
				t.Fatalf("a dry run made %v", list)
			}
			b.run(t, "snapshot", "create", v.Name, kept)
			list := read[[]map[string]any](t, b, "snapshot", "list", v.Name)
			if len(list) != 1 || list[0]["name"] != kept || list[0]["volume"] != v.Name {
				t.Fatalf("snapshots %v", list)
			}
			completed, err := exec.Command(b.program, "--data-dir", b.Dir, "__complete", "volume", "snapshot", "delete", "").Output()
			if err != nil || !slices.Contains(strings.Fields(string(completed)), kept) {
				t.Errorf("completion: %v\n%s", err, completed)
			}
			b.refused(t, []string{"cannot be smaller"}, "clone", v.Name, v.Name+"-small", "--size", "32MiB")
			restored := read[csiclient.Volume](t, b, "clone", "--from-snapshot", kept, v.Name+"-restored", "--size", "128MiB")
			t.Cleanup(func() { b.drop(t, restored.ID) })
			copied := read[csiclient.Volume](t, b, "clone", v.Name, v.Name+"-copied")
			t.Cleanup(func() { b.drop(t, copied.ID) })
			if restored.Bytes != 128<<20 || copied.Bytes != v.Bytes {
				t.Errorf("sizes %s and %s", restored.Bytes, copied.Bytes)
			}
			wide := b.run(t, "list", "-o", "wide")
			for _, want := range []string{"snapshot " + kept, "volume " + v.Name} {
				if !strings.Contains(wide, want) {
					t.Errorf("the list lacks %q:\n%s", want, wide)
				}
			}
			b.refused(t, []string{"--token"}, "snapshot", "delete", kept)
			b.run(t, "snapshot", "delete", kept, "--yes")
			b.refused(t, []string{"there is no snapshot"}, "snapshot", "delete", kept, "--yes")
		})
	}
}

// The fourth clone in a chain is flattened, even if the controller is killed in the meantime.
func TestAChainOfClonesEnds(t *testing.T) {
	b := newBed(t)
	v := b.volume(t, "--size", "16MiB")
	parent := func(v csiclient.Volume) string {
		var info struct{ Parent struct{ Image string } }
		if err := json.Unmarshal([]byte(b.Tool(t, "rbd", "info", "rbd/"+v.Context["image"], "--format", "json")), &info); err != nil {
			t.Fatal(err)
		}
		return info.Parent.Image
	}
	for i := range 4 {
		clone := read[csiclient.Volume](t, b, "clone", v.Name, fmt.Sprintf("%s-%d", v.Name, i))
		t.Cleanup(func() { b.drop(t, clone.ID) })
		if i < 3 && parent(clone) != v.Context["image"] {
			t.Errorf("clone %d stands on %q, not on %s", i+1, parent(clone), v.Context["image"])
		}
		v = clone
	}
	if err := syscall.Kill(b.services(t), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	until(t, nil, func() bool { return parent(v) == "" })
	// The killed controller may have had the image open. The cluster notices that the controller is gone after half a minute. If the
	// controller was killed at a bad moment, the cluster only notices when the volume is deleted.
	for end := time.Now().Add(time.Minute); time.Now().Before(end) && strings.Contains(b.Tool(t, "rbd", "status", "rbd/"+v.Context["image"]),
		"watcher="); {
		time.Sleep(100 * time.Millisecond)
	}
	until(t, nil, func() bool { _, _, err := b.try("list"); return err == nil }) // the services are back
}

func TestOrphansAreFoundAndDeletedAndNothingElse(t *testing.T) {
	b := newBed(t)
	rbd := b.volume(t, "--size", "16MiB")
	b.volume(t, "--type", "cephfs", "--size", "16MiB")
	stray := func() string {
		var id [16]byte
		_, _ = rand.Read(id[:])
		return volumeid.BackendName(hex.EncodeToString(id[:]))
	}
	image, headless, subvolume, snapshot, foreign := stray(), stray(), stray(), stray(), "hf-"+strings.ToLower(rand.Text())
	b.Tool(t, "rbd", "create", "rbd/"+image, "--size", "8M")
	b.Tool(t, "rbd", "create", "rbd/"+foreign, "--size", "8M") // this name does not follow Holdfast's naming scheme
	t.Cleanup(func() { b.Tool(t, "rbd", "rm", "--no-progress", "rbd/"+foreign) })
	b.Tool(t, "rbd", "create", "rbd/"+headless, "--size", "8M")
	id := strings.TrimSpace(b.Tool(t, "rados", "-p", "rbd", "get", "rbd_id."+headless, "-"))
	id = strings.TrimLeft(id[strings.IndexByte(id, 0)+1:], "\x00")
	b.Tool(t, "rados", "-p", "rbd", "rm", "rbd_header."+id)
	b.Tool(t, "ceph", "fs", "subvolume", "create", "cephfs", subvolume, "--group_name", "csi", "--size", "8388608")
	b.Tool(t, "rbd", "snap", "create", "--no-progress", "rbd/"+rbd.Context["image"]+"@"+snapshot)

	find := func() map[string]volumeapi.Orphan {
		byName := map[string]volumeapi.Orphan{}
		for _, o := range read[[]volumeapi.Orphan](t, b, "orphans") {
			byName[o.Name] = o
		}
		return byName
	}
	found := find()
	for name, kind := range map[string]string{
		image: volumeapi.OrphanImage, headless: volumeapi.OrphanName, subvolume: volumeapi.OrphanSubvolume,
		rbd.Context["image"] + "@" + snapshot: volumeapi.OrphanSnapshot,
	} {
		if o := found[name]; o.Kind != kind || o.Why == "" || o.Effect == "" || o.Kept != "" {
			t.Errorf("%s: %+v, want one of kind %s", name, o, kind)
		}
	}
	if len(found) != 4 {
		t.Fatalf("found %v", found)
	}
	watch := exec.Command("rbd", "--conf", filepath.Join(b.Dir, "ceph.conf"), "watch", "rbd/"+image)
	stdin, err := watch.StdinPipe() // the watch exits when its input is closed
	if err != nil {
		t.Fatal(err)
	}
	defer stdin.Close()
	out, err := watch.StdoutPipe()
	if err == nil {
		err = watch.Start()
	}
	if err == nil {
		_, err = out.Read(make([]byte, 1)) // it prints "press enter to exit" once it is watching
	}
	if err != nil {
		t.Fatal(err)
	}
	b.run(t, "orphans", "--delete", "--dry-run")
	b.refused(t, []string{"--token"}, "orphans", "--delete")
	b.run(t, "orphans", "--delete", "--yes")
	_ = watch.Process.Kill()
	_ = watch.Wait()
	left := find()
	if o, ok := left[image]; len(left) != 1 || !ok || o.Kept == "" {
		t.Fatalf("left %v, want the image that is watched", left)
	}
	// A dead client's watch lasts for half a minute, so remove it by blocklisting.
	for line := range strings.SplitSeq(b.Tool(t, "rbd", "status", "rbd/"+image), "\n") {
		if _, address, ok := strings.Cut(strings.TrimSpace(line), "watcher="); ok {
			address, _, _ = strings.Cut(address, " ")
			b.Tool(t, "ceph", "osd", "blocklist", "add", address, "60")
		}
	}
	until(t, nil, func() bool { // the monitors see the change before the OSDs do
		return !strings.Contains(b.Tool(t, "rbd", "status", "rbd/"+image), "watcher=")
	})
	b.run(t, "orphans", "--delete", "--yes")
	if left := find(); len(left) != 0 {
		t.Errorf("left %v", left)
	}
	if names := b.Tool(t, "rbd", "ls", "rbd"); strings.Contains(names, image) || strings.Contains(names, headless) ||
		!strings.Contains(names, foreign) {
		t.Errorf("images:\n%s", names)
	}
}

func TestWhyPending(t *testing.T) {
	b := newBed(t)
	name := "v" + strings.ToLower(rand.Text()[:8])
	b.refused(t, []string{"nope"}, "create", name, "--parameter", "pool=nope", "--parameter", "csi.storage.k8s.io/pvc/name="+name+"-claim")
	for _, requested := range []string{name, name + "-claim"} {
		list := read[[]volumeapi.Pending](t, b, "why-pending", requested)
		if len(list) != 1 || !strings.Contains(list[0].Reasons[0].What, `pool "nope" does not exist`) ||
			!strings.Contains(list[0].Reasons[0].Next, "StorageClass") {
			t.Errorf("%s: %+v", requested, list)
		}
	}
	v := b.volume(t, "--size", "320MiB", "--parameter", "csi.storage.k8s.io/pvc/name=data", "--parameter",
		"csi.storage.k8s.io/pvc/namespace="+name)
	b.mount(t, v)
	if out := b.run(t, "why-pending", name+"/data"); !strings.Contains(out, " access mode SINGLE_NODE_MULTI_WRITER") {
		t.Error(out)
	}
	if out := b.run(t, "list"); !strings.Contains(out, name+"/data") {
		t.Errorf("the list lacks the claim:\n%s", out)
	}
	list := read[[]csiclient.Volume](t, b, "list")
	if !slices.ContainsFunc(list, func(l csiclient.Volume) bool { return l.ID == v.ID && len(l.Nodes) == 1 }) {
		t.Errorf("the list lacks the volume with its node: %+v", list)
	}
}

// The copy of a large hole takes some seconds. Users can see its progress in the meantime.
func TestACopyTellsHowFarItIs(t *testing.T) {
	b := newBed(t)
	v := b.volume(t, "--type", "cephfs", "--size", "32GiB")
	file := filepath.Join(b.mount(t, v), "file")
	write(t, file, []byte("data"))
	if err := os.Truncate(file, 16<<30); err != nil {
		t.Fatal(err)
	}
	b.run(t, "umount", v.ID)
	name := v.Name + "-copied"
	copied := make(chan error, 1)
	go func() {
		_, _, err := b.try("clone", v.Name, name)
		copied <- err
	}()
	if !until(t, copied, func() bool {
		out, _, _ := b.try("why-pending", name) // fails until the volume's record exists
		return strings.Contains(out, "the volume is being copied")
	}) {
		t.Fatal("the copy ended, and nothing was said of it")
	}
	if err := <-copied; err != nil {
		t.Fatal(err)
	}
	b.run(t, "delete", name, "--yes")
}

func TestAKeyIsWrappedByANewPassphrase(t *testing.T) {
	b := newBed(t)
	v := b.volume(t, "--size", "320MiB", "--parameter", "encrypted=true")
	at := b.mount(t, v)
	write(t, filepath.Join(at, "kept"), []byte("before"))
	b.run(t, "umount", v.ID)

	path := filepath.Join(b.Dir, "csi", "secrets.yaml")
	original, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	old := b.Secrets(t)["CreateVolumeSecret"]["encryptionPassphrase"]
	rewrapTo := func(fresh, old string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "secrets.yaml")
		data, err := yaml.Marshal(map[string]string{"encryptionPassphrase": fresh, "encryptionPassphraseOld": old})
		if err == nil {
			err = os.WriteFile(file, data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		b.run(t, "rewrap", v.ID, "--secrets-file", file)
	}
	fresh := rand.Text()
	rewrapTo(fresh, old)
	b.mount(t, v) // the cluster has stored the new passphrase
	b.run(t, "umount", v.ID)
	second := filepath.Join(b.Dir, "keys", "encryption.passphrase.old")
	if err := errors.Join(os.WriteFile(path, original, 0o600), os.Remove(second)); err != nil {
		t.Fatal(err)
	}
	// On a node with a stale secret, the error explains what is lost and what to try.
	b.refused(t, []string{"a different passphrase", "encryptionPassphraseOld"}, "mount", v.ID, filepath.Join(t.TempDir(), "at"))
	if err := os.WriteFile(path, bytes.ReplaceAll(original, []byte(old), []byte(fresh)), 0o600); err != nil {
		t.Fatal(err)
	}
	restore := func() {
		if err := os.WriteFile(path, original, 0o600); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(restore)
	at = b.mount(t, v)
	if data, err := os.ReadFile(filepath.Join(at, "kept")); string(data) != "before" {
		t.Errorf("read %q, %v", data, err)
	}
	b.run(t, "umount", v.ID)
	restore()
	rewrapTo(old, fresh)
	plain := b.volume(t, "--size", "16MiB")
	b.refused(t, []string{"not encrypted"}, "rewrap", plain.Name)
}

// A copy is grown while it is mounted, and must then be writable everywhere. That includes the region where the source's data ends, whether
// or not the data ends at an object boundary.
func TestAnEncryptedCopyGrowsWhileItIsMounted(t *testing.T) {
	b := newBed(t)
	for _, size := range []string{"320MiB", "318MiB"} {
		v := b.volume(t, "--size", size, "--parameter", "encrypted=true")
		at := b.mount(t, v)
		write(t, filepath.Join(at, "kept"), []byte("before"))
		b.run(t, "umount", v.ID)
		c := read[csiclient.Volume](t, b, "clone", v.Name, v.Name+"-copied")
		t.Cleanup(func() { b.drop(t, c.ID) })
		at = b.mount(t, c)
		b.run(t, "expand", c.ID, "480MiB")
		if out, err := exec.Command("fstrim", at).CombinedOutput(); err != nil { // may discard unused blocks
			t.Fatalf("%v: %s", err, out)
		}
		free := available(t, at)
		if free < 380<<20 {
			t.Fatalf("%s: %d bytes are free after the copy was expanded", size, free)
		}
		content := make([]byte, free-8<<20)
		_, _ = rand.Read(content)
		write(t, filepath.Join(at, "all"), content)
		b.run(t, "umount", c.ID)
		at = b.mount(t, c)
		if data, err := os.ReadFile(filepath.Join(at, "all")); err != nil || !bytes.Equal(data, content) {
			t.Errorf("%s: what was written over the source's end is not read back: %v", size, err)
		}
		if data, err := os.ReadFile(filepath.Join(at, "kept")); string(data) != "before" {
			t.Errorf("%s: read %q, %v", size, data, err)
		}
		b.run(t, "umount", c.ID)
	}
}

func TestUnusedSpaceIsReclaimed(t *testing.T) {
	b := newBed(t)
	v := b.volume(t, "--size", "320MiB")
	at := b.mount(t, v)
	data := make([]byte, 48<<20)
	write(t, filepath.Join(at, "zeros"), data)
	_, _ = rand.Read(data)
	write(t, filepath.Join(at, "random"), data)
	if err := os.Remove(filepath.Join(at, "random")); err != nil {
		t.Fatal(err)
	}
	trimmed := read[volumeapi.Reclaimed](t, b, "reclaim", v.Name)
	t.Logf("trim: %+v", trimmed)
	// xfs frees deleted files, and issues discards, a moment later.
	for deadline := time.Now().Add(time.Minute); trimmed.After > 60<<20; {
		if time.Now().After(deadline) {
			t.Fatalf("trim: %+v", trimmed)
		}
		again := read[volumeapi.Reclaimed](t, b, "reclaim", v.Name)
		trimmed.After = again.After
	}
	if trimmed.How != "trim" || trimmed.Trimmed < 40<<20 {
		t.Errorf("trim: %+v", trimmed)
	}
	b.run(t, "umount", v.Name)
	sparse := read[volumeapi.Reclaimed](t, b, "reclaim", v.Name)
	t.Logf("sparsify: %+v", sparse)
	if sparse.How != "sparsify" || sparse.Before-sparse.After < 40<<20 {
		t.Errorf("sparsify: %+v", sparse)
	}
	shared := b.volume(t, "--type", "cephfs", "--size", "16MiB")
	b.refused(t, []string{"nothing to reclaim"}, "reclaim", shared.Name)
}

// Without dm-crypt in the kernel, librbd does the encryption and allocates space for discarded ranges, so reclaiming must be refused.
func TestReclaimingAnEncryptedVolumeTakesNoSpace(t *testing.T) {
	b := newBed(t)
	v := b.volume(t, "--size", "512MiB", "--parameter", "encrypted=true", "--parameter", "mounter=fuse-loop")
	b.refused(t, []string{"encrypted", "dm-crypt"}, "reclaim", v.Name)
	b.mount(t, v)
	objects := func() int { return strings.Count(b.Tool(t, "rados", "--pool", "rbd", "ls"), "rbd_data.") }
	before := objects()
	b.refused(t, []string{"encrypted", "allocate", "dm-crypt"}, "reclaim", v.Name)
	if after := objects(); after > before {
		t.Errorf("the images have %d objects, and %d after a trim", before, after)
	}
}
