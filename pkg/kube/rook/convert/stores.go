package convert

import (
	"cmp"
	"slices"
	"strings"
)

// storePools has the field of a CephObjectStore that gets the layout of each pool, by the end of the pool's name.
var storePools = map[string]string{"buckets.data": "dataPool", "buckets.index": "metadataPool"}

// moveIntoStore reports whether a CephBlockPool defines a pool of an object store, which Holdfast creates with the store.
func (c *poolConverter) moveIntoStore(o *object) bool {
	if o.kind != "CephBlockPool" {
		return false
	}
	name, role, isNamedSo := strings.Cut(cmp.Or(o.body.get("name").str(), o.name()), ".rgw.")
	application := o.body.get("application")
	if !isNamedSo && application.str() != "rgw" {
		if !slices.Contains([]string{"", "rbd"}, application.str()) {
			c.warn(o.body.take("application"), "Holdfast creates this pool for RBD: a file system's pools belong in its CephFilesystem")
		}
		return false
	}
	store, field := c.find("CephObjectStore", name), storePools[role]
	switch {
	case !isNamedSo || name == "" || store == nil:
		c.refuse(o.source, "this is a pool of an object store, which must have its own pools: pass the store with another -f if the pool's "+
			"name is STORE.rgw.*; otherwise remove the pool, and set the store's metadataPool and dataPool")
	case field == "":
		c.warn(o.source, "this pool is dropped, because Holdfast creates it with the layout of the store's metadataPool")
	case !store.body.get(field).isZero():
		c.warn(o.source, "this pool is dropped, because the store's %s defines it too", field)
	default:
		o.body.take("name")
		o.body.take("application")
		store.body.put(field, o.body)
		c.note(o.source, Changed, "this pool becomes the %s of the CephObjectStore %s", field, name)
	}
	return true
}

// convertGatewayNetwork opens the gateways' ports on the nodes if Rook's gateways use the host network, which they do with their cluster.
func (c *poolConverter) convertGatewayNetwork(gateway *node) {
	own := gateway.take("hostNetwork")
	isOn := own.isTrue()
	if !own.isNull() {
		c.flag(own)
	} else if cluster := c.find("CephCluster", ""); cluster != nil {
		network := cluster.body.get("network")
		isOn = network.get("provider").str() == "host" || network.get("provider").isEmpty() && network.get("hostNetwork").isTrue()
	}
	if !isOn {
		c.note(own, Dropped, "gateways use the pod network")
		return
	}
	for from, to := range map[string]string{"port": "hostPort", "securePort": "secureHostPort"} {
		if port := gateway.get(from); !port.isZero() {
			gateway.put(to, port.clone())
			c.warnBeside(port, "Rook's gateways listen on the nodes, so gateway.%s is set: while Rook runs, choose another port or other nodes", to)
		}
	}
}
