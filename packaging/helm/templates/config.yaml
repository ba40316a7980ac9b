{{- with include "diskv.files" . -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "diskv.name" $ }}-config
  labels: {{ include "diskv.labels" $ }}
data:
  {{- . | trim | nindent 2 }}
{{- end }}
