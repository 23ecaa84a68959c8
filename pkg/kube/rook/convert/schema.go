package convert

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/cel-go/cel"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-storage/holdfast/deploy"
)

// schema is the part of a CRD's schema that the conversion reads.
type schema struct {
	Type                 string
	Properties           map[string]*schema
	AdditionalProperties *schema
	Items                *schema
	Required             []string
	Default              any
	Pattern              string
	Enum                 []any
	Minimum, Maximum     *float64
	MaxLength            int
	MaxItems             int
	MaxProperties        int
	Opaque               bool     `json:"x-kubernetes-preserve-unknown-fields"`
	Rules                []*rule  `json:"x-kubernetes-validations"`
	ListKeys             []string `json:"x-kubernetes-list-map-keys"`
}

// rule is a validation in CEL.
type rule struct {
	Rule, Message string
	program       cel.Program // compiled at first use
}

// kinds lists Holdfast's kinds in the order of the output. Each has the same name as in Rook.
var kinds = []string{
	"CephCluster", "CephBlockPool", "CephFilesystem", "CephFilesystemSubVolumeGroup", "CephObjectStore", "CephObjectStoreUser", "CephClient",
}

// otherSchemas describes the objects that have no CRD: parts of Kubernetes' own kinds, and an Ingress or HTTPRoute in a chart's values.
const otherSchemas = `
metadata:
  type: object
  required: [name]
  properties:
    name: &string {type: string}
    labels: &strings {type: object, additionalProperties: *string}
    annotations: *strings
StorageClass:
  type: object
  properties:
    parameters: *strings
    reclaimPolicy: &policy {type: string, enum: [Delete, Retain]}
    volumeBindingMode: {type: string, enum: [Immediate, WaitForFirstConsumer]}
    allowVolumeExpansion: {type: boolean}
    mountOptions: &list {type: array, items: *string}
    allowedTopologies:
      type: array
      items:
        type: object
        properties: {matchLabelExpressions: {type: array, items: {type: object, properties: {key: *string, values: *list}}}}
VolumeSnapshotClass: {type: object, properties: {parameters: *strings, deletionPolicy: *policy}}
Ingress:
  type: object
  required: [host]
  properties:
    labels: *strings
    annotations: *strings
    ingressClassName: *string
    port: &port {type: integer}
    host: {type: object, required: [name], properties: {name: *string, path: *string, pathType: *string}}
    tls: {type: array, items: {type: object, properties: {hosts: *list, secretName: *string}}}
HTTPRoute:
  type: object
  required: [host]
  properties:
    labels: *strings
    annotations: *strings
    port: *port
    host:
      type: object
      required: [name]
      properties: {name: *string, path: {type: string, pattern: ^/}, pathType: {type: string, enum: [PathPrefix, Exact, RegularExpression]}}
    parentRefs:
      type: array
      items:
        type: object
        required: [name]
        properties: {group: *string, kind: *string, name: *string, namespace: *string, sectionName: *string, port: *port}
`

// loadSchemas returns the schemas of whole objects by kind, and those of otherSchemas.
func loadSchemas() (all map[string]*schema, err error) {
	if err := yaml.Unmarshal([]byte(otherSchemas), &all); err != nil {
		return nil, fmt.Errorf("read the built-in schemas: %w", err)
	}
	for _, kind := range kinds {
		var crd struct {
			Spec struct {
				Versions [1]struct {
					Schema struct{ OpenAPIV3Schema *schema }
				}
			}
		}
		text, err := deploy.Schemas.ReadFile("crd/holdfast.io_" + strings.ToLower(kind) + "s.yaml")
		if err == nil {
			err = yaml.Unmarshal(text, &crd)
		}
		if err != nil {
			return nil, fmt.Errorf("read the CRD of %s: %w", kind, err)
		}
		all[kind] = crd.Spec.Versions[0].Schema.OpenAPIV3Schema
	}
	return all, nil
}

func (s *schema) field(key string) *schema {
	if field := s.Properties[key]; field != nil {
		return field
	}
	return s.AdditionalProperties
}

// omits reports whether a field means the same if it is left out. An empty selector does not: it selects everything.
func (s *schema) omits(key string, n *node) bool {
	if n.isNull() {
		return true
	}
	meaningful := strings.HasSuffix(key, "Selector") || slices.Contains(s.Required, key) && n.value == nil
	return n.isEmpty() && !meaningful && (s.Properties[key] != nil || n.isMap())
}

// normalize gives the values below n the schema's types, and removes empty fields. It returns false if it has refused a value.
func (c *input) normalize(n *node, s *schema) bool {
	if n == nil || s == nil {
		return true
	}
	if want := coerce(n, s.Type); want != "" {
		c.refuse(n, "%s", want)
		return false
	}
	ok := true
	for _, key := range n.keys() {
		if field := s.field(key); field != nil && s.omits(key, n.get(key)) {
			n.take(key)
		} else if !c.normalize(n.get(key), field) {
			ok = false
		}
	}
	for _, item := range n.items {
		ok = c.normalize(item, s.Items) && ok
	}
	return ok
}

// coerce converts a scalar to a string or a number where the user's intent is clear. Otherwise it returns a description of the
// required type.
func coerce(n *node, kind string) (want string) {
	_, isBool := n.value.(bool)
	_, isFloat := n.value.(float64)
	switch {
	case kind == "object" && !n.isMap():
		return "want a mapping"
	case kind == "array" && !n.isList():
		return "want a list"
	case kind == "boolean" && !isBool:
		return wantBoolean
	case (kind == "string" || kind == "") && n.value == nil:
		return "want a string"
	case kind == "string", kind == "" && (isFloat || isBool): // the schema of a resource quantity has no type
		n.value = n.text
	case kind == "integer" || kind == "number":
		if _, is := n.value.(int64); is || isFloat && kind == "number" || n.value != nil && n.hasVariable() {
			return ""
		}
		i, err := strconv.ParseInt(n.text, 10, 64)
		if err != nil {
			return "want a number"
		}
		n.value = i
	}
	return ""
}

// HasKind reports whether Holdfast has an equivalent of one of Rook's kinds.
func HasKind(kind string) bool { return slices.Contains(kinds, kind) }
