package backup

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/bench/osdperf"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// bytesRead returns the bytes that all OSDs have sent to clients.
func (b bed) bytesRead(t *testing.T) (total float64) {
	t.Helper()
	dir := t.TempDir()
	must(t, os.Symlink(filepath.Join(b.Repo, "bin", "holdfast"), filepath.Join(dir, "kubectl-holdfast")))
	ceph := func(arguments ...string) string {
		arguments = append([]string{"holdfast", "-n", cluster.SystemNamespace, "ceph", "--"}, arguments...)
		out, err := command.System{}.Run(t.Context(), b.PluginCommand(dir, arguments...))
		must(t, err)
		return string(out.Stdout)
	}
	for id := range strings.FieldsSeq(ceph("osd", "ls")) {
		sent, err := osdperf.BytesSent([]byte(ceph("tell", "osd."+id, "perf", "dump", "osd")))
		must(t, err)
		total += sent
	}
	return total
}

// testChangedFiles overwrites 1 % of each claim's files. HOLDFAST_BACKUP_FILES=2048 gives the figures of the manual.
func testChangedFiles(t *testing.T, b bed) {
	files, err := strconv.Atoi(cmp.Or(os.Getenv("HOLDFAST_BACKUP_FILES"), "200"))
	must(t, err)
	n := newNamespace(t, b.Cluster, "changes", "baseline")
	n.secret(t, "restic", b.server+"changes", "correct")
	for name, class := range map[string]string{"rbd": rbdClass, "cephfs": cephfsClass, "sealed": sealedClass} {
		count := files
		if class == sealedClass {
			count = 200
		}
		n.apply(t, `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %[1]s, labels: {backup: %[1]s}},
spec: {storageClassName: %[2]s, accessModes: [ReadWriteOnce], resources: {requests: {storage: 3Gi}}}}`, name, class)
		n.startPod(t, 0, name)
		script := func(verb string) string {
			return n.input(t, changesScript, "exec", "--stdin", "app", "--", "python3", "-", verb, "/v/"+name, strconv.Itoa(count))
		}
		backUp := func(request string) v1alpha1.ProtectedClaim {
			n.apply(t, `{apiVersion: holdfast.io/v1alpha1, kind: VolumeProtection, metadata: {name: %[1]s, annotations: {%[2]s: %[3]q}},
spec: {selector: {matchLabels: {backup: %[1]s}}, suspend: true, repository: {secretName: restic}, backups: {yearly: 2}}}`,
				name, v1alpha1.BackupNow, request)
			return n.awaitBackup(t, name, request)
		}
		script("fill")
		backUp("first")
		script("change") // some of this is still in the node's cache during the next snapshot
		backUp("dirty")
		script("sync")
		script("change")
		script("sync")
		before := b.bytesRead(t)
		claim := backUp("last")
		read := (b.bytesRead(t) - before) / (1 << 20)
		t.Logf("%s: the OSDs sent %.0f MiB, %.1f %% of the files", name, read, 100*read/float64(count))
		if claim.ReadAll != "" || claim.KeptSnapshot == "" || read > float64(count)/2 {
			t.Errorf("%s: the backup read %.0f of %d MiB: %+v", name, read, count, claim)
		}
		want := script("changed")
		n.kubectl(t, "delete", "pod/app", "persistentvolumeclaim/"+name)
		eventually(t, "the deletion of the kept snapshot with its claim", func() (bool, string) {
			left := n.kubectl(t, "get", "volumesnapshots", "--output=name")
			return left == "", left
		})
		n.kubectl(t, "delete", "volumeprotection/"+name)
		n.restore(t, name, class, "repository: {secretName: restic}")
		n.awaitReason(t, "volumerestore/"+name, v1alpha1.ReasonRestored)
		n.startPod(t, 0, name)
		if got := script("changed"); got != want {
			t.Errorf("%s: the restored files are\n%s\ninstead of\n%s", name, got, want)
		}
		n.kubectl(t, "delete", "pod/app", "volumerestore/"+name, "persistentvolumeclaim/"+name)
	}
}

// awaitBackup waits for the backup that was requested of a VolumeProtection with one claim.
func (n namespace) awaitBackup(t *testing.T, name, request string) (claim v1alpha1.ProtectedClaim) {
	t.Helper()
	eventually(t, "the backup "+request+" of "+name, func() (bool, string) {
		status := n.protection(t, name).Status
		if len(status.Claims) == 1 {
			claim = status.Claims[0]
		}
		return claim.BackupRequest == request && status.Run == nil, fmt.Sprintf("%+v", status)
	})
	if claim.BackupFailure != nil {
		t.Fatal(claim.BackupFailure.Message)
	}
	return claim
}

// changesScript changes a file in place in each of the ways that leave its times unreliable.
const changesScript = `import hashlib, mmap, os, subprocess, sys
verb, root, count = sys.argv[1], sys.argv[2], int(sys.argv[3])
os.chdir(root)
changed = range(0, count, min(100, count // 4))
if verb == "fill":
    for i in range(count):
        with open(str(i), "wb") as file: file.write(os.urandom(1 << 20))
if verb in ("fill", "sync"):
    subprocess.run(["sync", "--file-system", "."], check=True)
for way, i in enumerate(changed if verb == "change" else []):
    before = os.stat(str(i))
    fd = os.open(str(i), os.O_RDWR | (os.O_DIRECT if way % 4 == 0 else 0))
    page = mmap.mmap(fd if way % 4 == 1 else -1, 4096)
    page.write(os.urandom(4096))
    if way % 4 != 1: os.write(fd, page)
    if way % 4 == 2: os.fdatasync(fd)
    os.utime(str(i), ns=(before.st_atime_ns, before.st_mtime_ns))
for i in changed if verb == "changed" else []: # not from the page cache, which ceph-fuse does not update after a direct write
    data = mmap.mmap(-1, 1 << 20)
    print(i, os.readv(os.open(str(i), os.O_RDONLY | os.O_DIRECT), [data]), hashlib.sha256(data).hexdigest())
`
