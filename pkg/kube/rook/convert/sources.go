package convert

import (
	"regexp"
	"slices"
	"strings"
)

// The names of Rook's charts.
const (
	clusterChart  = "rook-ceph-cluster"
	operatorChart = "rook-ceph"
)

const operatorValues = "the settings of Rook's operator are not converted: set kubelet's directory, images and tolerations " +
	"when you install Holdfast's operator"

// inputs holds the documents other than the objects to convert.
type inputs struct {
	values   []*node // files of values
	releases []*node // HelmReleases and Applications
	others   []*node // releases may refer to these
	used     map[*node]bool
}

// collect finds Rook's objects in the documents, and expands chart values to objects.
func (c reader) collect(documents []*node) {
	in := &inputs{used: map[*node]bool{}}
	for _, document := range documents {
		c.classify(document, in)
	}
	var found []release
	for _, document := range in.releases {
		found = append(found, c.releasesOf(document, in)...)
	}
	if len(found) == 0 && (len(in.values) > 0 || slices.ContainsFunc(in.others, isRookish)) {
		c.refuseUnknownReleases(in)
	}
	if len(found) == 0 && len(in.values) > 0 {
		found = []release{{source: in.values[0]}}
	}
	for i, r := range found {
		if i > 0 {
			c.refuse(r.source, "the input has another release of %s: convert each cluster separately; "+
				"if this one is a patch, merge it into its base manifest first", clusterChart)
			continue
		}
		if isLabel(r.namespace) {
			c.home = r.namespace
		}
		c.expandChart(c.valuesOf(r, in.values))
	}
	for _, document := range in.others {
		if !in.used[document] {
			c.skip(document)
		}
	}
}

func groupOf(document *node) string {
	group, _, _ := strings.Cut(document.get("apiVersion").str(), "/")
	return group
}

func (c reader) classify(document *node, in *inputs) {
	group, kind, name := groupOf(document), document.get("kind").str(), document.get("metadata", "name").str()
	switch {
	case document.isList():
		for _, item := range document.items {
			c.classify(item, in)
		}
	case strings.HasSuffix(kind, "List") && document.get("items").isList():
		c.classify(document.get("items"), in)
	case kind == "" && isClusterValues(unwrap(document)):
		in.values = append(in.values, document)
	case kind == "" && isOperatorValues(document):
		c.note(document, Skipped, operatorValues)
	case kind == "" && hasAny(document, "monitoring ingress imagePullSecrets") || document.isMap() && document.isEmpty():
		in.values = append(in.values, document)
	case kind == "" || group == "":
		c.refuse(document, "this is neither an object with apiVersion and kind, nor values of the chart %s, at the top level or "+
			"below a key of that name", clusterChart)
	case group == "ceph.rook.io" && slices.Contains(kinds, kind):
		c.addResource(kind, document)
	case group == "ceph.rook.io" && kind == "CephNFS":
		c.explainNFS(document)
	case kind == "StorageClass" && strings.HasSuffix(document.get("provisioner").str(), "nfs.csi.ceph.com"):
		c.note(document, Warning, "the StorageClass %s is not converted, because Holdfast has no CSI driver for NFS: use a CephFS class, "+
			"and create a Share for each claim that other machines mount", name)
	case group == "ceph.rook.io" && (kind == "CephRBDMirror" || kind == "CephFilesystemMirror"):
		c.refuse(document, "Holdfast has no %s: remove it from the input. %s", kind, mirrorAdvice)
	case group == "replication.storage.openshift.io":
		c.note(document, Warning, "the %s %s is not converted. %s", kind, name, mirrorAdvice)
	case group == "ceph.rook.io":
		c.refuse(document, "Holdfast has no %s: remove it from the input if you do not need it", kind)
	case slices.Contains(kinds, kind) && group != "holdfast.io":
		c.refuse(document.get("apiVersion"), "want ceph.rook.io/v1 for a %s", kind)
	case (kind == "StorageClass" || kind == "VolumeSnapshotClass") && driverOf(document) != "":
		c.addClass(kind, document)
	case kind == "HelmRelease" || kind == "Application" && group == "argoproj.io":
		in.releases = append(in.releases, document)
	case kind == "ConfigMap" && name == "rook-config-override":
		c.setConfigOverride(document.get("data", "config"))
	case kind == "Deployment" && name == "rook-ceph-tools":
		c.toolbox = true
		c.note(document, Changed, "the Deployment rook-ceph-tools becomes toolbox.enabled")
	default:
		in.others = append(in.others, document)
	}
}

func hasAny(n *node, keys string) bool {
	return slices.ContainsFunc(strings.Fields(keys), func(key string) bool { return n.get(key) != nil })
}

// isClusterValues reports whether values have a key that only the cluster's chart has.
func isClusterValues(values *node) bool {
	return hasAny(values, "cephClusterSpec cephBlockPools cephFileSystems cephObjectStores cephECBlockPools configOverride toolbox route "+
		"cephBlockPoolsVolumeSnapshotClass cephFileSystemVolumeSnapshotClass operatorNamespace clusterName cephImage")
}

func isOperatorValues(values *node) bool {
	return hasAny(values, operatorChart+" crds csi image resources logLevel enableDiscoveryDaemon currentNamespaceOnly nodeSelector "+
		"tolerations priorityClassName")
}

// unwrap returns the values that an umbrella chart passes to Rook's chart, or else the values themselves.
func unwrap(values *node) *node {
	if inner := values.get(clusterChart); inner.isMap() {
		return inner
	}
	return values
}

