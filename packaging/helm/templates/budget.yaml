apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "diskv.name" . }}
  labels: {{ include "diskv.labels" . }}
spec:
  # Unlike maxUnavailable, this also counts members that have no pod, as after kubectl scale.
  minAvailable: {{ sub .Values.members 1 }}
  selector:
    matchLabels: {{ include "diskv.labels" . }}
