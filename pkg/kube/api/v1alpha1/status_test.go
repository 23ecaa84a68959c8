package v1alpha1_test

import (
	"testing"

	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kstatus "sigs.k8s.io/cli-utils/pkg/kstatus/status"
)

// The API server applies the defaults of the status whenever it reads an object.
func testNewObjectsAreInProgress(t *testing.T, all map[string]server) {
	for kind, s := range all {
		want := kstatus.InProgressStatus
		if kind == "ObjectBucketClaim" { // the claims of other providers would never finish
			want = kstatus.CurrentStatus
		}
		for _, status := range []string{"", "status: {}"} {
			object := parse(t, "metadata: {generation: 1}\n"+status)
			defaulting.Default(object, s.schema)
			if got, err := kstatus.Compute(&unstructured.Unstructured{Object: object}); err != nil || got.Status != want {
				t.Errorf("a new %s with %q is %+v, %v", kind, status, got, err)
			}
		}
	}
}
