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

{{- /*
The client's image. A public network forks at dates that no default can know, so `clients` counts only on a network of the user's
own: custom, or the path of its file, as Teku takes it.
*/ -}}
{{- define "validators.image" -}}
{{- if .Values.image -}}
{{- .Values.image -}}
{{- else if or (eq .Values.network "custom") (hasPrefix "/" .Values.network) -}}
{{- (get .Values.clients .Values.client).image | required (printf "set image to an image of %s" .Values.client) -}}
{{- else -}}
{{- fail (printf "set image to an image of %s whose release notes name the date of the latest fork on %s: an older client misses every duty from that fork on (docs/validators/forks.md)" .Values.client .Values.network) -}}
{{- end -}}
{{- end -}}

{{- /* Finds the zero address after the name of a value, flag or variable for the fee recipient. */ -}}
{{- define "validators.checkFeeRecipient" -}}
{{- if eq (lower .Values.network) "mainnet" -}}
{{- $places := pick .Values "feeRecipient" "extraArgs" "extraEnv" -}}
{{- $_ := set $places (printf "clients.%s" .Values.client) (get .Values.clients .Values.client) -}}
{{- range $name, $value := $places -}}
{{- if regexMatch `(?i)fee[-_]?recipient\W+(value\W+)?(0x)?0+\b` (toJson (list $name $value)) -}}
{{- fail (printf "%s has the zero address as fee recipient, which burns the fees of blocks on mainnet: give an address of your own" $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
