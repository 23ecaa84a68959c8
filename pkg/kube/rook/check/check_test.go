package check

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/convert"
)

var converter = sync.OnceValues(convert.New)

func (m *model) check() Report {
	m.t.Helper()
	c, err := converter()
	if err != nil {
		m.t.Fatal(err)
	}
	cluster, err := Survey(m.t.Context(), kubectl.Client{Namespace: namespace, Runner: m})
	if err != nil {
		m.t.Fatal(err)
	}
	return Check(cluster, c)
}

func TestAHealthyClusterHasNoObstacleAndListsItsRestarts(t *testing.T) {
	m := newModel(t)
	m.edit("ceph", "osd dump", "fast, size: 3", "fast, size: 4")
	m.edit("deployments", osd1, "v1.20.6", "v1.21.0")
	m.edit(pools, "fast", "spec: {", "spec: {deviceClass: nvme, enableRBDStats: true, ")
	m.edit("storageclasses", "block", "pool: fast", "pool: fast, baseIops: '9'")
	r := m.check()
	var daemons []string
	for _, restart := range r.Restarts {
		daemons = append(daemons, strings.TrimSuffix(restart.Daemon+"@"+restart.Node, "@"))
	}
	const want = "mon.a@n1.example.org mon.b@n2.example.org mon.d@n3.example.org mgr.b mgr.a " +
		"osd.1@n1.example.org osd.2@n2.example.org osd.3@n3.example.org mds.files-b mds.files-a rgw.s3"
	if got := strings.Join(daemons, " "); len(r.Obstacles) > 0 || got != want {
		t.Fatalf("the obstacles are %+v, and the restarts %s", r.Obstacles, got)
	}
	text, err := json.Marshal(r)
	for _, part := range []string{
		`"name":"rook-ceph","namespace":"storage"`, `"name":"n1.example.org"`, `"secretName":"rook-ceph-client-app"`, "dashboard is turned off",
		"pool fast has the size 4, and its object asks for 3", "so they stay as they are: by-hand",
		"StorageClass block stays with ceph-csi: parameters.baseIops", "spec.enableRBDStats: per-image metrics",
	} {
		if err != nil || !strings.Contains(string(text), part) {
			t.Errorf("the report lacks %s: %s, %v", part, text, err)
		}
	}
	if beside := regexp.MustCompile(`(?i)while Rook runs|class-prefix|new Secret`).Find(text); beside != nil {
		t.Errorf("the report has a warning for a second cluster: %s", beside)
	}
}

// change is an edit of the model, and the start of the obstacle that it must cause: KIND SUBJECT: PROBLEM.
type change struct{ resource, name, old, replacement, want string }

const (
	osd1  = "rook-ceph-osd-1"
	monA  = "rook-ceph-mon-a"
	pools = "cephblockpools.ceph.rook.io"
	store = "cephobjectstores.ceph.rook.io"
)

