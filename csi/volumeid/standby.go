package volumeid

import "github.com/holdfast-storage/holdfast/pkg/base/fault"

// These keys of a volume's context mark the standby copy of a volume in another cluster. Its snapshots inherit them.
const (
	// StandbyCopy has the ID of the mirror. Only that mirror may change the volume, and only its snapshots are consistent. As a parameter, the
	// key marks a new volume, or permits a snapshot.
	StandbyCopy = "csi.storage.k8s.io/holdfast/standby-copy"
	// SenderKey is set while the key of an encrypted copy is wrapped with the other cluster's passphrase.
	SenderKey = "csi.storage.k8s.io/holdfast/sender-key"
	// NewestCopy has the name of the snapshot that a promotion returns to.
	NewestCopy = "csi.storage.k8s.io/holdfast/newest-copy"
)

// Replaced marks a volume whose copy was promoted with force. Its value is the name of the peer.
const Replaced = "csi.storage.k8s.io/holdfast/replaced"

// RefuseReplaced refuses to attach an outdated volume, whose writes would not reach the one that is in use.
func RefuseReplaced(volume string, volumeContext map[string]string) error {
	if volumeContext[Replaced] == "" {
		return nil
	}
	return fault.New(fault.Precondition, "volume %q was replaced by its copy at %s: `holdfast mirror demote` makes it the copy, and "+
		"`holdfast mirror promote --force` keeps it", volume, volumeContext[Replaced])
}

// RefuseStandby refuses a standby copy, whose content may be half updated, and must not change between transfers.
func RefuseStandby(volume string, volumeContext map[string]string) error {
	if volumeContext[StandbyCopy] == "" {
		return nil
	}
	return fault.New(fault.Precondition, "volume %q is the standby copy of a volume in another cluster: clone one of its snapshots "+
		"to read it, or use it here after `holdfast mirror promote`, or a VolumeRestore with fromMirror", volume)
}

// CheckSnapshotDeletion refuses the snapshot that a standby copy would be promoted from. The context is that of the snapshot's volume.
func CheckSnapshotDeletion(snapshot string, volumeContext map[string]string) error {
	if volumeContext[StandbyCopy] == "" || volumeContext[NewestCopy] != snapshot {
		return nil
	}
	return fault.New(fault.Precondition, "snapshot %q is the newest complete state of a standby copy, which a failover needs. It can be "+
		"deleted after the next transfer, or after its volume", snapshot)
}
