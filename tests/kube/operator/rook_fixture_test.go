package operator

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/template"
	"time"
	"uuid"

	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// rookFixture is a cluster with the names, labels, owners and directories that Rook 1.20 uses. Its fields are the input of testdata/rook.
// The hosts of its CRUSH map are not named after the nodes, and the third node's name differs from its hostname label.
type rookFixture struct {
	Namespace, FSID                   string
	HostNetwork                       bool
	GroupID, VolumeUUID, SnapshotUUID string
	WriterCaps                        config.Caps
	Daemons                           []rookDaemon
	UIDs                              map[string]string // by kind
	Volumes                           []rookVolume
	SnapshotHandle                    volumeid.Foreign

	entities []config.Entity
}

type rookDaemon struct{ Kind, ID, Host, Address, UUID, Device, DB string }

type rookVolume struct {
	Name, Type, Attributes string
	Handle                 volumeid.Foreign
}

func (d rookDaemon) Name() string { return d.Kind + "." + d.ID }

func (d rookDaemon) OwnerKind() string {
	return map[string]string{"mon": "CephCluster", "mgr": "CephCluster", "osd": "CephCluster", "mds": "CephFilesystem",
		"rgw": "CephObjectStore"}[d.Kind]
}

func (f *rookFixture) Monitors() []rookDaemon { return f.Daemons[:3] }

func (f *rookFixture) GatewayPort() int { return map[bool]int{false: 8080, true: 80}[f.HostNetwork] }

func (f *rookFixture) Keyring() string { return string(config.EncodeKeyring(f.entities...)) }

func (f *rookFixture) Key(name string) string {
	return f.entities[slices.IndexFunc(f.entities, func(e config.Entity) bool { return e.Name == name })].Key.Reveal()
}

func (f *rookFixture) Owner(kind string) string {
	version := "ceph.rook.io/v1"
	if kind == "ObjectBucketClaim" {
		version = "objectbucket.io/v1alpha1"
	}
	name := map[string]string{
		"CephCluster": "lab", "CephFilesystem": "files", "CephObjectStore": "s3", "CephClient": "writer", "ObjectBucketClaim": "photos",
	}[kind]
	return fmt.Sprintf("ownerReferences: [{apiVersion: %s, kind: %s, name: %s, uid: %s, controller: true}]", version, kind, name, f.UIDs[kind])
}

func (f *rookFixture) Configuration() []string {
	var addresses []string
	for _, m := range f.Monitors() {
		addresses = append(addresses, m.Address)
	}
	return []string{
		"[global]", "fsid = " + f.FSID, "mon host = " + strings.Join(addresses, ","), "keyring = /etc/ceph/keyring-store/keyring",
		"log to file = false", "mon cluster log to file = false", "auth allow insecure global id reclaim = false",
		"osd pool default pg autoscale mode = warn", // the PGs must stay comparable
		"mgr initial modules = iostat", "[mon]", "log to stderr = true", "[mgr]", "log to stderr = true", "[osd]", "log to stderr = true",
	}
}

func (f *rookFixture) Definitions() (list []map[string]string) {
	for group, kinds := range map[string]string{
		"ceph.rook.io":    "CephCluster CephBlockPool CephFilesystem CephFilesystemSubVolumeGroup CephObjectStore CephObjectStoreUser CephClient",
		"objectbucket.io": "ObjectBucket ObjectBucketClaim", "csi.ceph.io": "CephConnection ClientProfile Driver",
	} {
		for kind := range strings.FieldsSeq(kinds) {
			list = append(list, map[string]string{"Group": group, "Kind": kind, "Plural": strings.ToLower(kind) + "s"})
		}
	}
	return list
}

func (f *rookFixture) render(t *testing.T, file string) string {
	t.Helper()
	parsed, err := template.New(file).Funcs(template.FuncMap{
		"lower": strings.ToLower, "list": func(items ...string) []string { return items },
		"json": func(value any) (string, error) {
			text, err := json.Marshal(value)
			return string(text), err
		},
	}).ParseFiles(filepath.Join("testdata", "rook", file))
	must(t, err)
	var text bytes.Buffer
	must(t, parsed.Execute(&text, f))
	return text.String()
}

func (f *rookFixture) apply(t *testing.T, b bed, file string) {
	t.Helper()
	b.input(t, f.render(t, file), "apply", "--server-side", "--force-conflicts", "--field-manager=rook", "--filename=-")
}

