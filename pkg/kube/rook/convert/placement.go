package convert

import (
	"slices"
	"strings"
)

// daemonKinds are the kinds of pods that both Rook and Holdfast run.
var daemonKinds = []string{"mon", "mgr", "osd", "mds", "rgw"}

// kindLabel is the pod label whose value is the daemon's kind.
const kindLabel = "holdfast.io/kind"

const (
	requiredKey = "requiredDuringSchedulingIgnoredDuringExecution"
	// maxTerms limits the number of terms that result from intersecting node selectors.
	maxTerms = 100
)

func (c podPlacer) convertClusterPlacement(spec *node) {
	placement := spec.get("placement")
	all := placement.get("all")
	if only := spec.get("storage").take("onlyApplyOSDPlacement"); only.isTrue() && hasAny(all, "nodeAffinity tolerations") {
		c.refuse(only, "placement.all always applies to OSDs: move its entries to mon and mgr, and remove this field")
	} else {
		c.note(only, Dropped, "this field has no effect on this cluster")
	}
	c.narrowOSDNodes(placement)
	c.narrowOSDTolerations(placement)
	for _, kind := range append([]string{"all"}, daemonKinds...) {
		c.convertPlacement(placement.get(kind))
	}
	for _, kind := range []string{"mon", "osd"} {
		if kind == "mon" && spec.get("mon", "volumeClaimTemplate") != nil { // the scheduler places these monitors
			continue
		}
		for _, field := range []string{"podAffinity", "podAntiAffinity", "topologySpreadConstraints"} {
			c.warn(placement.get(kind, field), "it has no effect: monitors are spread over zones and nodes, and OSDs run where their disks are")
		}
	}
}

// narrowOSDNodes keeps OSDs on the nodes where Rook creates them: the nodes that match all three of the placements "all", "osd" and
// "prepareosd". In Holdfast, the nodeAffinity of "osd" replaces that of "all".
func (c podPlacer) narrowOSDNodes(placement *node) {
	var sources []*node
	for _, kind := range []string{"all", "osd", "prepareosd"} {
		if terms := placement.get(kind, "nodeAffinity", requiredKey, "nodeSelectorTerms"); terms != nil {
			sources = append(sources, terms)
		}
	}
	own := placement.get("osd", "nodeAffinity")
	switch {
	case len(sources) == 0, len(sources) == 1 && sources[0] == own.get(requiredKey, "nodeSelectorTerms"):
		return
	case own == nil && len(sources) == 1 && placement.get("all", "nodeAffinity", requiredKey, "nodeSelectorTerms") != nil:
		return
	}
	product := sources[0].clone()
	for _, terms := range sources[1:] {
		if len(product.items)*len(terms.items) > maxTerms {
			c.refuse(terms, "the node selectors of placement.all, placement.osd and placement.prepareosd have too many terms to combine: select "+
				"the OSD nodes only in placement.osd")
			return
		}
		product = intersect(product, terms)
	}
	required := placement.ensure("osd").ensure("nodeAffinity").ensure(requiredKey)
	required.put("nodeSelectorTerms", product)
	c.note(required, Changed, "the node selectors of all, osd and prepareosd are merged here, because in Rook an OSD's node must match "+
		"all three")
}

// narrowOSDTolerations removes the tolerations of "osd" that would add nodes. Rook's job that creates OSDs has only those of "all" and
// "prepareosd". Kubernetes' own taints are temporary, so their tolerations select no nodes.
func (c podPlacer) narrowOSDTolerations(placement *node) {
	ofJob := slices.Concat(placement.get("all", "tolerations").list(), placement.get("prepareosd", "tolerations").list())
	placement.get("osd", "tolerations").filter(func(own *node) bool {
		keep := strings.HasPrefix(own.get("key").str(), "node.kubernetes.io/") ||
			slices.ContainsFunc(ofJob, func(other *node) bool { return toleratesAsMuch(other, own) })
		if !keep {
			c.warn(own, "this toleration is dropped, because Rook creates no OSDs on such nodes without it in placement.all or "+
				"placement.prepareosd: add it to the output if Holdfast should take their disks")
		}
		return keep
	})
}

