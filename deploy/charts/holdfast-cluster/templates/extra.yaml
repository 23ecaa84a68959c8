{{- $keep := (include "CephCluster/ceph" . | fromYaml).metadata.annotations }}
{{- range .Values.extraObjects }}
  {{- $holdsData := regexMatch "^(holdfast|objectbucket)\\.io/" (.apiVersion | default "") }}
  {{- $object := regexReplaceAllLiteral `\{\{ ?\.Release\.Namespace ?\}\}` (toJson .) $.Release.Namespace | fromJson }}
  {{- include "holdfast.object" (dict "object" $object "values" (dict "annotations" ($holdsData | ternary $keep dict))) }}
{{- end }}
