package swap

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/csi/manifests"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// finish makes the changes that must precede the first ordinary reconcile.
func (s *step) finish(ctx context.Context) error {
	for _, name := range s.Plan.Pools {
		if pool, exists := s.view.snapshot.OSDMap.Pool(name); exists && pool.Autoscaler != "off" {
			if err := commands.PoolSet(ctx, s.ceph, name, "pg_autoscale_mode", "off"); err != nil {
				return fmt.Errorf("turn off the autoscaler of pool %s: %w", name, err)
			}
		}
	}
	if err := s.KeepKeys(ctx, s.cluster, s.id); err != nil {
		return err
	}
	// With this pool, no host moves in the CRUSH map without an approval. `takeover back` no longer works, so a refusal must not keep the
	// operator from repairs; the pools' resources repeat the attempt, and report it.
	err := admin.EnsureRecordsPool(ctx, s.ceph)
	if err != nil && ctx.Err() == nil && !errors.Is(err, fault.Unavailable) {
		s.Log.Warn("cannot create the pool for the records of volumes yet", logging.KeyError, err)
		return nil
	}
	return err
}

// ServeCephCSI keeps the volumes of Rook's ceph-csi usable after a take-over, by ceph-csi and by Holdfast's drivers. It works in the
// background, and returns the error of the last attempt.
func (c *Controller) ServeCephCSI(name client.ObjectKey, monitors daemon.Cluster) error {
	return c.Jobs.Do("ceph-csi", fmt.Sprint(monitors.Endpoints()), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, stepTimeout)
		defer cancel()
		return errors.Join(c.updateConnection(ctx, name.Namespace, monitors),
			c.EditClusterMap(ctx, name.Namespace, func(config *corev1.ConfigMap) ([]byte, error) {
				listed, err := manifests.Map([]byte(config.Data[manifests.MapFile]), monitors.FSID, monitors.Endpoints())
				if err != nil {
					return nil, err
				}
				return manifests.WithCephCSIAlias(listed, monitors.FSID, name.Namespace) // Rook's clusterID is its namespace
			}))
	}, func() {})
}

// updateConnection does nothing once ceph-csi has been removed.
func (c *Controller) updateConnection(ctx context.Context, namespace string, monitors daemon.Cluster) error {
	connection := &unstructured.Unstructured{}
	connection.SetAPIVersion("csi.ceph.io/v1")
	connection.SetKind("CephConnection")
	err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: namespace}, connection)
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read ceph-csi's CephConnection: %w", err)
	}
	listed, _, _ := unstructured.NestedStringSlice(connection.Object, "spec", "monitors")
	wanted := addressesLike(listed, monitors)
	if slices.Equal(slices.Sorted(slices.Values(listed)), wanted) {
		return nil
	}
	before := connection.DeepCopy()
	if err = unstructured.SetNestedStringSlice(connection.Object, wanted, "spec", "monitors"); err == nil {
		err = c.Patch(ctx, connection, client.MergeFrom(before), workloads.FieldOwner)
	}
	if err != nil {
		return fmt.Errorf("give ceph-csi the monitors' addresses: %w", err)
	}
	return nil
}

// addressesLike returns the monitors' sorted addresses with the port of the listed ones, which selects the protocol.
func addressesLike(listed []string, monitors daemon.Cluster) (addresses []string) {
	port := strconv.Itoa(config.MonPortV2)
	if v1 := strconv.Itoa(config.MonPortV1); len(listed) > 0 && strings.HasSuffix(listed[0], ":"+v1) {
		port = v1
	}
	for _, m := range monitors.Monitors {
		if !m.Joins {
			addresses = append(addresses, net.JoinHostPort(m.Address, port))
		}
	}
	return slices.Sorted(slices.Values(addresses))
}
