{{/* The arguments that `clients` has for the chosen client, as the items of a YAML list. */}}
{{- define "validators.clientArgs" -}}
{{- $client := get .Values.clients .Values.client }}

{{- if and .Values.beaconNode .Values.beaconNodes }}
{{- fail "beaconNode and beaconNodes are both set: list all beacon nodes in beaconNodes, and set beaconNode to \"\"" }}
{{- end }}
{{- $all := .Values.beaconNode | default (join "," .Values.beaconNodes) }}
{{- $_ := required "set beaconNode to the address of a beacon node, or beaconNodes to a list of them" $all }}
{{- $addresses := list $all }}
{{- if $client.flagPerBeaconNode }}
{{- $addresses = splitList "," $all }}
{{- end }}

{{- $args := $client.args }}
{{- $urls := regexFindAll "(^|,) *https?://" $all -1 }}
{{- if and $client.restArgs $urls }}
{{- if ne (len $urls) (len (splitList "," $all)) }}
{{- fail (printf "the beacon nodes %s mix REST and gRPC: give all of them as URLs with http:// or https://" $all) }}
{{- end }}
{{- $args = concat $args $client.restArgs }}
{{- end }}
{{- if .Values.builder }}
{{- $missing := printf "builder is true, but the client has no flags for it: set clients.%s.builderArgs" .Values.client }}
{{- $args = concat $args (required $missing $client.builderArgs) }}
{{- end }}

{{- /* Each argument is rendered for each address. One that does not contain the address is the same each time, and appears once. */}}
{{- $scope := set (omit . "Values") "Values" (deepCopy .Values) }}
{{- range $arg := $args }}
{{- $rendered := list }}
{{- range $addresses }}
{{- $_ := set $scope.Values "beaconNode" . }}
{{- $rendered = append $rendered (tpl $arg $scope) }}
{{- end }}
{{- range uniq $rendered }}
- {{ quote . }}
{{- end }}
{{- end }}
{{- end }}
