{{- /* Members and jobs share these fields. */}}
{{- define "diskv.pod" -}}
automountServiceAccountToken: false
# The variables of services would begin with DISKV_, like those of flags.
enableServiceLinks: false
# Resolve the full names of members without the search domains.
dnsConfig:
  options: [{name: ndots, value: "3"}]
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
priorityClassName: {{ quote .Values.priorityClassName }}
serviceAccountName: {{ quote .Values.serviceAccountName }}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "diskv.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
envFrom: {{ toJson .Values.envFrom }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- /* The variables, mounts and volumes with which diskvd and diskvctl reach the members. */}}
{{- define "diskv.accessEnv" -}}
# For diskvctl. The first three pods exist in a group of any size.
- {name: DISKV_ADDR, value: "{{ include "diskv.addresses" (list . 3) }}"}
- {name: DISKV_PASSWORD_FILE, value: /etc/diskv/access/password}
{{- if .Values.tlsSecret }}
- {name: DISKV_TLS_CA_FILE, value: /etc/diskv/tls/ca.crt}
- {name: DISKV_TLS_CERT_FILE, value: /etc/diskv/tls/tls.crt}
- {name: DISKV_TLS_KEY_FILE, value: /etc/diskv/tls/tls.key}
{{- end }}
{{- end }}

{{- define "diskv.accessMounts" -}}
- {name: access, mountPath: /etc/diskv/access, readOnly: true}
{{- if .Values.tlsSecret }}
- {name: tls, mountPath: /etc/diskv/tls, readOnly: true}
{{- end }}
{{- end }}

{{- define "diskv.accessVolumes" -}}
- name: access
  secret: {secretName: {{ .Values.secret | default (include "diskv.name" .) | quote }}, defaultMode: 0440}
{{- with .Values.tlsSecret }}
- name: tls
  secret: {secretName: {{ quote . }}, defaultMode: 0440}
{{- end }}
{{- end }}
