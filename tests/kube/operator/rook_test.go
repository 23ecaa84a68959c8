package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// rookStory has the state of Rook's cluster before the take-over.
type rookStory struct {
	hostNetwork          bool
	fixture              *rookFixture
	layout, ceph, inKube string
}

// TestRookIsTakenOver goes through all commands on the pod network, while clients write.
func TestRookIsTakenOver(t *testing.T) {
	tier.Long(t)
	s := &rookStory{}
	newUnlikeBed(t).tell(t, []chapter{
		{"Rook's cluster runs", s.begin}, {"check changes nothing", s.check},
		{"start survives kills", s.start}, {"nothing of Rook can be deleted or started", s.hold}, {"back restores everything", s.back},
		{"the take-over is repeated", s.start}, {"finish keeps pools, users and buckets", s.finish},
		{"volumes move", s.volumes}, {"cleanup removes what Rook has left", s.cleanup}, {"Rook's Secret follows a new S3 key", rotateS3Key},
		{"clients saw no errors", s.end}, {"a CephFS rank survives the loss of its node", testRankLosesNode},
	})
}

// TestRookComesBackFromEveryStep uses the host network.
func TestRookComesBackFromEveryStep(t *testing.T) {
	tier.Long(t)
	s := &rookStory{hostNetwork: true}
	newUnlikeBed(t).tell(t, []chapter{
		{"Rook's cluster runs", s.begin}, {"check changes nothing", s.check}, {"each swap is reversed halfway", s.reverseEachSwap},
		{"back restores everything", s.back}, {"clients lost nothing", s.end},
	})
}

// takeover runs a subcommand. It kills the command when a line of its progress contains killAt, unless that is "".
func (b bed) takeover(t *testing.T, killAt string, arguments ...string) (string, error) {
	t.Helper()
	ctx, kill := context.WithTimeout(t.Context(), 2*patience)
	defer kill()
	dir := t.TempDir()
	must(t, os.Symlink(filepath.Join(b.Bin, "holdfast"), filepath.Join(dir, "kubectl-holdfast")))
	cmd, progress := b.PluginCommand(dir, append([]string{"holdfast", "takeover"}, arguments...)...), &tripwire{t: t, text: killAt, trip: kill}
	cmd.Stderr = progress
	out, err := command.System{}.Run(ctx, cmd)
	if killAt != "" && !progress.tripped {
		t.Fatalf("%v never reached %q: %v", arguments, killAt, err)
	}
	return string(out.Stdout), err
}

type tripwire struct {
	t       *testing.T
	text    string
	trip    func()
	tripped bool
}

func (w *tripwire) Write(line []byte) (int, error) {
	w.t.Log(time.Now().Format(time.TimeOnly), strings.TrimSpace(string(line)))
	if w.text != "" && strings.Contains(string(line), w.text) {
		w.tripped = true
		w.trip()
	}
	return len(line), nil
}

func (b bed) mustTakeOver(t *testing.T, arguments ...string) string {
	t.Helper()
	out, err := b.takeover(t, "", arguments...)
	if err != nil {
		t.Fatal(err, out)
	}
	return out
}

// killAt also kills the operator.
func (b bed) killAt(t *testing.T, progress string, arguments ...string) {
	t.Helper()
	_, _ = b.takeover(t, progress, arguments...)
	b.kubectl(t, "delete", "pods", "--selector=app.kubernetes.io/name=holdfast-operator", "--grace-period=1")
}

// token waits until the command finds no obstacle.
func (b bed) token(t *testing.T, arguments ...string) string {
	t.Helper()
	var report struct{ Token string }
	eventually(t, "a token", func() (bool, string) {
		out, err := b.takeover(t, "", append(arguments, "--output=json")...)
		if err != nil {
			t.Log(out)
		}
		return err == nil && json.Unmarshal([]byte(out), &report) == nil, out
	})
	return "--token=" + report.Token
}

