package main

import (
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"slices"

	"go.yaml.in/yaml/v3"
)

// outlines holds the charts' value schemas, without the specs of the custom resources.
//
//go:embed *.schema.yaml
var outlines embed.FS

// node is a JSON schema. It has only the keywords that mean the same in CRDs and in Helm, and those that the outlines use. The API server
// checks the other constraints, and gives better error messages.
type node struct {
	Schema               string           `json:"$schema,omitempty" yaml:"$schema"`
	Ref                  string           `json:"$ref,omitempty" yaml:"$ref"`
	Type                 string           `json:"type,omitempty" yaml:"type"`
	Enum                 []any            `json:"enum,omitempty" yaml:"enum"`
	Pattern              string           `json:"pattern,omitempty" yaml:"pattern"`
	Minimum              *float64         `json:"minimum,omitempty" yaml:"minimum"`
	Required             []string         `json:"required,omitempty" yaml:"required"`
	Items                *node            `json:"items,omitempty" yaml:"items"`
	Properties           map[string]*node `json:"properties,omitempty" yaml:"properties"`
	Values               *node            `json:"-" yaml:"additionalProperties"`
	AdditionalProperties any              `json:"additionalProperties,omitempty" yaml:"-"`
	Definitions          map[string]*node `json:"definitions,omitempty" yaml:"definitions"`
	PreserveUnknown      bool             `json:"-" yaml:"x-kubernetes-preserve-unknown-fields"`
	Default              any              `json:"-" yaml:"default"`
}

// valueSchema returns the generator of a chart's values.schema.json. If the outline has an empty definition named after a custom resource,
// the generator fills in the schema of that resource's spec.
func valueSchema(chart string) func(fs.FS) (string, error) {
	return func(deploy fs.FS) (string, error) {
		data, err := outlines.ReadFile(chart + ".schema.yaml")
		if err != nil {
			return "", err
		}
		var root node
		if err := yaml.Unmarshal(data, &root); err != nil {
			return "", fmt.Errorf("%s.schema.yaml: %w", chart, err)
		}
		crds, err := readManifests(deploy, "crd/*.yaml")
		if err != nil {
			return "", err
		}
		for _, m := range crds {
			var crd struct {
				Spec struct {
					Names    struct{ Kind string }
					Versions []struct {
						Schema struct {
							Root node `yaml:"openAPIV3Schema"`
						}
					}
				}
			}
			if err := yaml.Unmarshal([]byte(m.text), &crd); err != nil {
				return "", fmt.Errorf("%s: %w", m.Metadata.Name, err)
			}
			if _, wanted := root.Definitions[crd.Spec.Names.Kind]; wanted {
				root.Definitions[crd.Spec.Names.Kind] = crd.Spec.Versions[0].Schema.Root.Properties["spec"]
			}
		}
		if cluster := root.Definitions["CephCluster"]; cluster != nil {
			// The CRD accepts any key here, but a mistyped encryptedDevice would create unencrypted OSDs.
			cluster.Properties["storage"].Properties["config"].PreserveUnknown = false
		}
		root.refuseUnknownFields()
		data, err = json.MarshalIndent(root, "", " ")
		return string(data) + "\n", err
	}
}

// refuseUnknownFields makes a mistyped value an error. It also lets a value omit a required field that the API server fills in.
func (n *node) refuseUnknownFields() {
	if n == nil {
		return
	}
	switch {
	case n.Values != nil:
		n.AdditionalProperties = n.Values
	case n.Properties != nil && !n.PreserveUnknown:
		n.AdditionalProperties = false
	}
	n.Required = slices.DeleteFunc(n.Required, func(name string) bool { return n.Properties[name].Default != nil })
	n.Items.refuseUnknownFields()
	n.Values.refuseUnknownFields()
	for _, children := range []map[string]*node{n.Properties, n.Definitions} {
		for _, child := range children {
			child.refuseUnknownFields()
		}
	}
}
