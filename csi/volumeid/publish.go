package volumeid

import (
	"encoding/json"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// The keys of CSI's publish_context, which the controller passes to the node.
const (
	PublishReadOnly = "readOnly"    // "true": the node may not write
	PublishID       = "publication" // a new ID each time the volume is published to the node
	// PublishPath is the current path of a CephFS volume that is no longer at the subvolumePath in its volume context. A PersistentVolume's
	// context never changes, but a Ceph release with a new subvolume layout may move the files.
	PublishPath = "subvolumePath"
	// PublishVolume is the context of a volume that ceph-csi created, built from its journal. The volume_context that ceph-csi wrote
	// differs between its versions, and is not reliable.
	PublishVolume = "volume"
)

// EncodePublished writes a volume's context as the value of PublishVolume.
func EncodePublished(context map[string]string) string {
	data, _ := json.Marshal(context) // a map of strings always encodes
	return string(data)
}

// ParsePublished parses a value of PublishVolume, and adds the mkfs and mount options from ceph-csi's volume_context.
func ParsePublished(value string, old map[string]string) (Context, error) {
	var fields map[string]string
	if err := json.Unmarshal([]byte(value), &fields); err != nil {
		return Context{}, fault.New(fault.Invalid,
			"publish_context lacks %q, which the controller sets for ceph-csi volumes: publish the volume first", PublishVolume)
	}
	c, err := ParseContext(fields)
	if err != nil {
		return c, err
	}
	c.MkfsOptions, c.KernelMountOptions, c.FuseMountOptions = old["mkfsOptions"], old["kernelMountOptions"], old["fuseMountOptions"]
	return c, nil
}
