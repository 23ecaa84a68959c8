package operator

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
)

func TestANodeThatCannotHoldItsOSDsIsNamed(t *testing.T) {
	small := operatortest.Node("small")
	small.Status.Allocatable = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("6Gi")}
	nodes, spec := []corev1.Node{*small}, v1alpha1.CephClusterSpec{}
	if got := memoryWarnings(spec, nodes, operatortest.WithOSDs(operatortest.Observed("a"), "small", "other")); got != nil {
		t.Errorf("one OSD: %v", got)
	}
	seen := operatortest.WithOSDs(operatortest.Observed("a"), "small", "small")
	if got := memoryWarnings(spec, nodes, seen); len(got) != 1 || !strings.Contains(got[0], "limits.memory to 2304Mi") {
		t.Errorf("two OSDs: %v", got)
	}
	spec.Resources = map[string]corev1.ResourceRequirements{"osd": {Limits: corev1.ResourceList{"memory": resource.MustParse("2304Mi")}}}
	if got := memoryWarnings(spec, nodes, seen); got != nil {
		t.Errorf("with a limit: %v", got)
	}
}
