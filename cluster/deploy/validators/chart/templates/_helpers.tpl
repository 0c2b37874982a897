{{- define "validators.fullname" -}}
{{- .Values.fullnameOverride | default .Release.Name -}}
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

{{- /*
Fails if another copy of this chart in the release has the same object, because Helm would silently install only one of them.
The copies share no data but .Release.
*/ -}}
{{- define "validators.claim" -}}
{{- $key := printf "keysteward-validators: %s" .object -}}
{{- $owner := get .root.Release $key | default .root.Template.BasePath -}}
{{- if ne $owner .root.Template.BasePath -}}
{{- fail (printf "%s and %s both have the %s: %s" (dir $owner) (dir .root.Template.BasePath) .object .remedy) -}}
{{- end -}}
{{- $_ := set .root.Release $key $owner -}}
{{- end -}}
