package convert

import (
	"cmp"
	"strings"
)

// fields is a mapping in a manifest.
type fields = map[string]any

// canPublish reports whether the chart values of an Ingress or HTTPRoute can be kept. Both charts describe them in the same form.
func (c publisher) canPublish(o *object, kind string, values *node) bool {
	switch isPage, path := o.kind == "CephCluster", values.get("host", "path"); {
	case values.get("host").isEmpty():
		c.note(values, Dropped, "it has no host")
	case isPage && !o.body.get("dashboard", "enabled").isTrue():
		c.note(values, Dropped, "the dashboard is not enabled")
	case isPage && strings.ContainsAny(path.str(), "(*"):
		c.warn(path, "the %s is dropped, because the web page needs a plain path without rewriting (docs/guides/web-page-kubernetes.md)", kind)
	default:
		return c.normalize(values, c.schemas[kind])
	}
	return false
}

// publish checks the values of an Ingress or HTTPRoute, and sets the web page's URL.
func (c publisher) publish(o *object, kind string, values *node) {
	c.checker.check(values, c.schemas[kind])
	c.warn(values.get("host", "name"), "while Rook runs, its %s has the same host: choose another one", kind)
	if o.kind == "CephCluster" {
		c.note(o.body.ensure("ui").set("url", urlOf(values)), Added, "the web page needs the URL of its %s", kind)
		c.drop(o.body.get("dashboard"), "urlPrefix", "ui.url has the path")
	}
}

func urlOf(values *node) string {
	return "https://" + values.get("host", "name").str() + strings.TrimSuffix(values.get("host", "path").str(), "/") + "/"
}

func (c publisher) convertIngress(o *object) {
	if !c.canPublish(o, "Ingress", o.ingress) {
		o.ingress = nil
		return
	}
	c.drop(o.ingress, "enabled", "Holdfast's Ingress has no such setting")
	port, isTLS := any(nil), true
	if o.kind == "CephObjectStore" {
		port, isTLS = publishedPort(o.ingress, o.body.get("gateway"))
	}
	if isTLS && port != nil {
		o.ingress.set("port", port)
	} else {
		c.drop(o.ingress, "port", "the Ingress refers to the Service's port by its name")
	}
	c.publish(o, "Ingress", o.ingress)
	for _, tls := range o.ingress.get("tls").list() {
		c.warn(tls.get("secretName"), "the Ingress needs this Secret in the namespace %s", c.Namespace)
	}
	if o.kind == "CephCluster" {
		c.warn(o.ingress.get("annotations").take("nginx.ingress.kubernetes.io/rewrite-target"),
			"this annotation is dropped, because the web page needs its paths unchanged")
	}
	if isTLS {
		o.ingress.ensure("annotations").set("nginx.ingress.kubernetes.io/backend-protocol", "HTTPS")
		c.warn(o.ingress, "its Service's port speaks HTTPS: the annotation for ingress-nginx is added, and other controllers may need their own")
	}
}

// publishedPort returns the port to which Rook's chart points the Ingress or HTTPRoute of a store. Unlike Holdfast's, it prefers TLS.
func publishedPort(values, gateway *node) (port any, isTLS bool) {
	secure := cmp.Or(gateway.get("securePort").plain(), any(secureS3Port))
	switch {
	case !values.get("port").isZero():
		return values.get("port").plain(), values.get("port").plain() == secure
	case gateway.get("securePort").isZero() && hasPlainPort(gateway):
		return cmp.Or(gateway.get("port").plain(), any(plainS3Port)), false
	}
	return secure, true
}

// serviceOf returns the name of the Service of a CephCluster's web page, or of a CephObjectStore.
func (c publisher) serviceOf(o *object) string {
	if o.kind == "CephObjectStore" {
		return c.find("CephCluster", "").name() + "-rgw-" + o.name()
	}
	return o.name() + "-ui"
}

// publishedMetadata returns the metadata of an object that is named after the Service which it publishes.
func (c publisher) publishedMetadata(o *object, labels, annotations *node) any {
	metadata := newMap(o.source.at)
	metadata.set("name", c.serviceOf(o))
	metadata.set("namespace", c.Namespace)
	metadata.put("labels", labels)
	metadata.put("annotations", annotations)
	return metadata.plain()
}

func hasPlainPort(gateway *node) bool {
	return !gateway.get("port").isZero() || gateway.get("port") == nil && gateway.get("sslCertificateRef") == nil
}

// bodySizeAnnotation lifts the limit of 1 MiB that ingress-nginx has for uploads.
const bodySizeAnnotation = "nginx.ingress.kubernetes.io/proxy-body-size"

// ingressManifest returns the Ingress of an object, as Holdfast's chart creates it.
func (c publisher) ingressManifest(o *object) any {
	spec, port := o.ingress.clone(), "https"
	if spec.take("port") == nil && o.kind == "CephObjectStore" && hasPlainPort(o.body.get("gateway")) { // only a TLS port is spelled out
		port = "http"
	}
	if o.kind == "CephObjectStore" && spec.get("annotations", bodySizeAnnotation) == nil {
		spec.ensure("annotations").set(bodySizeAnnotation, "0")
	}
	host, metadata := spec.take("host"), c.publishedMetadata(o, spec.take("labels"), spec.take("annotations"))
	plain, _ := spec.plain().(fields) // normalize has checked the type
	plain["rules"] = []any{fields{"host": host.get("name").str(), "http": fields{"paths": []any{fields{
		"path": cmp.Or(host.get("path").str(), "/"), "pathType": cmp.Or(host.get("pathType").str(), "Prefix"),
		"backend": fields{"service": fields{"name": c.serviceOf(o), "port": fields{"name": port}}},
	}}}}}
	return fields{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": plain}
}
