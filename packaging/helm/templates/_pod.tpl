{{- /* The fields of a pod that does not call the API server. */}}
{{- define "diskv.pod" -}}
automountServiceAccountToken: false
serviceAccountName: {{ quote .Values.serviceAccountName }}
{{ include "diskv.anyPod" . }}
{{- end }}

{{- /* Members and jobs share these fields. */}}
{{- define "diskv.anyPod" -}}
# The variables of services would begin with DISKV_, like those of flags.
enableServiceLinks: false
# Resolve the full names of members without the search domains.
dnsConfig:
  options: [{name: ndots, value: "3"}]
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
priorityClassName: {{ quote .Values.priorityClassName }}
{{- $ids := dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 }}
{{- $security := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- range $name, $value := hasKey .Values "podSecurityContext" | ternary .Values.podSecurityContext $ids }}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $security $name $value }}{{ end }}
{{- end }}
{{- if .Values.assignedIDs }}{{ $security = omit $security "runAsUser" "runAsGroup" "fsGroup" }}{{ end }}
securityContext: {{ toJson $security }}
{{- end }}

{{- define "diskv.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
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
- {name: DISKV_CLUSTER_SECRET_FILE, value: /etc/diskv/access/secret}
{{- if .Values.tlsSecret }}
- {name: DISKV_TLS_CA_FILE, value: /etc/diskv/tls/ca.crt}
- {name: DISKV_TLS_CERT_FILE, value: /etc/diskv/tls/tls.crt}
- {name: DISKV_TLS_KEY_FILE, value: /etc/diskv/tls/tls.key}
{{- end }}
{{- include "diskv.extraEnv" . }}
{{- end }}

{{- define "diskv.accessMounts" -}}
- {name: access, mountPath: /etc/diskv/access, readOnly: true}
{{- if .Values.tlsSecret }}
- {name: tls, mountPath: /etc/diskv/tls, readOnly: true}
{{- end }}
{{- end }}

{{- define "diskv.accessVolumes" -}}
- name: access
  secret: {secretName: {{ include "diskv.secret" . | quote }}, defaultMode: 0440}
{{- with .Values.tlsSecret }}
- name: tls
  secret: {secretName: {{ quote . }}, defaultMode: 0440}
{{- end }}
{{- end }}

{{- define "diskv.extraEnv" -}}
{{- range $name, $value := include "diskv.texts" .Values.env | fromJson }}
- {name: {{ quote $name }}, value: {{ quote $value }}}
{{- end }}
{{- end }}

{{- /* The mounts and volumes for the archive, and those of the user. */}}
{{- define "diskv.extraMounts" -}}
{{- if .Values.backupClaim }}
- {name: backups, mountPath: /backups}
{{- end }}
{{- range .Values.extraVolumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "diskv.extraVolumes" -}}
{{- with .Values.backupClaim }}
- {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
{{- end }}
{{- range .Values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- /* The variables of diskvd that the check of an upgrade needs too. */}}
{{- define "diskv.memberEnv" -}}
- {name: DISKV_AWAIT_PLACE, value: "true"}
- {name: DISKV_AWAIT_INIT, value: "true"}
{{- if include "diskv.files" . }}
- {name: DISKV_CONFIG, value: /etc/diskv/config/diskv.conf}
{{- end }}
{{ include "diskv.accessEnv" . }}
{{- end }}

{{- /* The config file and the ACL file as the data of a Secret, or nothing. */}}
{{- define "diskv.files" -}}
{{- $config := .Values.diskvConfig | default "" }}
{{- with (.Values.auth).aclConfig }}
{{- $config = print $config "\naclfile /etc/diskv/config/users.acl" }}
users.acl: {{ b64enc . | quote }}
{{- end }}
{{- with $config }}
diskv.conf: {{ print . "\n" | b64enc | quote }}
{{- end }}
{{- end }}

{{- /* The rule that keeps pods apart. The argument is a list of the context and the labels of those pods. */}}
{{- define "diskv.apart" -}}
{{ dict "topologyKey" (first .).Values.spreadBy "labelSelector" (dict "matchLabels" (last .)) | toJson }}
{{- end }}
