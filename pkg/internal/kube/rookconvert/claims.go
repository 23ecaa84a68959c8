package rookconvert

// convertClaims converts the device sets and the monitors' claims, whose fields have the same meaning in Holdfast.
func (c *conversion) convertClaims(spec *node) {
	sets := spec.get("storage", "storageClassDeviceSets")
	templates := []*node{spec.get("mon", "volumeClaimTemplate")}
	for _, set := range sets.list() {
		for _, key := range []string{"placement", "preparePlacement"} {
			set.get(key).walk(func(n *node) {
				if n.str() == "rook-ceph-osd-prepare" { // the pod that formats a claim has the labels of an OSD
					n.value, n.text = "rook-ceph-osd", "rook-ceph-osd"
				}
			})
			c.convertPlacement(set.get(key))
		}
		for _, key := range []string{"tuneDeviceClass", "tuneFastDeviceClass"} {
			if tune := set.take(key); tune.isTrue() {
				c.warn(tune, "this field is dropped, so Ceph's defaults apply: if the OSDs need other options, set them in spec.cephConfig")
			}
		}
		templates = append(templates, set.get("volumeClaimTemplates").list()...)
	}
	for _, template := range templates {
		c.drop(template, "apiVersion kind status", "a template needs only metadata and spec")
		c.drop(template.get("metadata"), "namespace creationTimestamp", "the operator sets it")
	}
	if len(sets.list()) > 0 {
		c.warn(sets, "Holdfast creates new claims and does not use Rook's: their StorageClasses must exist, and provide new or empty volumes")
	}
}