// layoutOf returns the state that no step may change: the CRUSH map, the monitors' addresses, the period, the keys of Rook's clients,
// and the limits that were set by hand.
func layoutOf(t *testing.T, b bed) string {
	return b.inClient(t, `ceph osd tree; ceph mon dump; radosgw-admin --rgw-realm s3 period get | grep -E '"(id|epoch)"'
		ceph osd pool ls detail | grep -v holdfast | grep -oE '^pool .* pgp_num [0-9]+'; ceph auth get client.writer | sha256sum
		ceph osd pool ls detail | grep -oE '(max_bytes|compression_mode) \w+'
		radosgw-admin --rgw-realm s3 user info --uid ann | grep -E '"(max_buckets|max_size|enabled)"'`)
}

// cephOf returns the state that `back` must restore.
func cephOf(t *testing.T, b bed) string {
	return b.inClient(t, `ceph osd getcrushmap | sha256sum; ceph config dump | grep -v mclock_max_capacity | tr -s ' '
		ceph auth ls | grep -v key:; ceph auth ls | sha256sum; ceph config-key ls | grep holdfast || true
		ceph osd pool ls; ceph balancer status | grep active; radosgw-admin --rgw-realm s3 user list | tr -d , | sort`)
}

func kubernetesOf(t *testing.T, b bed) string {
	const fields = `--output=jsonpath={range .items[*]}{.metadata.name} {.metadata.labels} {.metadata.ownerReferences} {.spec}{"\n"}{end}`
	return b.kubectl(t, "get", "deployments,daemonsets,services,poddisruptionbudgets,secrets,configmaps,validatingadmissionpolicies", fields)
}

func wantSame(t *testing.T, what, before, now string) {
	t.Helper()
	if diff := cmp.Diff(strings.Split(before, "\n"), strings.Split(now, "\n")); diff != "" {
		t.Errorf("%s has changed: %s", what, diff)
	}
}

func (s *rookStory) begin(t *testing.T, b bed) {
	s.fixture = startRook(t, b, s.hostNetwork)
	b.inClient(t, "until ceph osd pool ls | grep -qx .mgr; do sleep 2; done")
}

func (s *rookStory) check(t *testing.T, b bed) {
	s.layout, s.ceph, s.inKube = layoutOf(t, b), cephOf(t, b), kubernetesOf(t, b)
	b.token(t, "check")
	if _, err := b.takeover(t, "", "start", "--token=wrong"); err == nil {
		t.Error("a wrong token was accepted")
	}
	s.wantUnchanged(t, b)
}

func (s *rookStory) wantUnchanged(t *testing.T, b bed) {
	wantSame(t, "the layout", s.layout, layoutOf(t, b))
	wantSame(t, "Ceph", s.ceph, cephOf(t, b))
	eventually(t, "Kubernetes as it was", func() (bool, string) { // the garbage collector takes a moment
		diff := cmp.Diff(strings.Split(s.inKube, "\n"), strings.Split(kubernetesOf(t, b), "\n"))
		return diff == "", diff
	})
}

func (s *rookStory) start(t *testing.T, b bed) {
	_, _ = b.takeover(t, "stopping Rook's operator", "start", b.token(t, "check"))
	b.killAt(t, "osd.1 to work", "start")
	b.mustTakeOver(t, "start")
	if left := b.kubectl(t, "get", "pods", "--selector=rook_cluster", "--output=name"); left != "" {
		t.Errorf("Rook's daemons still run: %s", left)
	}
	wantSame(t, "the layout", s.layout, layoutOf(t, b))
}

func (b bed) wantRefused(t *testing.T, advice string, arguments ...string) {
	t.Helper()
	_, err := b.Kubectl(t.Context(), append([]string{"--namespace", b.namespace, "--dry-run=server"}, arguments...)...)
	if err == nil || !strings.Contains(err.Error(), advice) {
		t.Errorf("%v: want a refusal with %q, got %v", arguments, advice, err)
	}
}

