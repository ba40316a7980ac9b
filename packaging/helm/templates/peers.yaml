# A container reads this list when it starts.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "diskv.name" . }}-peers
  labels: {{ include "diskv.labels" . }}
data:
  peers: "{{ include "diskv.addresses" (list . .Values.members) }}"
