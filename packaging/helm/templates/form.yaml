{{- /*
This job forms the group once, and keeps the record NAME-formed. That ConfigMap is no part of the release, so nothing
prunes it. docs/dev/kubernetes.md has the argument.
*/}}
{{- define "diskv.formRules" }}
{{- $name := include "diskv.name" . }}
- {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-formed], verbs: [get, create, patch]}
# The ages of these tell a new installation from an upgrade.
- {apiGroups: [rbac.authorization.k8s.io], resources: [roles], resourceNames: [{{ $name }}-form], verbs: [get]}
- {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
- {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: {{ include "diskv.ordinals" (print "data-" $name) }}, verbs: [get]}
# A member that has never restarted would know of a group that a person has formed.
- {apiGroups: [""], resources: [pods], resourceNames: {{ include "diskv.ordinals" $name }}, verbs: [get]}
{{- end }}
{{- $role := print (include "diskv.name" .) "-form" }}
{{- $form := hasKey .Values "form" | ternary .Values.form true }}
{{- include "diskv.rights" (dict "root" . "name" $role "account" .Values.serviceAccountName "rules" (include "diskv.formRules" .)) }}
{{- $command := list "form" (print "--members=" .Values.members) (print "--form=" $form) }}
{{- include "diskv.job" (dict "root" . "kind" "form" "account" (.Values.serviceAccountName | default $role) "command" $command) }}