func (s *rookStory) hold(t *testing.T, b bed) {
	for target := range strings.FieldsSeq("cephcluster.ceph.rook.io/lab cephcluster.holdfast.io/rook-ceph secret/rook-ceph-mons-keyring " +
		"service/rook-ceph-mon-a configmap/rook-ceph-takeover-osd-0 crd/cephblockpools.ceph.rook.io crd/cephconnections.csi.ceph.io") {
		b.wantRefused(t, "kubectl holdfast takeover", "delete", target)
	}
	b.wantRefused(t, "takeover back", "patch", "cephblockpool.ceph.rook.io/fast", "--type=merge", `--patch={"spec": {"failureDomain": "osd"}}`)
	b.kubectl(t, "scale", "deployment/rook-ceph-operator", "--replicas=1") // as Flux would
	b.kubectl(t, "wait", "deployment/rook-ceph-operator", "--for=condition=ReplicaFailure", "--timeout=2m")
	b.kubectl(t, "wait", "cephcluster.holdfast.io/rook-ceph", "--for=condition=Ready", "--timeout=2m")
	b.kubectl(t, "wait", "cephcluster.holdfast.io/rook-ceph", "--for=condition=Reconciling", "--timeout=10s")
	for _, step := range [][2]string{{"cordon", "4"}, {"uncordon", "6"}} { // the node's monitor and OSD may be evicted
		b.kubectl(t, step[0], cluster.NodeB)
		b.kubectl(t, "wait", "poddisruptionbudget/rook-ceph-storage", "--for=jsonpath={.spec.minAvailable}="+step[1], "--timeout=2m")
	}
}

func (s *rookStory) back(t *testing.T, b bed) {
	if _, err := b.takeover(t, "", "cleanup", "--yes"); err == nil {
		t.Error("cleanup was accepted before finish")
	}
	b.killAt(t, "return of the store", "back", "--yes")
	_, _ = b.takeover(t, "removing Holdfast's resources", "back")
	b.mustTakeOver(t, "back")
	s.wantUnchanged(t, b)
}

// reverseEachSwap turns back when each daemon's Deployment has just been created, and forward again when one has just been deleted.
func (s *rookStory) reverseEachSwap(t *testing.T, b bed) {
	const daemons = 11
	token := b.token(t, "check")
	for n := 1; n <= daemons; n++ {
		_, _ = b.takeover(t, fmt.Sprintf("%d/%d with Holdfast", n, daemons), "start", token)
		b.killAt(t, fmt.Sprintf("%d/%d with Holdfast", n-1, daemons), "back", "--yes")
	}
	b.mustTakeOver(t, "start")
	wantSame(t, "the layout", s.layout, layoutOf(t, b))
}

type rookRemains struct {
	HelmClasses []string `json:"helm_classes"`
	Volumes     int
}

func (s *rookStory) finish(t *testing.T, b bed) {
	_, _ = b.takeover(t, "taking over the bucket claims", "finish", b.token(t, "finish", "--dry-run"))
	var r rookRemains
	must(t, json.Unmarshal([]byte(b.mustTakeOver(t, "finish", "--output=json")), &r))
	if len(r.HelmClasses) != 1 || r.Volumes != 3 {
		t.Errorf("with a class of Helm, two volumes and a snapshot: %+v", r)
	}
	b.kubectl(t, "delete", "storageclass/block") // as `helm uninstall` would
	b.mustTakeOver(t, "finish")
	if _, err := b.takeover(t, "", "back", "--yes"); err == nil {
		t.Error("back was accepted after finish")
	}
	b.wantRefused(t, "takeover volumes", "delete", "secret/rook-csi-rbd-node")
	b.kubectl(t, "wait", "holdfast,objectbucketclaims", "--all", "--for=condition=Ready", "--timeout=10m")
	b.kubectl(t, "wait", "cephcluster.holdfast.io/rook-ceph", "--for=condition=Reconciling=false", "--timeout=10m")
	b.wantRefused(t, "2 volumes", "delete", "cephcluster.holdfast.io/rook-ceph")
	for object, want := range map[string]string{
		"secret/photos {.data.AWS_ACCESS_KEY_ID}": "UEhPVE9T", "configmap/photos {.data.BUCKET_NAME}": "photos-1",
		"secret/ceph-object-user-s3-ann {.data.AccessKey}": "QU5O", "storageclass/block {.provisioner}": "rbd.csi.holdfast.io",
		"secret/rook-ceph-client-writer {.metadata.ownerReferences[*].apiVersion}": "holdfast.io/v1alpha1",
	} {
		target, path, _ := strings.Cut(object, " ")
		if got := b.kubectl(t, "get", target, "--output=jsonpath="+path); got != want {
			t.Errorf("%s is %q, want %q", object, got, want)
		}
	}
	monitors := b.kubectl(t, "get", "cephconnections", "--output=jsonpath={.items[0].spec.monitors}")
	scaled := b.inClient(t, "ceph osd pool ls detail | grep ^pool | grep -v 'autoscale_mode off' || true")
	if strings.Count(monitors, ":6789") != 3 || scaled != "" {
		t.Errorf("ceph-csi has the monitors %s, and these pools have an autoscaler: %s", monitors, scaled)
	}
	t.Log(b.kubectl(t, "get", "holdfast", "--output=wide"))
	wantSame(t, "the layout", s.layout, layoutOf(t, b))
}

