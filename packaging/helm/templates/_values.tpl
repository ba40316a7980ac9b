{{- /*
Refuses the values that the schema cannot judge. With --reuse-values a release of an earlier chart lacks the
newer values, so all templates must do without their defaults.
*/}}
{{- define "diskv.checkValues" -}}
{{- if gt (len (include "diskv.name" .)) 52 }}
{{- fail "the name of the release is too long for a StatefulSet: use at most 46 characters" }}
{{- end }}
{{- $own := "advertise|await-init|await-place|bootstrap|dir|http|index|join|listen|peers|replace|tls-auth-clients" }}
{{- $conflict := "conflicts with the addresses, volumes or probes of the chart: remove it" }}
{{- range .Values.flags }}
{{- if regexMatch (printf "^--(%s)(=|$)" $own) . }}
{{- fail (printf "flags: %s %s" . $conflict) }}
{{- end }}
{{- if and (regexMatch "^--config(=|$)" .) (include "diskv.files" $) }}
{{- fail "flags: --config would hide diskvConfig and auth.aclConfig: remove it, and include that file in diskvConfig" }}
{{- end }}
{{- end }}
{{- range $name, $_ := .Values.env }}
{{- if regexMatch (printf "^(pod|diskv-(%s|addr|config|(password|cluster-secret)(-file)?|tls-.*))$" $own) (lower $name | replace "_" "-") }}
{{- fail (printf "env: %s %s" $name $conflict) }}
{{- end }}
{{- end }}
{{- $config := .Values.diskvConfig | default "" }}
{{- with regexFind "(?im)^[ \t]*(bootstrap|index|join|replace|tls-(port|auth-clients|cert-file|key-file))\\s" $config }}
{{- fail (printf "diskvConfig: %s %s" (trim .) $conflict) }}
{{- end }}
{{- if regexMatch "(?im)^[ \t]*(requirepass|user[ \t]+[\"']?default[\"']?)\\s" (print $config "\n" ((.Values.auth).aclConfig | default "") "\n") }}
{{- fail "diskvConfig and auth.aclConfig must not set the default user, whose password no upgrade may change: remove the line, and see docs/kubernetes.md#rotate-the-password" }}
{{- end }}
{{- range $name, $_ := .Values.podLabels }}
{{- if or (hasKey (include "diskv.labels" $ | fromYaml) $name) (hasPrefix "diskv/" $name) }}
{{- fail (printf "podLabels: the chart selects its pods by %s: remove it" $name) }}
{{- end }}
{{- end }}
{{- if and (.Values.verify).schedule (not (.Values.verify).location) }}
{{- fail "verify.schedule needs verify.location: give it the location of the archive" }}
{{- end }}
{{- if .Values.restore }}
{{- fail "restore is no setting of a release: use diskvctl kubernetes restore, as docs/kubernetes.md#restore shows" }}
{{- end }}
{{- if regexMatch "^v?0\\.[1-6]([.@-]|$)" (toString .Values.image.tag) }}
{{- fail (printf "image.tag is %v, and this chart needs an image of release 0.7 or later: see docs/kubernetes.md#from-a-release-before-07" .Values.image.tag) }}
{{- end }}
{{- end }}
