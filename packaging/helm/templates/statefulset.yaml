{{- $name := include "diskv.name" . }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tlsSecret) }}
{{- $members := toString .Values.members }}
{{- /* With --reuse-values, a release of 0.1 lacks this value. */}}
{{- $settle := hasKey .Values "settleSeconds" | ternary .Values.settleSeconds 30 | int }}
{{- if gt (len $name) 52 }}
{{- fail "the name of the release is too long for a StatefulSet: use at most 46 characters" }}
{{- end }}
{{- range .Values.flags }}
{{- if regexMatch "^--(advertise|await-place|bootstrap|dir|http|index|join|listen|peers|replace|tls-auth-clients)(=|$)" . }}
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
  {{- if include "diskv.firstRelease" . }}
  minReadySeconds: {{ $settle }}
  {{- end }}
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
          resources: {{ toJson .Values.resources }}
          command: [diskvd{{ if .Values.shardmaster }}, shardmaster{{ end }}]
          args: {{ toJson .Values.flags }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: DISKV_ADVERTISE, value: "$(POD){{ include "diskv.suffix" . }}"}
            # The list is no part of the template, so a change of the size restarts no member.
            - {name: DISKV_PEERS, valueFrom: {configMapKeyRef: {name: {{ $name }}-peers, key: peers}}}
            - {name: DISKV_AWAIT_PLACE, value: "true"}
            - {name: DISKV_CLUSTER_SECRET_FILE, value: /etc/diskv/access/secret}
            {{- include "diskv.accessEnv" . | nindent 12 }}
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
          # An election is too short to fail three probes. The probe also paces a rollout, because
          # Kubernetes 1.33 ignores minReadySeconds for parallel pods.
          readinessProbe:
            httpGet: {scheme: {{ $scheme }}, port: 8379, path: "/readyz?caught-up&settle={{ $settle }}s"}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.backupClaim }}
            - {name: backups, mountPath: /backups}
            {{- end }}
            {{- include "diskv.accessMounts" . | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- with .Values.backupClaim }}
        - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        {{- include "diskv.accessVolumes" . | nindent 8 }}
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
