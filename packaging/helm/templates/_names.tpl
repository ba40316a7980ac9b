{{- define "diskv.name" -}}
{{ .Release.Name }}{{ if not (contains "diskv" .Release.Name) }}-diskv{{ end }}
{{- end }}

{{- /* Selectors and volume claims use these labels too, so they must never change. */}}
{{- define "diskv.labels" -}}
{app.kubernetes.io/name: diskv, app.kubernetes.io/instance: {{ quote .Release.Name }}}
{{- end }}

{{- /* The address of a member is the name of its pod and this suffix. */}}
{{- define "diskv.suffix" -}}
.{{ include "diskv.name" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:7379
{{- end }}

{{- /* The addresses of the first pods. The argument is a list of the context and their number. */}}
{{- define "diskv.addresses" -}}
{{ $top := first . }}{{ range $i := until (int (last .)) }}{{ if $i }},{{ end }}{{ include "diskv.name" $top }}-{{ $i }}{{ include "diskv.suffix" $top }}{{ end }}
{{- end }}

{{- define "diskv.secret" -}}
{{ .Values.secret | default (include "diskv.name" .) }}
{{- end }}

{{- /* A map whose values are strings, as labels and annotations need. --set makes numbers and booleans. */}}
{{- define "diskv.texts" -}}
{{ $texts := dict }}{{ range $name, $value := . }}{{ $_ := set $texts $name (kindIs "string" $value | ternary $value (toJson $value)) }}{{ end }}{{ toJson $texts }}
{{- end }}

{{- /* The names of the first pods, or of their claims, as a list. The argument is the prefix. */}}
{{- define "diskv.ordinals" -}}
[{{ range $i := until 7 }}{{ if $i }}, {{ end }}{{ $ }}-{{ $i }}{{ end }}]
{{- end }}
