package operator

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/transcript"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

// TestWhatObjectsDescribeIsMadeInRealCeph uses real components, except for Kubernetes.
func TestWhatObjectsDescribeIsMadeInRealCeph(t *testing.T) {
	tier.System(t)
	ceph := realceph.Own(t, scratch.Dir(t, "operator"), "--osds", "3", "--osd-size", "6GiB")
	ceph.Commands(t, "osd set-full-ratio 0.95", "osd set-backfillfull-ratio 0.9", "osd set-nearfull-ratio 0.85") // as on Kubernetes
	c := bed(t)
	c.resources.Runner = command.System{}
	id, err := identity.Ensure(t.Context(), c.Client, name, c.Ceph, "")
	if err != nil {
		t.Fatal(err)
	}
	var commands transcript.Recorder
	s := &resources.Connection{
		Cluster: commands.Cluster(rawadmin.Of(t, ceph).Cluster), Builder: pods.Cluster{Namespace: name.Namespace, Name: name.Name},
		Observed: operatortest.WithOSDs(operatortest.Observed("a"), "", "", ""), ID: id, Monitors: ceph.Entry.Monitors,
		PlacementStatus: func(context.Context) (string, error) { return "", nil },
	}
	s.Plans = operatortest.InlinePlans{Cluster: s}
	cluster := &v1alpha1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name}}
	users, err := id.CSI()
	if err != nil {
		t.Fatal(err)
	}
	for _, object := range manifests.Secrets(id.FSID, users) {
		if err := c.applySecret(t.Context(), cluster, id.FSID, object); err != nil {
			t.Fatal(err)
		}
	}
	b := &realBed{clusterReconciler: c, site: s, ceph: ceph}
	run := func(name string, test func(*testing.T)) {
		t.Run(name, func(t *testing.T) {
			test(t)
			golden := filepath.Join("testdata", "commands", strings.ReplaceAll(name, " ", "-")+".golden")
			transcript.Compare(t, golden, stableCommands(commands.Take()))
		})
	}
	// This must run before other file systems exist, because only one metadata server runs.
	run("a file system that monitors have forgotten", b.testFilesystemAgain)
	// This must run before a file system without metadata servers exists, which could take over the servers.
	run("metadata servers get a new image", b.testMDSUpgrade)
	run("block pools", b.testBlockPools)
	t.Run("flags, ratios and refused options", b.testSettings)
	commands.Take()
	run("file systems", b.testFilesystems)
	run("groups of volumes", b.testVolumeGroups)
	run("users", b.testUsers)
	run("object stores", b.testObjectStores)
	run("a second host", b.testSecondHost)
	run("drains", b.testDrains)
	t.Run("too many PGs", b.testMergeOfPGs)
}

var (
	// variableCommand matches commands that vary between runs: the steps of a pool's plan, which is recomputed if it takes long; an option
	// that Ceph 16 does not store; the caps of the CSI users, which this cluster's supervisor may update first; and the name of a follower.
	variableCommand = regexp.MustCompile(`var=(size|min_size|pgp?_num|crush_rule)\b|key=holdfast_copies|^osd setcrushmap|clone_no_wait|` +
		`^auth caps:.*entity=client.hf-csi|^mds fail`)
	// plannedPGs depend on the statistics that the OSDs have reported so far.
	plannedPGs = regexp.MustCompile(`(pgp?_num)=\d+`)
)

