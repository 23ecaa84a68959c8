package convert

import (
	"bytes"
	"fmt"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/deploy"
)

// YAML returns the values, or the objects as a stream of documents.
func (r Result) YAML() ([]byte, error) {
	documents := r.Objects
	if r.Values != nil {
		documents = []any{r.Values}
	}
	var texts [][]byte
	for _, document := range documents {
		text, err := yaml.Marshal(document)
		if err != nil {
			return nil, fmt.Errorf("encode the output: %w", err)
		}
		texts = append(texts, text)
	}
	return bytes.Join(texts, []byte("---\n")), nil
}

func (c *conversion) manifests() (all []any) {
	for _, o := range c.objects {
		all = append(all, c.manifest(o, c.Namespace).plain())
	}
	for _, o := range c.objects {
		if o.ingress != nil {
			all = append(all, c.publisher.ingressManifest(o))
		}
		if o.route != nil {
			all = append(all, c.publisher.routeManifests(o)...)
		}
	}
	return all
}

func (c *conversion) manifest(o *object, namespace string) *node {
	manifest, metadata := newMap(o.source.at), o.metadata.clone()
	if o.driver == "" {
		manifest.set("apiVersion", "holdfast.io/v1alpha1")
		manifest.put("spec", o.body)
		metadata.set("namespace", namespace)
		protect(metadata)
	} else {
		example := c.classes[o.driver+" "+o.kind]
		manifest = o.body.clone()
		manifest.set("apiVersion", example.APIVersion)
		if o.kind == "StorageClass" {
			manifest.set("provisioner", example.Provisioner)
		} else {
			manifest.set("driver", example.Driver)
		}
		for key, value := range example.Parameters {
			if value == deploy.Namespace {
				value = namespace
			}
			if namesSecret(key) {
				manifest.ensure("parameters").set(key, value)
			}
		}
	}
	removeEmpty(metadata)
	manifest.set("kind", o.kind)
	manifest.put("metadata", metadata)
	return manifest
}

func removeEmpty(n *node) {
	for _, key := range n.keys() {
		if n.get(key).isEmpty() {
			n.take(key)
		}
	}
}

// chartLists names the list in the chart's values for each kind that has one.
var chartLists = map[string]string{
	"CephBlockPool": "cephBlockPools", "CephFilesystem": "cephFileSystems", "CephObjectStore": "cephObjectStores",
}

// values returns the objects as values of the chart holdfast-cluster.
func (c *conversion) values() *node {
	values, entries := newMap(place{}), map[*object]*node{}
	appendTo := func(key string, item *node) {
		values.put(key, newList(place{}, append(values.get(key).list(), item)...))
	}
	for _, o := range c.objects {
		switch list := chartLists[o.kind]; {
		case o.kind == "CephCluster":
			merge(values, o.metadata.clone())
			values.put("clusterName", values.take("name"))
			values.put("cephClusterSpec", o.body)
			values.ensure("ingress").put("dashboard", o.ingress)
			values.ensure("route").put("dashboard", o.route)
		case list != "":
			entry := o.metadata.clone()
			entry.put("spec", o.body)
			entry.put("ingress", o.ingress)
			entry.get("ingress").set("enabled", true)
			entry.put("route", o.route)
			entry.get("route").set("enabled", true)
			removeEmpty(entry)
			entries[o] = entry
			appendTo(list, entry)
		case o.driver == "" || !c.placeClass(o, values, entries):
			appendTo("extraObjects", c.manifest(o, "{{.Release.Namespace}}"))
		}
	}
	if c.toolbox {
		values.ensure("toolbox").set("enabled", true)
	}
	values.put("monitoring", c.monitoring)
	removeEmpty(values)
	values.ensure("cephClusterSpec").ensure("storage") // without this key, the chart selects disks
	return values
}

// placeClass stores a class under the corresponding key of the chart's values. It returns false if the chart has no such key, or if
// another class already uses it.
func (c *conversion) placeClass(o *object, values *node, entries map[*object]*node) bool {
	class := merge(o.body.clone(), o.metadata.clone())
	parameters := class.get("parameters")
	parent := values
	key := map[string]string{"rbd": "cephBlockPoolsVolumeSnapshotClass", "cephfs": "cephFileSystemVolumeSnapshotClass"}[o.driver]
	if o.kind == "StorageClass" {
		owner := map[string][2]string{
			"rbd": {"CephBlockPool", "pool"}, "cephfs": {"CephFilesystem", "fsName"}, "bucket": {"CephObjectStore", "objectStoreName"},
		}[o.driver]
		name := parameters.take(owner[1]).str()
		if name == "" {
			return false
		}
		parent, key = entries[c.find(owner[0], name)], "storageClass"
		if pool, is := strings.CutPrefix(parameters.get("pool").str(), name+"-"); is {
			parameters.take("pool")
			class.set("pool", pool)
		}
	}
	if parent == nil || parent.get(key) != nil {
		return false
	}
	if annotations := class.get("annotations"); annotations.get(defaultAnnotation(o.kind)).str() == "true" && o.driver != "bucket" {
		annotations.take(defaultAnnotation(o.kind))
		class.set("isDefault", true)
	}
	class.set("enabled", true)
	removeEmpty(class)
	parent.put(key, class)
	return true
}
