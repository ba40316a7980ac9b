{{- /* The pod of a tool. The argument has the context as root. Optional are a command, and the Secret with a key. */}}
{{- define "diskv.toolPod" -}}
{{- $root := .root -}}
metadata:
  labels: {{ include "diskv.jobLabels" (list $root "tool") }}
  annotations: {{ include "diskv.jobAnnotations" $root }}
spec:
  {{- include "diskv.pod" $root | nindent 2 }}
  affinity: {{ include "diskv.nodeAffinity" $root }}
  restartPolicy: Never
  containers:
    - name: tool
      {{- include "diskv.container" $root | nindent 6 }}
      resources: {{ include "diskv.toolResources" $root }}
      command: {{ toJson .command }}
      env:
        {{- include "diskv.accessEnv" $root | nindent 8 }}
      envFrom: {{ toJson $root.Values.envFrom }}
      volumeMounts:
        - {name: scratch, mountPath: /tmp}
        {{- if .keySecret }}
        - {name: key, mountPath: /etc/diskv/key, readOnly: true}
        {{- end }}
        {{- include "diskv.accessMounts" $root | nindent 8 }}
        {{- range include "diskv.extraMounts" $root | fromYamlArray }}
        {{- if ne .mountPath "/tmp" }}
        - {{ toJson . }}
        {{- end }}
        {{- end }}
  volumes:
    - {name: scratch, emptyDir: {}}
    {{- with .keySecret }}
    - {name: key, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
    {{- end }}
    {{- include "diskv.accessVolumes" $root | nindent 4 }}
    {{- include "diskv.extraVolumes" $root | nindent 4 }}
{{- end }}

{{- $name := include "diskv.name" . }}
---
# diskvctl kubernetes makes its jobs from this template.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-tools
  labels: {{ include "diskv.labels" . }}
data:
  pod: {{ include "diskv.toolPod" (dict "root" .) | fromYaml | toJson | quote }}
  # diskvctl of release 0.7 checks a tool's output only with this.
  sums: "true"
{{- with .Values.verify }}
{{- if .schedule }}
{{- $command := list "diskvctl" "backup" "verify" .location }}
{{- if .keySecret }}
{{- $command = append $command "--private-key=/etc/diskv/key/backup.key" }}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ trunc 45 $name }}-verify
  labels: {{ include "diskv.labels" $ }}
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        {{- include "diskv.toolPod" (dict "root" $ "command" $command "keySecret" .keySecret) | nindent 8 }}
{{- end }}
{{- end }}
