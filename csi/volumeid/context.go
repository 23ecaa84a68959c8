package volumeid

import (
	"fmt"
	"sort"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Context describes a volume to the node. It is CSI's volume_context, which is stored in the PersistentVolume and passed to node calls. It
// contains no secrets. The values are the StorageClass's, validated by the controller.
type Context struct {
	ClusterID string
	Name      string // the CSI name, for messages

	// These fields apply to RBD.
	Pool           string
	RadosNamespace string
	Image          string
	MapOptions     string // krbd map options, comma separated
	UnmapOptions   string
	MkfsOptions    string
	Encrypted      string // "true" for a LUKS2 image, whose wrapped key is in its metadata
	FsType         string // the file system to create; empty: the node chooses

	// These fields apply to CephFS.
	Filesystem         string
	SubvolumePath      string
	KernelMountOptions string
	FuseMountOptions   string
	ReadOnly           string // "true": a snapshot-backed volume, which cannot be written

	// These fields apply to both drivers.
	Mounter string // "", "auto", "krbd", "fuse-loop" (rbd); "", "auto", "kernel", "fuse" (cephfs)
}

func (c *Context) fields() map[string]*string {
	return map[string]*string{
		"clusterID": &c.ClusterID, "name": &c.Name, "pool": &c.Pool, "radosNamespace": &c.RadosNamespace,
		"image": &c.Image, "mapOptions": &c.MapOptions, "unmapOptions": &c.UnmapOptions,
		"mkfsOptions": &c.MkfsOptions, "fsType": &c.FsType, "fsName": &c.Filesystem,
		"subvolumePath": &c.SubvolumePath, "kernelMountOptions": &c.KernelMountOptions,
		"fuseMountOptions": &c.FuseMountOptions, "mounter": &c.Mounter,
		"readOnly": &c.ReadOnly, "encrypted": &c.Encrypted,
	}
}

// Map encodes c for CSI; empty fields are left out.
func (c *Context) Map() map[string]string {
	m := map[string]string{}
	for key, value := range c.fields() {
		if *value != "" {
			m[key] = *value
		}
	}
	return m
}

// ParseContext parses a volume_context. It ignores the keys that Kubernetes adds, with the prefix "csi.storage.k8s.io/" or
// "storage.kubernetes.io/". Any other unknown key is fault.Invalid, because it would be an option that is silently ignored.
func ParseContext(m map[string]string) (Context, error) {
	var c Context
	fields := c.fields()
	var unknown []string
	for key, value := range m {
		if field, ok := fields[key]; ok {
			*field = value
		} else if !strings.HasPrefix(key, "csi.storage.k8s.io/") && !strings.HasPrefix(key, "storage.kubernetes.io/") {
			unknown = append(unknown, fmt.Sprintf("%q", key))
		}
	}
	if len(unknown) > 0 {
		sort.Strings(unknown)
		return Context{}, fault.New(fault.Invalid,
			"volume context has unknown keys %s: the volume was created by a newer Holdfast or edited manually", strings.Join(unknown, ", "))
	}
	return c, nil
}
