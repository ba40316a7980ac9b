{{- if (.Values.networkPolicy).enabled -}}
{{- $policy := .Values.networkPolicy -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "diskv.name" . }}
  labels: {{ include "diskv.labels" . }}
spec:
  podSelector:
    matchLabels: {{ include "diskv.labels" . }}
  policyTypes: [Ingress]
  ingress:
    # The groups of a sharded cluster are different releases.
    - from:
        - podSelector: {matchLabels: {app.kubernetes.io/name: diskv}}
        - podSelector: {matchExpressions: [{key: diskv/job, operator: Exists}]}
      ports: [{port: 7379}]
    {{- with $policy.clients }}
    - from: {{ toJson . }}
      ports: [{port: 7379}]
    {{- end }}
    {{- with $policy.monitoring }}
    - from: {{ toJson . }}
      ports: [{port: 8379}]
    {{- end }}
{{- end }}
