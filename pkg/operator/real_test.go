package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/kubejoin"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
	"github.com/holdfast-storage/holdfast/tests/realceph"
	"github.com/holdfast-storage/holdfast/tests/realceph/admin"
)

// TestWhatObjectsDescribeIsMadeInRealCeph has everything but Kubernetes.
func TestWhatObjectsDescribeIsMadeInRealCeph(t *testing.T) {
	ceph := realceph.Own(t, realceph.Place(t, "operator"), "--osds", "3", "--osd-size", "6GiB")
	c := bed(t)
	c.Runner = command.System{}
	id, err := identify(t.Context(), c.Client, name, c.Ceph, "")
	if err != nil {
		t.Fatal(err)
	}
	s := &site{
		Cluster: admin.Of(t, ceph).Cluster, objects: pods.Cluster{Namespace: name.Namespace, Name: name.Name}, seen: sight{OSDs: 3}, id: id, monitors: ceph.Entry.Monitors,
		placing: func(context.Context) (string, error) { return "", nil },
	}
	cluster := &v1alpha1.CephCluster{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name}}
	users, err := id.csi()
	if err != nil {
		t.Fatal(err)
	}
	for _, object := range kubejoin.Secrets(id.fsid, users) {
		if err := c.applySecret(t.Context(), cluster, id.fsid, object); err != nil {
			t.Fatal(err)
		}
	}
	b := &realBed{clusters: c, site: s, ceph: ceph}
	t.Run("a file system that monitors have forgotten", b.testFilesystemAgain) // before there are others: one metadata server runs
	t.Run("block pools", b.testBlockPools)
	t.Run("file systems", b.testFilesystems)
	t.Run("groups of volumes", b.testVolumeGroups)
	t.Run("users", b.testUsers)
	t.Run("object stores", b.testObjectStores)
	t.Run("a second host", b.testSecondHost)
	t.Run("drains", b.testDrains)
}

type realBed struct {
	*clusters

	site *site
	ceph realceph.Cluster
}

func metaOf(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: "holdfast-system", Name: name, UID: "u-1", Generation: 1}
}

// pool has a pool made, and returns how it is.
func (b *realBed) pool(t *testing.T, name string, spec v1alpha1.PoolSpec) (string, error) {
	t.Helper()
	p := &v1alpha1.CephBlockPool{ObjectMeta: metaOf(name), Spec: spec} // without a status: as if it had just been changed
	err := b.makeBlockPool(t.Context(), b.site, p)
	if p.Status.Pool == nil {
		return "", err
	}
	now := p.Status.Pool
	return fmt.Sprintf("%s %d/%d over %s", now.Type, now.Size, now.MinSize, now.FailureDomain), err
}

func (b *realBed) testBlockPools(t *testing.T) {
	unsafe := false
	for _, c := range []struct {
		name string
		spec v1alpha1.PoolSpec
		want string
	}{
		{"vms", v1alpha1.PoolSpec{}, "replicated 3/2 over osd"},
		{"vms", v1alpha1.PoolSpec{}, "replicated 3/2 over osd"},
		{"vms", v1alpha1.PoolSpec{Replicated: &v1alpha1.ReplicatedSpec{Size: 2}}, "replicated 2/1 over osd"},
		{"vms", v1alpha1.PoolSpec{Replicated: &v1alpha1.ReplicatedSpec{Size: 3}, FailureDomain: "osd"}, "replicated 3/2 over osd"},
		{"one", v1alpha1.PoolSpec{Replicated: &v1alpha1.ReplicatedSpec{Size: 1, RequireSafeReplicaSize: &unsafe}}, "replicated 1/1 over host"},
		{"one", v1alpha1.PoolSpec{}, "replicated 3/2 over osd"},
		{"bulk", v1alpha1.PoolSpec{ErasureCoded: &v1alpha1.ErasureCodedSpec{DataChunks: 2, CodingChunks: 1}}, "erasure 3/2 over osd"},
	} {
		if got, err := b.pool(t, c.name, c.spec); err != nil || got != c.want {
			t.Errorf("%s %+v: %q, %v, want %q", c.name, c.spec, got, err, c.want)
		}
	}
	if _, err := b.pool(t, "wide", v1alpha1.PoolSpec{Replicated: &v1alpha1.ReplicatedSpec{Size: 5}}); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "5 copies need 5 OSDs") {
		t.Errorf("five copies on three OSDs: %v", err)
	}
	if _, err := b.pool(t, "vms", v1alpha1.PoolSpec{ErasureCoded: &v1alpha1.ErasureCodedSpec{DataChunks: 2, CodingChunks: 1}}); err == nil || !strings.Contains(err.Error(), "make another pool and move the data") {
		t.Errorf("copies that become shards: %v", err)
	}
	if _, err := b.pool(t, daemon.PoolData, v1alpha1.PoolSpec{}); err == nil || !strings.Contains(err.Error(), "is for cephfs") {
		t.Errorf("a pool of a file system: %v", err)
	}
	limited := v1alpha1.PoolSpec{
		Quotas: &v1alpha1.QuotaSpec{MaxSize: "1Gi", MaxObjects: 500}, Parameters: map[string]v1alpha1.Parameter{"compression_mode": "aggressive", "compression_required_ratio": "0.9"},
	}
	for spec, want := range map[*v1alpha1.PoolSpec][]string{&limited: {`"quota_max_bytes":1073741824`, `"quota_max_objects":500`, `"compression_mode":"aggressive"`}} {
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
	if text := b.ceph.Tool(t, "ceph", "osd", "dump", "--format=json"); strings.Contains(text, "compression_") || strings.Contains(text, "1073741824") {
		t.Error("limits stay when nobody wants them")
	}
	b.ceph.Commands(t, "osd pool create byhand 8 8 replicated")
	if _, err := b.pool(t, "byhand", v1alpha1.PoolSpec{}); err != nil {
		t.Error(err)
	}
	for _, pool := range []string{"vms", "one", "bulk", "byhand"} {
		if caps := b.ceph.Tool(t, "ceph", "auth", "get", daemon.Provisioner); !strings.Contains(caps, "profile rbd pool="+pool) {
			t.Errorf("volumes cannot be made in %s: %s", pool, caps)
		}
	}
}

