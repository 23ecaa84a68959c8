{{- /* Refuses mistakes that the schema cannot express, and that the API server would accept. */}}
{{- $spec := .Values.cephClusterSpec | default dict }}
{{- if eq (dig "dataDirHostPath" "" $spec | clean) "/var/lib/rook" }}
  {{- fail "cephClusterSpec.dataDirHostPath: Rook's teardown deletes /var/lib/rook, and with it the monitors' stores: leave the value out" }}
{{- end }}
{{- if regexMatch "^((quay|docker)\\.io/)?ceph/ceph[:@]" (dig "cephVersion" "image" "" $spec) }}
  {{- fail "cephClusterSpec.cephVersion.image: Ceph's own image has no holdfastd: leave the value out" }}
{{- end }}

{{- /* Some fields accept any key. A selection of disks or a request for encryption would be ignored there. */}}
{{- range $parent, $value := $spec }}
  {{- range list "storage" "network" }}
    {{- if regexMatch (printf "%q:([{]|null)" .) (toJson $value) }}
      {{- fail (printf "cephClusterSpec.%s contains %s, which belongs directly below cephClusterSpec: check its indentation" $parent .) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- $classes := dict }}
{{- range concat (.Values.cephBlockPools | default list) (.Values.cephFileSystems | default list) (.Values.cephObjectStores | default list) }}
  {{- if dig "storageClass" "enabled" false . }}
    {{- $name := .storageClass.name | default (print "holdfast-" .name) }}
    {{- if hasKey $classes $name }}{{ fail (printf "two StorageClasses are called %s: change one storageClass.name" $name) }}{{ end }}
    {{- $_ := set $classes $name true }}
  {{- end }}
{{- end }}

{{- range .Values.cephBlockPools }}
  {{- if and (dig "storageClass" "enabled" false .) (dig "spec" "erasureCoded" "dataChunks" 0 .) (not (dig "storageClass" "parameters" "pool" "" .)) }}
    {{- fail (printf "the erasure-coded pool %s cannot store RBD's metadata: put the storageClass on a replicated pool, with parameters: {dataPool: %s}" .name .name) }}
  {{- end }}
{{- end }}

{{- range .Values.cephFileSystems }}
  {{- $pools := list }}
  {{- range $i, $pool := dig "spec" "dataPools" list . | default (list dict) }}
    {{- $pools = append $pools ($pool.name | default (print "data" $i)) }}
  {{- end }}
  {{- $wanted := dig "storageClass" "pool" "" . }}
  {{- if and $wanted (not (has $wanted $pools)) }}
    {{- fail (printf "storageClass.pool: the file system %s has no data pool %s, only %s" .name $wanted (join ", " $pools)) }}
  {{- end }}
{{- end }}
