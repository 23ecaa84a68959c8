package convert

import (
	"cmp"
	"encoding/base64"
	"path"
	"slices"
	"strings"
)

// release describes an installation of Rook's cluster chart. Its values are merged in the order of these fields.
type release struct {
	source    *node
	namespace string
	layers    []layer
	inline    *node
	settings  []setting
}

// layer represents a values file that a release refers to. If values is nil, the user must pass the file as a separate input.
type layer struct{ reference, values *node }

// setting is one value in the form of Helm's --set.
type setting struct {
	path, value *node
	isString    bool
}

// releasesOf returns the installations of Rook's cluster chart in a HelmRelease or an Application.
func (c reader) releasesOf(document *node, in *inputs) (found []release) {
	spec := document.get("spec")
	charts := []string{chartOf(document, in)}
	if isClusterRelease(document, in) {
		c.refuseMisplacedValues(document, "metadata", "spec", "status", "operation")
		return []release{c.fluxRelease(document, in)}
	}
	if slices.ContainsFunc(in.releases, func(base *node) bool { return isClusterRelease(base, in) && isPatchOf(document, base) }) {
		c.refuse(document, "this is a patch of another HelmRelease in the input: convert the output of `kustomize build`")
		return nil
	}
	sources := spec.get("sources").list()
	if len(sources) == 0 && spec.get("source") != nil {
		sources = []*node{spec.get("source")}
	}
	for _, source := range sources {
		chart := path.Base(cmp.Or(source.get("chart").str(), source.get("path").str()))
		if chart == "." { // an OCI repository
			chart = strings.TrimPrefix(path.Base(source.get("repoURL").str()), ".")
		}
		charts = append(charts, chart)
		isHelm := hasAny(source, "chart helm") || strings.HasPrefix(source.get("repoURL").str(), "oci:")
		if isHelm && (chart == clusterChart || isRookish(source.get("helm"))) {
			c.refuseMisplacedValues(document, "metadata", "spec", "status", "operation")
			c.refuseMisplacedValues(spec, "source", "sources")
			found = append(found, c.argoRelease(source, spec.get("destination", "namespace").str()))
		}
	}
	switch hasOperator := slices.Contains(charts, operatorChart); {
	case changesObjects(document), len(found) == 0 && (!hasOperator || isRookish(spec)):
		c.skip(document)
	case hasOperator:
		c.note(document, Skipped, operatorValues)
	}
	return found
}

const passValues = "leave it out, and pass all of the cluster's values as files, in the order in which they apply; " +
	"or convert the live objects"

// isUnreadRelease reports whether a document installs charts, but is of a kind whose values are not read.
func isUnreadRelease(document *node) bool {
	return document.get("kind").str() == "ApplicationSet" || groupOf(document) == "helm.cattle.io"
}

// refuseUnknownReleases is for an input that has values, but no known release of Rook's cluster chart. Any release with values may then
// install that chart under another name, and the output would lack them.
func (c reader) refuseUnknownReleases(in *inputs) {
	unread := slices.DeleteFunc(slices.Clone(in.others), func(n *node) bool { return !isUnreadRelease(n) })
	for _, document := range slices.Concat(in.releases, unread) {
		if hasValuesOfAnotherChart(document, in) {
			in.used[document] = true
			c.refuse(document, "cannot determine whether this %s installs %s: %s", document.get("kind").str(), clusterChart, passValues)
		}
	}
}

// hasValuesOfAnotherChart reports whether a release passes values to any chart other than that of Rook's operator. A directory of that
// name counts as another chart, because it may be an umbrella chart.
func hasValuesOfAnotherChart(document *node, in *inputs) bool {
	spec := document.get("spec")
	if spec.get("chartRef") != nil && chartOf(document, in) == operatorChart {
		return false
	}
	var search func(*node) bool
	search = func(n *node) bool {
		chart := cmp.Or(n.get("chart", "spec"), n) // Flux has the name one level deeper
		if chart.get("chart").str() == operatorChart && !isDirectory(chart) {
			return false
		}
		return hasAny(n, "helm values valuesFrom valuesFiles valuesContent") || slices.ContainsFunc(n.list(), search) ||
			slices.ContainsFunc(n.keys(), func(key string) bool { return search(n.get(key)) })
	}
	return search(spec)
}

