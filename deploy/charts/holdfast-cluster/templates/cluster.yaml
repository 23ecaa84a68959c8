{{- $cluster := include "CephCluster/ceph" . | fromYaml }}
{{- $spec := deepCopy (.Values.cephClusterSpec | default dict) }}
{{- $_ := set $spec "mon" (merge ($spec.mon | default dict) $cluster.spec.mon) }}
{{- /* Disk selectors add up, so merging the default into the user's would select further disks. */}}
{{- if not (hasKey $spec "storage") }}
  {{- /* The values may have lost the user's selection. Only the operator can tell, because Argo CD renders every upgrade as an install. */}}
  {{- /* The empty match replaces one that kubectl has set before Helm took the object over. */}}
  {{- $_ = set $spec "storage" (dict "defaultMatch" $cluster.spec.storage.match "useAllDevices" true "match" "") }}
{{- end }}
{{- if .Values.toolbox.enabled }}{{ $_ = set $spec "toolbox" (dict "enabled" true) }}{{ end }}

{{- $service := print .Values.clusterName "-ui" }}
{{- $urls := list }}
{{- range $key := list "ingress" "route" }}
  {{- $values := (get $.Values $key | default dict).dashboard }}
  {{- if and $values (dig "enabled" true $values) }}
    {{- if not (dig "dashboard" "enabled" false $spec) }}
      {{- fail (print $key ".dashboard publishes the web page, which is off: set cephClusterSpec.dashboard.enabled to true") }}
    {{- end }}
    {{- $port := eq $key "ingress" | ternary "https" ($spec.dashboard.port | default 8443) }}
    {{- include (print "holdfast." $key) (dict "root" $ "values" $values "service" $service "port" $port) }}
    {{- if and (eq $key "route") (dig "backendTLSPolicy" true $values) }}
      {{- include "holdfast.backendTLS" (dict "root" $ "service" $service "host" $values.host.name
        "ownCertificate" (dig "ui" "certificateSecretName" "" $spec)) }}
    {{- end }}
    {{- $urls = append $urls (printf "https://%s%s/" $values.host.name ($values.host.path | default "" | trimSuffix "/")) | uniq }}
  {{- end }}
{{- end }}
{{- if gt (len $urls) 1 }}{{ fail "the web page has one URL: give ingress.dashboard and route.dashboard the same host and path" }}{{ end }}
{{- range $urls }}{{ $_ = set $spec "ui" (merge ($spec.ui | default dict) (dict "url" .)) }}{{ end }}

{{- $_ = set $cluster "spec" $spec }}
{{- $_ = set $cluster.metadata "name" .Values.clusterName }}
{{- include "holdfast.object" (dict "object" $cluster "values" (pick .Values "annotations" "labels")) }}
