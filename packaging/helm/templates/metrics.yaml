{{- $name := include "diskv.name" . }}
{{- $labels := include "diskv.labels" . | fromYaml }}
{{- with (.Values.metrics).serviceMonitor }}
{{- if .enabled }}
---
# A ServiceMonitor takes even the name of its user from a Secret.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-metrics
  labels: {{ toJson $labels }}
data:
  user: {{ .user | default "default" | b64enc | quote }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{ merge (include "diskv.texts" .extraLabels | fromJson) $labels | toJson }}
spec:
  selector:
    matchLabels: {{ toJson $labels }}
  endpoints:
    # Only the Service of the members has this port. Its name becomes the label job, in which the alerts expect "diskv".
    - port: metrics
      interval: {{ .interval | default "15s" | quote }}
      basicAuth:
        username: {name: {{ $name }}-metrics, key: user}
        password: {name: {{ .passwordSecret | default (include "diskv.secret" $) | quote }}, key: password}
      {{- with $.Values.tlsSecret }}
      scheme: https
      tlsConfig:
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
        serverName: {{ $name }}-0{{ include "diskv.suffix" $ | trimSuffix ":7379" }}
      {{- end }}
{{- end }}
{{- end }}
{{- with (.Values.metrics).prometheusRule }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ merge (include "diskv.texts" .extraLabels | fromJson) $labels | toJson }}
spec:
  {{- $.Files.Get "alerts.yml" | nindent 2 }}
{{- end }}
{{- end }}
