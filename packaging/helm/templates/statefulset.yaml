{{- $name := include "diskv.name" . }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tlsSecret) }}
{{- $members := toString .Values.members }}
{{- $before := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" "diskv/members" $members }}
{{- if ne $before $members }}
{{- fail (printf "the size of a group cannot change: set members to %s" $before) }}
{{- end }}
{{- if gt (len $name) 52 }}
{{- fail "the name of the release is too long for a StatefulSet: use at most 46 characters" }}
{{- end }}
{{- range .Values.flags }}
{{- if regexMatch "^--(advertise|bootstrap|dir|http|index|listen|peers|tls-auth-clients)(=|$)" . }}
{{- fail (printf "flags: %s conflicts with the addresses, volumes or probes of the chart: remove it" .) }}
{{- end }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "diskv.labels" . }}
  annotations:
    diskv/members: {{ quote $members }}
spec:
  replicas: {{ $members }}
  serviceName: {{ $name }}-members
  # No member is ready alone, so all start together. Upgrades still take one at a time.
  podManagementPolicy: Parallel
  # DNS caches may have the old address of a replaced pod for 30 seconds.
  minReadySeconds: 30
  selector:
    matchLabels: {{ include "diskv.labels" . }}
  template:
    metadata:
      labels: {{ include "diskv.labels" . }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "diskv.pod" . | nindent 6 }}
      {{- if .Values.spreadBy }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ quote .Values.spreadBy }}
              labelSelector:
                matchLabels: {{ include "diskv.labels" . }}
      {{- end }}
      containers:
        - name: diskv
          {{- include "diskv.container" . | nindent 10 }}
          command: [diskvd{{ if .Values.shardmaster }}, shardmaster{{ end }}]
          args: {{ toJson .Values.flags }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: DISKV_ADVERTISE, value: "$(POD){{ include "diskv.suffix" . }}"}
            - {name: DISKV_PEERS, value: "{{ include "diskv.peers" . }}"}
            - {name: DISKV_ADDR, value: "$(DISKV_PEERS)"} # for diskvctl
            - {name: DISKV_PASSWORD_FILE, value: /etc/diskv/access/password}
            - {name: DISKV_CLUSTER_SECRET_FILE, value: /etc/diskv/access/secret}
            {{- if .Values.tlsSecret }}
            - {name: DISKV_TLS_CA_FILE, value: /etc/diskv/tls/ca.crt}
            - {name: DISKV_TLS_CERT_FILE, value: /etc/diskv/tls/tls.crt}
            - {name: DISKV_TLS_KEY_FILE, value: /etc/diskv/tls/tls.key}
            {{- end }}
          ports:
            - {name: redis, containerPort: 7379}
            - {name: http, containerPort: 8379}
          # A member answers after it has loaded its data. It gets an hour for that.
          startupProbe:
            httpGet: {scheme: {{ $scheme }}, port: 8379, path: /livez}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {scheme: {{ $scheme }}, port: 8379, path: /livez}
            timeoutSeconds: 5
            failureThreshold: 6
          # An election is too short to fail three probes.
          readinessProbe:
            httpGet: {scheme: {{ $scheme }}, port: 8379, path: "/readyz?caught-up"}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.backupClaim }}
            - {name: backups, mountPath: /backups}
            {{- end }}
            - {name: access, mountPath: /etc/diskv/access, readOnly: true}
            {{- if .Values.tlsSecret }}
            - {name: tls, mountPath: /etc/diskv/tls, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- with .Values.backupClaim }}
        - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        - name: access
          secret: {secretName: {{ .Values.secret | default $name | quote }}, defaultMode: 0440}
        {{- with .Values.tlsSecret }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
