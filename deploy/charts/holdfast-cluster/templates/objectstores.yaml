{{- range .Values.cephObjectStores }}
  {{- include "holdfast.resource" (dict "root" $ "manifest" "CephObjectStore/objects" "values" .) }}
  {{- include "holdfast.class" (dict "root" $ "manifest" "StorageClass/holdfast-bucket" "values" .storageClass "name" .name
    "parameters" (dict "objectStoreName" .name)) }}
  {{- /* A certificate of the user's own turns the port without TLS off, unless the spec sets that port. */}}
  {{- $plain := dig "spec" "gateway" "port" (dig "spec" "gateway" "sslCertificateRef" "" . | empty | ternary 80 0) . | int }}
  {{- $secure := dig "spec" "gateway" "securePort" 443 . | int }}
  {{- if and .ingress (dig "ingress" "enabled" true .) }}
    {{- $port := coalesce .ingress.port $plain $secure | int }}
    {{- if not (has $port (list $plain $secure)) }}{{ fail (printf "ingress.port: the store %s has no port %d" .name $port) }}{{ end }}
    {{- include "holdfast.ingress" (dict "root" $ "values" .ingress "service" (print $.Values.clusterName "-rgw-" .name)
      "port" (eq $port $secure | ternary "https" "http") "unlimitedBody" true) }}
  {{- end }}
  {{- if and .route (dig "route" "enabled" true .) }}
    {{- include "holdfast.route" (dict "root" $ "values" .route "service" (print $.Values.clusterName "-rgw-" .name)
      "port" (coalesce .route.port $plain $secure)) }}
  {{- end }}
{{- end }}
