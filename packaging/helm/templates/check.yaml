{{- /*
This hook refuses a change that cannot work, before Helm changes any pod. Then it changes the members: pods never
add or remove themselves. It compares with the cluster when it runs, because a rollback renders nothing.
*/}}
{{- define "diskv.checkRules" }}
{{- $name := include "diskv.name" . }}
- {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
- {apiGroups: [""], resources: [pods], resourceNames: {{ include "diskv.ordinals" $name }}, verbs: [get]}
{{- if include "diskv.placementSeconds" . | int }}
- {apiGroups: [apps], resources: [replicasets], resourceNames: [{{ $name }}-place, {{ $name }}-added, {{ $name }}-larger], verbs: [get]}
- {apiGroups: [apps], resources: [replicasets/scale], resourceNames: [{{ $name }}-place, {{ $name }}-added, {{ $name }}-larger], verbs: [patch]}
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
  annotations: {{ include "diskv.jobAnnotations" . }}
spec:
  {{- include "diskv.anyPod" . | nindent 2 }}
  serviceAccountName: {{ $name }}-check
  affinity: {{ include "diskv.nodeAffinity" . }}
  restartPolicy: Never
  containers:
    - name: check
      {{- include "diskv.container" . | nindent 6 }}
      # diskvd derives its defaults from the memory limit.
      resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {{ include "diskv.jobLimits" (list . (pick ((.Values.resources).limits | default dict) "memory")) }}}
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
        - --memory-limit={{ ((.Values.resources).limits).memory }}
        - --memory-request={{ ((.Values.resources).requests).memory }}
        - --cpu-request={{ ((.Values.resources).requests).cpu }}
        - --pod-rules={{ include "diskv.podRules" . }}
        - --release={{ .Release.Name }}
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

{{- /* The whole MiB of a size with a unit, or 0. */}}
{{- define "diskv.mebibytes" -}}
{{- $size := regexFind "^[0-9.]+[MGT]i?$" (toString .) }}
{{- $units := dict "M" 1e6 "G" 1e9 "T" 1e12 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- divf (mulf (regexFind "[0-9.]+" $size | default 0) (get $units (regexFind "[MGT]i?" $size) | default 0)) 1048576 | int64 }}
{{- end }}

{{- /* The whole thousandths of a number of CPUs, or 0. */}}
{{- define "diskv.millicores" -}}
{{- $cpus := regexFind "^[0-9.]+m?$" (toString .) }}
{{- mulf (trimSuffix "m" $cpus | default 0) (hasSuffix "m" $cpus | ternary 1 1000) | int64 }}
{{- end }}

{{- /* A hash of the rules of placement that refer to other pods, or nothing without any. */}}
{{- define "diskv.podRules" -}}
{{- with list (.Values.affinity).podAffinity (.Values.affinity).podAntiAffinity .Values.topologySpreadConstraints | compact }}
{{- toJson . | sha256sum | trunc 16 }}
{{- end }}
{{- end }}

{{- /*
The job scales a trial up for a moment, to see whether each member would get a node. The argument has the context as
root, the kind of the trial, its annotations, and the resources of a pod.
*/}}
{{- define "diskv.trial" }}
{{- $root := .root }}
{{- $name := print (include "diskv.name" $root) "-" .kind }}
{{- $labels := dict "diskv/place" $name }}
{{- $affinity := include "diskv.nodeAffinity" $root | fromJson }}
{{- if $root.Values.spreadBy }}
{{- $apart := include "diskv.apart" (list $root $labels) | fromJson | list }}
{{- if eq .kind "added" }}
{{- $apart = append $apart (include "diskv.apart" (list $root (include "diskv.labels" $root | fromYaml)) | fromJson) }}
{{- end }}
{{- $_ := set $affinity "podAntiAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" $apart) }}
{{- end }}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: {{ $name }}
  annotations: {{ toJson .annotations }}
spec:
  replicas: 0
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ merge (deepCopy $labels) (include "diskv.texts" $root.Values.podLabels | fromJson) | toJson }}
      annotations: {{ include "diskv.jobAnnotations" $root }}
    spec:
      {{- include "diskv.pod" $root | nindent 6 }}
      affinity: {{ toJson $affinity }}
      terminationGracePeriodSeconds: 0
      containers:
        - name: place
          {{- include "diskv.container" $root | nindent 10 }}
          resources: {{ .resources }}
          command: [diskvctl, version]
{{- end }}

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
{{- include "diskv.trial" (dict "root" . "kind" "place" "annotations" $before "resources" (include "diskv.smallResources" .)) }}
{{- include "diskv.trial" (dict "root" . "kind" "added" "annotations" $before "resources" (toJson .Values.resources)) }}
{{- /* The running members hold their present requests, so this trial asks for the rest. */}}
{{- $to := include "diskv.texts" (.Values.resources).requests | fromJson }}
{{- range (dig "spec" "template" "spec" "containers" list (lookup "apps/v1" "StatefulSet" .Release.Namespace $name)) }}
{{- $from := (.resources).requests | default dict }}
{{- $held := include "diskv.mebibytes" $from.memory | int }}
{{- $memory := sub (include "diskv.mebibytes" $to.memory) $held }}
{{- $cpu := sub (include "diskv.millicores" $to.cpu) (include "diskv.millicores" $from.cpu) }}
{{- if and (eq .name "diskv") $held (or (ge $memory 64) (ge $cpu 10)) }}
{{- $notes := dict "diskv/memory-from" $from.memory "diskv/memory-to" (get $to "memory") "diskv/cpu-from" (get $from "cpu") "diskv/cpu-to" (get $to "cpu") }}
{{- $requests := dict "cpu" (printf "%dm" (max $cpu 10)) "memory" (printf "%dMi" (max $memory 64)) }}
{{- /* Without the members' CPU limit, the default of a LimitRange could be below the request. */}}
{{- $limits := merge (pick $requests "memory") (pick (($.Values.resources).limits | default dict) "cpu") }}
{{- $resources := dict "requests" $requests "limits" $limits | toJson }}
{{- include "diskv.trial" (dict "root" $ "kind" "larger" "annotations" (merge $notes $before) "resources" $resources) }}
{{- end }}
{{- end }}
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