var changes = []change{
	{"ceph", "versions", "': 11", "': 10, 'ceph version 20.2.3 (0)': 1", "unhealthy Ceph: its daemons have 2 versions"},
	{"ceph", "versions", "20.2.4", "19.2.3", "preparation Ceph: it has version 19.2.3"},
	{"ceph", "versions", "20.2.4", "20.2.3", "preparation Ceph: it has version 20.2.3"},
	{"networkpolicies", "mds", "app: dns", "app: rook-ceph-mon", "preparation NetworkPolicy mds"},
	{clusterResource, "lab", "{cephx: {}}", "{cephx: {allowedCiphers: [aes256k]}}", "preparation CephCluster lab: the monitors refuse"},
	{"deployments", osd1, "v1.20.6", "v2.0.0", "unrecognized Rook: it has written"},
	{"ceph", "versions", "20.2.4", "20.2.5", "preparation Holdfast's image: it has Ceph 20.2.4"},
	{"ceph", "versions", "20.2.4", "Development", "unrecognized Ceph: "},
	{"ceph", "versions", "{overall", "{rbd-mirror: {a: 1}, overall", "unsupported Ceph: it has daemons of the type rbd-mirror"},
	{"ceph", "status", "active+clean+scrubbing", "active+remapped+backfilling", "unhealthy the placement groups: 1 of 9"},
	{"ceph", "status", "+scrubbing", "+inconsistent", "unhealthy the placement groups: 1 are damaged"},
	{"ceph", "status", "available: true", "available: false", "unknown the placement groups"},
	{"ceph", "status", "HEALTH_WARN", "HEALTH_ERR", "unhealthy Ceph: AUTH_INSECURE"},
	{"ceph", "osd dump", "sortbitwise", "noup", "preparation Ceph: the flag noup"},
	{"ceph", "osd dump", "sortbitwise", "pausewr", "preparation Ceph: the flag pausewr"},

	{"ceph", "quorum_status", "[a, b, d]", "[a, b]", "unhealthy mon.d: it is not in the quorum"},
	{"ceph", "quorum_status", "stretch_mode: false", "stretch_mode: true", "unsupported the monitors: they are in stretch mode"},
	{"ceph", "quorum_status", "mons: [", "mons: [{name: far}, ", "preparation the monitors: there are 4"},
	{"deployments", monA, "ceph_daemon_id: 'a'", "ceph_daemon_id: 'e'", "unsupported mon.a: it has no Deployment"},
	{"deployments", monA, "hostPath: {path: /var/lib/rook/mon-a/data}", "persistentVolumeClaim: {}", "unsupported mon.a: its store is on a"},
	{"deployments", monA, "mon-a/data", "other", "unrecognized mon.a: its store is not in"},
	{"deployments", monA, "volumes:", "hostNetwork: true, volumes:", "unhealthy mon.a: it is not on the network"},
	{"services", "a", "10.0.0.1", "10.0.0.9", "unrecognized mon.a: its address 10.0.0.1 is not that of the Service"},
	{"configmaps", endpointsName, "b=10.0.0.2", "b=10.0.0.9", "unrecognized mon.b: its address"},
	{"configmaps", endpointsName, "a=", "e=10.0.0.9:6789,a=", "unhealthy mon.e: Rook has this monitor"},
	{"ceph", "mgr dump", "{name: b}", "{name: far}", "unsupported mgr.far: it has no Deployment"},

	{"ceph", "osd dump", "u1, up: 1", "u1, up: 0", "unhealthy osd.1: it is down or out"},
	{"ceph", "osd dump", "uuid: u1", "uuid: other", "unrecognized osd.1: its Deployment names another UUID"},
	{"ceph", "osd dump", "{osd: 1,", "{osd: 7,", "unrecognized Deployment rook-ceph-osd-1: Ceph has no such OSD"},
	{"deployments", osd1, "value: raw", "value: lvm", "unrecognized osd.1: Ceph does not report it"},
	{"deployments", osd1, "ROOK_CV_MODE", "OTHER", "unsupported osd.1: its Deployment does not name the mode"},
	{"deployments", osd1, "'false'", "'true'", "unsupported osd.1: it is encrypted without LVM"},
	{"deployments", osd1, "'false'", "''", "unsupported osd.1: Rook has not labelled it"},
	{"deployments", osd1, "containers:", "volumes: [{persistentVolumeClaim: {}}], containers:", "unsupported osd.1: it is on a Persistent"},
	{"deployments", osd1, hostnameLabel + ": n1", "a: b", "unrecognized Deployment rook-ceph-osd-1: it is not bound"},
	{"ceph", "osd metadata", "wal: '0'", "wal: '1'", "unsupported osd.1: it has a separate WAL"},
	{"ceph", "osd metadata", "/dev/sdb", "/dev/dm-3", "unrecognized osd.1: Ceph does not report it"},
	{"ceph", "osd metadata", "{id: 1,", "{id: 7,", "unrecognized osd.1: Ceph does not report it"},
	{"ceph", "osd metadata", "db: '0'", "db: '1', bluefs_db_partition_path: /dev/sdc", "unsupported osd.1: its DB is on"},
	{"ceph", "osd tree", "name: default", "name: cold", "unsupported osd.1: it is not in exactly one host"},
	{"ceph", "osd tree", "children: [2]", "children: [1, 2]", "unsupported osd.1: it is not in exactly one host"},
	{"ceph", "osd tree", "children: [1]}, {id: 1, type: osd}, {id: -12, name: n2,", "children: [1]}, {id: 1, type: osd}, {id: -12, name: n1,",
		"unsupported osd.2: its CRUSH host n1 does not have exactly"},
	{"ceph", "osd metadata", "n1.example.org", "other", "unrecognized osd.1: it has reported the node"},
	{"ceph", "quorum_status", "10.0.0.1:3300", "10.0.0.1:3301", "unrecognized mon.a: it listens on"},
	{"ceph", "mgr dump", "{name: b}", "", "unhealthy Deployment rook-ceph-mgr-b: Ceph does not list"},
	{"rook", "operator", "namespace: storage", "namespace: rook", "unsupported Rook's operator: it runs in the namespace rook"},
	{"rook", "operator", "serviceAccountName: system", "", "unrecognized Rook's operator"},
	{"configmaps", endpointsName, endpointsName, OwnMonitorList, "preparation Secret rook-ceph-identity"},
	{"services", "a", "spec: {", "spec: {selector: {app: rook-ceph-rgw}, ports: [{targetPort: 443}], ",
		"preparation Service rook-ceph-mon-a: it selects Rook's gateways"},
	{"nodes", "n1", "'True'", "Unknown", "unhealthy Node n1.example.org: it has daemons, and is not ready"},
	{"nodes", "n1", "spec: {}", "spec: {unschedulable: true}", "preparation Node n1.example.org: it has daemons, and is cordoned"},
	{"nodes", "n2", ": n2}", ": n1}", "unrecognized Deployment rook-ceph-mon-a: it selects 2 nodes"},

	{"ceph", "fs dump", "up:active", "up:replay", "unhealthy file system files: 0 of its 1 ranks"},
	{"ceph", "fs dump", "fs_name: files", "fs_name: other", "unsupported file system other"},
	{"ceph", "fs dump", "{name: files-b}", "{name: far}", "unsupported mds.far"},
	{"ceph", "osd dump", "s3.rgw.buckets.index", "shared", "unsupported CephObjectStore s3: it has no pools of its own"},
	{"deployments", "rook-ceph-rgw-s3", "id: 's3'", "id: 'old'", "unrecognized Deployment rook-ceph-rgw-s3: no CephObjectStore"},
	{"deployments", "rook-ceph-rgw-s3", "readyReplicas: 1", "replicas: 1", "unhealthy Deployment rook-ceph-rgw-s3: it has no ready pod"},
	{"deployments", "rook-ceph-exporter-n1", "app: rook-ceph-exporter", "app: rook-ceph-nvmeof",
		"unrecognized Deployment rook-ceph-exporter-n1"},
	{"deployments", osd1, "v1.20.6", "v1.19.2", "preparation Rook: it has written Deployments with the version v1.19.2"},

	{clusterResource, "lab", "cleanupPolicy: {}", "cleanupPolicy: {confirmation: yes-really-destroy-data}",
		"preparation CephCluster lab: its cleanup"},
	{clusterResource, "lab", "generation: 2", "generation: 2, deletionTimestamp: now", "unhealthy CephCluster lab: it is being deleted"},
	{clusterResource, "lab", "generation: 2", "generation: 3", "unhealthy CephCluster lab: Rook has not applied"},
	{clusterResource, "lab", "phase: Ready", "phase: Progressing", "unhealthy CephCluster lab: its phase is Progressing"},
	{clusterResource, "lab", "{cephx: {}}", "{cephx: {daemon: {keyRotationPolicy: KeyGeneration, keyGeneration: 2}}}",
		"unhealthy CephObjectStore s3: the rotation of these keys is not finished: daemon"},
	{"cephclients.ceph.rook.io", "app", "caps:", "security: {cephx: {keyRotationPolicy: KeyGeneration, keyGeneration: 2}}, caps:",
		"unhealthy CephClient app: the rotation"},
	{clusterResource, "lab", "network: {}", "network: {provider: multus}", "unsupported CephCluster lab: spec.network.provider"},
	{clusterResource, "lab", "network: {}", "network: {dualStack: true}", "unsupported CephCluster lab: spec.network.dualStack"},
	{clusterResource, "lab", "network: {}", "external: {enable: true}", "unsupported CephCluster lab: spec.external.enable"},
	{clusterResource, "lab", "cephx: {}}", "kms: {tokenSecretName: a}}", "unsupported CephCluster lab: spec.security.kms"},
	{clusterResource, "lab", "config: {}", "fullRatio: 0.99", "preparation CephCluster lab: spec.storage.fullRatio"},
	{pools, "fast", "spec: {", "spec: {crushRoot: cold, ", "unsupported CephBlockPool fast: spec.crushRoot"},
	{pools, "fast", "spec: {", "spec: {mirroring: {enabled: true}, ", "unsupported CephBlockPool fast: spec.mirroring"},
	{pools, "fast", "size: 3}", "size: 2}, parameters: {min_size: '2'}", "preparation CephBlockPool fast: spec.parameters.min_size"},
	{pools, "fast", "size: 3", "size: three", "unrecognized CephBlockPool fast: it has an unknown form"},
	{pools, "fast", "kind: CephBlockPool", "kind: CephNFS", "unsupported CephNFS fast"},
	{pools, "fast", "kind: CephBlockPool", "kind: CephBlockPoolRadosNamespace", "unsupported CephBlockPoolRadosNamespace fast"},
	{pools, "fast", "namespace: storage", "namespace: apps", "unsupported CephBlockPool fast: it is in the namespace apps"},
	{store, "s3", "spec: {", "spec: {zone: {name: east}, ", "unsupported CephObjectStore s3: spec.zone"},
	{store, "s3", "spec: {", "spec: {sharedPools: {dataPoolName: a}, ", "unsupported CephObjectStore s3: spec.sharedPools"},
	{store, "s3", "port: 80", "securePort: 443, sslCertificateRef: pem", "preparation Secret pem: it lacks the entries"},
	{pools, "fast", "replicated: {size: 3}", "erasureCoded: {dataChunks: 2, codingChunks: 1}, parameters: {min_size: '3'}",
		"preparation CephBlockPool fast: spec.parameters.min_size"},
	{clusterResource, "lab", "network: {}", "cephConfig: {global: {public_network: 10.0.0.0/8}}",
		"unsupported CephCluster lab: spec.cephConfig.global.public_network: a network can be chosen only with `network.provider: host`"},
	{"operators", "holdfast", "namespace: storage", "namespace: other", "preparation Holdfast's operator: it runs in the namespace other"},
}

