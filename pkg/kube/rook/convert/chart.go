package convert

import (
	"cmp"
	"strings"
)

// chartDefaults are the defaults of Rook's cluster chart 1.18 that have an effect in Holdfast, and differ from Holdfast's own.
const chartDefaults = `
cephClusterSpec:
  mon: {count: 3}
  dashboard: {enabled: true}
  storage: {useAllNodes: true, useAllDevices: true}
  resources:
    mon: {requests: {cpu: 1000m, memory: 1Gi}, limits: {memory: 2Gi}}
    mgr: {requests: {cpu: 500m, memory: 512Mi}, limits: {memory: 1Gi}}
    osd: {requests: {cpu: 1000m, memory: 4Gi}, limits: {memory: 4Gi}}
cephBlockPools:
  - name: ceph-blockpool
    spec: &copies {failureDomain: host, replicated: {size: 3}}
    storageClass: {enabled: true, name: ceph-block, isDefault: true, parameters: {imageFeatures: layering}}
cephFileSystems:
  - name: ceph-filesystem
    spec:
      metadataPool: *copies
      dataPools: [{name: data0, <<: *copies}]
      metadataServer: {activeCount: 1, activeStandby: true, resources: {requests: {cpu: 1000m, memory: 4Gi}, limits: {memory: 4Gi}}}
    storageClass: {enabled: true, name: ceph-filesystem}
cephObjectStores:
  - name: ceph-objectstore
    spec:
      metadataPool: *copies
      dataPool: {failureDomain: host, erasureCoded: {dataChunks: 2, codingChunks: 1}}
      gateway: {port: 80, instances: 1, resources: {requests: {cpu: 1000m, memory: 1Gi}, limits: {memory: 2Gi}}}
    storageClass: {enabled: true, name: ceph-bucket}
cephBlockPoolsVolumeSnapshotClass: {name: ceph-block}
cephFileSystemVolumeSnapshotClass: {name: ceph-filesystem, isDefault: true}
`

// defaultClusterName is used if the values set no cluster name. Rook's chart would use the name of its namespace.
const defaultClusterName = "ceph"

// expandChart adds the objects that Rook's chart creates for the values.
func (c reader) expandChart(given *node) {
	at := given.at
	at.byDefault = true
	values := merge(c.parseEmbedded(newScalar(at, chartDefaults)), given)
	for _, key := range []string{"cephBlockPools", "cephFileSystems", "cephObjectStores"} {
		if list := values.get(key); list.at.byDefault {
			c.note(list, Added, "the chart creates %s and its StorageClass; set this list to [] if you do not need them",
				list.items[0].get("name").str())
		}
	}
	c.expandCluster(values)
	c.eachEntry(values, "cephBlockPools", func(entry *node) {
		pool := c.addEntry("CephBlockPool", entry, entry.take("name"), entry.take("spec"))
		c.expandClass("StorageClass", "rbd", entry.take("storageClass")).setDefault("pool", pool.name())
	})
	c.eachEntry(values, "cephECBlockPools", c.expandECPool)
	c.eachEntry(values, "cephFileSystems", c.expandFilesystem)
	c.eachEntry(values, "cephObjectStores", func(entry *node) {
		store := c.addEntry("CephObjectStore", entry, entry.take("name"), entry.take("spec"))
		c.expandClass("StorageClass", "bucket", entry.take("storageClass")).setDefault("objectStoreName", store.name())
		if ingress := entry.take("ingress"); c.isEnabled(ingress) {
			store.ingress = ingress
		}
		if route := entry.take("route"); c.isEnabled(route) {
			store.route = route
		}
	})
	c.expandClass("VolumeSnapshotClass", "rbd", values.take("cephBlockPoolsVolumeSnapshotClass"))
	c.expandClass("VolumeSnapshotClass", "cephfs", values.take("cephFileSystemVolumeSnapshotClass"))
	c.drop(values, "operatorNamespace csiDriverNamePrefix kubeVersion pspEnable global enabled",
		"this value only applies to the installation of Rook")
	c.drop(values, "cephImage", noImage)
	c.drop(values, "imagePullSecrets", "set imagePullSecrets on Holdfast's operator, which passes them to all pods")
	values.take("USER-SUPPLIED VALUES") // the first line of `helm get values`
	values.take("COMPUTED VALUES")
	for _, key := range values.keys() {
		if strings.HasPrefix(key, "ceph") && !values.get(key).isZero() {
			c.checker.checkUnknownValue(key, values.take(key))
		}
	}
	c.dropUnknownValues(values)
}

func (c reader) dropUnknownValues(values *node) {
	for _, key := range values.keys() {
		switch n := values.take(key); {
		case !isRookish(n) && selectsOrEncrypts(key, n):
			c.refuse(n, "Rook ignores this value here, but it seems meant to select disks or to encrypt: move it to its place below "+
				"cephClusterSpec, or remove it")
		case n.isZero():
			c.note(n, Dropped, "it is not set")
		case isRookish(n): // without these values, the chart's defaults would select all disks
			c.refuse(n, "these values look like those of a subchart: rename this key to %s, or correct the indentation", clusterChart)
		default:
			c.warn(n, "this value is dropped, because neither Rook's chart 1.18 nor Holdfast's has it: check its name and indentation")
		}
	}
}

// isEnabled removes a section's enable flag and returns its value. It adds a note for a section that is disabled.
func (c reader) isEnabled(section *node) bool {
	if !section.isNull() && !section.isMap() {
		c.refuse(section, "want a mapping")
		return false
	}
	enabled := c.flag(section.take("enabled"))
	if !enabled && !section.isEmpty() {
		c.note(section, Dropped, "it is not enabled")
	}
	return enabled
}

