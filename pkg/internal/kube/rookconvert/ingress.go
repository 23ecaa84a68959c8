package rookconvert

import (
	"cmp"
	"strings"
)

// convertIngresses checks the Ingresses of chart values. Both charts describe them in the same form.
func (c *conversion) convertIngresses() {
	for _, o := range c.objects {
		ingress := o.ingress
		if ingress == nil {
			continue
		}
		o.ingress = nil
		path := ingress.get("host", "path")
		switch isPage := o.kind == "CephCluster"; {
		case ingress.get("host").isEmpty():
			c.note(ingress, Dropped, "it has no host")
		case isPage && !o.body.get("dashboard", "enabled").isTrue():
			c.note(ingress, Dropped, "the dashboard is not enabled")
		case isPage && strings.ContainsAny(path.str(), "(*"):
			c.warn(path, "the Ingress is dropped, because the web page needs a plain path without rewriting (docs/web-page-kubernetes.md)")
		case c.normalize(ingress, c.schemas["Ingress"]):
			o.ingress = ingress
			c.drop(ingress, "enabled port", "Holdfast's Ingress has no such setting")
			c.check(ingress, c.schemas["Ingress"])
			c.warn(ingress.get("host", "name"), "while Rook runs, its Ingress has the same host: choose another one, or delete Rook's")
			for _, tls := range ingress.get("tls").list() {
				c.warn(tls.get("secretName"), "the Ingress needs this Secret in the namespace %s", c.Namespace)
			}
			if isPage {
				c.publishPage(o.body, ingress)
			}
		}
	}
}

// publishPage sets the web page's URL, and configures the Ingress controller to connect with TLS.
func (c *conversion) publishPage(spec, ingress *node) {
	host := ingress.get("host")
	url := "https://" + host.get("name").str() + strings.TrimSuffix(host.get("path").str(), "/") + "/"
	c.note(spec.ensure("ui").set("url", url), Added, "the web page needs the URL of its Ingress")
	c.drop(spec.get("dashboard"), "urlPrefix", "ui.url has the path")
	ingress.ensure("annotations").set("nginx.ingress.kubernetes.io/backend-protocol", "HTTPS")
	c.warn(ingress, "the web page speaks only HTTPS: the annotation for ingress-nginx is added, and other controllers may need their own")
}

// ingressManifest returns the Ingress of an object, as Holdfast's chart creates it.
func (c *conversion) ingressManifest(o *object) any {
	cluster, port := c.find("CephCluster", "").name(), "https"
	service := cluster + "-ui"
	if gateway := o.body.get("gateway"); o.kind == "CephObjectStore" {
		service = cluster + "-rgw-" + o.name()
		if plain := gateway.get("port"); !plain.isZero() || plain == nil && gateway.get("sslCertificateRef") == nil {
			port = "http"
		}
	}
	type fields = map[string]any
	spec := o.ingress.clone()
	host, metadata := spec.take("host"), newMap(spec.at)
	metadata.set("name", service)
	metadata.set("namespace", c.Namespace)
	metadata.put("labels", spec.take("labels"))
	metadata.put("annotations", spec.take("annotations"))
	plain, _ := spec.plain().(fields) // normalize has checked the type
	plain["rules"] = []any{fields{"host": host.get("name").str(), "http": fields{"paths": []any{fields{
		"path": cmp.Or(host.get("path").str(), "/"), "pathType": cmp.Or(host.get("pathType").str(), "Prefix"),
		"backend": fields{"service": fields{"name": service, "port": fields{"name": port}}},
	}}}}}
	return fields{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata.plain(), "spec": plain}
}