// toleratesAsMuch reports whether toleration a matches every taint that b matches.
func toleratesAsMuch(a, b *node) bool {
	same := func(field string) bool { return a.get(field).str() == b.get(field).str() }
	exists := func(n *node) bool { return n.get("operator").str() == "Exists" }
	return (a.get("effect").str() == "" || same("effect")) &&
		(exists(a) && (a.get("key").str() == "" || same("key")) || !exists(a) && !exists(b) && same("key") && same("value"))
}

// intersect returns the node selector terms that match the nodes which both lists match. An empty term matches no node.
func intersect(a, b *node) *node {
	product := newList(a.at)
	for _, x := range a.items {
		for _, y := range b.items {
			term := newMap(x.at)
			if !x.isEmpty() && !y.isEmpty() {
				term = merge(x.clone(), y.clone())
				for _, key := range []string{"matchExpressions", "matchFields"} {
					term.put(key, newList(x.at, slices.Concat(x.get(key).clone().list(), y.get(key).clone().list())...))
				}
			}
			product.items = append(product.items, term)
		}
	}
	return product
}

// convertPlacement rewrites the selectors of Rook's pods in a placement.
func (c podPlacer) convertPlacement(placement *node) {
	placement.walk(func(term *node) {
		if !c.convertPodSelector(term.get("labelSelector")) {
			return
		}
		for _, namespace := range term.get("namespaces").list() {
			if namespace.str() == operatorChart || c.home != "" && namespace.str() == c.home {
				namespace.value, namespace.text = c.Namespace, c.Namespace
			}
		}
	})
}

// kindOf returns the kind of daemon that one of Rook's labels selects, or "".
func kindOf(label, value string) string {
	prefix, known := map[string]string{"app": "rook-ceph-", "app.kubernetes.io/name": "ceph-", "ceph_daemon_type": ""}[label]
	if kind, is := strings.CutPrefix(value, prefix); known && is && slices.Contains(daemonKinds, kind) {
		return kind
	}
	return map[string]string{"rook_file_system": "mds", "rook_object_store": "rgw", "rgw": "rgw"}[label]
}

// instanceLabels are the labels by which Rook tells daemons of one kind apart.
var instanceLabels = []string{
	"rook_cluster", "rook_file_system", "rook_object_store", "rgw", "ceph_daemon_id", "app.kubernetes.io/part-of",
	"app.kubernetes.io/instance", "app.kubernetes.io/component", "app.kubernetes.io/managed-by", "app.kubernetes.io/created-by",
}

// convertPodSelector rewrites a selector if it selects Rook's daemons, and reports whether it did.
func (c podPlacer) convertPodSelector(selector *node) (changed bool) {
	labels, expressions := selector.get("matchLabels"), selector.get("matchExpressions")
	widened := false
	for _, label := range labels.keys() {
		if kind := kindOf(label, labels.get(label).str()); kind != "" {
			labels.take(label)
			labels.set(kindLabel, kind)
			changed, widened = true, widened || slices.Contains(instanceLabels, label)
		}
	}
	for _, e := range expressions.list() {
		label, values := e.get("key").str(), newList(e.at)
		for _, value := range e.get("values").list() {
			if kind := kindOf(label, value.str()); kind != "" {
				values.filter(func(earlier *node) bool { return earlier.str() != kind })
				values.items = append(values.items, newScalar(value.at, kind))
			} else if !strings.HasPrefix(value.str(), "rook-ceph-") { // another application's pods
				values = nil
				break
			}
		}
		if !values.isEmpty() {
			e.set("key", kindLabel)
			e.put("values", values)
			changed, widened = true, widened || slices.Contains(instanceLabels, label)
		}
	}
	if changed {
		before := len(labels.keys()) + len(expressions.list())
		for _, label := range instanceLabels {
			labels.take(label)
		}
		expressions.filter(func(e *node) bool { return !slices.Contains(instanceLabels, e.get("key").str()) })
		c.note(selector, Changed, "this selector now matches Holdfast's pods by the label "+kindLabel)
		if widened || len(labels.keys())+len(expressions.list()) < before {
			c.warn(selector, "this selector now matches all daemons of that type, not only those of one file system or object store")
		}
	}
	selector.walk(func(n *node) {
		if strings.HasPrefix(n.str(), "rook-ceph") {
			c.warn(n, "no Holdfast pod has this label: select daemons by "+kindLabel)
		}
	})
	return changed
}
