{{- /* Prints .object as a document, with the name, annotations and labels of .values. The object's own annotations take precedence,
and Argo CD's sync options are combined. */}}
{{- define "holdfast.object" }}
  {{- $metadata := .object.metadata }}
  {{- with .values.name }}{{ $_ := set $metadata "name" . }}{{ end }}
  {{- $sync := "argocd.argoproj.io/sync-options" }}
  {{- with get ($metadata.annotations | default dict) $sync }}
    {{- $options := splitList "," . }}
    {{- range get ($.values.annotations | default dict) $sync | nospace | splitList "," | compact }}
      {{- if not (contains (print (first (splitList "=" .)) "=") (join "," $options)) }}{{ $options = append $options . }}{{ end }}
    {{- end }}
    {{- $_ := set $metadata.annotations $sync (join "," $options) }}
  {{- end }}
  {{- range $key, $entries := pick .values "annotations" "labels" }}
    {{- with $entries }}{{ $_ := set $metadata $key (merge (get $metadata $key | default dict) .) }}{{ end }}
  {{- end }}
---
{{ toYaml .object }}
{{- end }}

{{- /* Prints the pool, file system or object store of the list entry .values. .manifest names the template to start from. */}}
{{- define "holdfast.resource" }}
  {{- $object := include .manifest .root | fromYaml }}
  {{- with .values.spec }}{{ $_ := set $object "spec" . }}{{ end }}
  {{- include "holdfast.object" (dict "object" $object "values" .values) }}
{{- end }}

{{- /* Prints a StorageClass or VolumeSnapshotClass, if .values enables it. .parameters go over those of .manifest, and the user's over both. */}}
{{- define "holdfast.class" }}
  {{- if (.values | default dict).enabled }}
    {{- $class := include .manifest .root | fromYaml }}
    {{- with .name }}{{ $_ := set $class.metadata "name" (print "holdfast-" .) }}{{ end }}
    {{- $_ := mergeOverwrite $class.parameters (.parameters | default dict) }}
    {{- range $key, $value := .values.parameters }}{{ $_ = set $class.parameters $key (tpl $value $.root) }}{{ end }}
    {{- range $key, $value := omit .values "enabled" "name" "isDefault" "annotations" "labels" "parameters" "pool" }}
      {{- $_ = set $class $key $value }}
    {{- end }}
    {{- if .values.isDefault }}
      {{- $group := eq $class.kind "StorageClass" | ternary "storageclass" "snapshot.storage" }}
      {{- $_ = set $class.metadata "annotations" (dict (print $group ".kubernetes.io/is-default-class") "true") }}
    {{- end }}
    {{- include "holdfast.object" (dict "object" $class "values" .values) }}
  {{- end }}
{{- end }}

{{- /* Prints an Ingress from .values.host to the named .port of .service. */}}
{{- define "holdfast.ingress" }}
  {{- $host := required (print "the Ingress " .service " needs host.name") .values.host }}
  {{- $backend := dict "service" (dict "name" .service "port" (dict "name" .port)) }}
  {{- $path := dict "path" ($host.path | default "/") "pathType" ($host.pathType | default "Prefix") "backend" $backend }}
  {{- $spec := pick .values "tls" "ingressClassName" }}
  {{- $_ := set $spec "rules" (list (dict "host" $host.name "http" (dict "paths" (list $path)))) }}
  {{- $metadata := dict "name" .service "namespace" .root.Release.Namespace }}
  {{- $object := dict "apiVersion" "networking.k8s.io/v1" "kind" "Ingress" "metadata" $metadata "spec" $spec }}
  {{- $annotations := deepCopy (.values.annotations | default dict) }}
  {{- /* ingress-nginx refuses uploads above 1 MiB by default. */}}
  {{- if .unlimitedBody }}{{ $_ = merge $annotations (dict "nginx.ingress.kubernetes.io/proxy-body-size" "0") }}{{ end }}
  {{- if eq .port "https" }}{{ $_ = merge $annotations (dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS") }}{{ end }}
  {{- include "holdfast.object" (dict "object" $object "values" (dict "annotations" $annotations "labels" .values.labels)) }}
{{- end }}

{{- /* Prints an HTTPRoute from .values.host to the numbered .port of .service. */}}
{{- define "holdfast.route" }}
  {{- $host := required (print "the HTTPRoute " .service " needs host.name") .values.host }}
  {{- if not .values.parentRefs }}{{ fail (print "the HTTPRoute " .service " needs parentRefs: name your Gateway") }}{{ end }}
  {{- $path := dict "type" ($host.pathType | default "PathPrefix") "value" ($host.path | default "/") }}
  {{- $rule := dict "matches" (list (dict "path" $path)) "backendRefs" (list (dict "name" .service "port" (int .port))) }}
  {{- /* Envoy Gateway ends a download after 15 seconds by default. */}}
  {{- with dig "requestTimeout" "0s" .values }}{{ $_ := set $rule "timeouts" (dict "request" .) }}{{ end }}
  {{- $spec := dict "parentRefs" .values.parentRefs "hostnames" (list $host.name) "rules" (list $rule) }}
  {{- $metadata := dict "name" .service "namespace" .root.Release.Namespace }}
  {{- $object := dict "apiVersion" "gateway.networking.k8s.io/v1" "kind" "HTTPRoute" "metadata" $metadata "spec" $spec }}
  {{- include "holdfast.object" (dict "object" $object "values" .values) }}
{{- end }}

{{- /* Prints the policy that makes a Gateway connect to the web page's .service with TLS. The user's own certificate is for .host. */}}
{{- define "holdfast.backendTLS" }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: {{ .service }}, namespace: {{ quote .root.Release.Namespace }}}
spec:
  targetRefs: [{group: "", kind: Service, name: {{ .service }}, sectionName: https}]
  validation:
  {{- if .ownCertificate }}
    hostname: {{ quote .host }}
    wellKnownCACertificates: System
  {{- else }}
    hostname: {{ .service }}.{{ .root.Release.Namespace }}.svc
    caCertificateRefs: [{group: "", kind: ConfigMap, name: {{ .service }}-ca}]
  {{- end }}
{{- end }}
