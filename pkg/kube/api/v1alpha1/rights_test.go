package v1alpha1_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types/ref"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/apiserver/pkg/cel/environment"
	"sigs.k8s.io/yaml"
)

// policyOf reads an admission policy of deploy/operator.yaml.
func policyOf(t *testing.T, name string) admissionv1.ValidatingAdmissionPolicy {
	t.Helper()
	data, err := os.ReadFile("../../../../deploy/operator.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, document := range bytes.Split(data, []byte("\n---\n")) {
		var p admissionv1.ValidatingAdmissionPolicy
		if err := yaml.Unmarshal(document, &p); err != nil {
			t.Fatal(err)
		}
		if p.Kind == "ValidatingAdmissionPolicy" && p.Name == name {
			return p
		}
	}
	t.Fatalf("no policy %s", name)
	return admissionv1.ValidatingAdmissionPolicy{}
}

// evaluator evaluates policy expressions as the oldest supported Kubernetes does.
func evaluator(t *testing.T) func(expression string, input map[string]any) ref.Val {
	t.Helper()
	set, err := environment.MustBaseEnvSet(version.MajorMinor(1, 30)).Extend(environment.VersionedOptions{
		IntroducedVersion: version.MajorMinor(1, 0),
		EnvOptions: []cel.EnvOption{
			cel.Variable("object", cel.DynType), cel.Variable("oldObject", cel.DynType), cel.Variable("variables", cel.DynType),
			cel.Variable("request", cel.DynType),
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	env := set.StoredExpressionsEnv()
	return func(expression string, input map[string]any) ref.Val {
		t.Helper()
		ast, issues := env.Compile(expression)
		if issues.Err() != nil {
			t.Fatal(issues.Err())
		}
		program, err := env.Program(ast)
		if err != nil {
			t.Fatal(err)
		}
		value, _, err := program.Eval(input)
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func TestTheOperatorMayChangeItsTaintsOfANodeAndNothingElse(t *testing.T) {
	policy := policyOf(t, "holdfast-taints")
	evaluate := evaluator(t)
	out := corev1.Taint{Key: corev1.TaintNodeOutOfService, Value: "holdfast", Effect: corev1.TaintEffectNoExecute}
	for _, c := range []struct {
		name   string
		change func(*corev1.Node)
		want   bool
	}{
		{"its taint comes", func(n *corev1.Node) { n.Spec.Taints = append(n.Spec.Taints, out) }, true},
		{"another taint goes", func(n *corev1.Node) { n.Spec.Taints = []corev1.Taint{out} }, false},
		{"a label changes", func(n *corev1.Node) { n.Labels = map[string]string{"a": "c"} }, false},
		{"an annotation comes", func(n *corev1.Node) { n.Annotations = map[string]string{"a": "b"} }, false},
		{"autoscalers must keep it", func(n *corev1.Node) { n.Annotations = map[string]string{"karpenter.sh/do-not-repair": "true"} }, true},
		{"its status changes", func(n *corev1.Node) { n.Status.Phase = corev1.NodeRunning }, false},
		{"another driver's volume", func(n *corev1.Node) { n.Status.VolumesInUse = []corev1.UniqueVolumeName{"kubernetes.io/csi/a^b"} }, false},
		{"it is cordoned", func(n *corev1.Node) { n.Spec.Unschedulable = true }, false},
	} {
		was := &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: "n1", Labels: map[string]string{"a": "b"}}, Spec: corev1.NodeSpec{
				Taints: []corev1.Taint{{Key: "mine", Effect: corev1.TaintEffectNoSchedule}},
			},
		}
		is := was.DeepCopy()
		c.change(is)
		for _, back := range []bool{false, true} {
			input := map[string]any{}
			for name, node := range map[string]*corev1.Node{"oldObject": was, "object": is} {
				var err error
				if input[name], err = runtime.DefaultUnstructuredConverter.ToUnstructured(node); err != nil {
					t.Fatal(err)
				}
			}
			if back {
				input["object"], input["oldObject"] = input["oldObject"], input["object"]
			}
			variables, isAllowed := map[string]any{}, true
			input["variables"] = variables // each sees the earlier ones
			for _, v := range policy.Spec.Variables {
				variables[v.Name] = evaluate(v.Expression, input)
			}
			for _, v := range policy.Spec.Validations {
				if allows, _ := evaluate(v.Expression, input).Value().(bool); !allows {
					isAllowed = false
				}
			}
			if isAllowed != c.want {
				t.Errorf("%s, backwards %v: %v, want %v", c.name, back, isAllowed, c.want)
			}
		}
	}
}

// TestTheOperatorMakesAndDeletesWhatIsOfClaimsAlone evaluates the policy for Secrets and ConfigMaps in all namespaces.
func TestTheOperatorMakesAndDeletesWhatIsOfClaimsAlone(t *testing.T) {
	policy, evaluate := policyOf(t, "holdfast-claims"), evaluator(t)
	owned := func(kind, name string) []any {
		return []any{map[string]any{"apiVersion": "objectbucket.io/v1alpha1", "kind": kind, "name": name, "controller": true}}
	}
	for _, c := range []struct {
		name   string
		object map[string]any
		want   bool
	}{
		{"a claim's ConfigMap", map[string]any{"metadata": map[string]any{"name": "a", "ownerReferences": owned("ObjectBucketClaim", "a")}},
			true},
		{"a claim's Secret", map[string]any{
			"type": "Opaque", "metadata": map[string]any{"name": "a", "ownerReferences": owned("ObjectBucketClaim", "a")},
		}, true},
		{"a token of an account", map[string]any{
			"type":     "kubernetes.io/service-account-token",
			"metadata": map[string]any{"name": "a", "ownerReferences": owned("ObjectBucketClaim", "a")},
		}, false},
		{"the Secret of another claim", map[string]any{
			"type": "Opaque", "metadata": map[string]any{"name": "a", "ownerReferences": owned("ObjectBucketClaim", "b")},
		}, false},
		{"the Secret of something else", map[string]any{
			"type": "Opaque", "metadata": map[string]any{"name": "a", "ownerReferences": owned("Certificate", "a")},
		}, false},
		{"a person's Secret", map[string]any{"type": "Opaque", "metadata": map[string]any{"name": "a"}}, false},
	} {
		for _, operation := range []string{"CREATE", "DELETE"} {
			input := map[string]any{"request": map[string]any{"operation": operation}, "object": nil, "oldObject": nil}
			input[map[string]string{"CREATE": "object", "DELETE": "oldObject"}[operation]] = c.object
			input["variables"] = map[string]any{policy.Spec.Variables[0].Name: evaluate(policy.Spec.Variables[0].Expression, input)}
			if got := evaluate(policy.Spec.Validations[0].Expression, input); got.Value() != c.want {
				t.Errorf("%s %s: %v, want %v", operation, c.name, got, c.want)
			}
		}
	}
}