func (c reader) eachEntry(values *node, key string, expand func(entry *node)) {
	for _, entry := range c.listOf(values.take(key)) {
		if !entry.isMap() {
			c.refuse(entry, "want a mapping")
			continue
		}
		expand(entry)
		c.dropUnknownValues(entry)
	}
}

func (c reader) addEntry(kind string, entry, name, spec *node) *object {
	if spec.isNull() {
		spec = newMap(entry.at.below("spec"))
	}
	o := &object{kind: kind, source: entry, metadata: newMap(entry.at), body: spec}
	o.metadata.put("name", name)
	c.objects = append(c.objects, o)
	return o
}

func (c reader) expandCluster(values *node) {
	values.setDefault("clusterName", defaultClusterName)
	spec := values.take("cephClusterSpec")
	cluster := c.addEntry("CephCluster", spec, values.take("clusterName"), spec)
	c.setConfigOverride(values.take("configOverride"))
	if toolbox := values.take("toolbox"); c.isEnabled(toolbox) {
		c.toolbox = true
		c.drop(toolbox, strings.Join(toolbox.keys(), " "), "Holdfast's toolbox has no settings")
	}
	if monitoring := values.take("monitoring"); monitoring.isMap() {
		for _, key := range []string{"enabled", "createPrometheusRules"} {
			if on := monitoring.take(key); c.flag(on) {
				c.monitoring.put(key, on)
			}
		}
		c.addMonitoringLabels(monitoring.get("prometheusRule").take("labels"))
		removeEmpty(monitoring)
		c.drop(monitoring, strings.Join(monitoring.keys(), " "), "Holdfast has its own metrics and alerts (docs/guides/monitoring.md)")
	} else if !monitoring.isNull() {
		c.refuse(monitoring, "want a mapping")
	}
	ingress, route := values.get("ingress"), values.get("route")
	if dashboard := ingress.take("dashboard"); !dashboard.isEmpty() {
		cluster.ingress = dashboard
	}
	if dashboard := route.take("dashboard"); !dashboard.isEmpty() {
		cluster.route = dashboard
	}
	for _, key := range []string{"ingress", "route"} {
		if values.get(key).isMap() {
			c.dropUnknownValues(values.take(key))
		}
	}
}

func (c reader) addMonitoringLabels(labels *node) {
	if !labels.isEmpty() && c.normalize(labels, c.schemas["metadata"].Properties["labels"]) {
		c.monitoring.put("labels", merge(c.monitoring.get("labels"), labels))
		if c.Values {
			c.note(labels, Changed, "they become monitoring.labels")
		} else {
			c.note(labels, Dropped, "the manifests have no objects for Prometheus")
		}
	}
}

// expandECPool adds an erasure-coded pool, and the replicated pool that holds the metadata of its images.
func (c reader) expandECPool(entry *node) {
	spec := entry.get("spec")
	data := c.addEntry("CephBlockPool", entry, entry.take("name"), spec.take("dataPool"))
	metadata := c.addEntry("CephBlockPool", entry, newScalar(entry.at, data.name()+"-metadata"), spec.take("metadataPool"))
	c.note(entry, Changed, "this entry becomes the pools %s and %s", data.name(), metadata.name())
	if spec.isMap() {
		c.dropUnknownValues(entry.take("spec"))
	}
	class, given := entry.take("storageClass"), entry.take("parameters")
	if !given.isNull() {
		class.put("parameters", merge(class.get("parameters"), given))
	}
	parameters := c.expandClass("StorageClass", "rbd", class)
	parameters.set("pool", metadata.name())
	parameters.set("dataPool", data.name())
}

func (c reader) expandFilesystem(entry *node) {
	fs := c.addEntry("CephFilesystem", entry, entry.take("name"), entry.take("spec"))
	class := entry.take("storageClass")
	pool := cmp.Or(class.take("pool").str(), "data0")
	parameters := c.expandClass("StorageClass", "cephfs", class)
	parameters.setDefault("fsName", fs.name())
	parameters.setDefault("pool", fs.name()+"-"+pool)
	if count := fs.body.get("metadataServer", "activeCount"); count.integer() > 1 {
		group := c.addEntry("CephFilesystemSubVolumeGroup", entry, newScalar(entry.at, fs.name()+"-csi"), nil)
		group.body.set("filesystemName", fs.name())
		group.body.set("name", "csi")
		group.body.ensure("pinning").set("distributed", int64(1))
		c.note(count, Added, "the subvolume group %s spreads volumes over the metadata servers, as in Rook's chart", group.name())
	}
}

// defaultAnnotation returns the annotation that marks the default class of a kind.
func defaultAnnotation(kind string) string {
	if kind == "StorageClass" {
		return "storageclass.kubernetes.io/is-default-class"
	}
	return "snapshot.storage.kubernetes.io/is-default-class"
}

// expandClass adds a class if the values enable it, and returns its parameters.
func (c reader) expandClass(kind, driver string, class *node) (parameters *node) {
	if !c.isEnabled(class) {
		return nil
	}
	o := &object{kind: kind, driver: driver, source: class, metadata: newMap(class.at), body: class}
	for _, key := range []string{"name", "labels", "annotations"} {
		o.metadata.put(key, class.take(key))
	}
	if isDefault := class.take("isDefault"); c.flag(isDefault) {
		o.metadata.ensure("annotations").put(defaultAnnotation(kind), newScalar(isDefault.at, "true"))
	}
	if kind == "StorageClass" && driver != "bucket" {
		class.setDefault("allowVolumeExpansion", true)
	}
	for _, key := range class.keys() {
		class.get(key).optional = c.schemas[kind].Properties[key] == nil // Rook's chart ignores this field
	}
	c.objects = append(c.objects, o)
	return class.ensure("parameters")
}