// input runs kubectl in the operator's namespace with a standard input.
func (b bed) input(t *testing.T, text string, arguments ...string) {
	t.Helper()
	_, err := b.KubectlInput(t.Context(), strings.NewReader(text), append([]string{"--namespace", b.namespace}, arguments...)...)
	must(t, err)
}

// inClient runs a script as Ceph's administrator.
func (b bed) inClient(t *testing.T, script string) string {
	t.Helper()
	return b.kubectl(t, "exec", "client", "--", "bash", "-ec", script)
}

// newRookFixture gives each node a disk. The OSD of the second node has its DB on a partition.
func newRookFixture(t *testing.T, b bed, hostNetwork bool) *rookFixture {
	f := &rookFixture{
		Namespace: b.namespace, FSID: uuid.NewV4().String(), HostNetwork: hostNetwork, GroupID: strings.Repeat("e1", 16),
		UIDs:       map[string]string{},
		VolumeUUID: "4c0f9a86-5d3b-4f0e-9a58-2f6f1f0c7a11", SnapshotUUID: "9d1e7b52-0c44-4a7d-b3f1-6a2c8e5d4f22",
		WriterCaps: config.Caps{"mon": "profile rbd, allow r", "osd": "profile rbd pool=fast, allow rw tag cephfs data=files", "mds": "allow rw"},
	}
	for _, node := range append(b.NodeNames(), cluster.NodeB) {
		must(t, b.AddDisk(t.Context(), node, 20*storage.GiB))
	}
	fast := b.DevicesOf(cluster.NodeB)[1]
	for _, c := range []command.Cmd{
		{Name: "sfdisk", Args: []string{"--quiet", fast}, Stdin: strings.NewReader("label: gpt\nsize=2GiB\n")},
		{Name: "partx", Args: []string{"--update", fast}},
	} {
		_, err := command.System{}.Run(t.Context(), c)
		must(t, err)
	}
	var osds []rookDaemon
	for i, node := range b.NodeNames() {
		host, _, _ := strings.Cut(node, ".")
		address := b.kubectl(t, "get", "node", node, `--output=jsonpath={.status.addresses[?(@.type=="InternalIP")].address}`)
		f.Daemons = append(f.Daemons, rookDaemon{Kind: "mon", ID: string("abd"[i]), Host: host, Address: address})
		osds = append(osds, rookDaemon{Kind: "osd", ID: fmt.Sprint(i), Host: host, UUID: uuid.NewV4().String(), Device: b.DevicesOf(node)[0]})
	}
	osds[1].DB = fast + "p1"
	f.Daemons = slices.Concat(f.Daemons, osds, []rookDaemon{
		{Kind: "mgr", ID: "a"}, {Kind: "mgr", ID: "b"}, {Kind: "mds", ID: "files-a"}, {Kind: "mds", ID: "files-b"}, {Kind: "rgw", ID: "s3"},
	})
	f.createKeys(t)
	return f
}

func (f *rookFixture) createKeys(t *testing.T) {
	f.entities = config.Entities(nil)[:2]
	f.entities = append(f.entities, config.Entity{Name: "client.writer", Caps: f.WriterCaps},
		config.Entity{Name: "client.rgw.s3.a", Caps: config.Caps{"mon": "allow rw", "osd": "allow rwx"}})
	for _, d := range f.Daemons[3:10] {
		caps := config.CapsOf(config.Ref{Kind: config.Kind(d.Kind)})
		if d.Kind == "mds" { // wider than Holdfast's
			caps = config.Caps{"mon": "allow profile mds", "mds": "allow", "osd": "allow *"}
		}
		f.entities = append(f.entities, config.Entity{Name: d.Name(), Caps: caps})
	}
	for i, e := range f.entities {
		kind := config.AES256K
		if e.Name == "client.writer" { // as ceph-csi's usually are
			kind = config.AES
		}
		var err error
		f.entities[i].Key, err = config.NewKey(rand.Reader, time.Now(), kind)
		must(t, err)
	}
}

