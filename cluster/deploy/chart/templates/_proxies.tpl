{{- /* The values in this file are absent after `helm upgrade --reuse-values` from an earlier chart. */ -}}

{{- /* "true" if a Gateway or an Ingress controller stands before the members. */ -}}
{{- define "keysteward.proxied" -}}
{{- if or (.Values.ingress).enabled (.Values.httpRoute).enabled (include "keysteward.hasTlsPolicy" .) -}}
true
{{- end -}}
{{- end -}}

{{- /* The hosts of the HTTPRoute, as JSON. */ -}}
{{- define "keysteward.routeHosts" -}}
{{- .Values.httpRoute.hostnames | default (include "keysteward.publicHosts" . | fromJson).name | toJson | lower -}}
{{- end -}}

{{- define "keysteward.hasTlsPolicy" -}}
{{- $enabled := dig "enabled" "auto" (.Values.backendTLSPolicy | default dict) | toString -}}
{{- if or (eq $enabled "true") (and (eq $enabled "auto") (.Values.httpRoute).enabled) -}}
true
{{- end -}}
{{- end -}}

{{- /* The name that a proxy expects in the members' certificate. */ -}}
{{- define "keysteward.backendName" -}}
{{- (.Values.backendTLSPolicy).hostname | default (printf "%s.%s.svc" (include "keysteward.fullname" .) .Release.Namespace) -}}
{{- end -}}

{{- /* The ConfigMap into which the Jobs copy the API's CA, if the chart needs one. */ -}}
{{- define "keysteward.caCopy" -}}
{{- if and (include "keysteward.hasTlsPolicy" .) (not (.Values.backendTLSPolicy).caConfigMap) -}}
{{- include "keysteward.fullname" . }}-api-ca
{{- end -}}
{{- end -}}

{{- /* The CA that this ConfigMap has now. */ -}}
{{- define "keysteward.copiedCa" -}}
{{- with include "keysteward.caCopy" . -}}
{{- lookup "v1" "ConfigMap" $.Release.Namespace . | dig "data" "ca.crt" "" -}}
{{- end -}}
{{- end -}}

{{- /* The rules that let a Job make that copy. */ -}}
{{- define "keysteward.caCopyRules" -}}
- {apiGroups: [""], resources: [secrets], resourceNames: [{{ include "keysteward.secret.apiTls" . | quote }}], verbs: [get]}
- {apiGroups: [""], resources: [configmaps], resourceNames: [{{ include "keysteward.caCopy" . }}], verbs: [get, patch]}
{{- end -}}

{{- /* "true" if the chart configures Traefik for the Ingress. With auto, it leaves a configuration of the operator alone. */ -}}
{{- define "keysteward.configuresTraefik" -}}
{{- if (.Values.ingress).enabled -}}
{{- $choice := dig "traefik" "auto" .Values.ingress | toString -}}
{{- $class := .Values.ingress.className | default "" -}}
{{- $installed := .Capabilities.APIVersions.Has "traefik.io/v1alpha1/ServersTransport" -}}
{{- $own := contains "traefik.ingress.kubernetes.io/service.servers" (toJson .Values.service.annotations) -}}
{{- if or (eq $choice "true") (and (eq $choice "auto") (contains "traefik" $class) $installed (not $own)) -}}
true
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* The annotations of the API's Service, as YAML. */ -}}
{{- define "keysteward.serviceAnnotations" -}}
{{- $annotations := dict -}}
{{- if include "keysteward.configuresTraefik" . -}}
{{- $annotations = dict
  "traefik.ingress.kubernetes.io/service.serversscheme" "https"
  "traefik.ingress.kubernetes.io/service.serverstransport" (printf "%s-%s@kubernetescrd" .Release.Namespace (include "keysteward.fullname" .)) -}}
{{- end -}}
{{- with mergeOverwrite $annotations (.Values.service.annotations | default dict) -}}
{{- toYaml . -}}
{{- end -}}
{{- end -}}
