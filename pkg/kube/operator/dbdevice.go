package operator

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// kernelName matches the names that the kernel gives to disks.
var kernelName = regexp.MustCompile(`^(/dev/[^/]+|(sd|vd|xvd|nvme[0-9]|mmcblk|md|dm-)[a-z0-9]*)$`)

// dbDeviceOf returns the device for the DBs of a node's new OSDs, and the size of each DB.
func dbDeviceOf(spec v1alpha1.StorageSpec, node string) (device string, size storage.Bytes, err error) {
	c := nodeConfig(spec, node)
	mib, invalid := strconv.ParseUint(cmp.Or(c.DatabaseSizeMB, "0"), 10, 32)
	switch {
	case c.MetadataDevice == "":
		return "", 0, nil
	case spec.Encrypted():
		return "", 0, fault.New(fault.Invalid, "metadataDevice cannot be combined with encryption, because the DB would not be encrypted")
	case invalid != nil || mib > 0 && mib < 1024:
		return "", 0, fault.New(fault.Invalid, "databaseSizeMB of node %s must be a number of at least 1024, not %q", node, c.DatabaseSizeMB)
	}
	return c.MetadataDevice, storage.Bytes(mib) * storage.MiB, nil
}

// dbKernelName returns a node's metadataDevice without /dev/ if it is a kernel name, and otherwise "".
func dbKernelName(spec v1alpha1.StorageSpec, node string) string {
	if name := nodeConfig(spec, node).MetadataDevice; kernelName.MatchString(name) && diskSelectionOf(spec, node, nil).any() {
		return strings.TrimPrefix(name, "/dev/")
	}
	return ""
}

// approvedDB returns the ID that an approval has recorded for the kernel name of a node's metadataDevice, or "".
func approvedDB(cluster *v1alpha1.CephCluster, node string) string {
	for _, d := range cluster.Status.MetadataDevicesApproved {
		if d.Node == node && d.Name == dbKernelName(cluster.Spec.Storage, node) {
			return d.ID
		}
	}
	return ""
}

// resolveKernelNames replaces the kernel name of the DB device by its approved ID. Until the approval, it selects no disk, because an
// existing OSD cannot get a DB device. It also adds the kernel names of partitions, which the agent reports but does not use.
func resolveKernelNames(cluster *v1alpha1.CephCluster, node string, disks pods.Selection) pods.Selection {
	partitions := diskSelectionOf(cluster.Spec.Storage, node, nil).partitions
	if name := dbKernelName(cluster.Spec.Storage, node); name != "" {
		if disks.DB = approvedDB(cluster, node); disks.DB == "" {
			disks = pods.Selection{Classes: disks.Classes}
		}
		if storage.IsPartitionName(name) {
			partitions = append(partitions, name)
		}
	}
	disks.Disks = slices.Concat(disks.Disks, partitions)
	return disks
}