// startRook returns when clients write to the fixture, and Holdfast's operator runs without a cluster.
func startRook(t *testing.T, b bed, hostNetwork bool) *rookFixture {
	f := newRookFixture(t, b, hostNetwork)
	_, err := b.Kubectl(t.Context(), "apply", "--kustomize", filepath.Join(b.Repo, "deploy", "snapshots"))
	must(t, err)
	must(t, b.StartOperator(t.Context()))
	f.apply(t, b, "definitions.yaml")
	b.kubectl(t, "wait", "--for=condition=Established", "--timeout=60s", "customresourcedefinitions", "--all")
	f.apply(t, b, "resources.yaml")
	for _, kind := range []string{"CephCluster", "CephFilesystem", "CephObjectStore", "CephClient"} {
		f.UIDs[kind] = b.kubectl(t, "get", kind+".ceph.rook.io", "--output=jsonpath={.items[0].metadata.uid}")
	}
	f.UIDs["ObjectBucketClaim"] = b.kubectl(t, "get", "objectbucketclaim/photos", "--output=jsonpath={.metadata.uid}")
	f.apply(t, b, "services.yaml")
	for i, m := range f.Monitors() {
		if !hostNetwork {
			f.Daemons[i].Address = b.kubectl(t, "get", "service/rook-ceph-mon-"+m.ID, "--output=jsonpath={.spec.clusterIP}")
		}
	}
	f.apply(t, b, "daemons.yaml")
	b.kubectl(t, "wait", "--for=condition=Ready", "--timeout=5m", "pod/client")
	b.inClient(t, "until ceph --connect-timeout 10 osd stat | grep -q '3 up'; do sleep 2; done")
	b.inClient(t, f.render(t, "setup.sh"))
	b.kubectl(t, "rollout", "status", "--timeout=5m", "deployment/rook-ceph-rgw-s3-a")
	f.addVolumes(t, b)
	startWriters(t, b)
	return f
}

func (f *rookFixture) addVolumes(t *testing.T, b bed) {
	var pool struct {
		ID int64 `json:"pool_id"`
	}
	must(t, json.Unmarshal([]byte(b.inClient(t, "ceph osd pool get fast size --format json")), &pool))
	f.SnapshotHandle = volumeid.Foreign{Cluster: f.Namespace, Location: pool.ID, UUID: f.SnapshotUUID}
	f.Volumes = []rookVolume{
		{"block", "rbd", "clusterID: " + f.Namespace + ", pool: fast, journalPool: fast, imageName: csi-vol-" + f.VolumeUUID,
			volumeid.Foreign{Cluster: f.Namespace, Location: pool.ID, UUID: f.VolumeUUID}},
		{"shared", "cephfs", "clusterID: " + f.GroupID + ", fsName: files, subvolumeName: csi-vol-" + f.VolumeUUID,
			volumeid.Foreign{Cluster: f.GroupID, Location: 1, UUID: f.VolumeUUID}},
	}
	f.apply(t, b, "volumes.yaml")
	b.kubectl(t, "patch", "volumesnapshotcontent/before", "--subresource=status", "--type=merge",
		fmt.Sprintf(`--patch={"status": {"readyToUse": true, "snapshotHandle": %q}}`, f.SnapshotHandle))
}

func startWriters(t *testing.T, b bed) {
	script, err := os.ReadFile("testdata/rook/writers.py")
	must(t, err)
	b.input(t, string(script), "exec", "--stdin", "client", "--", "tee", "/tmp/writers.py")
	address := b.kubectl(t, "get", "service/rook-ceph-rgw-s3", "--output=jsonpath={.spec.clusterIP}")
	b.inClient(t, "python3 /tmp/writers.py "+address+" > /tmp/log 2>&1 &\n"+
		"until [ -e /tmp/writing ]; do kill -0 $! || { cat /tmp/log >&2; exit 1; }; sleep 1; done")
}

// checkWriters stops the writers. S3 may have errors only if its gateway is on the host network.
func checkWriters(t *testing.T, b bed, hostNetwork bool) {
	var results map[string]struct {
		Errors         []string
		Pause          float64
		Lost, Verified int
	}
	text := b.inClient(t, "touch /tmp/stop; until [ -e /tmp/result ]; do sleep 1; done; cat /tmp/result")
	must(t, json.Unmarshal([]byte(text), &results))
	for _, name := range []string{"rbd", "cephfs", "s3"} {
		r := results[name]
		t.Logf("%s: %d writes, %d errors, the longest pause was %.1f s", name, r.Verified, len(r.Errors), r.Pause)
		if r.Lost > 0 || r.Verified == 0 || len(r.Errors) > 0 && (name != "s3" || !hostNetwork) {
			t.Errorf("%s: %+v\n%s", name, r, b.inClient(t, "cat /tmp/log"))
		}
	}
}
