# Clients reach any ready member.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "diskv.name" . }}
  labels: {{ include "diskv.labels" . }}
spec:
  selector: {{ include "diskv.labels" . }}
  ports:
    - {name: redis, port: 7379}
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
