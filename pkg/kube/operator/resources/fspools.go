package resources

import (
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

// poolsOf returns the pool specs of a file system: the metadata pool, then the data pools.
func poolsOf(fs *v1alpha1.CephFilesystem) []poolSpec {
	metadata := fs.Spec.MetadataPool
	if metadata == nil {
		metadata = &v1alpha1.PoolSpec{}
	}
	list := []poolSpec{{name: fs.Name + "-metadata", spec: metadata, share: admin.MetadataShare}}
	data := fs.Spec.DataPools
	if len(data) == 0 {
		data = []v1alpha1.DataPoolSpec{{}}
	}
	for i := range data {
		list = append(list, poolSpec{name: dataPool(fs.Name, data[i].Name, i), spec: &data[i].PoolSpec, share: 1})
	}
	return poolSpecsOf(fs, fs.Status.Pools, list)
}

func dataPool(filesystem, name string, i int) string {
	if name == "" {
		name = fmt.Sprint("data", i)
	}
	return filesystem + "-" + name
}

// EnsureFilesystemPools applies the specs of a file system's pools, and creates the file system on those pools. If a pool change needs
// approval, it completes all other work and then returns the pending change as an error.
func EnsureFilesystemPools(ctx context.Context, s *Connection, fs *v1alpha1.CephFilesystem) error {
	current, err := admin.DataPools(ctx, s, fs.Name)
	if err != nil {
		return err
	}
	desired := poolsOf(fs)
	spec := admin.Filesystem{Name: fs.Name, MetadataPool: desired[0].name}
	for _, w := range desired[1:] {
		spec.DataPools = append(spec.DataPools, w.name)
	}
	if first := spec.DataPools[0]; len(current) > 0 && current[0] != first {
		return fault.New(fault.Invalid,
			"spec.dataPools: the first data pool is %s and cannot be changed to %s: keep it first in the list, and add new pools after it",
			current[0], first)
	}
	states, waits, err := s.reconcilePools(ctx, desired)
	if states != nil {
		fs.Status.Pools = states
	}
	if err != nil {
		return err
	}
	if err := admin.EnsureFilesystem(ctx, s, spec); err != nil {
		return err
	}
	if waits != nil {
		return waits
	}
	return nil
}
