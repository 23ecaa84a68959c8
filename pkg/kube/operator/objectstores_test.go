package operator

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/objectbucket"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
)

// testObjectStores stands in for the pods: it starts the gateway that the operator describes.
func (b *realBed) testObjectStores(t *testing.T) {
	port := freePort(t)
	store := &v1alpha1.CephObjectStore{
		ObjectMeta: metaOf("objects"), Spec: v1alpha1.CephObjectStoreSpec{Gateway: v1alpha1.GatewaySpec{SecurePort: int32(port), Instances: 2}},
	}
	if err := b.Create(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	err := b.resources.EnsureObjectStore(t.Context(), b.site, store)
	if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "no gateway is running yet") {
		t.Fatal(err)
	}
	g := pods.Gateways{Store: store.Name}
	name := client.ObjectKey{Namespace: store.Namespace, Name: b.site.Builder.ObjectName(g.Ref())}
	var deployment appsv1.Deployment
	var service corev1.Service
	var secret corev1.Secret
	for _, object := range []client.Object{&deployment, &service, &secret} {
		if err := b.Get(t.Context(), name, object); err != nil {
			t.Fatal(err)
		}
	}
	if *deployment.Spec.Replicas != 1 {
		t.Errorf("%d gateways make the store at once", *deployment.Spec.Replicas)
	}
	b.startGateway(t, g, port, secret.Data)
	service.Spec.ClusterIP, deployment.Status.AvailableReplicas = "127.0.0.1", 1
	if err := errors.Join(b.Update(t.Context(), &service), b.Status().Update(t.Context(), &deployment)); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Second) {
		if err = b.resources.EnsureObjectStore(t.Context(), b.site, store); err != nil &&
			strings.HasSuffix(err.Error(), "1 of 2 gateways are running") {
			break
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
	if s := store.Status; s.Endpoint != "http://ceph-rgw-objects.holdfast-system.svc" || s.Gateways != "1/2" || len(s.Pools) != 8 {
		t.Errorf("%+v", s)
	}
	if err := b.Update(t.Context(), store); err != nil {
		t.Fatal(err)
	}
	t.Run("users", b.testObjectStoreUsers)
	t.Run("claims", b.testBucketClaims)
	t.Run("garbage", func(t *testing.T) { b.testGarbage(t, store) })
	t.Run("keys end after their store", func(t *testing.T) { b.testKeysEndWithoutGateways(t, store) })
}

func freePort(t *testing.T) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	address, _ := l.Addr().(*net.TCPAddr)
	return address.Port
}

