{{- /* The restore of release 0.4, for the scripts that use it. */}}
{{- if .Values.restore }}
{{- $name := include "diskv.name" . }}
{{- /* Only helm template sees no cluster. A release must not have these jobs, because a rollback would repeat them. */}}
{{- if lookup "v1" "Service" .Release.Namespace "" }}
{{- fail "restore is no setting of a release: use diskvctl kubernetes restore, as docs/kubernetes.md#restore shows" }}
{{- end }}
{{- range $i := until (int .Values.members) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore-{{ $i }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {diskv/restore: {{ $name }}}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ merge (dict "diskv/restore" $name) (include "diskv.texts" $.Values.podLabels | fromJson) | toJson }}
      annotations: {{ include "diskv.jobAnnotations" $ }}
    spec:
      {{- include "diskv.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: restore
          {{- include "diskv.container" $ | nindent 10 }}
          envFrom: {{ toJson $.Values.envFrom }}
          resources: {{ toJson $.Values.resources }}
          command: [diskvctl, restore, --dir=/data, --index={{ $i }}, --members={{ $.Values.members }}]
          args: {{ toJson $.Values.restore }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- if $.Values.backupClaim }}
            - {name: backups, mountPath: /backups}
            {{- end }}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-{{ $name }}-{{ $i }}}}
        - {name: tmp, emptyDir: {}}
        {{- with $.Values.backupClaim }}
        - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
{{- end }}
{{- end }}