func (c reader) skip(document *node) {
	kind, name := document.get("kind").str(), document.get("metadata", "name").str()
	namesService, namesNFS, namesChart := false, false, isRookish(document)
	document.get("spec").walk(func(n *node) {
		namesService = namesService || strings.HasPrefix(n.str(), "rook-ceph-")
		namesNFS = namesNFS || strings.HasPrefix(n.str(), "rook-ceph-nfs")
		namesChart = namesChart || strings.Contains(n.str(), clusterChart)
	})
	switch {
	case namesChart && isUnreadRelease(document), kind == "HelmRelease" && isRookish(document):
		c.refuse(document, "the values of this %s are not read: %s", kind, passValues)
	case kind == "ObjectBucketClaim":
		c.warn(document, "ObjectBucketClaim %s is skipped, because a claim of the same name would replace Rook's: "+
			"create a claim with another name, and copy the bucket", name)
	case changesObjects(document):
		c.refuse(document, "this %s changes or adds objects: convert the output of `kustomize build` (for Flux, "+
			"`flux build kustomization`), or the live objects", kind)
	case namesNFS && kind == "Service":
		c.warn(document, "Service %s is skipped: create a Share, which has a Service of its own (docs/guides/shares-kubernetes.md)", name)
	case namesService && slices.Contains([]string{"Ingress", "HTTPRoute", "Service"}, kind):
		c.warn(document, "%s %s is skipped: write one for Holdfast's Service CLUSTER-rgw-STORE, or for CLUSTER-ui, which also needs "+
			"spec.ui.url (docs/guides/web-page-kubernetes.md)", kind, name)
	case kind == "VolumeGroupSnapshotClass" && namesRooksDriver(document):
		c.warn(document, "the %s %s is not converted: Holdfast installs its own with the group snapshots (docs/guides/kubernetes.md)", kind, name)
	case namesRooksDriver(document) || groupOf(document) == "csi.ceph.io":
		c.warn(document, "the %s %s is not converted: it belongs to Rook's drivers, and has no effect on Holdfast's", kind, name)
	default:
		c.note(document, Skipped, "%s is not part of a Rook cluster's configuration", strings.TrimSpace(kind+" "+name))
	}
}

// namesRooksDriver reports whether a class, a volume or a CSIDriver is for one of the drivers that Rook installs.
func namesRooksDriver(document *node) bool {
	return slices.ContainsFunc([]*node{
		document.get("provisioner"), document.get("driver"), document.get("driverName"), document.get("metadata", "name"),
		document.get("spec", "provisioner"), document.get("spec", "driverName"), document.get("spec", "csi", "driver"),
	}, func(n *node) bool { return rooksDriver.MatchString(n.str()) })
}

// rooksDriver requires the prefix that Rook gives to the names of ceph-csi's drivers.
var rooksDriver = regexp.MustCompile(`[^.]\.[a-z]+\.csi\.ceph\.com$|\.rook\.io/|\.ceph\.objectstorage\.k8s\.io$`)

// changesObjects reports whether a document has Kustomize patches: in Kustomize's own file, for Flux, or in an Argo CD Application.
func changesObjects(document *node) bool {
	spec := document.get("spec")
	var places []*node
	switch document.get("kind").str() {
	case "Kustomization":
		places = []*node{document, spec}
	case "Application":
		for _, source := range append([]*node{spec.get("source")}, spec.get("sources").list()...) {
			places = append(places, source.get("kustomize"))
		}
	}
	return slices.ContainsFunc(places, func(n *node) bool {
		return slices.ContainsFunc(strings.Fields("patches patchesStrategicMerge patchesJson6902 helmCharts components replacements"),
			func(key string) bool { return !n.get(key).isEmpty() })
	})
}

// addResource adds one of Rook's custom resources.
func (c reader) addResource(kind string, document *node) {
	o := &object{kind: kind, source: document, metadata: document.ensure("metadata"), body: document.ensure("spec")}
	if id := document.get("status", "info", "clusterID").str(); id != "" && kind == "CephFilesystemSubVolumeGroup" {
		c.groups[id] = o.body
		if c.InPlace { // the handles of its volumes have this ID
			o.body.set("clusterID", id)
		}
	}
	c.drop(document, "status", "the operator sets it")
	for _, key := range document.keys() {
		if !slices.Contains([]string{"apiVersion", "kind", "metadata", "spec"}, key) {
			c.refuse(document.get(key), "a %s has no such field: check its indentation", kind)
		}
	}
	c.objects = append(c.objects, o)
}

func (c reader) addClass(kind string, document *node) {
	o := &object{kind: kind, source: document, driver: driverOf(document), metadata: document.ensure("metadata"), body: document}
	for _, key := range []string{"provisioner", "driver"} {
		c.note(document.take(key), Changed, "the class uses Holdfast's driver")
	}
	for _, key := range []string{"apiVersion", "kind", "metadata"} {
		document.take(key)
	}
	c.objects = append(c.objects, o)
}

// driverOf returns which of Rook's drivers a class uses, or "". Rook puts a prefix before the names of ceph-csi's drivers.
func driverOf(class *node) string {
	name := class.get("provisioner").str() + class.get("driver").str()
	usesRook := false
	class.get("parameters").walk(func(n *node) { usesRook = usesRook || strings.HasPrefix(n.str(), "rook-csi-") })
	for _, driver := range []string{"rbd", "cephfs"} {
		if own := driver + ".csi.ceph.com"; strings.HasSuffix(name, "."+own) || name == own && usesRook {
			return driver
		}
	}
	if strings.HasSuffix(name, "ceph.rook.io/bucket") && class.get("provisioner") != nil {
		return "bucket"
	}
	return ""
}
