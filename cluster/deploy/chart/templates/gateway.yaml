{{- $name := include "keysteward.fullname" . }}
{{- if (.Values.httpRoute).enabled }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- mergeOverwrite (dict) (.Values.httpRoute.labels | default dict) (include "keysteward.labels" . | fromYaml) | toYaml | nindent 4 }}
  {{- with .Values.httpRoute.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- /* Fields with a default are written out, or Argo CD would report a difference. */}}
  parentRefs:
    {{- range .Values.httpRoute.parentRefs }}
    - {{ mergeOverwrite (dict "group" "gateway.networking.k8s.io" "kind" "Gateway") . | toJson }}
    {{- end }}
  hostnames: {{ include "keysteward.routeHosts" . }}
  rules:
    - matches:
        - path: {type: PathPrefix, value: /}
      backendRefs:
        - {group: "", kind: Service, name: {{ $name }}, port: 8200, weight: 1}
      {{- with dig "timeout" "0s" .Values.httpRoute }}
      timeouts: {request: {{ . | quote }}}
      {{- end }}
{{- end }}
{{- if include "keysteward.hasTlsPolicy" . }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
spec:
  targetRefs:
    - {group: "", kind: Service, name: {{ $name }}}
  validation:
    hostname: {{ include "keysteward.backendName" . | quote }}
    caCertificateRefs:
      - {group: "", kind: ConfigMap, name: {{ include "keysteward.caCopy" . | default (.Values.backendTLSPolicy).caConfigMap | quote }}}
{{- end }}
{{- with include "keysteward.caCopy" . }}
---
# The Job and the CronJob write ca.crt. An upgrade repeats it, or --force-replace would remove it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ . }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "keysteward.labels" $ | nindent 4 }}
{{- with include "keysteward.copiedCa" $ }}
data:
  ca.crt: {{ toJson . }}
{{- end }}
{{- end }}