// stableCommands removes from a transcript everything that depends on timing or on Ceph's release. That includes the order, because a
// reconciler that polls sends a command as soon as the cluster is ready for it.
func stableCommands(lines []string) []string {
	lines = slices.DeleteFunc(lines, variableCommand.MatchString)
	for i := range lines {
		lines[i] = plannedPGs.ReplaceAllString(lines[i], "$1=*")
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

type realBed struct {
	*clusterReconciler

	site *resources.Connection
	ceph realceph.Cluster
}

func metaOf(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "holdfast-system", Name: name, UID: "u-1", Generation: 1}
}

// pool reconciles a pool and returns a summary of its state.
func (b *realBed) pool(t *testing.T, name string, spec v1alpha1.PoolSpec) (string, error) {
	t.Helper()
	p := &v1alpha1.CephBlockPool{ObjectMeta: metaOf(name), Spec: spec} // no status, as if the resource had just been changed
	err := b.resources.EnsureBlockPool(t.Context(), b.site, p)
	// retry, as the operator does
	for start := time.Now(); errors.Is(err, resources.ErrChangeInProgress) && time.Since(start) < 4*time.Minute; {
		err = b.resources.EnsureBlockPool(t.Context(), b.site, p)
	}
	if p.Status.Pool == nil {
		return "", err
	}
	now := p.Status.Pool
	return fmt.Sprintf("%s %d/%d over %s", now.Type, now.Size, now.MinSize, now.FailureDomain), err
}

func (b *realBed) testSettings(t *testing.T) {
	spec := v1alpha1.PoolSpec{Replicated: &v1alpha1.ReplicatedSpec{Size: 3}, FailureDomain: "osd"}
	spec.Parameters = map[string]v1alpha1.Parameter{"nodelete": "true", "nosizechange": "true"}
	if _, err := b.pool(t, "vms", spec); err != nil || !strings.Contains(b.ceph.Tool(t, "ceph", "osd", "dump"), "nodelete,nosizechange") {
		t.Errorf("the flags are not set: %v", err)
	}
	if err := commands.PoolSet(t.Context(), b.site, "vms", "size", "2"); !errors.Is(err, fault.Denied) ||
		!strings.Contains(err.Error(), "nosizechange") {
		t.Errorf("reconcilePool would not recognise Ceph's refusal: %v", err)
	}
	spec.Parameters = map[string]v1alpha1.Parameter{"nodelete": "false", "nosizechange": "false"}
	if _, err := b.pool(t, "vms", spec); err != nil || strings.Contains(b.ceph.Tool(t, "ceph", "osd", "dump"), "nosizechange") {
		t.Errorf("the flags are not cleared: %v", err)
	}
	b.testRatios(t)
	refused, err := setOptions(t.Context(), b.site, options{"global": {"fsid": "0", "no_such_option": "1"}, "osd": {"osd_max_scrubs": "2"}})
	if got := b.ceph.Tool(t, "ceph", "config", "get", "osd", "osd_max_scrubs"); err != nil || len(refused) != 2 || got[0] != '2' {
		t.Errorf("the valid option is %s; refused %q, %v", got, refused, err)
	}
	if refused, err := setOptions(t.Context(), b.site, nil); err != nil || refused != nil {
		t.Errorf("remove the options: %q, %v", refused, err)
	}
}

// testRatios gives a new cluster with one OSD of 4 GiB its reserve, until the spec sets a ratio.
func (b *realBed) testRatios(t *testing.T) {
	small := admin.Snapshot{Pools: []ceph.PoolInfo{{Size: 1}}, Usage: map[int]survey.Usage{0: {KB: 4 << 20}}}
	small.OSDMap.OSDs = []commands.OSD{{In: 1}}
	for _, step := range []struct {
		spec  v1alpha1.RookStorageFields
		isNew bool
		want  string
	}{
		{v1alpha1.RookStorageFields{}, true, "full_ratio 0.75\nbackfillfull_ratio 0.7\nnearfull_ratio 0.65\n"},
		{v1alpha1.RookStorageFields{FullRatio: "0.875"}, false, "full_ratio 0.875\nbackfillfull_ratio 0.875\nnearfull_ratio 0.85\n"},
		{v1alpha1.RookStorageFields{}, false, "full_ratio 0.95\n"},
	} {
		noError(t, setRatios(t.Context(), b.site, step.spec, step.isNew))
		_, err := admin.FollowReserve(t.Context(), b.site, small)
		if dump := b.ceph.Tool(t, "ceph", "osd", "dump"); err != nil || !strings.Contains(dump, "\n"+step.want) {
			t.Errorf("with %+v: %v\n%s", step.spec, err, dump)
		}
	}
}

func (b *realBed) testBlockPools(t *testing.T) {
	b.testSafeguards(t)
	unsafe := false
	for _, c := range []struct {
		name string
		spec v1alpha1.PoolSpec
		want string
	}{
		{"vms", v1alpha1.PoolSpec{Replicated: &v1alpha1.ReplicatedSpec{Size: 3}, FailureDomain: "osd"}, "replicated 3/2 over osd"},
		{"vms", v1alpha1.PoolSpec{}, "replicated 3/2 over osd"},
		{"vms", v1alpha1.PoolSpec{}, "replicated 3/2 over osd"},
		{"one", v1alpha1.PoolSpec{Replicated: &v1alpha1.ReplicatedSpec{Size: 1, RequireSafeReplicaSize: &unsafe}}, "replicated 1/1 over host"},
		{"one", v1alpha1.PoolSpec{}, "replicated 3/2 over osd"},
		{"bulk", v1alpha1.PoolSpec{ErasureCoded: &v1alpha1.ErasureCodedSpec{DataChunks: 2, CodingChunks: 1}}, "erasure 3/2 over osd"},
	} {
		if got, err := b.pool(t, c.name, c.spec); err != nil || got != c.want {
			t.Errorf("%s %+v: %q, %v, want %q", c.name, c.spec, got, err, c.want)
		}
	}
	if _, err := b.pool(t, "wide", v1alpha1.PoolSpec{Replicated: &v1alpha1.ReplicatedSpec{Size: 5}}); !errors.Is(err, fault.Precondition) ||
		!strings.Contains(err.Error(), "5 copies need 5 OSDs") {
		t.Errorf("five copies on three OSDs: %v", err)
	}
	if _, err := b.pool(t, "vms", v1alpha1.PoolSpec{ErasureCoded: &v1alpha1.ErasureCodedSpec{DataChunks: 2, CodingChunks: 1}}); err == nil ||
		!strings.Contains(err.Error(), "create another pool and move the data") {
		t.Errorf("copies that become shards: %v", err)
	}
	if _, err := b.pool(t, config.PoolData, v1alpha1.PoolSpec{}); err == nil || !strings.Contains(err.Error(), "is used for cephfs") {
		t.Errorf("a pool of a file system: %v", err)
	}
	limited := v1alpha1.PoolSpec{
		Quotas: &v1alpha1.QuotaSpec{MaxSize: "1Gi", MaxObjects: 500}, Parameters: map[string]v1alpha1.Parameter{
			"compression_mode": "aggressive", "compression_required_ratio": "0.9",
		},
	}
	for spec, want := range map[*v1alpha1.PoolSpec][]string{
		&limited: {`"quota_max_bytes":1073741824`, `"quota_max_objects":500`, `"compression_mode":"aggressive"`},
	} {
		if _, err := b.pool(t, "vms", *spec); err != nil {
			t.Error(err)
		}
		text := strings.ReplaceAll(b.ceph.Tool(t, "ceph", "osd", "dump", "--format=json"), " ", "")
		for _, part := range want {
			if !strings.Contains(text, part) {
				t.Errorf("no %s", part)
			}
		}
	}
	epoch := b.epoch(t)
	if _, err := b.pool(t, "vms", limited); err != nil || b.epoch(t) != epoch {
		t.Errorf("a pool that is as wanted was changed, or %v", err)
	}
	if _, err := b.pool(t, "vms", v1alpha1.PoolSpec{}); err != nil {
		t.Error(err)
	}
	if text := b.ceph.Tool(t, "ceph", "osd", "dump", "--format=json"); strings.Contains(text, "compression_") ||
		strings.Contains(text, "1073741824") {
		t.Error("limits stay when nobody wants them")
	}
	b.ceph.Commands(t, "osd pool create byhand 8 8 replicated")
	if _, err := b.pool(t, "byhand", v1alpha1.PoolSpec{}); err != nil {
		t.Error(err)
	}
	for _, pool := range []string{"vms", "one", "bulk", "byhand"} {
		if caps := b.ceph.Tool(t, "ceph", "auth", "get", config.Provisioner); !strings.Contains(caps, "profile rbd pool="+pool) {
			t.Errorf("volumes cannot be made in %s: %s", pool, caps)
		}
	}
}

// testSafeguards requests changes that would weaken a pool or are impossible on one host.
func (b *realBed) testSafeguards(t *testing.T) {
	three, two := &v1alpha1.ReplicatedSpec{Size: 3}, &v1alpha1.ReplicatedSpec{Size: 2}
	var waits *resources.PendingChange
	got, err := b.pool(t, "zoned", v1alpha1.PoolSpec{FailureDomain: "zone", Replicated: three})
	if got != "" || errors.As(err, &waits) || !strings.Contains(fmt.Sprint(err), "3 copies need 3 zones") {
		t.Errorf("a new pool over zones: %q, %v", got, err)
	}
	if got, err := b.pool(t, "vms", v1alpha1.PoolSpec{}); err != nil || got != "replicated 3/2 over osd" {
		t.Fatalf("a new pool that names nothing: %q, %v", got, err)
	}
	got, err = b.pool(t, "vms", v1alpha1.PoolSpec{FailureDomain: "host", Replicated: three})
	if got != "replicated 3/2 over osd" || !errors.As(err, &waits) || !strings.Contains(err.Error(), "one host can contain several copies") {
		t.Errorf("a pool over OSDs that should be over hosts: %q, %v", got, err)
	}
	seen, err := observe.Take(t.Context(), b.site, &admin.Observer{})
	if err != nil || seen.Usable < 5*storage.GiB || seen.Usable > 6*storage.GiB {
		t.Errorf("three copies on three OSDs of 6 GiB hold %q: %v", seen.Usable, err)
	}
	got, err = b.pool(t, "vms", v1alpha1.PoolSpec{Replicated: two})
	if got != "replicated 3/2 over osd" || !errors.As(err, &waits) || waits.Change.Token == "" {
		t.Fatalf("min_size 1 without approval: %q, %v", got, err)
	}
	p := &v1alpha1.CephBlockPool{ObjectMeta: metaOf("vms"), Spec: v1alpha1.PoolSpec{Replicated: two}}
	p.Annotations = map[string]string{v1alpha1.Approve: waits.Change.Token}
	if err := b.resources.EnsureBlockPool(t.Context(), b.site, p); err != nil || p.Status.Pool.Size != 2 || p.Status.Pool.MinSize != 1 {
		t.Errorf("min_size 1 with approval: %+v, %v", p.Status.Pool, err)
	}
}

// testSecondHost creates a pool with three copies on two hosts. No host may hold all copies.
func (b *realBed) testSecondHost(t *testing.T) {
	b.ceph.Commands(t, "osd crush add-bucket other host", "osd crush move other root=default", "osd crush move osd.2 host=other")
	if got, err := b.pool(t, "apart", v1alpha1.PoolSpec{}); err != nil || got != "replicated 3/2 over osd" {
		t.Errorf("%q, %v", got, err)
	}
	if rule := b.ceph.Tool(t, "ceph", "osd", "pool", "get", "apart", "crush_rule"); !strings.Contains(rule, "over_two_hosts") {
		t.Error(rule)
	}
	hosts := v1alpha1.PoolSpec{FailureDomain: "host"}
	if got, err := b.pool(t, "hosts", hosts); err != nil || got != "replicated 2/1 over host" {
		t.Errorf("a pool that names hosts: %q, %v", got, err)
	}
	var waits *resources.PendingChange
	hosts.Replicated = &v1alpha1.ReplicatedSpec{Size: 3}
	got, err := b.pool(t, "hosts", hosts)
	if got != "replicated 2/1 over host" || !errors.As(err, &waits) || !strings.Contains(err.Error(), "3 copies need 3 hosts") {
		t.Errorf("more copies than hosts: %q, %v", got, err)
	}
	if caps := b.ceph.Tool(t, "ceph", "auth", "get", config.Node); !strings.Contains(caps, "profile rbd pool=apart") {
		t.Errorf("nodes cannot open volumes in a pool with another rule: %s", caps)
	}
}

func (b *realBed) epoch(t *testing.T) string {
	t.Helper()
	first, _, _ := strings.Cut(b.ceph.Tool(t, "ceph", "osd", "dump"), "\n")
	return first
}

// testFilesystems creates a file system without running its metadata servers.
func (b *realBed) testFilesystems(t *testing.T) {
	b.ceph.Commands(t, "fs flag set enable_multiple true --yes-i-really-mean-it")
	fs := &v1alpha1.CephFilesystem{ObjectMeta: metaOf("two")}
	fs.Spec.MetadataServer.ActiveCount = 1
	fs.Spec.DataPools = []v1alpha1.DataPoolSpec{{Name: "replicated"}}
	if err := b.resources.EnsureFilesystem(t.Context(), b.site, fs); !errors.Is(err, fault.Precondition) {
		t.Errorf("without metadata servers: %v", err)
	}
	fs.Spec.DataPools = append(fs.Spec.DataPools, v1alpha1.DataPoolSpec{
		PoolSpec: v1alpha1.PoolSpec{ErasureCoded: &v1alpha1.ErasureCodedSpec{DataChunks: 2, CodingChunks: 1}},
	})
	if err := resources.EnsureFilesystemPools(t.Context(), b.site, fs); err != nil {
		t.Error(err)
	}
	var names []string
	for _, p := range fs.Status.Pools {
		names = append(names, p.Name+" "+p.Type)
	}
	if want := []string{"two-metadata replicated", "two-replicated replicated", "two-data1 erasure"}; !slices.Equal(names, want) {
		t.Errorf("%q, want %q", names, want)
	}
	if text := b.ceph.Tool(t, "ceph", "fs", "ls"); !strings.Contains(text,
		"name: two, metadata pool: two-metadata, data pools: [two-replicated two-data1 ]") {
		t.Error(text)
	}
	fs.Spec.DataPools = fs.Spec.DataPools[1:]
	if err := resources.EnsureFilesystemPools(t.Context(), b.site, fs); err == nil ||
		!strings.Contains(err.Error(), "the first data pool is two-replicated") {
		t.Errorf("without its first pool: %v", err)
	}
	// The CSI controller's search for orphans sends these commands at a random time. The transcript must not contain them.
	direct := rawadmin.Of(t, b.ceph)
	if _, err := direct.Subvolumes("two", "csi").List(t.Context()); !errors.Is(err, fault.Unavailable) {
		t.Errorf("a file system without metadata servers: %v", err)
	}
	if _, err := direct.Subvolumes(config.Filesystem, "csi").List(t.Context()); err != nil {
		t.Errorf("a file system without metadata servers blocks the other one: %v", err)
	}
}

// testFilesystemAgain leaves the monitors with only the pools of a file system, as after a monitor rebuild.
func (b *realBed) testFilesystemAgain(t *testing.T) {
	b.ceph.Tool(t, "ceph", "fs", "subvolumegroup", "create", config.Filesystem, "kept")
	b.ceph.Commands(t, "fs fail "+config.Filesystem, "fs rm "+config.Filesystem+" --yes-i-really-mean-it")
	spec := admin.Filesystem{Name: config.Filesystem, MetadataPool: config.PoolMeta, DataPools: []string{config.PoolData}}
	b.ceph.Commands(t, "osd pool rename "+config.PoolData+" former", "osd pool create "+config.PoolData+" 1")
	for _, pools := range [][]string{{config.PoolData}, {"former", config.PoolData}} {
		changed := spec
		changed.DataPools = pools
		if err := admin.EnsureFilesystem(t.Context(), b.site, changed); !errors.Is(err, admin.ErrNewDataPool) {
			t.Fatalf("with the data pools %q: %v", pools, err)
		}
	}
	b.ceph.Commands(t, "osd pool rename "+config.PoolData+" unused", "osd pool rename former "+config.PoolData)
	for range 2 {
		if err := admin.EnsureFilesystem(t.Context(), b.site, spec); err != nil {
			t.Fatal(err)
		}
	}
	now, err := admin.FindFilesystem(t.Context(), b.site, config.Filesystem)
	if err != nil || now == nil || now.ID != 1 {
		t.Errorf("it is %+v, %v", now, err)
	}
	if text := b.ceph.Tool(t, "ceph", "fs", "subvolumegroup", "ls", config.Filesystem); !strings.Contains(text, "kept") {
		t.Errorf("its files are %s", text)
	}
}

func (b *realBed) testVolumeGroups(t *testing.T) {
	g := &v1alpha1.CephFilesystemSubVolumeGroup{ObjectMeta: metaOf("team")}
	g.Spec = v1alpha1.SubVolumeGroupSpec{FilesystemName: config.Filesystem, Quota: "1Gi"}
	for _, quota := range []string{"1Gi", "2Gi", ""} {
		g.Spec.Quota = quota
		if err := b.resources.EnsureVolumeGroup(t.Context(), b.site, g); err != nil {
			t.Fatal(err)
		}
		want := map[string]string{"1Gi": "1073741824", "2Gi": "2147483648", "": `"infinite"`}[quota]
		if text := b.ceph.Tool(t, "ceph", "fs", "subvolumegroup", "info", config.Filesystem, "team"); !strings.Contains(text,
			`"bytes_quota": `+want) {
			t.Errorf("quota %q: %s", quota, text)
		}
	}
	var config corev1.ConfigMap
	if err := b.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: manifests.ConfigMap}, &config); err != nil {
		t.Fatal(err)
	}
	if text := config.Data[manifests.MapFile]; !strings.Contains(text, g.Status.ClusterID) ||
		!strings.Contains(text, `"subvolumeGroup": "team"`) {
		t.Errorf("%s: %s", g.Status.ClusterID, text)
	}
	var secret corev1.Secret
	if err := b.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: "holdfast-csi-credentials"}, &secret); err != nil {
		t.Fatal(err)
	}
	if len(secret.Data[g.Status.ClusterID+".userKey"]) == 0 || len(secret.Data[b.site.ID.FSID+".userKey"]) == 0 {
		t.Error("the services have no key for the group, or none for the cluster any more")
	}
	g.Spec.DataPoolName = "none"
	if err := b.resources.EnsureVolumeGroup(t.Context(), b.site, g); err == nil ||
		!strings.Contains(err.Error(), "spec.dataPoolName: the file system") {
		t.Errorf("a pool that is not there: %v", err)
	}
}

func (b *realBed) testUsers(t *testing.T) {
	user := &v1alpha1.CephClient{
		ObjectMeta: metaOf("app"), Spec: v1alpha1.CephClientSpec{Caps: map[string]string{"mon": "allow r", "osd": "allow rw pool=vms"}},
	}
	for range 2 {
		if err := b.resources.EnsureCephClient(t.Context(), b.site, user); err != nil {
			t.Fatal(err)
		}
	}
	var secret corev1.Secret
	if err := b.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: "ceph-client-app"}, &secret); err != nil {
		t.Fatal(err)
	}
	key := strings.TrimSpace(b.ceph.Tool(t, "ceph", "auth", "get-key", "client.app"))
	if string(secret.Data["userID"]) != "app" || string(secret.Data["userKey"]) != key ||
		!strings.Contains(string(secret.Data["keyring"]), key) {
		t.Error("the Secret has another key")
	}
	user.Spec.SecretName = pods.IdentityName(name.Name)
	if err := b.resources.EnsureCephClient(t.Context(), b.site, user); err == nil ||
		!strings.Contains(err.Error(), "spec.secretName: the Secret") {
		t.Errorf("somebody else's Secret: %v", err)
	}
}
