{{- $name := include "diskv.name" . }}
{{- /* Names and labels follow the release alone, so two aliases would share their pods and volumes. All subcharts see one .Release. */}}
{{- if and .Release.diskvChart (ne .Release.diskvChart .Template.Name) }}
{{- fail "a Helm release can have only one diskv group, and this one has the chart twice: install the second group as a release of its own" }}
{{- end }}
{{- $_ := set .Release "diskvChart" .Template.Name }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.tlsSecret) }}
{{- $members := toString .Values.members }}
{{- /* With --reuse-values, a release of 0.1 lacks this value. */}}
{{- $settle := hasKey .Values "settleSeconds" | ternary .Values.settleSeconds 30 | int }}
{{- $labels := include "diskv.labels" . | fromYaml }}
{{- $annotations := include "diskv.texts" .Values.podAnnotations | fromJson }}
{{- with include "diskv.files" . }}
{{- $_ := set $annotations "diskv/files" (sha256sum .) }}
{{- end }}
{{- $affinity := .Values.affinity | default dict | deepCopy }}
{{- if .Values.spreadBy }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $_ := set $anti $required (prepend (get $anti $required | default list) (include "diskv.apart" (list . $labels) | fromJson)) }}
{{- $_ := set $affinity "podAntiAffinity" $anti }}
{{- end }}
{{- include "diskv.checkValues" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "diskv.labels" . }}
  annotations:
    diskv/members: {{ quote $members }}
    diskv/spread-by: {{ .Values.spreadBy | default "" | quote }}
    diskv/pod-rules: {{ include "diskv.podRules" . | quote }}
spec:
  replicas: {{ $members }}
  serviceName: {{ $name }}-members
  # No member is ready alone, so all start together. Upgrades still take one at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "diskv.labels" . }}
  template:
    metadata:
      labels: {{ merge (deepCopy $labels) (include "diskv.texts" .Values.podLabels | fromJson) | toJson }}
      annotations: {{ toJson $annotations }}
    spec:
      {{- include "diskv.pod" . | nindent 6 }}
      {{- with $affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toJson . }}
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
            {{- include "diskv.memberEnv" . | nindent 12 }}
          envFrom: {{ toJson .Values.envFrom }}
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
            {{- if include "diskv.files" . }}
            - {name: config, mountPath: /etc/diskv/config, readOnly: true}
            {{- end }}
            {{- include "diskv.accessMounts" . | nindent 12 }}
            {{- include "diskv.extraMounts" . | nindent 12 }}
      # A member needs no emptyDir, which kubectl drain would refuse to delete.
      volumes:
        {{- if include "diskv.files" . }}
        - {name: config, secret: {secretName: {{ $name }}-config, defaultMode: 0440}}
        {{- end }}
        {{- include "diskv.accessVolumes" . | nindent 8 }}
        {{- include "diskv.extraVolumes" . | nindent 8 }}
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
