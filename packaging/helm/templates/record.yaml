{{- /*
A quota can hold the forming job back for a whole installation, while a person forms the group. So Helm begins the record, and
closes one that an earlier installation has left unseen. As a hook it outlives the release.
A hook replaces an object of its name, so only a Helm that sees the cluster may render it.
*/}}
{{- $name := print (include "diskv.name" .) "-formed" }}
{{- if and .Release.IsInstall (lookup "v1" "Service" .Release.Namespace "") }}
{{- $record := lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- if or (not $record) (eq (dig "data" "state" "" $record) "installed") }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  annotations: {helm.sh/hook: pre-install}
{{- if $record }}
data: {state: formed, reason: it is from an earlier installation}
{{- else }}
data: {state: installed}
{{- end }}
{{- end }}
{{- end }}