// startGateway runs the gateway until the test ends.
func (b *realBed) startGateway(t *testing.T, g pods.Gateways, port int, files map[string][]byte) {
	t.Helper()
	r, dir, conf := g.Ref(), t.TempDir(), filepath.Join(b.ceph.Dir, "ceph.conf")
	keyring := filepath.Join(b.ceph.Dir, "keys", r.Entity()+".keyring")
	if err := os.WriteFile(keyring, files["keyring"], 0o600); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{corev1.TLSCertKey, corev1.TLSPrivateKeyKey} {
		if err := os.WriteFile(filepath.Join(dir, file), files[file], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(program string, args ...string) string {
		out, err := command.System{}.Run(t.Context(), command.Cmd{Name: program, Args: append(args, "--conf", conf, "--name", r.Entity())})
		noError(t, err)
		return string(out.Stdout)
	}
	period := func() string {
		noError(t, daemon.MakeStore(t.Context(), command.System{}, conf, r))
		return run("radosgw-admin", append(s3.Zone(g.Store), "period", "get")...)
	}
	first, repeated := period(), period()
	run("rados", "--pool", s3.RootPool, "--namespace", s3.Namespace, "rm", s3.AdministratorIn(g.Store))
	if adopted := period(); adopted != first || repeated != first { // as in a store that another program has created
		t.Errorf("the period of a complete zone has changed from %s to %s and %s", first, repeated, adopted)
	}
	args := []string{"--foreground", "--conf", conf, "--id", r.Name(), "--rgw-data", dir, "--log-file", filepath.Join(dir, "log")}
	args = append(args, daemon.Gateway{TLSPort: port, Certificate: dir}.Arguments(g.Store)...)
	cmd := exec.CommandContext(t.Context(), r.Program(), args...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it exits with the test's context
}

func (b *realBed) testObjectStoreUsers(t *testing.T) {
	chosen := &corev1.Secret{ObjectMeta: metaOf("chosen"), Data: map[string][]byte{"id": []byte("MYKEY"), "secret": []byte("my secret+/")}}
	if err := b.Create(t.Context(), chosen); err != nil {
		t.Fatal(err)
	}
	part := func(key string) corev1.SecretKeySelector {
		return corev1.SecretKeySelector{LocalObjectReference: corev1.LocalObjectReference{Name: "chosen"}, Key: key}
	}
	own := []v1alpha1.UserKeySpec{{AccessKeyRef: part("id"), SecretKeyRef: part("secret")}}
	user := &v1alpha1.CephObjectStoreUser{ObjectMeta: metaOf("ann")}
	for _, c := range []struct {
		name string
		spec v1alpha1.CephObjectStoreUserSpec
		want []string // in the output of `radosgw-admin user info`, without spaces
	}{
		{"with nothing said", v1alpha1.CephObjectStoreUserSpec{}, []string{`"display_name":"ann"`, `"max_buckets":1000`, `"caps":[]`}},
		{"with rights and limits", v1alpha1.CephObjectStoreUserSpec{
			DisplayName: "Ann", Capabilities: map[string]v1alpha1.Capability{"bucket": "read", "usage": "read, write"},
			Quotas: &v1alpha1.UserQuotaSpec{MaxBuckets: 5, MaxSize: "10Gi", MaxObjects: 7},
		}, []string{
			`"display_name":"Ann"`, `"max_buckets":5`, `"max_size":10737418240`, `"max_objects":7`, `{"type":"buckets","perm":"read"}`,
			`{"type":"usage","perm":"*"}`,
		}},
		{"with fewer rights and a key of its own", v1alpha1.CephObjectStoreUserSpec{
			Capabilities: map[string]v1alpha1.Capability{"buckets": "read"}, Keys: own,
		}, []string{`"access_key":"MYKEY"`, `"max_buckets":1000`, `"caps":[{"type":"buckets","perm":"read"}]`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			user.Spec = c.spec
			user.Spec.Store = "objects"
			if err := b.resources.EnsureObjectStoreUser(t.Context(), b.site, user); err != nil {
				t.Fatal(err)
			}
			text := strings.Join(strings.Fields(b.gatewayTool(t, "user", "info", "--uid", "ann")), "")
			for _, part := range c.want {
				if !strings.Contains(text, part) {
					t.Errorf("no %s", part)
				}
			}
			if n := strings.Count(text, `"access_key"`); n != 1 {
				t.Errorf("%d keys", n)
			}
			var secret corev1.Secret
			if err := b.Get(t.Context(), client.ObjectKey{Namespace: user.Namespace, Name: user.Status.SecretName}, &secret); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(text, `"access_key":"`+string(secret.Data["AccessKey"])+`"`) ||
				string(secret.Data["Endpoint"]) != "http://ceph-rgw-objects.holdfast-system.svc" {
				t.Errorf("the Secret has %q and %q", secret.Data["AccessKey"], secret.Data["Endpoint"])
			}
		})
	}
	if err := b.resources.FinalizeObjectStoreUser(t.Context(), b.site, user); err != nil {
		t.Fatal(err)
	}
	if list := b.gatewayTool(t, "user", "list"); strings.Contains(list, "ann") {
		t.Errorf("a deleted user is there: %s", list)
	}
}

// gatewayTool queries the object store with radosgw-admin.
func (b *realBed) gatewayTool(t *testing.T, args ...string) string {
	t.Helper()
	return b.ceph.Tool(t, append([]string{
		"radosgw-admin", "--rgw-realm", "objects", "--rgw-zonegroup", "objects", "--rgw-zone", "objects",
	}, args...)...)
}

func (b *realBed) testBucketClaims(t *testing.T) {
	class := &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: "buckets"}, Provisioner: resources.BucketProvisioner,
		Parameters: map[string]string{"objectStoreName": "objects"},
	}
	foreign := &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "foreign"}, Provisioner: "rook-ceph.ceph.rook.io/bucket"}
	if err := errors.Join(b.Create(t.Context(), class), b.Create(t.Context(), foreign)); err != nil {
		t.Fatal(err)
	}
	claimOf := func(name string, spec objectbucket.ObjectBucketClaimSpec) *objectbucket.ObjectBucketClaim {
		t.Helper()
		claim := &objectbucket.ObjectBucketClaim{
			ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, UID: "11111111-2222-3333-4444-555555555555"}, Spec: spec,
		}
		if err := b.Create(t.Context(), claim); err != nil {
			t.Fatal(err)
		}
		return claim
	}
	ours := resources.BucketClaims(b.clusterReconciler.resources).IsOurs
	if yes, err := ours(t.Context(), claimOf("other", objectbucket.ObjectBucketClaimSpec{StorageClassName: "foreign"})); yes || err != nil {
		t.Errorf("a claim for another provider: %v, %v", yes, err)
	}
	claim := claimOf("photos", objectbucket.ObjectBucketClaimSpec{
		StorageClassName: "buckets", GenerateBucketName: "photos", AdditionalConfig: map[string]string{"maxSize": "2Gi"},
	})
	for range 2 {
		if err := b.resources.EnsureBucketClaim(t.Context(), b.site, claim); err != nil {
			t.Fatal(err)
		}
	}
	bucket := claim.Status.BucketName
	if claim.Status.Phase != objectbucket.Bound || bucket != "photos-11111111222233334444555555555555" {
		t.Errorf("%+v", claim.Status)
	}
	var config corev1.ConfigMap
	var secret corev1.Secret
	for _, object := range []client.Object{&config, &secret} {
		if err := b.Get(t.Context(), client.ObjectKeyFromObject(claim), object); err != nil {
			t.Fatal(err)
		}
	}
	if config.Data["BUCKET_NAME"] != bucket || config.Data["BUCKET_HOST"] != "ceph-rgw-objects.holdfast-system.svc" ||
		config.Data["BUCKET_PORT"] != "80" || secret.StringData["AWS_ACCESS_KEY_ID"] == "" {
		t.Errorf("%v", config.Data)
	}
	if text := strings.Join(strings.Fields(b.gatewayTool(t, "bucket", "stats", "--bucket", bucket)), ""); !strings.Contains(text,
		`"max_size":`+strconv.Itoa(2<<30)) || !strings.Contains(text, `"owner":"claim.default.photos"`) {
		t.Error(text)
	}
	taken := claimOf("taken", objectbucket.ObjectBucketClaimSpec{StorageClassName: "buckets", BucketName: bucket})
	if err := b.resources.EnsureBucketClaim(t.Context(), b.site, taken); !errors.Is(err, fault.Precondition) ||
		!strings.Contains(err.Error(), "choose another spec.bucketName") {
		t.Errorf("a bucket that another claim has: %v", err)
	}
	odd := claimOf("odd", objectbucket.ObjectBucketClaimSpec{StorageClassName: "buckets",
		AdditionalConfig: map[string]string{"bucketPolicy": "{}"}})
	if err := b.resources.EnsureBucketClaim(t.Context(), b.site, odd); !errors.Is(err, fault.Invalid) ||
		!strings.Contains(err.Error(), "spec.additionalConfig.bucketPolicy") {
		t.Errorf("a setting that is not known: %v", err)
	}
	if err := errors.Join(b.resources.FinalizeBucketClaim(t.Context(), b.site, claim),
		b.resources.FinalizeBucketClaim(t.Context(), b.site, taken)); err != nil {
		t.Fatal(err)
	}
	if list := b.gatewayTool(t, "bucket", "list") + b.gatewayTool(t, "user", "list"); strings.Contains(list, "photos") ||
		strings.Contains(list, "taken") {
		t.Errorf("of a deleted claim is left: %s", list)
	}
}
