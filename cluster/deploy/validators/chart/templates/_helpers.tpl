{{- /* A second copy of this chart in a release gets its alias appended, because Helm would silently install only one. */ -}}
{{- define "validators.fullname" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name -}}
{{- if include "validators.claim" (dict "root" . "object" (print "Deployment " $name)) -}}
{{- $name -}}
{{- else -}}
{{- printf "%s-%s" $name (lower .Chart.Name | replace "_" "-") | trunc 63 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{- /* The value is absent after `helm upgrade --reuse-values` from an earlier chart. Helm then also keeps fields that are null. */ -}}
{{- define "validators.podSecurity" -}}
{{- $context := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- $ids := dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 -}}
{{- range $field, $value := ternary .Values.podSecurityContext $ids (hasKey .Values "podSecurityContext") -}}
{{- if not (or (kindIs "invalid" $value) (eq (toString $value) "auto")) -}}
{{- $_ := set $context $field $value -}}
{{- end -}}
{{- end -}}
{{- toJson $context -}}
{{- end -}}

{{- /* "true" unless another copy of this chart in the release has claimed the object. The copies share no data but .Release. */ -}}
{{- define "validators.claim" -}}
{{- $key := printf "keysteward-validators: %s" .object -}}
{{- $owner := get .root.Release $key | default .root.Template.BasePath -}}
{{- $_ := set .root.Release $key $owner -}}
{{- if eq $owner .root.Template.BasePath -}}
true
{{- end -}}
{{- end -}}