// harmfulAdvice would make Rook delete, move or hide data.
var harmfulAdvice = regexp.MustCompile(`(?i)\bdelete\b|\bwipe\b|leave it out|from the input|add a copy`)

func wantObstacle(t *testing.T, r Report, want string) {
	t.Helper()
	found := false
	for _, o := range r.Obstacles {
		found = found || strings.HasPrefix(fmt.Sprintf("%s %s: %s", o.Kind, o.Subject, o.Problem), want)
		if o.Remedy == "" || harmfulAdvice.MatchString(o.Problem+o.Remedy) {
			t.Errorf("the remedy is missing or harmful: %+v", o)
		}
	}
	if !found || r.Objects != nil || r.Token != "" {
		t.Errorf("want the obstacle %q and no objects, got %+v", want, r.Obstacles)
	}
}

func TestEachObstacleIsNamedWithItsRemedy(t *testing.T) {
	for _, c := range changes {
		m := newModel(t)
		m.edit(c.resource, c.name, c.old, c.replacement)
		wantObstacle(t, m.check(), c.want)
	}
}

func TestAllObstaclesAreNamedAtOnce(t *testing.T) {
	m := newModel(t)
	m.secret = "fsid ceph-secret " + kubectl.BeingDeleted
	delete(m.objects, "operators")
	m.add(clusterResource, "other", strings.Replace(resource("CephCluster", "other", "", ""), "storage", "far", 1))
	m.add("cephclusters.holdfast.io", "ceph", "{kind: CephCluster, metadata: {name: ceph}}")
	m.add("objectbucketclaims.objectbucket.io", "a", "{kind: ObjectBucketClaim, metadata: {name: a, namespace: b, deletionTimestamp: now}, "+
		"spec: {additionalConfig: {maxSize: 1G, bucketPolicy: p}}}")
	m.edit("ceph", "osd metadata", "wal: '0'", "wal: '1'")
	m.edit("ceph", "quorum_status", "[a, b, d]", "[a, b]")
	r := m.check()
	for _, want := range []string{
		"unrecognized Secret rook-ceph-mon: it lacks the entry mon-secret", "unhealthy Secret rook-ceph-mon: it is being deleted",
		"preparation Holdfast's operator: it is not installed", "unsupported CephCluster other: Rook has a second cluster",
		"unsupported Holdfast's CephCluster ceph", "unhealthy ObjectBucketClaim a", "unsupported osd.1", "unhealthy mon.d",
		"unsupported ObjectBucketClaim a in b: Holdfast's claims have no additionalConfig.bucketPolicy",
	} {
		wantObstacle(t, r, want)
	}
}