// testSecondHost makes a pool of three copies where there are two hosts: none has all of them.
func (b *realBed) testSecondHost(t *testing.T) {
	b.ceph.Commands(t, "osd crush add-bucket other host", "osd crush move other root=default", "osd crush move osd.2 host=other")
	if got, err := b.pool(t, "apart", v1alpha1.PoolSpec{}); err != nil || got != "replicated 3/2 over osd" {
		t.Errorf("%q, %v", got, err)
	}
	if rule := b.ceph.Tool(t, "ceph", "osd", "pool", "get", "apart", "crush_rule"); !strings.Contains(rule, "over_two_hosts") {
		t.Error(rule)
	}
	if caps := b.ceph.Tool(t, "ceph", "auth", "get", daemon.Node); !strings.Contains(caps, "profile rbd pool=apart") {
		t.Errorf("nodes cannot open volumes in a pool with another rule: %s", caps)
	}
}

func (b *realBed) epoch(t *testing.T) string {
	t.Helper()
	first, _, _ := strings.Cut(b.ceph.Tool(t, "ceph", "osd", "dump"), "\n")
	return first
}

// testFilesystems makes a file system, whose metadata servers nobody runs here.
func (b *realBed) testFilesystems(t *testing.T) {
	b.ceph.Commands(t, "fs flag set enable_multiple true --yes-i-really-mean-it")
	fs := &v1alpha1.CephFilesystem{ObjectMeta: metaOf("two")}
	fs.Spec.MetadataServer.ActiveCount = 1
	fs.Spec.DataPools = []v1alpha1.DataPoolSpec{{Name: "replicated"}}
	if err := b.makeFilesystem(t.Context(), b.site, fs); !errors.Is(err, fault.Precondition) {
		t.Errorf("without metadata servers: %v", err)
	}
	fs.Spec.DataPools = append(fs.Spec.DataPools, v1alpha1.DataPoolSpec{PoolSpec: v1alpha1.PoolSpec{ErasureCoded: &v1alpha1.ErasureCodedSpec{DataChunks: 2, CodingChunks: 1}}})
	if err := settleFilesystem(t.Context(), b.site, fs); err != nil {
		t.Error(err)
	}
	var names []string
	for _, p := range fs.Status.Pools {
		names = append(names, p.Name+" "+p.Type)
	}
	if want := []string{"two-metadata replicated", "two-replicated replicated", "two-data1 erasure"}; !slices.Equal(names, want) {
		t.Errorf("%q, want %q", names, want)
	}
	if text := b.ceph.Tool(t, "ceph", "fs", "ls"); !strings.Contains(text, "name: two, metadata pool: two-metadata, data pools: [two-replicated two-data1 ]") {
		t.Error(text)
	}
	fs.Spec.DataPools = fs.Spec.DataPools[1:]
	if err := settleFilesystem(t.Context(), b.site, fs); err == nil || !strings.Contains(err.Error(), "the first data pool is two-replicated") {
		t.Errorf("without its first pool: %v", err)
	}
}

