package native

import (
	"context"
	"errors"
	"fmt"

	"github.com/ceph/go-ceph/cephfs"
	"github.com/ceph/go-ceph/rados"
	"github.com/ceph/go-ceph/rbd"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/subvolumedir"
)

var _ ceph.ClientAdmin = (*cluster)(nil)

func (c *cluster) EnsureImageNamespace(ctx context.Context, pool, namespace string) error {
	err := do(ctx, c, "create the RBD namespace "+pool+"/"+namespace, func() error {
		return c.withPool(pool, "", func(ioctx *rados.IOContext) error {
			// Otherwise the first image would initialise the pool, which needs caps outside of the namespace.
			if err := rbd.PoolInit(ioctx, false); err != nil {
				return err
			}
			return rbd.NamespaceCreate(ioctx, namespace)
		})
	})
	if errors.Is(err, fault.Exists) {
		return nil
	}
	return err
}

func (c *cluster) ImageNamespaces(ctx context.Context, pool string) ([]string, error) {
	return call(ctx, c, "list the RBD namespaces of pool "+pool, func() (names []string, err error) {
		err = c.withPool(pool, "", func(ioctx *rados.IOContext) (err error) {
			names, err = rbd.NamespaceList(ioctx)
			return err
		})
		return names, err
	})
}

// SetGroupNamespace sets the layout of the group's directory, which new directories and files inherit.
func (c *cluster) SetGroupNamespace(ctx context.Context, filesystem, group, namespace string) error {
	return do(ctx, c, "set the RADOS namespace of subvolume group "+group, func() error {
		fs, err := (&subvolumes{cluster: c, filesystem: filesystem, group: group}).mountAt(subvolumedir.Root)
		if err != nil {
			return err
		}
		defer unmount(fs)
		return fs.SetXattr("/"+group, "ceph.dir.layout.pool_namespace", []byte(namespace), cephfs.XattrDefault)
	})
}

func (c *cluster) TellMonitor(ctx context.Context, id string, cmd map[string]any) ([]byte, error) {
	line, err := encodeCommand(cmd)
	if err != nil {
		return nil, err
	}
	return call(ctx, c, fmt.Sprintf("command %q of mon.%s", cmd["prefix"], id), func() ([]byte, error) {
		out, status, err := c.conn.MonCommandTarget(id, [][]byte{line})
		return out, withStatus(err, "monitor", status)
	})
}