func TestWhatCannotBeReadIsAnObstacle(t *testing.T) {
	for part := range strings.SplitSeq("get deployments,get services,get configmaps,get nodes,get storageclasses,get secret,--version,"+
		"osd metadata,rook-ceph-mon-", ",") {
		m := newModel(t)
		m.failing = []string{part}
		r := m.check()
		wantObstacle(t, r, "unknown ")
		if slices.ContainsFunc(r.Obstacles, func(o Obstacle) bool { return o.Kind != Unknown }) {
			t.Errorf("without %q, the check guesses: %+v", part, r.Obstacles)
		}
	}
}

func TestRawOSDsWithDBPartitionsAndTheHostNetworkAreAccepted(t *testing.T) {
	m := newModel(t)
	m.failing = []string{"exec deployment/" + monA} // another monitor responds
	m.edit("ceph", "osd metadata", "db: '0'", "db: '1', bluefs_db_partition_path: /dev/nvme0n1p2")
	m.edit(clusterResource, "lab", "network: {}", "network: {provider: host}")
	for _, id := range []string{"a", "b", "d"} {
		m.edit("deployments", "rook-ceph-mon-"+id, "volumes:", "hostNetwork: true, volumes:")
	}
	clear(m.objects["services"])
	if r := m.check(); len(r.Obstacles) > 0 {
		t.Errorf("%+v", r.Obstacles)
	}
}

