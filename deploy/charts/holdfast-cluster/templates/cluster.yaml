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

{{- $ingress := .Values.ingress.dashboard }}
{{- if and $ingress (dig "enabled" true $ingress) }}
  {{- if not (dig "dashboard" "enabled" false $spec) }}
    {{- fail "ingress.dashboard publishes the web page, which is off: set cephClusterSpec.dashboard.enabled to true" }}
  {{- end }}
  {{- include "holdfast.ingress" (dict "root" . "values" $ingress "service" (print .Values.clusterName "-ui") "port" "https") }}
  {{- $url := printf "https://%s%s/" $ingress.host.name ($ingress.host.path | default "" | trimSuffix "/") }}
  {{- $_ = set $spec "ui" (merge ($spec.ui | default dict) (dict "url" $url)) }}
{{- end }}

{{- $_ = set $cluster "spec" $spec }}
{{- $_ = set $cluster.metadata "name" .Values.clusterName }}
{{- include "holdfast.object" (dict "object" $cluster "values" (pick .Values "annotations" "labels")) }}
