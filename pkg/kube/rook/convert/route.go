package convert

import "cmp"

const (
	gatewayAPI = "gateway.networking.k8s.io/v1"
	// The default ports of the Services.
	pagePort, plainS3Port, secureS3Port int64 = 8443, 80, 443
)

// convertRoute checks the HTTPRoute of chart values. It must follow convertIngress.
func (c publisher) convertRoute(o *object) {
	route, isPage := o.route, o.kind == "CephCluster"
	o.route = nil
	switch {
	case !c.canPublish(o, "HTTPRoute", route):
		return
	case route.get("parentRefs") == nil:
		c.warn(route, "the HTTPRoute is dropped, because it has no parentRefs, so no Gateway serves it")
		return
	case isPage && o.ingress != nil && urlOf(o.ingress) != urlOf(route):
		c.warn(route, "the HTTPRoute is dropped, because the web page has one URL, and the Ingress has another: remove the one you do not need")
		return
	case isPage:
		c.drop(route, "port", "the HTTPRoute uses dashboard.port")
		c.warn(route, "the web page speaks only HTTPS, so it also gets a BackendTLSPolicy: that needs Gateway API 1.4, and a Gateway that "+
			"supports it (docs/guides/web-page-kubernetes.md)")
	default:
		port, isTLS := publishedPort(route, o.body.get("gateway"))
		route.set("port", port)
		if isTLS {
			c.warn(route, "this HTTPRoute leads to the store's TLS port: the Gateway needs your own BackendTLSPolicy for the new Service")
		}
	}
	o.route = route
	for _, key := range route.keys() {
		if c.schemas["HTTPRoute"].Properties[key] == nil {
			c.dropKey(route, key, "Rook's chart 1.18 ignores this value")
		}
	}
	if host := route.get("host"); host.get("pathType").str() == "Prefix" {
		c.note(host.set("pathType", "PathPrefix"), Changed, "Gateway API calls this type PathPrefix")
	}
	c.publish(o, "HTTPRoute", route)
	for _, parent := range route.get("parentRefs").list() {
		if parent.get("namespace") == nil {
			c.warn(parent, "without a namespace, this now means a Gateway in the namespace %s: add the namespace of yours", c.Namespace)
		}
		c.warn(parent, "check that this Gateway's allowedRoutes include the namespace %s", c.Namespace)
	}
}

// routeManifests returns the HTTPRoute of an object, and the web page's BackendTLSPolicy, as Holdfast's chart creates them.
func (c publisher) routeManifests(o *object) []any {
	service, host, port := c.serviceOf(o), o.route.get("host"), any(pagePort)
	if given := cmp.Or(o.route.get("port"), o.body.get("dashboard", "port")); !given.isZero() {
		port = given.plain()
	}
	path := fields{"type": cmp.Or(host.get("pathType").str(), "PathPrefix"), "value": cmp.Or(host.get("path").str(), "/")}
	all := []any{fields{
		"apiVersion": gatewayAPI, "kind": "HTTPRoute", "metadata": c.publishedMetadata(o, o.route.get("labels"), o.route.get("annotations")),
		"spec": fields{
			"parentRefs": o.route.get("parentRefs").plain(), "hostnames": []any{host.get("name").str()},
			"rules": []any{fields{
				"matches": []any{fields{"path": path}}, "backendRefs": []any{fields{"name": service, "port": port}},
				"timeouts": fields{"request": "0s"},
			}},
		},
	}}
	if o.kind != "CephCluster" {
		return all
	}
	return append(all, fields{
		"apiVersion": gatewayAPI, "kind": "BackendTLSPolicy", "metadata": c.publishedMetadata(o, nil, nil),
		"spec": fields{
			"targetRefs": []any{fields{"group": "", "kind": "Service", "name": service, "sectionName": "https"}},
			"validation": fields{
				"hostname":          service + "." + c.Namespace + ".svc",
				"caCertificateRefs": []any{fields{"group": "", "kind": "ConfigMap", "name": service + "-ca"}},
			},
		},
	})
}
