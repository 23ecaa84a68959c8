package volumeid

// These keys of a volume's context mark the standby copy of a volume in another cluster. Its snapshots inherit them.
const (
	// StandbyCopy has the ID of the mirror. Only that mirror may change the volume, and only its snapshots are consistent. As a parameter, the
	// key marks a new volume, or permits a snapshot.
	StandbyCopy = "csi.storage.k8s.io/holdfast/standby-copy"
	// SenderKey is set while the key of an encrypted copy is wrapped with the other cluster's passphrase.
	SenderKey = "csi.storage.k8s.io/holdfast/sender-key"
)