// isDirectory reports whether the spec of a HelmRelease's chart names a directory, and not a published chart.
func isDirectory(chart *node) bool {
	source := chart.get("sourceRef", "kind").str()
	return source == "GitRepository" || source == "Bucket"
}

// isClusterRelease reports whether a document is a HelmRelease of Rook's cluster chart.
func isClusterRelease(document *node, in *inputs) bool {
	spec, chart := document.get("spec"), chartOf(document, in)
	return document.get("kind").str() == "HelmRelease" &&
		(chart == clusterChart || spec.get("values", clusterChart).isMap() ||
			chart != operatorChart && isClusterValues(unwrap(spec.get("values"))) && isRookish(spec))
}

// isPatchOf reports whether Kustomize would merge a document into another one. A missing namespace matches any namespace.
func isPatchOf(patch, base *node) bool {
	name, namespace, other := patch.get("metadata", "name"), patch.get("metadata", "namespace"), base.get("metadata", "namespace")
	return patch.get("kind").str() == base.get("kind").str() && name != nil && name.str() == base.get("metadata", "name").str() &&
		(namespace == nil || other == nil || namespace.str() == other.str())
}

// isRookish reports whether the values below n are for Rook's cluster chart, whatever name the chart has.
func isRookish(n *node) (is bool) {
	n.walk(func(below *node) {
		is = is || hasAny(below, "cephClusterSpec cephBlockPools "+clusterChart) || strings.Contains(below.str(), "cephClusterSpec")
	})
	return is
}

// chartOf returns the name of a HelmRelease's chart.
func chartOf(release *node, in *inputs) string {
	spec := release.get("spec")
	name := cmp.Or(spec.get("chart", "spec", "chart").str(), spec.get("chartRef", "name").str())
	if ref := spec.get("chartRef"); ref != nil {
		source := in.find(ref, release).get("spec")
		name = cmp.Or(source.get("url").str(), source.get("chart").str(), name)
	}
	return path.Base(name)
}

// find returns the document that a reference in a release names. It returns nil if there is none, or if there are several. A missing
// namespace matches any namespace, because Kustomize may add it later.
func (in *inputs) find(reference, release *node) (found *node) {
	wanted := cmp.Or(reference.get("namespace").str(), release.get("metadata", "namespace").str())
	for _, document := range in.others {
		namespace := document.get("metadata", "namespace").str()
		if document.get("kind").str() != reference.get("kind").str() || document.get("metadata", "name").str() != reference.get("name").str() ||
			wanted != "" && namespace != "" && namespace != wanted {
			continue
		}
		if found != nil {
			return nil
		}
		found = document
	}
	return found
}

// hasOwnValues reports whether the chart in a repository's directory is the user's own, whose values.yaml may select disks.
func hasOwnValues(dir string) bool {
	return !strings.HasSuffix(path.Clean(dir), "deploy/charts/"+clusterChart)
}

func (c reader) fluxRelease(document *node, in *inputs) release {
	spec := document.get("spec")
	r := release{source: document, inline: spec.get("values"),
		namespace: cmp.Or(spec.get("targetNamespace").str(), document.get("metadata", "namespace").str())}
	if renderers := spec.get("postRenderers"); !renderers.isEmpty() {
		c.refuse(renderers, "patches of the chart's output are not applied: move their changes into the values, or convert the live objects")
	}
	chart := spec.get("chart", "spec")
	c.refuseMisplacedValues(spec, "values", "valuesFrom", "chart")
	c.refuseMisplacedValues(spec.get("chart"), "spec")
	c.refuseMisplacedValues(chart, "valuesFiles")
	files := c.listOf(chart.get("valuesFiles"))
	isOwn := isDirectory(chart) && chart.get("chart") != nil && hasOwnValues(chart.get("chart").str())
	if isOwn && len(files) == 0 { // valuesFiles replace the chart's values.yaml
		r.layers = append(r.layers, layer{reference: chart.get("chart")})
	}
	for _, file := range files {
		if isOwn || path.Clean(file.str()) != "values.yaml" {
			r.layers = append(r.layers, layer{reference: file})
		}
	}
	for _, reference := range c.listOf(spec.get("valuesFrom")) {
		text := c.referencedText(reference, document, in)
		switch target := reference.get("targetPath"); {
		case !target.isEmpty() && text == nil:
			c.refuse(reference, "this value is not in the input: pass its ConfigMap or decrypted Secret with another -f")
		case !target.isEmpty():
			r.settings = append(r.settings, setting{path: target, value: text})
		case text == nil:
			r.layers = append(r.layers, layer{reference: reference})
		default:
			r.layers = append(r.layers, layer{reference, cmp.Or(c.parseEmbedded(text), newMap(text.at))})
		}
	}
	return r
}

