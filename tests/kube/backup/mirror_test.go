package backup

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// mirrorBed has a second cluster without Kubernetes, on the network of the control plane.
type mirrorBed struct {
	bed

	dir  string
	shop namespace
}

func TestMirrorsOfClaims(t *testing.T) {
	tier.Long(t)
	b := mirrorBed{bed: newBed(t), dir: scratch.Dir(t, "k")}
	b.shop = newNamespace(t, b.Cluster, "shop", "baseline")
	t.Cleanup(func() {
		if os.Getenv("HOLDFAST_KUBE_KEEP") == "" {
			_, err := b.try(context.WithoutCancel(t.Context()), "", "down", "--wipe", "--yes", "--force")
			must(t, err)
		}
	})
	b.machine(t, "up", "--osds", "1", "--osd-size", "8GiB")
	for _, c := range []struct {
		name string
		run  func(*testing.T, mirrorBed)
	}{
		{"claims move to a machine and back", testClaimsFailOver},
		{"a forced promotion at the peer stops the pods' writes", testReplacedClaims},
		{"a deleted claim comes back from the peer", testDeletedClaim},
		{"a tenant clones only its own copies", testCopiesOfAMachine},
		{"a forced promotion shows the age first", testForcedPromotion},
		{"deleted claims and copies leave nothing", testMirrorsLeaveNothing},
	} {
		if !t.Run(c.name, func(t *testing.T) { c.run(t, b) }) {
			return
		}
	}
}

func (b mirrorBed) try(ctx context.Context, stdin string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--net=/run/netns/hfk-control", filepath.Join(b.Bin, "holdfast"),
		"--data-dir", b.dir}, args...)...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("holdfast %v: %w\n%s%s", args, err, out, &stderr)
	}
	return string(out), nil
}

func (b mirrorBed) machine(t *testing.T, args ...string) string {
	t.Helper()
	out, err := b.try(t.Context(), "", args...)
	must(t, err)
	return out
}

// onMachine mounts a volume, and runs a shell script in it. Its $0 is testdata/files.py.
func (b mirrorBed) onMachine(t *testing.T, volume, script string) string {
	t.Helper()
	dir := t.TempDir()
	b.machine(t, "volume", "mount", volume, dir)
	defer b.machine(t, "volume", "umount", volume)
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script, filesScript)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return strings.TrimSpace(string(out))
}

const (
	fillScript     = `python3 -c "$0" fill "$PWD"`
	describeScript = `setpriv --bounding-set=-sys_admin python3 -c "$0" describe "$PWD"` // a pod sees no trusted attributes
	peerObject     = `{apiVersion: holdfast.io/v1alpha1, kind: MirrorPeer, metadata: {name: nas}, spec: {tokenSecretName: %s, space: 2Gi,
namespaces: [shop, neighbour], storageClassNames: [holdfast-rbd, holdfast-cephfs], passphraseSecretName: nas-keys, %s}}`
)

func wantFiles(t *testing.T, what, want, got string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("%s differs (-want +got):\n%s", what, diff)
	}
}

func (n namespace) awaitText(t *testing.T, object, path, want string) {
	t.Helper()
	eventually(t, want+" in "+object, func() (bool, string) {
		got := n.kubectl(t, "get", object, "--output=jsonpath="+path)
		return strings.Contains(got, want), got
	})
}

func (b mirrorBed) connect(t *testing.T) {
	b.system.apply(t, peerObject, "invitation", `invite: {serviceType: NodePort, nodePort: 30749}, address: "10.199.0.1:30749"`)
	b.system.awaitReason(t, "mirrorpeer/nas", v1alpha1.ReasonInvited)
	token, err := base64.StdEncoding.DecodeString(b.system.kubectl(t, "get", "secret/invitation", "--output=jsonpath={.data.token}"))
	must(t, err)
	_, err = b.try(t.Context(), string(token), "mirror", "connect", "kube", "--space", "3GiB")
	must(t, err)
	b.system.awaitReason(t, "mirrorpeer/nas", v1alpha1.ReasonWorks)
}

