{{- /*
With an image before 0.5, this job replaces that of check.yaml.
It changes the members before Helm changes the pods, and its failure stops Helm. Pods never add
or remove themselves. A rollback always runs it, because the size that it will meet is unknown now.
*/}}
{{- $name := include "diskv.name" . }}
{{- $members := toString .Values.members }}
{{- $before := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" "diskv/members" $members }}
{{- $changes := ne $before $members }}
{{- if include "diskv.firstRelease" . }}
{{- if $changes }}
{{- fail (printf "the members of diskv 0.1 are fixed: set members to %s, and upgrade the image first" $before) }}
{{- end }}
{{- else if include "diskv.hasJobs" . }}
{{- /* helm template sees no cluster. Its users would run the job at the installation too. */}}
{{- else if lookup "v1" "Service" .Release.Namespace "" }}
{{- /* An upgrade that has failed may have changed members, but not the StatefulSet. */}}
{{- with lookup "batch/v1" "Job" .Release.Namespace (print $name "-resize") }}
{{- $changes = or $changes (ne (dig "metadata" "annotations" "diskv/members" "" .) $members) (not (dig "status" "succeeded" 0 .)) }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-resize
  labels: {diskv/resize: {{ $name }}}
  annotations:
    diskv/members: {{ quote $members }}
    helm.sh/hook: pre-rollback{{ if $changes }},pre-upgrade{{ end }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # The job must not begin after Helm has given up, which takes five minutes.
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 604800
  template:
    metadata:
      labels: {diskv/resize: {{ $name }}, diskv/job: {{ $name }}}
      annotations: {{ include "diskv.jobAnnotations" . }}
    spec:
      {{- include "diskv.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: resize
          {{- include "diskv.container" . | nindent 10 }}
          envFrom: {{ toJson .Values.envFrom }}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {{ include "diskv.jobLimits" (list . (dict "memory" "128Mi")) }}
          # New members get their pods only after this job, so it cannot wait for them.
          command: [diskvctl, --timeout=20s, member, set, --wait=0, "{{ include "diskv.addresses" (list . .Values.members) }}"]
          env:
            {{- include "diskv.accessEnv" . | nindent 12 }}
          volumeMounts:
            {{- include "diskv.accessMounts" . | nindent 12 }}
      volumes:
        {{- include "diskv.accessVolumes" . | nindent 8 }}
{{- end }}
