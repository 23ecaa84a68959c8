package statusapi

// ClientInfo describes a client of `holdfast client export`.
type ClientInfo struct {
	Name      string `json:"name"`
	Namespace string `json:"namespace"` // the RBD namespace and subvolume group of its volumes
	Revoked   bool   `json:"revoked"`   // it has no Ceph users; its volumes still exist
	// Machines lists the IP addresses that are connected; for a revoked client, those that are not blocklisted yet. In the result of a
	// revocation, it lists those that were disconnected.
	Machines []string `json:"machines"`
	// Unconfirmed lists the nodes that have a mount whose connection is unknown. A revocation reaches such a mount only while it is
	// connected to a monitor.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// Unchecked is set if it is unknown whether the connections of a revoked client are blocklisted.
	Unchecked bool `json:"unchecked,omitempty"`
}