func newModelWithLVM(t *testing.T) *model {
	m := newModel(t)
	m.edit("deployments", osd1, "value: raw", "value: lvm")
	m.edit("ceph", "osd metadata", "/dev/sdb", "/dev/dm-3")
	return m
}

func TestOSDsOnLVMAreAcceptedWithTheirLimits(t *testing.T) {
	m := newModelWithLVM(t)
	m.edit("ceph", "osd metadata", "db: '0'", "db: '1', bluefs_db_partition_path: /dev/dm-4")
	m.edit(clusterResource, "lab", "config: {}", "config: {osdsPerDevice: '2', metadataDevice: nvme0n1}")
	r := m.check()
	said := strings.Join(r.Differences, "\n")
	if len(r.Obstacles) > 0 || !strings.Contains(said, "n1.example.org need another") || !strings.Contains(said, "only one OSD") {
		t.Errorf("%+v\n%s", r.Obstacles, said)
	}
}

func TestAnEncryptedOSDNeedsItsKeyAndNoDB(t *testing.T) {
	m := newModelWithLVM(t)
	m.edit("deployments", osd1, "'false'", "'true'")
	wantObstacle(t, m.check(), "unsupported osd.1: the monitors do not have its encryption key")
	m.responses["config-key ls"] = "[dm-crypt/osd/u1/luks]"
	m.edit("deployments", osd1, "'true'", "'false'") // as some versions of Rook label it
	r := m.check()
	if text, _ := json.Marshal(r.Plan); len(r.Obstacles) > 0 || strings.Count(string(text), `"encrypted_uuid":"u1"`) != 1 {
		t.Errorf("%+v\n%s", r.Obstacles, text)
	}
	m.edit("ceph", "osd metadata", "db: '0'", "db: '1', bluefs_db_partition_path: /dev/dm-4")
	wantObstacle(t, m.check(), "unsupported osd.1: it has an encrypted DB device")
}

