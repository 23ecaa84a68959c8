package approval

import (
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

func TestAnApprovalNamesOneChange(t *testing.T) {
	first, err := TokenOf([]string{"pool", "3"})
	if err != nil {
		t.Fatal(err)
	}
	second, _ := TokenOf([]string{"pool", "2"})
	approved := Tokens(map[string]string{v1alpha1.Approve: "other," + first})
	if !slices.Contains(approved, first) || slices.Contains(approved, second) || slices.Contains(Tokens(nil), first) {
		t.Errorf("%q has the wrong ones of %s and %s", approved, first, second)
	}
}