// valueKeys only occur in values, or refer to them.
const valueKeys = "cephClusterSpec cephBlockPools cephFileSystems cephObjectStores valuesFrom valueFiles valuesObject"

// refuseMisplacedValues refuses the fields of a mapping that look like values, except the known ones. Without those values, the chart's
// defaults would select all disks.
func (c reader) refuseMisplacedValues(n *node, known ...string) {
	for _, key := range n.keys() {
		field := newMap(n.at)
		field.put(key, n.get(key))
		hasValues := strings.HasPrefix(key, "value") || isClusterValues(field)
		field.walk(func(below *node) { hasValues = hasValues || hasAny(below, valueKeys) })
		if hasValues && !slices.Contains(known, key) {
			c.refuse(n.get(key), "values are not read from this field: check its name and its indentation")
		}
	}
}

// referencedText returns the entry of a ConfigMap or Secret that valuesFrom names, or nil if the input does not have it in clear text.
func (c reader) referencedText(reference, release *node, in *inputs) *node {
	document, key := in.find(reference, release), cmp.Or(reference.get("valuesKey").str(), "values.yaml")
	text := cmp.Or(document.get("stringData", key), document.get("data", key))
	in.used[document] = true
	if sops := document.get("sops"); sops != nil {
		c.warn(sops, "this %s is not read, because it is encrypted: pass the output of `sops --decrypt`", document.get("kind").str())
		return nil
	}
	if text == nil {
		return nil
	}
	if document.get("kind").str() != "Secret" {
		return text
	}
	c.warn(reference, "the output may contain values from this Secret: check it before you commit it")
	if text != document.get("data", key) {
		return text
	}
	decoded, err := base64.StdEncoding.DecodeString(text.str())
	if err != nil {
		c.refuse(text, "want base64")
	}
	return newScalar(text.at, string(decoded))
}

func (c reader) argoRelease(source *node, namespace string) release {
	helm := source.get("helm")
	c.refuseMisplacedValues(source, "helm")
	c.refuseMisplacedValues(helm, "values", "valuesObject", "valueFiles")
	r := release{source: source, namespace: namespace, inline: helm.get("valuesObject")}
	if r.inline.isNull() {
		r.inline = c.parseEmbedded(helm.get("values"))
	} else {
		c.drop(helm, "values", "Argo CD ignores it if valuesObject is set")
	}
	files := c.listOf(helm.get("valueFiles"))
	isOwn := source.get("chart") == nil && source.get("path") != nil && hasOwnValues(source.get("path").str()) &&
		!strings.HasPrefix(source.get("repoURL").str(), "oci:")
	if isOwn && !slices.ContainsFunc(files, func(file *node) bool { return path.Clean(file.str()) == "values.yaml" }) {
		r.layers = append(r.layers, layer{reference: source.get("path")}) // the values.yaml of the user's umbrella chart
	}
	for _, file := range files {
		r.layers = append(r.layers, layer{reference: file})
	}
	for _, p := range c.listOf(helm.get("parameters")) {
		r.settings = append(r.settings, setting{cmp.Or(p.get("name"), p), cmp.Or(p.get("value"), p), c.flag(p.get("forceString"))})
	}
	for _, p := range c.listOf(helm.get("fileParameters")) {
		c.refuse(p, "this file is not read: put its content into the values")
	}
	return r
}

// listOf returns the items of a field that must be a list.
func (c reader) listOf(n *node) []*node {
	if !n.isNull() && !n.isList() && (!n.isMap() || !n.isEmpty()) { // Helm's templates find no items in {}
		c.refuse(n, "want a list")
	}
	return n.list()
}
