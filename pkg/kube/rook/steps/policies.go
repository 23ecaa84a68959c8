package steps

import (
	"context"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
)

// The admission policies, each with a binding of the same name. The first two stay after the take-over.
const (
	policyOperator = "holdfast-takeover-rook-operator"
	policyShared   = "holdfast-takeover-shared"
	policyHold     = "holdfast-takeover-hold"     // until finish
	policyCephCSI  = "holdfast-takeover-ceph-csi" // until the last volume has moved
)

type policy struct {
	name  string
	rules []fields
	// refuses is a CEL expression. The variable old is the metadata of the existing object.
	refuses, message string
}

func rule(group string, resources []string, operations ...string) fields {
	return fields{"apiGroups": []string{group}, "apiVersions": []string{"*"}, "resources": resources, "operations": operations}
}

func (t *Takeover) policies() []policy {
	all, definitions := []string{"*"}, rule("apiextensions.k8s.io", []string{"customresourcedefinitions"}, "DELETE")
	expand := strings.NewReplacer("NAMESPACE", strconv.Quote(t.Namespace()), "old.", "oldObject.metadata.", "GROUP", "request.resource.group",
		"ISDEFINITION", "request.resource.resource == 'customresourcedefinitions'").Replace
	return []policy{{
		name: policyOperator, rules: []fields{rule("", []string{"pods"}, "CREATE")},
		refuses: "object.spec.?serviceAccountName.orValue('') == " + strconv.Quote(t.Plan.Operator.ServiceAccount),
		message: "Holdfast has taken over from Rook, whose operator must not run",
	}, {
		name: policyShared, rules: []fields{rule("", []string{"namespaces"}, "DELETE"), definitions},
		refuses: expand("old.name == (ISDEFINITION ? 'objectbucketclaims.objectbucket.io' : NAMESPACE) && " +
			"old.?annotations[?'holdfast.io/delete'].orValue('') != 'yes'"),
		message: "Holdfast has taken over from Rook, and data depends on this object. To delete it anyway, annotate it with " +
			"holdfast.io/delete=yes",
	}, {
		name: policyCephCSI, rules: []fields{rule("", []string{"secrets"}, "DELETE"), rule("csi.ceph.io", all, "DELETE"), definitions},
		refuses: expand("ISDEFINITION ? old.name.endsWith('.csi.ceph.io') : old.?namespace.orValue('') in [NAMESPACE, " +
			strconv.Quote(t.Plan.Operator.Namespace) + "] && (GROUP != '' || old.name.startsWith('rook-csi-'))"),
		message: "volumes may still use ceph-csi: move them with `kubectl holdfast takeover volumes` first",
	}, { // the last one, so that its effect shows that all are active
		name: policyHold, rules: []fields{
			rule("ceph.rook.io", all, "CREATE", "UPDATE", "DELETE"), rule("", []string{"secrets", "configmaps", "services"}, "DELETE"),
			rule("holdfast.io", []string{"cephclusters", "cephfilesystems", "cephobjectstores"}, "DELETE"), definitions,
		},
		refuses: expand("ISDEFINITION ? old.name.endsWith('.ceph.rook.io') || old.name.endsWith('.objectbucket.io') : " +
			"request.namespace != NAMESPACE ? false : request.operation == 'UPDATE' ? object.?spec != oldObject.?spec : GROUP != '' || " +
			"old.?ownerReferences.orValue([]).exists(o, o.apiVersion.startsWith('ceph.rook.io/')) || old.name == 'rook-config-override' || " +
			"old.?labels.orValue({}).exists(k, k == '" + state.Label + "' || k == 'holdfast.io/cluster')"),
		message: "Holdfast is taking over from Rook: run `kubectl holdfast takeover finish` or `kubectl holdfast takeover back` first",
	}}
}

func (t *Takeover) objectsOf(p policy) []fields {
	const version = "admissionregistration.k8s.io/v1"
	constraints := fields{"resourceRules": p.rules}
	if p.name == policyOperator { // a mistake must not affect the pods of other namespaces
		constraints["namespaceSelector"] = fields{"matchLabels": fields{"kubernetes.io/metadata.name": t.Plan.Operator.Namespace}}
	}
	return []fields{{
		"apiVersion": version, "kind": "ValidatingAdmissionPolicy", "metadata": metadata{Name: p.name}, "spec": fields{
			"failurePolicy": "Fail", "matchConstraints": constraints,
			"validations": []fields{{"expression": "!(" + p.refuses + ")", "message": p.message}},
		},
	}, {
		"apiVersion": version, "kind": "ValidatingAdmissionPolicyBinding", "metadata": metadata{Name: p.name},
		"spec": fields{"policyName": p.name, "validationActions": []string{"Deny"}},
	}}
}

func (t *Takeover) installPolicies(ctx context.Context) error {
	var objects []fields
	for _, p := range t.policies() {
		objects = append(objects, t.objectsOf(p)...)
	}
	if _, err := t.client.Run(ctx, fields{"apiVersion": "v1", "kind": "List", "items": objects}, "apply"); err != nil {
		return err
	}
	return await(ctx, func() error {
		if t.tryDeletion(ctx) == nil {
			return fault.New(fault.Precondition, "the API server does not enforce the ValidatingAdmissionPolicy %s", policyHold)
		}
		return ctx.Err()
	})
}

// tryDeletion fails while policyHold is active.
func (t *Takeover) tryDeletion(ctx context.Context) error {
	return t.client.Delete(ctx, stateTarget, "--dry-run=server")
}

func (t *Takeover) removePolicies(ctx context.Context, names ...string) error {
	err := t.client.Delete(ctx, append([]string{"validatingadmissionpolicybindings,validatingadmissionpolicies"}, names...)...)
	if err != nil {
		return err
	}
	return await(ctx, func() error { return t.tryDeletion(ctx) })
}