func testClaimsFailOver(t *testing.T, b mirrorBed) {
	b.connect(t)
	n, want := b.shop, map[string]string{}
	classes := map[string]string{"rbd": rbdClass, "cephfs": cephfsClass}
	for name, class := range classes {
		n.claim(t, name, class, "yes")
	}
	n.startPod(t, 0, "rbd", "cephfs")
	n.apply(t, `{apiVersion: holdfast.io/v1alpha1, kind: VolumeProtection, metadata: {name: all},
spec: {selector: {matchLabels: {backup: "yes"}}, mirror: {peer: nas, schedule: weekly}}}`)
	n.awaitReason(t, "volumeprotection/all", v1alpha1.ReasonWorks)
	for name := range classes {
		n.files(t, "fill", name)
		want[name] = n.files(t, "describe", name)
	}
	b.system.kubectl(t, "delete", "pods", "--selector=app.kubernetes.io/name=holdfast-operator")
	first := n.protection(t, "all").Status.Claims[0].Mirror.Complete
	n.kubectl(t, "annotate", "volumeprotection/all", v1alpha1.MirrorNow+"=1")
	eventually(t, "a transfer by the new operator", func() (bool, string) {
		now := n.protection(t, "all").Status.Claims[0].Mirror
		return now.Complete.After(first.Time), fmt.Sprint(*now)
	})
	eventually(t, "the metrics", func() (bool, string) {
		page, err := b.scrapeOperators(t)
		return strings.Contains(page, `holdfast_mirror_late{peer="nas",role="primary",volume="shop/rbd"} 0`), fmt.Sprint(page, err)
	})
	if _, err := b.try(t.Context(), "", "mirror", "promote", "shop-rbd", "--yes"); !strings.Contains(fmt.Sprint(err), "in use") {
		t.Fatalf("with a running pod: %v", err)
	}
	n.kubectl(t, "delete", "pod/app")
	for name, class := range classes {
		eventually(t, "the promotion", func() (bool, string) {
			_, err := b.try(t.Context(), "", "mirror", "promote", "shop-"+name, "--yes")
			return err == nil, fmt.Sprint(err)
		})
		wantFiles(t, name, want[name], b.onMachine(t, "shop-"+name, describeScript))
		want[name] = b.onMachine(t, "shop-"+name, "echo machine > new; "+describeScript)
		n.restore(t, name, class, "fromMirror: {}")
		n.awaitReason(t, "volumerestore/"+name, v1alpha1.ReasonRestored)
	}
	n.startPod(t, 0, "rbd", "cephfs")
	for name := range classes {
		wantFiles(t, name, want[name], n.files(t, "describe", name))
	}
	n.kubectl(t, "delete", "pod/app")
}

// testReplacedClaims promotes the copies while a pod uses the claims, and then moves them back.
func testReplacedClaims(t *testing.T, b mirrorBed) {
	n, classes := b.shop, map[string]string{"rbd": rbdClass, "cephfs": cephfsClass}
	n.startPod(t, 0, "rbd", "cephfs")
	for name := range classes {
		b.machine(t, "mirror", "promote", "shop-"+name, "--force", "--yes")
	}
	for name := range classes {
		eventually(t, "the writes to "+name+" to fail", func() (bool, string) {
			const write = `if timeout -s KILL 20 dd if=/dev/zero of="$0" bs=4k count=1 conv=fsync; then echo written; else echo refused; fi`
			out := n.kubectl(t, "exec", "app", "--", "sh", "-c", write, "/v/"+name+"/late")
			return strings.Contains(out, "refused"), out
		})
	}
	n.awaitText(t, "volumeprotection/all", "{.status.claims}", "Stop its pods")
	if roles := n.kubectl(t, "get", "volumeprotection/all", "--output=jsonpath={.status.claims[*].mirror.role}"); roles != "primary primary" {
		t.Fatalf("a volume receives without its tenant's consent: %s", roles)
	}
	n.kubectl(t, "delete", "pod/app", "volumerestore/rbd", "volumerestore/cephfs")
	n.awaitText(t, "volumeprotection/all", "{.status.claims[*].mirror.role}", "copy copy")
	for name, class := range classes {
		b.machine(t, "mirror", "run", "shop-"+name)
		n.restore(t, name, class, "fromMirror: {}")
		n.awaitReason(t, "volumerestore/"+name, v1alpha1.ReasonRestored)
	}
}

// testDeletedClaim creates the restore at once, as a deployment tool would, while the operator still knows the deleted volume.
func testDeletedClaim(t *testing.T, b mirrorBed) {
	n := b.shop
	n.startPod(t, 0, "rbd")
	want := n.files(t, "describe", "rbd")
	n.kubectl(t, "delete", "pod/app", "volumerestore/rbd", "persistentvolumeclaim/rbd")
	n.restore(t, "rbd", rbdClass, "fromMirror: {}")
	n.awaitText(t, "volumerestore/rbd", "{.status.conditions}", "force its promotion there")
	b.machine(t, "mirror", "promote", "shop-rbd", "--force", "--yes")
	n.awaitReason(t, "volumerestore/rbd", v1alpha1.ReasonRestored)
	n.startPod(t, 0, "rbd")
	wantFiles(t, "the claim", want, n.files(t, "describe", "rbd"))
	n.kubectl(t, "delete", "pod/app")
}

