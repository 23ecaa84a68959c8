package convert

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/csi/request/parameter"
	"github.com/holdfast-storage/holdfast/csi/request/topology"
	"github.com/holdfast-storage/holdfast/deploy"
)

// exampleClass is an example class from deploy/. It provides the driver's name and the names of the driver's Secrets.
type exampleClass struct {
	APIVersion, Provisioner, Driver string
	Parameters                      map[string]string
}

const fstype = "csi.storage.k8s.io/fstype"

// loadExampleClasses returns the classes by "DRIVER KIND".
func loadExampleClasses() (map[string]exampleClass, error) {
	all := map[string]exampleClass{"bucket StorageClass": {APIVersion: "storage.k8s.io/v1", Provisioner: "holdfast.io/bucket"}}
	for _, driver := range []string{"rbd", "cephfs"} {
		for kind, file := range map[string]string{"StorageClass": "storageclass.yaml", "VolumeSnapshotClass": "snapshotclass.yaml"} {
			var class exampleClass
			text, err := deploy.ExampleClasses.ReadFile("csi/" + driver + "/" + file)
			if err == nil {
				err = yaml.Unmarshal(text, &class)
			}
			if err != nil {
				return nil, fmt.Errorf("read the %s of the %s driver: %w", kind, driver, err)
			}
			all[driver+" "+kind] = class
		}
	}
	return all, nil
}

func namesSecret(parameter string) bool {
	return strings.HasPrefix(parameter, "csi.storage.k8s.io/") && strings.Contains(parameter, "-secret-name")
}

// convertClass rewrites a class, and makes Rook's defaults explicit. It omits the driver and the Secrets, which are added when the output
// is written.
func (c *conversion) convertClass(o *object) {
	c.convertClassName(o)
	class, parameters := o.body, o.body.ensure("parameters")
	if secrets := slices.DeleteFunc(parameters.keys(), func(key string) bool { return !namesSecret(key) }); len(secrets) > 0 {
		for _, key := range secrets {
			parameters.take(key)
		}
		c.note(parameters, Changed, "the parameters csi.storage.k8s.io/*-secret-* now refer to Holdfast's Secrets")
	}
	c.convertClusterID(o, parameters)
	for _, key := range parameters.keys() {
		if strings.HasPrefix(key, "compression_") {
			c.dropKey(parameters, key, "this parameter has no effect in a StorageClass: to compress data, set it in the pool's spec.parameters")
		} else if strings.EqualFold(key, "fstype") && parameters.get(fstype) == nil { // the provisioner's old name
			parameters.put(fstype, parameters.take(key))
			c.note(parameters.get(fstype), Changed, "it becomes "+fstype)
		}
	}
	c.drop(parameters, "pg_num pgp_num", "this parameter has no effect in a StorageClass")
	c.drop(parameters, "volumeNamePrefix snapshotNamePrefix", "Holdfast chooses the names of images and subvolumes")
	rules := parameter.Rules{"clusterID": parameter.Any("a clusterID")}
	if o.kind == "StorageClass" {
		class.setDefault("reclaimPolicy", "Delete")
		class.setDefault("volumeBindingMode", "Immediate")
		rules = c.convertStorageClass(o, parameters)
	} else {
		class.setDefault("deletionPolicy", "Delete")
	}
	for _, key := range parameters.keys() {
		value := parameters.get(key)
		switch rule, known := rules[key]; {
		case value.isEmpty():
			c.dropKey(parameters, key, "it is not set")
		case !known && isIgnoredParameter(o, key):
			c.warn(parameters.take(key), "this parameter is dropped, because neither Rook's driver nor Holdfast's reads it in such a class")
		case !known:
			c.refuse(value, "Holdfast's driver has no such parameter: remove it from the input if you do not need it")
		case strings.Contains(value.str(), "{{"):
			c.refuse(value, "templates are not evaluated: write the literal value instead")
		case !value.hasVariable() && !rule.OK(value.str()):
			c.refuse(value, "want %s", rule.Want)
		}
	}
}

func (c *conversion) convertClassName(o *object) {
	name, annotations := o.metadata.get("name"), o.metadata.get("annotations")
	if c.ClassPrefix == "" {
		c.warnBeside(name, "Rook's %s has the same name, and cannot be changed: to run beside it, convert with --class-prefix", o.kind)
	} else {
		c.note(o.metadata.set("name", c.ClassPrefix+name.str()), Changed, "the class is renamed to %s", c.ClassPrefix+name.str())
	}
	key := defaultAnnotation(o.kind)
	if beta := annotations.take("storageclass.beta.kubernetes.io/is-default-class"); beta.str() == "true" {
		annotations.put(key, beta)
	}
	switch isDefault := annotations.get(key); {
	case isDefault.str() == "" || isDefault.str() == "false":
		annotations.take(key)
	case c.ClassPrefix != "":
		c.dropKey(annotations, key, "Rook's class stays the default")
	default:
		c.warnBeside(isDefault, "this class is marked as the default: while Rook runs, make sure that only one class is the default")
	}
}

// groupID matches the clusterID that Rook generates for a subvolume group or a RADOS namespace.
var groupID = regexp.MustCompile(`^[0-9a-f]{32}$`)

// releaseNamespace matches the Helm template for the cluster's own namespace.
var releaseNamespace = regexp.MustCompile(`^\{\{\s*\$?\.Release\.Namespace\s*\}\}$`)