func TestTheNamespaceIsFoundOnlyIfItIsTheOnlyOne(t *testing.T) {
	m := newModel(t)
	survey := func(given string) error {
		_, err := Survey(t.Context(), kubectl.Client{Namespace: given, Runner: m})
		return err
	}
	if err, other := survey(""), survey("other"); err != nil || !errors.Is(other, fault.Invalid) {
		t.Errorf("without a namespace: %v; with a wrong one: %v", err, other)
	}
	m.add(clusterResource, "other", strings.Replace(resource("CephCluster", "other", "", ""), "storage", "far", 1))
	if err := survey(""); !errors.Is(err, fault.Invalid) {
		t.Errorf("with two clusters: %v", err)
	}
	delete(m.objects, clusterResource)
	if err := survey(""); !errors.Is(err, fault.NotFound) {
		t.Errorf("without Rook: %v", err)
	}
}

func TestThePlanHasTheAddressesAndLocationsThatMustStay(t *testing.T) {
	m := newModel(t)
	before := m.check().Token
	m.add("services", "s3", "{metadata: {name: external}, spec: {selector: {app: rook-ceph-rgw}, ports: [{targetPort: 8080}]}}")
	r := m.check()
	text, err := json.Marshal(r.Plan)
	for _, part := range []string{
		`{"kind":"mon","id":"d","deployment":"rook-ceph-mon-d","node":"n3.example.org","address":"10.0.0.3","dir":"/var/lib/rook/mon-d"}`,
		`"n2.example.org":"n2"`, `"last_monitor":"e"`, `"service_account":"system"`, `"labels":{"app":"rook-ceph-rgw"}`, `"filesystem":"files"`,
		`"pools":[".mgr","fast","files-metadata","files-data0","s3.rgw.buckets.index"]`,
	} {
		if err != nil || !strings.Contains(string(text), part) {
			t.Errorf("the plan lacks %s: %s, %v", part, text, err)
		}
	}
	if again := m.check().Token; r.Token == before || r.Token != again {
		t.Errorf("the token was %q before a change, and %q and %q after it", before, r.Token, again)
	}
}

func TestAClaimOfABucketThatOthersShareIsAnObstacle(t *testing.T) {
	m := newModel(t)
	m.add("storageclasses", "s3", "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: s3}, "+
		"provisioner: storage.ceph.rook.io/bucket, parameters: {objectStoreName: s3, objectStoreNamespace: storage}}")
	m.add(ObjectBuckets, "a", "{spec: {additionalState: {cephUser: u, objectStoreNamespace: storage}, claimRef: {name: a, namespace: b}, "+
		"endpoint: {bucketName: photos}, storageClassName: s3}}")
	if r := m.check(); len(r.Obstacles) > 0 {
		t.Fatalf("%+v", r.Obstacles)
	}
	m.edit("storageclasses", "s3", "parameters: {", "parameters: {bucketName: photos, ")
	wantObstacle(t, m.check(), "unsupported ObjectBucketClaim a in b: its StorageClass s3")
}

func TestAnOperatorThatCannotTakeOverIsAnObstacle(t *testing.T) {
	m := newModel(t)
	m.failing = []string{"holdfastd takeover"}
	wantObstacle(t, m.check(), "preparation Holdfast's operator: its image has no command")
}

func TestAFlagThatStopsRecoveryIsAnObstacle(t *testing.T) {
	m := newModel(t)
	m.edit("ceph", "osd dump", "sortbitwise", "noout, norecover")
	wantObstacle(t, m.check(), "preparation Ceph: the flag norecover")
}

func TestTheOptionsOfRooksGatewayAreKeptOrNamed(t *testing.T) {
	m := newModel(t)
	m.edit(clusterResource, "lab", "network: {}", "network: {}, cephConfig: {client.rgw.s3.a: {rgw_max_put_size: '9'}}")
	m.responses["config dump"] = "[{section: client.rgw.s3.a, name: rgw_zone}, {section: client.rgw.s3.a, name: rgw_dns_name, value: hidden}]"
	r := m.check()
	objects, said := fmt.Sprint(r.Objects), strings.Join(r.Differences, "\n")
	if !strings.Contains(objects, "client.rgw.s3:map[rgw_max_put_size:9]") || !strings.Contains(said, "for client.rgw.s3: rgw_dns_name\n") ||
		strings.Contains(said, "hidden") {
		t.Errorf("%s\n%s", objects, said)
	}
}