// testFilesystemAgain has the monitors know the pools of a file system alone, as if they had been made anew.
func (b *realBed) testFilesystemAgain(t *testing.T) {
	b.ceph.Tool(t, "ceph", "fs", "subvolumegroup", "create", daemon.Filesystem, "kept")
	b.ceph.Commands(t, "fs fail "+daemon.Filesystem, "fs rm "+daemon.Filesystem+" --yes-i-really-mean-it")
	if err := newFilesystem(t.Context(), b.site, daemon.Filesystem, daemon.PoolMeta, daemon.PoolData); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := openAgain(t.Context(), b.site, daemon.Filesystem); err != nil {
			t.Fatal(err)
		}
	}
	now, err := filesystemNamed(t.Context(), b.site, daemon.Filesystem)
	if err != nil || now == nil || now.ID != 1 {
		t.Errorf("it is %+v, %v", now, err)
	}
	if text := b.ceph.Tool(t, "ceph", "fs", "subvolumegroup", "ls", daemon.Filesystem); !strings.Contains(text, "kept") {
		t.Errorf("its files are %s", text)
	}
}

func (b *realBed) testVolumeGroups(t *testing.T) {
	g := &v1alpha1.CephFilesystemSubVolumeGroup{ObjectMeta: metaOf("team")}
	g.Spec = v1alpha1.SubVolumeGroupSpec{FilesystemName: daemon.Filesystem, Quota: "1Gi"}
	for _, quota := range []string{"1Gi", "2Gi", ""} {
		g.Spec.Quota = quota
		if err := b.makeVolumeGroup(t.Context(), b.site, g); err != nil {
			t.Fatal(err)
		}
		want := map[string]string{"1Gi": "1073741824", "2Gi": "2147483648", "": `"infinite"`}[quota]
		if text := b.ceph.Tool(t, "ceph", "fs", "subvolumegroup", "info", daemon.Filesystem, "team"); !strings.Contains(text, `"bytes_quota": `+want) {
			t.Errorf("quota %q: %s", quota, text)
		}
	}
	var config corev1.ConfigMap
	if err := b.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: kubejoin.ConfigMap}, &config); err != nil {
		t.Fatal(err)
	}
	if text := config.Data[kubejoin.MapFile]; !strings.Contains(text, g.Status.ClusterID) || !strings.Contains(text, `"subvolumeGroup": "team"`) {
		t.Errorf("%s: %s", g.Status.ClusterID, text)
	}
	var secret corev1.Secret
	if err := b.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: "holdfast-csi-credentials"}, &secret); err != nil {
		t.Fatal(err)
	}
	if len(secret.Data[g.Status.ClusterID+".userKey"]) == 0 || len(secret.Data[b.site.id.fsid+".userKey"]) == 0 {
		t.Error("the services have no key for the group, or none for the cluster any more")
	}
	g.Spec.DataPoolName = "none"
	if err := b.makeVolumeGroup(t.Context(), b.site, g); err == nil || !strings.Contains(err.Error(), "spec.dataPoolName: the file system") {
		t.Errorf("a pool that is not there: %v", err)
	}
}

func (b *realBed) testUsers(t *testing.T) {
	user := &v1alpha1.CephClient{ObjectMeta: metaOf("app"), Spec: v1alpha1.CephClientSpec{Caps: map[string]string{"mon": "allow r", "osd": "allow rw pool=vms"}}}
	for range 2 {
		if err := b.makeCephClient(t.Context(), b.site, user); err != nil {
			t.Fatal(err)
		}
	}
	var secret corev1.Secret
	if err := b.Get(t.Context(), client.ObjectKey{Namespace: name.Namespace, Name: "ceph-client-app"}, &secret); err != nil {
		t.Fatal(err)
	}
	key := strings.TrimSpace(b.ceph.Tool(t, "ceph", "auth", "get-key", "client.app"))
	if string(secret.Data["userID"]) != "app" || string(secret.Data["userKey"]) != key || !strings.Contains(string(secret.Data["keyring"]), key) {
		t.Error("the Secret has another key")
	}
	user.Spec.SecretName = pods.IdentityName(name.Name)
	if err := b.makeCephClient(t.Context(), b.site, user); err == nil || !strings.Contains(err.Error(), "spec.secretName: there is a Secret") {
		t.Errorf("somebody else's Secret: %v", err)
	}
}