func (c *conversion) convertClusterID(o *object, parameters *node) {
	id := parameters.get("clusterID")
	isForeign := !id.hasVariable() && !releaseNamespace.MatchString(id.str()) && id.str() != c.home
	switch group := c.groups[id.str()]; {
	case id == nil:
	case group != nil && o.driver == "cephfs":
		group.put("clusterID", newScalar(id.at, id.str()))
	case groupID.MatchString(id.str()):
		c.refuse(id,
			"this ID refers to a subvolume group or a RADOS namespace: pass the group's object as input too, as `kubectl get` prints it; "+
				"RADOS namespaces are not converted")
	case isForeign && c.home != "":
		c.refuse(id, "the class belongs to another Ceph cluster than the one in the namespace %s: leave the class out, or remove this "+
			"parameter if it should use Holdfast's cluster", c.home)
	case isForeign && id.str() != operatorChart:
		c.warn(parameters.take("clusterID"), "it is dropped, so the class uses Holdfast's cluster; the input names no namespace, so check "+
			"that the class belongs to the cluster that you convert")
	default:
		c.drop(parameters, "clusterID", "the class uses the Ceph cluster that Holdfast's operator manages")
	}
}

// convertStorageClass rewrites the parameters of one driver, and returns the rules for them.
func (c *conversion) convertStorageClass(o *object, parameters *node) parameter.Rules {
	if o.driver == "bucket" {
		c.drop(parameters, "objectStoreNamespace", "object stores are in the operator's namespace")
		c.drop(parameters, "region", "it has no effect")
		c.drop(o.body, "allowVolumeExpansion mountOptions allowedTopologies", "it has no effect on buckets")
		c.checkReference(parameters, "objectStoreName", c.find("CephObjectStore", parameters.get("objectStoreName").str()) != nil)
		return parameter.Rules{"objectStoreName": parameter.Any("the name of a CephObjectStore")}
	}
	o.body.setDefault("allowVolumeExpansion", false)
	o.body.get("allowedTopologies").walk(func(n *node) {
		if strings.Contains(n.str(), ".csi.ceph.com/") {
			c.refuse(n, "only Rook's driver sets this label: use the node label that it is copied from, such as topology.kubernetes.io/zone")
		}
	})
	rules := parameter.RBD()
	if o.driver == "rbd" {
		c.convertRBDParameters(parameters)
		rules[fstype] = parameter.OneOf("ext4", "xfs")
	} else {
		rules = parameter.CephFS()
		c.drop(parameters, fstype, "it has no effect on CephFS")
		if parameters.get("encrypted").str() == "true" {
			c.refuse(parameters.take("encrypted"), "Holdfast cannot encrypt CephFS volumes: encrypt the OSDs instead, and remove this parameter")
		}
		for key, options := range c.mountOptions {
			parameters.setDefault(key, options.str())
		}
		c.checkReference(parameters, "fsName", c.find("CephFilesystem", parameters.get("fsName").str()) != nil)
		if pool := parameters.get("pool"); c.find("CephFilesystem", "") != nil && c.pools[pool.str()] != "CephFilesystem" {
			c.warn(pool, "no CephFilesystem in the input has this data pool")
		}
	}
	rules[topology.Parameter] = parameter.Rule{Want: "a list of pools in ceph-csi's format", OK: func(text string) bool {
		_, err := topology.Parse(text)
		return err == nil
	}}
	c.warn(parameters.get(topology.Parameter), "the nodes must report these topology labels (docs/guides/kubernetes.md)")
	return rules
}

func (c *conversion) convertRBDParameters(parameters *node) {
	if parameters.get(fstype).isEmpty() {
		c.note(parameters.set(fstype, "ext4"), Added, "ext4 is set explicitly, because Rook defaults to ext4 and Holdfast defaults to xfs")
	}
	if parameters.get(topology.Parameter) == nil {
		c.checkReference(parameters, "pool", c.pools[parameters.get("pool").str()] == "CephBlockPool")
	}
	if pool := parameters.get("dataPool"); !pool.isEmpty() {
		c.checkReference(parameters, "dataPool", c.pools[pool.str()] == "CephBlockPool")
	}
	c.drop(parameters, "tryOtherMounters cephLogDir cephLogStrategy", "it only concerns rbd-nbd")
	switch parameters.get("mounter").str() {
	case "rbd":
		c.note(parameters.set("mounter", "krbd"), Changed, "Holdfast calls the kernel RBD client krbd")
	case "rbd-nbd":
		c.warn(parameters.set("mounter", "auto"),
			"the mounter becomes auto, because Holdfast has no rbd-nbd: auto uses the kernel's client if possible, and FUSE otherwise")
	}
	for _, key := range []string{"mapOptions", "unmapOptions"} {
		if options := parameters.get(key); strings.Contains(options.str(), "krbd:") || strings.Contains(options.str(), "nbd:") {
			c.refuse(options, "want only the options for krbd, without a mounter prefix")
		}
	}
	if encrypted := parameters.get("encrypted"); encrypted.str() == "true" {
		c.warn(encrypted, "Rook's passphrases and KMS settings are not converted: set up the keys as in docs/guides/kubernetes.md")
	}
}

// checkReference requires a parameter, and warns if the input lacks the object that it names.
func (c *conversion) checkReference(parameters *node, key string, exists bool) {
	if parameters.get(key).isEmpty() {
		c.refuse(parameters, "the parameter %s is missing", key)
	} else if !exists {
		c.warn(parameters.get(key), "the object that this parameter refers to is not in the input: add it, and convert both together")
	}
}
