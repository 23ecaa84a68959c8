package operator

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/cluster"
)

// shop is an application with a bucket. It starts as soon as the claim's Secret and ConfigMap exist. The nodes have no DNS, so it is given
// the gateways' address.
const shop = `apiVersion: objectbucket.io/v1alpha1
kind: ObjectBucketClaim
metadata: {name: shop, namespace: NAMESPACE}
spec: {generateBucketName: shop, storageClassName: holdfast-bucket}
---
apiVersion: v1
kind: Pod
metadata: {name: shop, namespace: NAMESPACE}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  hostAliases: [{ip: ADDRESS, hostnames: [ceph-rgw-objects.holdfast-system.svc]}]
  containers:
    - name: shop
      image: holdfast:dev
      imagePullPolicy: Never
      command: [sh, -ec]
      args:
        - |
          bucket=":s3,provider=Ceph,env_auth=true,endpoint='$AWS_ENDPOINT_URL':$BUCKET_NAME"
          i=0
          while true; do
            i=$((i + 1))
            echo order $i | rclone rcat --quiet --retries 10 "$bucket/$i"
            test "$(rclone cat --quiet --retries 10 "$bucket/$i")" = "order $i"
            echo sold $i
            sleep 0.3
          done
      envFrom: [{secretRef: {name: shop}}, {configMapRef: {name: shop}}]
      env: [{name: HOME, value: /tmp}]
      volumeMounts: [{name: rclone, mountPath: /usr/bin/rclone, readOnly: true}]
  volumes: [{name: rclone, hostPath: {path: /usr/bin/rclone, type: File}}]
`

// openShop deploys the shop application, which claims a bucket, and waits until it has stored and read its first object.
func (b bed) openShop(t *testing.T, namespace string) {
	t.Helper()
	address := ""
	eventually(t, "the gateways' address", func() (bool, string) {
		address = b.kubectl(t, "get", "service", "ceph-rgw-objects", "--ignore-not-found", "--output=jsonpath={.spec.clusterIP}")
		return address != "", b.kubectl(t, "get", "cephobjectstore")
	})
	manifest := strings.NewReplacer("NAMESPACE", namespace, "ADDRESS", address).Replace(shop)
	_, err := b.KubectlInput(t.Context(), strings.NewReader(manifest), "apply", "--filename=-")
	must(t, err)
	b.shopSells(t, namespace, 1)
}

// shopSells waits until the application has stored and read the given number of additional objects.
func (b bed) shopSells(t *testing.T, namespace string, more int) {
	t.Helper()
	first := -1
	eventually(t, fmt.Sprint(more, " orders more in the bucket"), func() (bool, string) {
		out, err := b.Kubectl(t.Context(), "--namespace", namespace, "logs", "shop")
		n := strings.Count(string(out), "sold ") // the log also contains rclone's output
		if first < 0 && err == nil {
			first = n
		}
		state, _ := b.Kubectl(t.Context(), "--namespace", namespace, "get", "pod/shop", "obc/shop", "--no-headers")
		return err == nil && n >= first+more, fmt.Sprint(string(out[max(0, len(out)-500):]), string(state), err,
			b.kubectl(t, "get", "cephobjectstore", "--no-headers"))
	})
}

// testBuckets has a pod write into a bucket that it claims.
func testBuckets(t *testing.T, b bed) {
	must(t, b.ApplyFile(t.Context(), "objectstore.yaml"))
	b.openShop(t, "default")
	b.kubectl(t, "delete", "--namespace=default", "pod", "shop")
	b.awaitGarbage(t, "0")
}

// awaitGarbage waits until the store's status shows the given number of RADOS objects awaiting removal.
func (b bed) awaitGarbage(t *testing.T, want string) {
	t.Helper()
	eventually(t, "garbage of "+want+" RADOS objects", func() (bool, string) {
		n := b.kubectl(t, "get", "cephobjectstore", "objects", "--output=jsonpath={.status.garbage}")
		return n == want, n
	})
}

