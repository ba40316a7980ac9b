{{- /* This job restarts the members together if they begin or cease to use TLS. */}}
{{- define "diskv.switchesTLS" -}}
{{ if eq (.Values.switchTLS | default "") (ternary "disable" "enable" (empty .Values.tlsSecret)) }}true{{ end }}
{{- end }}
{{- define "diskv.switchRules" }}
{{- $name := include "diskv.name" . }}
- {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
- {apiGroups: [""], resources: [pods], resourceNames: {{ include "diskv.ordinals" $name }}, verbs: [get, delete]}
{{- end }}
{{- if include "diskv.switchesTLS" . }}
{{- $role := print (include "diskv.name" .) "-tls" }}
{{- include "diskv.rights" (dict "root" . "name" $role "rules" (include "diskv.switchRules" .)) }}
{{- include "diskv.job" (dict "root" . "kind" "tls" "account" $role "command" (list "switch-tls")) }}
{{- end }}
