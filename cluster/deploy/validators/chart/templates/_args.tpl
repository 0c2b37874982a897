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

{{- $args := include "validators.argsForNetwork" . | fromJsonArray }}
{{- $urls := regexFindAll "(^|,) *https?://" $all -1 }}
{{- if and $client.restArgs $urls }}
{{- if ne (len $urls) (len (splitList "," $all)) }}
{{- fail (printf "the beacon nodes %s mix REST and gRPC: give all of them as URLs with http:// or https://" $all) }}
{{- end }}
{{- $args = concat $args $client.restArgs }}
{{- end }}
{{- with include "validators.payloadArg" . }}
{{- $args = append $args . }}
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

{{/* The client's `payloadArg`, if the image's tag names a release that has it. Lighthouse refuses a repeated flag. */}}
{{- define "validators.payloadArg" -}}
{{- $client := get .Values.clients .Values.client }}
{{- $tag := include "validators.image" . | splitList "@" | first | base | splitList ":" | rest | join "" }}
{{- $version := regexFind `^v?[1-9]\d?(\.(0|[1-9]\d?)){2}\b` $tag }}
{{- if and $client.payloadArg $client.payloadArgSince $version (not (include "validators.hasPayloadArg" .)) }}
{{- if semverCompare (print ">=" $client.payloadArgSince) $version }}
{{- $client.payloadArg }}
{{- end }}
{{- end }}
{{- end }}

{{/* "true" if the user's own arguments have the flag of `payloadArg`, with any value. */}}
{{- define "validators.hasPayloadArg" -}}
{{- $client := get .Values.clients .Values.client }}
{{- with $client.payloadArg }}
{{- $name := splitList "=" . | first | trimAll "-" | regexQuoteMeta }}
{{- if regexMatch (printf `-%s["= ]` $name) (toJson (list $client.args $.Values.extraArgs)) }}true{{ end }}
{{- end }}
{{- end }}

{{/* The client's `args` as JSON. On a custom network, the flags for its files replace the one with its name. */}}
{{- define "validators.argsForNetwork" -}}
{{- $client := get .Values.clients .Values.client }}
{{- $custom := eq (toString .Values.network) "custom" }}
{{- $refusesName := and $custom $client.customNetworkArgs (not $client.knowsCustom) }}
{{- $args := list }}
{{- range $client.args }}
{{- $namesNetwork := regexMatch `\.Values\.network\b` . }}
{{- if not (and $namesNetwork $refusesName) }}
{{- $args = append $args . }}
{{- end }}
{{- end }}

{{- if .Values.networkConfigMap }}
{{- if not $custom }}
{{- fail (printf "networkConfigMap is set, but network is %q: set network to custom, or remove networkConfigMap" (toString .Values.network)) }}
{{- end }}
{{- if not (hasKey $client "customNetworkArgs") }}
{{- fail (printf "networkConfigMap is set, but the client has no flags for it: set clients.%s.customNetworkArgs, or upgrade with --reset-then-reuse-values" .Values.client) }}
{{- end }}
{{- $args = concat $args $client.customNetworkArgs }}
{{- else if and $custom $client.customNetworkArgs (not .Values.extraArgs) (regexMatch `\.Values\.network\b` (toJson $client.args)) }}
{{- fail (printf "%s needs the files of the custom network: set networkConfigMap to a ConfigMap with its config.yaml" .Values.client) }}
{{- end }}
{{- toJson $args }}
{{- end }}
