package convert

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// convertClaims converts the device sets and the monitors' claims, whose fields have the same meaning in Holdfast.
func (c diskConverter) convertClaims(spec *node) {
	sets := spec.get("storage", "storageClassDeviceSets")
	templates := []*node{spec.get("mon", "volumeClaimTemplate")}
	for _, set := range sets.list() {
		for _, key := range []string{"placement", "preparePlacement"} {
			set.get(key).walk(func(term *node) { c.convertClaimSelector(term.get("labelSelector")) })
			c.podPlacer.convertPlacement(set.get(key))
		}
		for _, key := range set.keys() {
			if !strings.HasPrefix(key, "tune") {
				continue
			}
			if tune := set.take(key); !tune.isZero() {
				c.warn(tune, "this field is dropped, so Ceph's defaults apply: if the OSDs need other options, set them in spec.cephConfig")
			}
		}
		if encrypt := spec.get("storage", "config", "encryptedDevice"); encrypt.str() == "true" && !set.get("encrypted").isTrue() {
			c.warn(set, "unlike in Rook, config.encryptedDevice also encrypts this set")
		}
		templates = append(templates, set.get("volumeClaimTemplates").list()...)
	}
	for _, template := range templates {
		c.drop(template, "apiVersion kind status", "a template needs only metadata and spec")
		c.drop(template.get("metadata"), "namespace creationTimestamp", "the operator sets it")
		c.raiseRequest(template.get("spec", "resources", "requests"))
	}
	if len(sets.list()) > 0 {
		c.warn(sets, "Holdfast creates new claims and does not use Rook's: their StorageClasses must exist, and provide new or empty volumes")
	}
}

// raiseRequest gives a claim the least size that the operator accepts. Rook's users request 1 byte to bind a local volume of any size.
func (c diskConverter) raiseRequest(requests *node) {
	request := requests.get("storage")
	if request.isNull() || request.hasVariable() {
		return
	}
	text := fmt.Sprint(request.value)
	size, err := storage.ParseBytes(text)
	if strings.HasPrefix(text, "-") {
		c.refuse(request, "want a size such as 100Gi")
	} else if err == nil && (size < storage.GiB || strings.HasSuffix(text, "m")) { // for Kubernetes, m is a thousandth
		c.warn(requests.set("storage", "1Gi"), "it becomes 1Gi, the smallest claim that the operator creates; a daemon uses its whole volume")
	}
}

func (c diskConverter) hasPortableOSDs() bool {
	cluster := c.find("CephCluster", "")
	return cluster != nil && slices.ContainsFunc(cluster.body.get("storage", "storageClassDeviceSets").list(), func(set *node) bool {
		return set.get("portable").isTrue()
	})
}

// The labels of the pods of OSDs on claims.
const (
	setLabel, rookSetLabel, rookClaimLabel = "holdfast.io/device-set", "ceph.rook.io/DeviceSet", "ceph.rook.io/pvc"
	rookOSD, rookPreparation               = "rook-ceph-osd", "rook-ceph-osd-prepare"
)

// convertClaimSelector rewrites the labels that only the pods of Rook's device sets have.
func (c diskConverter) convertClaimSelector(selector *node) {
	labels := selector.get("matchLabels")
	if set := labels.take(rookSetLabel); set != nil {
		c.note(labels.set(setLabel, set.str()), Changed, "it replaces "+rookSetLabel)
	}
	keys, apps := labels.keys(), []*node{labels.get("app")}
	for _, e := range selector.get("matchExpressions").list() {
		key, values := e.get("key").str(), e.get("values").list()
		if key == rookSetLabel || key == rookClaimLabel && len(values) == 0 {
			c.note(e.set("key", setLabel), Changed, "it becomes "+setLabel)
		}
		keys = append(keys, e.get("key").str())
		if len(values) == 1 {
			apps = append(apps, values[0])
		}
	}
	for _, app := range apps {
		if app.str() == rookPreparation {
			c.warn(app, "this now also selects the running OSDs, whose labels the formatting pods have: with a required anti-affinity, "+
				"each node or zone gets only one OSD")
			app.value, app.text = rookOSD, rookOSD
		}
	}
	if i := slices.IndexFunc(keys, func(key string) bool { return strings.HasPrefix(key, "ceph.rook.io/") }); i >= 0 {
		c.warn(selector, "no Holdfast pod has the label %s: select OSDs by "+setLabel, keys[i])
	}
}
