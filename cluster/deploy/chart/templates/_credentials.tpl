{{- /*
The outside services whose credentials are in a Secret, as a YAML list. Each has the fields of its value, and the name of its
flag and variable. The values are absent after `helm upgrade --reuse-values` from an earlier chart.
*/ -}}
{{- define "keysteward.credentials" -}}
{{- $services := list
  (dict "value" "beaconApi" "flag" "beacon-api" "urls" .Values.beaconApi "secret" .Values.beaconApiSecret)
  (dict "value" "deposits.executionRpc" "flag" "execution-rpc" "urls" .Values.deposits.executionRpc "secret" .Values.deposits.executionRpcSecret) -}}
{{- range $services }}
{{- $secret := .secret | default dict }}
{{- if ne (empty $secret.name) (empty (or $secret.urlsKey $secret.headersKey)) }}
{{- fail (printf "%sSecret: set name together with urlsKey, headersKey or both" .value) }}
{{- end }}
{{- if $secret.name }}
{{- if not .urls }}
{{- fail (printf "%sSecret needs %s: list the same nodes there, without their credentials" .value .value) }}
{{- end }}
- {{ merge (dict "flag" .flag "variable" (printf "KEYSTEWARD_%s" (.flag | upper | replace "-" "_"))) $secret | toJson }}
{{- end }}
{{- end }}
{{- end -}}
