{{- /* The labels of a job's pod. The argument is a list of the context and the kind of the job. */}}
{{- define "diskv.jobLabels" -}}
{{- $name := include "diskv.name" (first .) -}}
{{ merge (dict "diskv/job" $name (print "diskv/" (last .)) $name) (include "diskv.texts" (first .).Values.podLabels | fromJson) | toJson }}
{{- end }}

{{- /* Jobs run on the nodes that members may use. */}}
{{- define "diskv.nodeAffinity" -}}
{{ pick (.Values.affinity | default dict) "nodeAffinity" | toJson }}
{{- end }}

{{- define "diskv.jobAnnotations" -}}
{{ include "diskv.texts" .Values.jobAnnotations }}
{{- end }}

{{- /* A quota that makes the members name a CPU limit demands one of each pod. The argument has the other limits. */}}
{{- define "diskv.jobLimits" -}}
{{- $limits := deepCopy (last .) }}
{{- if (((first .).Values.resources).limits).cpu }}{{ $_ := set $limits "cpu" "500m" }}{{ end }}
{{- toJson $limits }}
{{- end }}

{{- /* The resources of a tool. It has the CPU limit of a member unless it names one or requests more, for the same quota. */}}
{{- define "diskv.toolResources" -}}
{{- $resources := (.Values.tools).resources | default .Values.resources | default dict | deepCopy }}
{{- with ((.Values.resources).limits).cpu }}
{{- $request := ($resources.requests).cpu }}
{{- $above := gt (include "diskv.millicores" $request | int64) (include "diskv.millicores" . | int64) }}
{{- $_ := merge $resources (dict "limits" (dict "cpu" (ternary $request . $above))) }}
{{- end }}
{{- toJson $resources }}
{{- end }}

{{- define "diskv.smallResources" -}}
{requests: {cpu: 10m, memory: 64Mi}, limits: {{ include "diskv.jobLimits" (list . (dict "memory" "256Mi")) }}}
{{- end }}

{{- /*
The rights of a job. The argument has the context as root, the name of the role, and its rules.
Optional are an existing account, and annotations.
*/}}
{{- define "diskv.rights" -}}
{{- $metadata := dict "name" .name "labels" (include "diskv.labels" .root | fromYaml) "annotations" (.annotations | default dict) | toJson }}
{{- if not .account }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  {{- .rules | trim | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .name }}}
subjects: [{kind: ServiceAccount, name: {{ .account | default .name | quote }}, namespace: {{ quote .root.Release.Namespace }}}]
{{- end }}

{{- /*
A job that runs beside the members, as a plain object: a hook after the installation would wait for ready pods.
The argument has the context as root, the kind of the job, its account, and its command.
A template cannot change, so its hash is part of the name.
*/}}
{{- define "diskv.job" -}}
{{- $template := include "diskv.jobPod" . }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "diskv.name" .root }}-{{ .kind }}-{{ sha256sum $template | trunc 5 }}
  labels: {diskv/{{ .kind }}: {{ include "diskv.name" .root }}}
spec:
  backoffLimit: 20
  template:
    {{- $template | nindent 4 }}
{{- end }}

{{- define "diskv.jobPod" -}}
metadata:
  labels: {{ include "diskv.jobLabels" (list .root .kind) }}
  annotations: {{ include "diskv.jobAnnotations" .root }}
spec:
  {{- include "diskv.anyPod" .root | nindent 2 }}
  serviceAccountName: {{ quote .account }}
  automountServiceAccountToken: true
  affinity: {{ include "diskv.nodeAffinity" .root }}
  restartPolicy: OnFailure
  containers:
    - name: {{ .kind }}
      {{- include "diskv.container" .root | nindent 6 }}
      resources: {{ include "diskv.smallResources" .root }}
      command: [diskvctl, kubernetes, job, --name={{ include "diskv.name" .root }}]
      args: {{ toJson .command }}
      env:
        {{- include "diskv.accessEnv" .root | nindent 8 }}
      envFrom: {{ toJson .root.Values.envFrom }}
      volumeMounts:
        {{- include "diskv.accessMounts" .root | nindent 8 }}
        {{- include "diskv.extraMounts" .root | nindent 8 }}
  volumes:
    {{- include "diskv.accessVolumes" .root | nindent 4 }}
    {{- include "diskv.extraVolumes" .root | nindent 4 }}
{{- end }}
