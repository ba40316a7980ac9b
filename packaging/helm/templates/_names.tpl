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

{{- /* Not empty if the image is diskv 0.1, whose members are fixed and whose probes cannot wait. */}}
{{- define "diskv.firstRelease" -}}
{{ regexFind "^v?0\\.1([.@-]|$)" (toString .Values.image.tag) }}
{{- end }}
