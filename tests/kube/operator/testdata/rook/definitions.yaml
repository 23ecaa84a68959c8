{{- /* Definitions without schemas. Only bucket claims have a status subresource, so the fixture can write the others' status. */ -}}
{{range .Definitions}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: {{.Plural}}.{{.Group}}}
spec:
  group: {{.Group}}
  names: {kind: {{.Kind}}, plural: {{.Plural}}}
  scope: {{if eq .Kind "ObjectBucket"}}Cluster{{else}}Namespaced{{end}}
  versions:
    - name: {{if eq .Group "objectbucket.io"}}v1alpha1{{else}}v1{{end}}
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
      {{if eq .Kind "ObjectBucketClaim"}}subresources: {status: {}}{{end}}
{{end}}