// TestBuckets covers the life cycle of an object store.
func TestBuckets(t *testing.T) {
	tier.Long(t)
	b := newBed(t)
	b.tell(t, []chapter{
		{"a claim that a pod writes to at once", func(t *testing.T, b bed) {
			must(t, b.Tutorial(t.Context(), b.NodeNames(), t.Logf))
			must(t, b.ApplyFile(t.Context(), "objectstore.yaml"))
			b.kubectl(t, "create", "namespace", "trade")
			b.openShop(t, "trade")
			b.kubectl(t, "wait", "cephobjectstore/objects", "--for=jsonpath={.status.gateways}=2/2", "--timeout=110s")
		}},
		{"the status says how much of a deleted object is yet to be removed", func(t *testing.T, b bed) {
			b.kubectl(t, "exec", "--namespace=trade", "shop", "--", "sh", "-ec",
				`large=":s3,provider=Ceph,env_auth=true,endpoint='$AWS_ENDPOINT_URL':$BUCKET_NAME/large"
				head -c 12M /dev/zero > /tmp/large; rclone copyto /tmp/large "$large"; rclone deletefile "$large"`)
			b.awaitGarbage(t, "2") // the first 4 MiB are freed at once
		}},
		{"gateways are killed under load", func(t *testing.T, b bed) {
			for n := range 4 {
				pods := strings.Fields(b.kubectl(t, "get", "pods", "--selector=holdfast.io/kind=rgw", "--output=jsonpath={.items[*].metadata.name}"))
				b.kubectl(t, "delete", "pod", pods[n%len(pods)], "--grace-period=0", "--force")
				b.shopSells(t, "trade", 5)
			}
		}},
		{"a bucket with objects does not go by accident", func(t *testing.T, b bed) {
			eventually(t, "a note of what the claim holds", func() (bool, string) {
				_, err := b.Kubectl(t.Context(), "--namespace=trade", "delete", "obc", "shop", "--wait=false", "--dry-run=server")
				return err != nil && strings.Contains(err.Error(), "holds the bucket shop-"), fmt.Sprint(err)
			})
		}},
		{"a bucket outlives its namespace, and the next claim of the same name has it", func(t *testing.T, b bed) {
			bucket := b.kubectl(t, "get", "--namespace=trade", "obc", "shop", "--output=jsonpath={.status.bucketName}")
			b.kubectl(t, "delete", "namespace", "trade", "--timeout=110s")
			b.kubectl(t, "create", "namespace", "trade")
			b.openShop(t, "trade")
			if again := b.kubectl(t, "get", "--namespace=trade", "obc", "shop", "--output=jsonpath={.status.bucketName}"); again != bucket {
				t.Errorf("the bucket was %s, and is %s", bucket, again)
			}
		}},
		{"a bucket goes with its claim if a person agrees", func(t *testing.T, b bed) {
			b.kubectl(t, "delete", "--namespace=trade", "pod", "shop")
			b.kubectl(t, "annotate", "--namespace=trade", "obc", "shop", "holdfast.io/delete=yes")
			b.kubectl(t, "delete", "--namespace=trade", "obc", "shop", "--timeout=110s")
			eventually(t, "a store without buckets", func() (bool, string) {
				n := b.kubectl(t, "get", "cephobjectstore", "objects", "--output=jsonpath={.status.buckets}")
				return n == "" || n == "0", n
			})
		}},
		{"a claim that is deleted after its store loses its key", func(t *testing.T, b bed) {
			key := func() string {
				return b.kubectl(t, "get", "--namespace=trade", "secret", "shop", "--output=jsonpath={.data.AWS_ACCESS_KEY_ID}")
			}
			b.openShop(t, "trade")
			before := key()
			b.kubectl(t, "annotate", "cephobjectstore", "objects", "holdfast.io/delete=yes")
			b.kubectl(t, "delete", "cephobjectstore", "objects", "--timeout=110s")
			b.kubectl(t, "wait", "pod", "--for=delete", "--selector=holdfast.io/kind=rgw", "--timeout=110s")
			b.kubectl(t, "delete", "namespace", "trade", "--timeout=110s")
			must(t, b.ApplyFile(t.Context(), "objectstore.yaml"))
			b.kubectl(t, "create", "namespace", "trade")
			b.openShop(t, "trade")
			if key() == before { // the key stays the same unless it was revoked
				t.Error("the key of the deleted claim works again")
			}
		}},
		{"with a certificate of one's own, clients use TLS and the certificate's name", testOwnCertificate},
	})
}

func testOwnCertificate(t *testing.T, b bed) {
	ca, err := pki.NewCA("11111111-2222-4333-8444-555555555555", time.Now())
	must(t, err)
	pair, err := ca.IssueServer([]string{"s3.holdfast.test"}, nil, time.Now())
	must(t, err)
	secret, err := json.Marshal(map[string]any{
		"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls", "metadata": map[string]string{
			"name": "own", "namespace": cluster.SystemNamespace,
		},
		"data": map[string][]byte{"tls.crt": pair.Cert, "tls.key": pair.Key},
	})
	must(t, err)
	_, err = b.KubectlInput(t.Context(), bytes.NewReader(secret), "create", "--filename=-")
	must(t, err)
	b.kubectl(t, "delete", "--namespace=trade", "pod", "shop")
	b.kubectl(t, "patch", "cephobjectstore", "objects", "--type=merge", "--patch",
		`{"spec": {"gateway": {"sslCertificateRef": "own", "port": null}}}`)
	eventually(t, "the new address in the claim's ConfigMap", func() (bool, string) { // the operator has reached a gateway under that name
		url := b.kubectl(t, "get", "--namespace=trade", "configmap", "shop", "--ignore-not-found", "--output=jsonpath={.data.AWS_ENDPOINT_URL}")
		return url == "https://s3.holdfast.test", url + "\n" + b.kubectl(t, "get", "cephobjectstore")
	})
	if ports := b.kubectl(t, "get", "service", "ceph-rgw-objects", "--output=jsonpath={.spec.ports[*].port}"); ports != "443" {
		t.Errorf("the gateways have the ports %s", ports)
	}
}
