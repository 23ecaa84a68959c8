package kubectl

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// FindNamespace returns the namespace for a user who has named none. The result is the client's own namespace, unless that has no
// CephCluster and exactly one other namespace has one. If the CephClusters cannot be listed, the result is also the client's own
// namespace, and the next request reports any problem.
func (c Client) FindNamespace(ctx context.Context) (string, error) {
	listed, err := c.get(ctx, "cephclusters.holdfast.io", "--all-namespaces", "--output=jsonpath={.items[*].metadata.namespace}")
	found := slices.Compact(slices.Sorted(strings.FieldsSeq(string(listed))))
	switch {
	case err != nil, len(found) == 0, slices.Contains(found, c.Namespace):
		return c.Namespace, nil //nolint:nilerr // the user may have permissions in one namespace only
	case len(found) > 1:
		return "", fault.New(fault.Invalid, "there are CephClusters in the namespaces %s: choose one with -n", strings.Join(found, ", "))
	}
	return found[0], nil
}
