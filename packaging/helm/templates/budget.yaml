apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "diskv.name" . }}
  labels: {{ include "diskv.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "diskv.labels" . }}
