{{- $service := .Values.service | default dict -}}
# Clients reach any ready member.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "diskv.name" . }}
  labels: {{ include "diskv.labels" . }}
  {{- with $service.annotations }}
  annotations: {{ include "diskv.texts" . }}
  {{- end }}
spec:
  {{- range $field := list "type" "clusterIP" "loadBalancerClass" "loadBalancerSourceRanges" "externalTrafficPolicy" }}
  {{- with get $service $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector: {{ include "diskv.labels" . }}
  ports:
    - {name: redis, port: {{ $service.port | default 7379 }}, targetPort: 7379{{ with $service.nodePort }}, nodePort: {{ . }}{{ end }}}
    - {name: page, port: 8379}
---
# Members need each other's names to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "diskv.name" . }}-members
  labels: {{ include "diskv.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "diskv.labels" . }}
  ports:
    - {name: redis, port: 7379}
    - {name: metrics, port: 8379}
