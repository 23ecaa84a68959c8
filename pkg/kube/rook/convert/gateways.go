package convert

// Rook takes the settings of metadata servers and gateways only from their own objects. Holdfast also applies those of the CephCluster.

// podSettings are the fields of a CephCluster that have an entry for each kind of daemon.
var podSettings = []string{"placement", "resources", "labels", "annotations", "priorityClassNames"}

// ownObjects has the kind of object, and its field, from which Rook configures each of these daemons.
var ownObjects = map[string]struct{ kind, field string }{
	"mds": {"CephFilesystem", "metadataServer"}, "rgw": {"CephObjectStore", "gateway"},
}

func (c clusterConverter) dropGatewaySettings(spec *node) {
	for daemon, own := range ownObjects {
		for _, field := range podSettings {
			if n := spec.get(field).take(daemon); !n.isZero() {
				c.warn(n, "this key is dropped, because Rook configures these daemons by their own object: set it in spec.%s of the %s", own.field,
					own.kind)
			}
		}
	}
}

// exemptGateways overrides the rules of placement.all for the input's metadata servers and gateways, and reports the settings that cannot
// be overridden.
func (c clusterConverter) exemptGateways(spec *node) {
	all := spec.get("placement", "all")
	for daemon, own := range ownObjects {
		if c.find(own.kind, "") == nil {
			continue
		}
		for _, key := range []string{"nodeAffinity", "podAffinity", "podAntiAffinity", "topologySpreadConstraints"} {
			rule := all.get(key)
			if rule.isEmpty() {
				continue
			}
			none := newMap(rule.at)
			if rule.isList() {
				none = newList(rule.at)
			}
			none.accepted = true // although it is empty
			spec.ensure("placement").ensure(daemon).put(key, none)
			c.note(rule, Changed, "placement.%s.%s is added and empty, because Rook does not apply placement.all to a %s", daemon, key, own.kind)
		}
		for _, n := range []*node{
			all.get("tolerations"), spec.get("labels", "all"), spec.get("annotations", "all"), spec.get("priorityClassNames", "all"),
		} {
			if !n.isEmpty() {
				c.warn(n, "unlike in Rook, this also applies to metadata servers and gateways")
			}
		}
	}
}