const rookReader = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: restored}
spec:
  {accessModes: [ReadWriteOnce], storageClassName: block, resources: {requests: {storage: 64Mi}},
   dataSource: {apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: before}}
---
apiVersion: v1
kind: Pod
metadata: {name: reader}
spec:
  terminationGracePeriodSeconds: 1
  volumes: [VOLUMES]
  containers: [{name: reader, image: "holdfast:dev", imagePullPolicy: Never, command: [sleep, infinity], volumeMounts: [MOUNTS]}]
`

func (b bed) startReader(t *testing.T, objects string, claims ...string) {
	var volumes, mounts []string
	for _, name := range claims {
		volumes = append(volumes, fmt.Sprintf("{name: %s, persistentVolumeClaim: {claimName: %[1]s}}", name))
		mounts = append(mounts, fmt.Sprintf("{name: %s, mountPath: /%[1]s}", name))
	}
	b.input(t, strings.NewReplacer("VOLUMES", strings.Join(volumes, ", "), "MOUNTS", strings.Join(mounts, ", ")).Replace(objects),
		"apply", "--filename=-")
}

func (s *rookStory) volumes(t *testing.T, b bed) {
	_, onlyPod, _ := strings.Cut(rookReader, "---")
	b.kubectl(t, "annotate", "persistentvolume/block", "note=kept")
	b.startReader(t, onlyPod, "shared")
	eventually(t, "a preview that leaves only the volume in use", func() (bool, string) {
		out, _ := b.takeover(t, "", "volumes", "--dry-run")
		return strings.Count(out, "would move") == 2 && strings.Contains(out, "the pod reader uses it"), out
	})
	_, _ = b.takeover(t, "moving volumesnapshotcontents", "volumes", "--yes")
	if out, err := b.takeover(t, "", "volumes", "--yes"); err == nil || !strings.Contains(out, "still serves volumes or snapshots (1)") {
		t.Fatalf("with a volume in use: %v\n%s", err, out)
	}
	if _, err := b.takeover(t, "", "cleanup", "--yes"); err == nil {
		t.Fatal("cleanup was accepted while ceph-csi has a volume")
	}
	b.kubectl(t, "delete", "pod/reader")
	b.kubectl(t, "delete", "volumeattachments", "--all")
	b.mustTakeOver(t, "volumes", "--yes")
	b.wantRefused(t, "holdfast.io/delete", "delete", "namespace", b.namespace)
	b.wantRefused(t, "holdfast.io/delete", "delete", "crd/objectbucketclaims.objectbucket.io")
	b.startReader(t, rookReader, "block", "shared", "restored")
	b.kubectl(t, "wait", "pod/reader", "--for=condition=Ready", "--timeout=6m")
	read := b.kubectl(t, "exec", "reader", "--", "cat", "/block/kept", "/shared/kept", "/restored/kept")
	policies := b.kubectl(t, "get", "persistentvolumes", "--output=jsonpath={.items[*].spec.persistentVolumeReclaimPolicy}")
	if note := b.kubectl(t, "get", "persistentvolume/block", "--output=jsonpath={.metadata.annotations.note}"); note != "kept" {
		t.Errorf("the volume's annotation is %q", note)
	}
	if read != "old\nold\nold" || policies != "Delete Delete Delete" {
		t.Errorf("the volumes have %q, and the policies %s", read, policies)
	}
}

func (s *rookStory) end(t *testing.T, b bed) { checkWriters(t, b, s.hostNetwork) }