// testCopiesOfAMachine first replaces the link by one that Kubernetes dials.
func testCopiesOfAMachine(t *testing.T, b mirrorBed) {
	var invitation struct{ Token string }
	must(t, json.Unmarshal([]byte(b.machine(t, "mirror", "invite", "kube", "--replace", "--listen", "10.199.0.254:7490", "-o", "json")),
		&invitation))
	b.system.kubectl(t, "delete", "mirrorpeer/nas")
	b.system.input(t, invitation.Token, "create", "secret", "generic", "token", "--from-file=token=/dev/stdin")
	b.system.apply(t, peerObject, "token", "")
	b.system.awaitReason(t, "mirrorpeer/nas", v1alpha1.ReasonWorks)

	b.machine(t, "volume", "create", "album", "--size", "400MiB", "--parameter", "encrypted=true")
	b.machine(t, "volume", "create", "photos", "--size", "400MiB", "--type", "cephfs")
	for _, name := range []string{"album", "photos"} {
		b.onMachine(t, name, fillScript)
		b.machine(t, "volume", "protect", name, "--mirror", "kube")
		b.machine(t, "mirror", "run", name)
	}
	b.system.awaitText(t, "cephcluster/ceph", "{.status.checks}", "HF-MIRROR-LOCKED")
	keys := filepath.Join(t.TempDir(), "keys")
	b.machine(t, "keys", "export", keys)
	b.system.kubectl(t, "create", "secret", "generic", "nas-keys", "--from-file="+keys)

	id := b.system.kubectl(t, "get", "mirrorpeer/nas", `--output=jsonpath={.status.mirrors[?(@.claim=="shop/album")].id}`)
	neighbour := newNamespace(t, b.Cluster, "neighbour", "baseline")
	neighbour.restore(t, "album", rbdClass, fmt.Sprintf("fromMirror: {clone: true, id: %q}", id))
	neighbour.awaitText(t, "volumerestore/album", "{.status.conditions}", "the namespace has no standby copy")
	outsider := newNamespace(t, b.Cluster, "outsider", "baseline")
	outsider.claim(t, "secret", cephfsClass, "yes")
	outsider.startPod(t, 0, "secret")
	outsider.apply(t, `{apiVersion: holdfast.io/v1alpha1, kind: VolumeProtection, metadata: {name: all},
spec: {selector: {}, mirror: {peer: nas}}}`)
	outsider.awaitText(t, "volumeprotection/all", "{.status.conditions}", "does not list outsider")
	outsider.kubectl(t, "delete", "volumeprotection/all", "pod/app", "persistentvolumeclaim/secret")

	b.shop.restore(t, "drill", rbdClass, "fromMirror: {clone: true, claimName: album}")
	b.shop.awaitReason(t, "volumerestore/drill", v1alpha1.ReasonRestored)
	b.shop.startPod(t, 0, "drill")
	wantFiles(t, "the clone", b.onMachine(t, "album", describeScript), b.shop.files(t, "describe", "drill"))
	b.shop.kubectl(t, "delete", "pod/app")
}

func testForcedPromotion(t *testing.T, b mirrorBed) {
	want := map[string]string{}
	for _, name := range []string{"album", "photos"} {
		want[name] = b.onMachine(t, name, describeScript)
		b.machine(t, "mirror", "run", name)
	}
	b.machine(t, "down")
	for name, class := range map[string]string{"album": rbdClass, "photos": cephfsClass} {
		b.shop.restore(t, name, class, "fromMirror: {force: true}")
		message := b.shop.awaitReason(t, "volumerestore/"+name, v1alpha1.ReasonConfirmationRequired)
		if !strings.Contains(message, "the newest complete copy is from 2") {
			t.Error(message)
		}
		_, command, _ := strings.Cut(strings.TrimSuffix(message, "`"), "`kubectl ")
		b.shop.kubectl(t, strings.Fields(strings.ReplaceAll(command, "'", ""))...)
		b.shop.awaitReason(t, "volumerestore/"+name, v1alpha1.ReasonRestored)
	}
	b.shop.startPod(t, 0, "album", "photos")
	for name := range want {
		wantFiles(t, name, want[name], b.shop.files(t, "describe", name))
	}
	b.shop.kubectl(t, "delete", "pod/app")
	b.machine(t, "up")
	eventually(t, "the machine to have the copies", func() (bool, string) {
		out := b.machine(t, "mirror", "status", "-o", "json")
		return strings.Count(out, "unsent_snapshot") == 2, out
	})
}

func testMirrorsLeaveNothing(t *testing.T, b mirrorBed) {
	b.machine(t, "volume", "create", "spare", "--size", "8MiB", "--block")
	b.machine(t, "volume", "protect", "spare", "--mirror", "kube")
	b.machine(t, "mirror", "run", "spare")
	b.machine(t, "volume", "protect", "spare", "--mirror", "none")
	b.system.awaitText(t, "mirrorpeer/nas", "{.status.mirrors}", "shop/spare")
	id := b.system.kubectl(t, "get", "mirrorpeer/nas", `--output=jsonpath={.status.mirrors[?(@.claim=="shop/spare")].id}`)
	b.shop.kubectl(t, "delete", "volumerestores,volumeprotections,persistentvolumeclaims", "--all")
	b.system.awaitText(t, "cephcluster/ceph", "{.metadata.annotations}", "standby copies")
	b.system.kubectl(t, "annotate", "mirrorpeer/nas", v1alpha1.DeleteCopy+"="+id)
	eventually(t, "no mirrors and no volumes", func() (bool, string) {
		left := b.system.kubectl(t, "get", "mirrorpeer/nas", "--output=jsonpath={.status.mirrors}") +
			b.system.kubectl(t, "get", "persistentvolumes", "--output=name")
		return left == "", left
	})
}
