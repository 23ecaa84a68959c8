package operator

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/holdfast-storage/holdfast/deploy"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/kube/apiserver"
)

const tenantSetUp = `
{apiVersion: v1, kind: Namespace, metadata: {name: tenant}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: bucket}, provisioner: holdfast.io/bucket}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: claims, namespace: tenant}
rules: [{apiGroups: [objectbucket.io], resources: ["*"], verbs: ["*"]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: claims, namespace: tenant}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: claims}
subjects: [{kind: User, name: tenant}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: backups, namespace: tenant}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-backups-edit}
subjects: [{kind: User, name: tenant}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: shares, namespace: tenant}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-shares-edit}
subjects: [{kind: User, name: tenant}]
`

// admitAnyValue makes the CRD of bucket claims as loose as Rook's.
const admitAnyValue = `[
{"op": "replace", "path": "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/additionalConfig",
 "value": {"type": "object", "nullable": true, "x-kubernetes-preserve-unknown-fields": true}},
{"op": "replace", "path": "/spec/versions/0/schema/openAPIV3Schema/properties/status",
 "value": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}]`

// TestNoObjectOfATenantStopsTheOperator stores odd objects of each kind that a tenant may create, and then starts the operator. An
// ordinary object of each kind must still get a status.
func TestNoObjectOfATenantStopsTheOperator(t *testing.T) {
	tier.System(t)
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	server, err := apiserver.Start(context.WithoutCancel(t.Context()), t.TempDir(), log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	kubectl := func(input string, args ...string) string {
		t.Helper()
		out, err := server.Kubectl(t.Context(), input, args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	kubectl("", "apply", "--server-side", "-f", "../../../deploy/common.yaml", "-f", "../../../deploy/operator.yaml")
	kubectl("", "patch", "customresourcedefinition", "objectbucketclaims.objectbucket.io", "--type=json", "-p", admitAnyValue)
	kubectl("", "wait", "--for=condition=Established", "customresourcedefinitions", "--all")
	kubectl(tenantSetUp, "create", "-f", "-")

	const restore = `repository: {secretName: s}, backup: {volume: v%s}, claim: {name: c, storageClassName: c%s}`
	kinds := []struct {
		group, kind string
		specs       []string // the last one is ordinary
	}{
		{"objectbucket.io", "ObjectBucketClaim", []string{
			"storageClassName: other, additionalConfig: {maxObjects: 1000}",
			"storageClassName: bucket, additionalConfig: {a: [true], b: {c: 0.5}, d: null}", "storageClassName: bucket",
		}},
		{"holdfast.io", "VolumeProtection", []string{
			"selector: {matchExpressions: [{key: '', operator: Nonsense}]}, snapshots: {daily: 1}", "selector: {}, snapshots: {daily: 1}",
		}},
		{"holdfast.io", "Share", []string{
			"claimName: a, nfs: {allow: ['']}, service: {annotations: {'': ''}}", "claimName: b, smb: {write: [ann]}",
		}},
		{"holdfast.io", "VolumeRestore", []string{
			fmt.Sprintf(restore, ", at: '2027-01-05t12:00:00z'", ""), fmt.Sprintf(restore, "", ", size: '1e1.5'"), fmt.Sprintf(restore, "", ""),
		}},
	}
	for _, k := range kinds {
		for i, spec := range k.specs {
			object := fmt.Sprintf("{apiVersion: %s/v1alpha1, kind: %s, metadata: {name: o%d}, spec: {%s}}", k.group, k.kind, i, spec)
			kubectl("---\n"+object, "--as=tenant", "--namespace=tenant", "create", "--validate=false", "-f", "-")
		}
	}
	kubectl("", "--as=tenant", "--namespace=tenant", "patch", "objectbucketclaim", "o0", "--subresource=status", "--type=merge",
		"-p", `{"status": {"phase": 1, "conditions": "none"}}`)

	api, err := clientcmd.BuildConfigFromFlags("", server.Kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	api.Impersonate.UserName = "system:serviceaccount:holdfast-system:holdfast-operator"
	ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
	exited := make(chan error, 1)
	go func() {
		defer stop()
		exited <- Run(ctx, Config{API: api, Namespace: "holdfast-system", Image: deploy.Image, Alone: true, Log: log})
	}()
	for _, k := range kinds {
		ordinary := fmt.Sprint("o", len(k.specs)-1)
		if wait.Until(ctx, time.Second, func() (bool, error) {
			conditions := kubectl("", "--namespace=tenant", "get", k.kind, ordinary, "--output=jsonpath={.status.conditions}")
			return strings.Contains(conditions, "Ready"), nil
		}) != nil {
			t.Errorf("the ordinary %s has no status", k.kind)
		}
	}
	stop()
	if err := <-exited; err != nil {
		t.Errorf("the operator has exited: %v", err)
	}
}
