package convert

// explainNFS cannot create Shares, because a CephNFS describes only servers. Its exports are stored in Ceph.
func (c reader) explainNFS(document *node) {
	c.note(document, Warning, "the CephNFS %s is not converted, because its exports are not in the input. List them with "+
		"`ceph nfs export ls NAME --detailed`. Move each export's files into a CephFS claim, and create a Share with spec.claimName, and with "+
		"the clients' networks in spec.nfs.allow (docs/guides/shares-kubernetes.md). Each Share has one server with a new address. "+
		"Buckets cannot be shared", document.get("metadata", "name").str())
	if security := document.get("spec", "security"); hasAny(security, "kerberos sssd") {
		c.note(security, Warning, "a Share has neither Kerberos nor SSSD, and trusts the user IDs that the allowed machines send: for passwords "+
			"and encryption, use spec.smb")
	}
}
