package backups

import (
	"context"
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
)

func TestComparisonsAreLimitedInEachNamespaceAndOverall(t *testing.T) {
	var all comparisons
	defer all.stop()
	start := func(namespace, name string, snapshot types.UID) *comparison {
		return all.start(t.Context(), client.ObjectKey{Namespace: namespace, Name: name}, [2]types.UID{"kept", snapshot},
			func(ctx context.Context) (changes.Set, error) {
				<-ctx.Done()
				return changes.Set{}, ctx.Err()
			})
	}
	first := start("busy", "a", "new")
	if first == nil || start("busy", "b", "new") == nil || start("busy", "c", "new") != nil {
		t.Fatalf("a namespace does not get exactly %d comparisons", maxComparisonsInNamespace)
	}
	for i := maxComparisonsInNamespace; i < maxComparisons; i++ {
		if start(fmt.Sprint("other", i), "a", "new") == nil {
			t.Fatalf("comparison %d has to wait for those of other namespaces", i+1)
		}
	}
	if start("late", "a", "new") != nil {
		t.Errorf("more than %d comparisons run", maxComparisons)
	}
	if start("busy", "a", "new") != first {
		t.Error("a running comparison is started again")
	}
	if start("busy", "a", "newer") == nil {
		t.Error("the comparison of a newer snapshot has to wait for the one that it replaces")
	}
	<-first.done
	all.forget(client.ObjectKey{Namespace: "busy", Name: "b"})
	if start("late", "a", "new") == nil {
		t.Error("a forgotten comparison still counts")
	}
}
