{{- /*
This hook refuses a change that cannot work, before Helm changes any pod. Then it changes the members: pods never
add or remove themselves. It compares with the cluster when it runs, because a rollback renders nothing.
*/}}
{{- define "diskv.checkRules" }}
{{- $name := include "diskv.name" . }}
- {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
- {apiGroups: [""], resources: [pods], resourceNames: {{ include "diskv.ordinals" $name }}, verbs: [get]}
{{- if include "diskv.placementSeconds" . | int }}
- {apiGroups: [apps], resources: [replicasets], resourceNames: [{{ $name }}-place], verbs: [get]}
- {apiGroups: [apps], resources: [replicasets/scale], resourceNames: [{{ $name }}-place], verbs: [patch]}
- {apiGroups: [""], resources: [pods], verbs: [list]}
{{- end }}
{{- end }}

{{- define "diskv.placementSeconds" -}}
{{ dig "placementSeconds" 60 (.Values.checks | default dict) }}
{{- end }}

{{- /*
The pod has the files and variables of a member. A missing one would keep it from starting, which refuses the change too.
But Argo CD also runs the hook before it creates anything, so without a view of the cluster all are optional.
*/}}
{{- define "diskv.checkPod" -}}
{{- $name := include "diskv.name" . }}
{{- $blind := not (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- $envFrom := .Values.envFrom | default list | deepCopy }}
{{- $extra := include "diskv.extraVolumes" . | fromYamlArray }}
{{- $volumes := include "diskv.accessVolumes" . | fromYamlArray }}
{{- range $volumes }}{{ $_ := set .secret "optional" true }}{{ end }}
{{- if $blind }}
{{- range $envFrom }}{{ $_ := set (.secretRef | default .configMapRef) "optional" true }}{{ end }}
{{- end }}
{{- range $volume := $extra }}
{{- if and $blind (or .secret .configMap) }}
{{- $_ := set (.secret | default .configMap) "optional" true }}
{{- else if and $blind .persistentVolumeClaim }}
{{- $volume = dict "name" .name "emptyDir" dict }}
{{- end }}
{{- $volumes = append $volumes $volume }}
{{- end -}}
metadata:
  labels: {{ include "diskv.jobLabels" (list . "check") }}
spec:
  {{- include "diskv.anyPod" . | nindent 2 }}
  serviceAccountName: {{ $name }}-check
  affinity: {{ include "diskv.nodeAffinity" . }}
  restartPolicy: Never
  containers:
    - name: check
      {{- include "diskv.container" . | nindent 6 }}
      # diskvd derives its defaults from the memory limit.
      resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {{ pick ((.Values.resources).limits | default dict) "memory" | toJson }}}
      command:
        - diskvctl
        - kubernetes
        - job
        - check
        - --name={{ $name }}
        - --timeout=20s
        - --members={{ .Values.members }}
        - --switch-tls={{ include "diskv.switchesTLS" . | default "false" }}
        - --storage-size={{ .Values.storage.size }}
        - --storage-class={{ .Values.storage.className }}
        - --spread-by={{ .Values.spreadBy }}
        - --placement-wait={{ include "diskv.placementSeconds" . }}s
        - --
        - diskvd
        {{- if .Values.shardmaster }}
        - shardmaster
        {{- end }}
      args: {{ toJson .Values.flags }}
      env:
        - {name: POD, value: {{ $name }}-0}
        - {name: DISKV_ADVERTISE, value: "$(POD){{ include "diskv.suffix" . }}"}
        - {name: DISKV_PEERS, value: "{{ include "diskv.addresses" (list . .Values.members) }}"}
        {{- include "diskv.memberEnv" . | nindent 8 }}
      envFrom: {{ toJson $envFrom }}
      volumeMounts:
        {{- if include "diskv.files" . }}
        - {name: config, mountPath: /etc/diskv/config, readOnly: true}
        {{- $volumes = append $volumes (dict "name" "config" "secret" (dict "secretName" (print $name "-check") "defaultMode" 288)) }}
        {{- end }}
        {{- include "diskv.accessMounts" . | nindent 8 }}
        {{- include "diskv.extraMounts" . | nindent 8 }}
  volumes: {{ toJson $volumes }}
{{- end }}

{{- if include "diskv.hasJobs" . }}
{{- $name := include "diskv.name" . }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $before := merge (dict "helm.sh/hook-weight" "-1") $hook }}
{{- $seconds := include "diskv.placementSeconds" . | int }}
{{- include "diskv.rights" (dict "root" . "name" (print $name "-check") "annotations" $before "rules" (include "diskv.checkRules" .)) }}
{{- with include "diskv.files" . }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-check
  annotations: {{ toJson $before }}
data:
  {{- . | trim | nindent 2 }}
{{- end }}
{{- if $seconds }}
{{- $labels := dict "diskv/place" $name }}
{{- $affinity := include "diskv.nodeAffinity" . | fromJson }}
{{- if .Values.spreadBy }}
{{- $_ := set $affinity "podAntiAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (include "diskv.apart" (list . $labels) | fromJson | list)) }}
{{- end }}
---
# The job scales this up for a moment, to see whether each member would get a node.
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: {{ $name }}-place
  annotations: {{ toJson $before }}
spec:
  replicas: 0
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ merge (deepCopy $labels) (include "diskv.texts" .Values.podLabels | fromJson) | toJson }}
    spec:
      {{- include "diskv.anyPod" . | nindent 6 }}
      automountServiceAccountToken: false
      affinity: {{ toJson $affinity }}
      terminationGracePeriodSeconds: 0
      containers:
        - name: place
          {{- include "diskv.container" . | nindent 10 }}
          resources: {{ include "diskv.smallResources" . }}
          command: [diskvctl, version]
{{- end }}
{{- $pod := include "diskv.checkPod" . }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # With the hash, kubectl apply can take the hook as a plain object.
  name: {{ $name }}-check-{{ sha256sum $pod | trunc 4 }}
  labels: {diskv/check: {{ $name }}}
  annotations: {{ merge (dict "helm.sh/hook-output-log-policy" "hook-failed") $hook | toJson }}
spec:
  backoffLimit: 0
  # The job must not begin after Helm has given up, which takes five minutes.
  activeDeadlineSeconds: {{ add 180 $seconds }}
  ttlSecondsAfterFinished: 3600
  template:
    {{- $pod | nindent 4 }}
{{- end }}
