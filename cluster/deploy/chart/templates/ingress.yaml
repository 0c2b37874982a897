{{- if (.Values.ingress).enabled }}
{{- $name := include "keysteward.fullname" . }}
{{- $hosts := (include "keysteward.publicHosts" . | fromJson).name }}
{{- /*
A session's cookie does not fit into nginx's default buffer, and a request may wait for a minute. A backup has any size, and must
not fill the controller's disk before a member has checked the caller.
*/}}
{{- $annotations := dict
  "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS"
  "nginx.ingress.kubernetes.io/proxy-body-size" "0"
  "nginx.ingress.kubernetes.io/proxy-request-buffering" "off"
  "nginx.ingress.kubernetes.io/proxy-buffer-size" "16k"
  "nginx.ingress.kubernetes.io/proxy-read-timeout" "120" }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
  annotations: {{- mergeOverwrite $annotations (.Values.ingress.annotations | default dict) | toYaml | nindent 4 }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  tls:
    - hosts: {{ toJson $hosts }}
      {{- with .Values.ingress.tlsSecret }}
      secretName: {{ . | quote }}
      {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ . | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ $name }}, port: {name: api}}
    {{- end }}
{{- end }}
{{- if include "keysteward.configuresTraefik" . }}
---
# Without this, Traefik expects the pod's IP address in the certificate. The Service's annotations name it.
apiVersion: traefik.io/v1alpha1
kind: ServersTransport
metadata:
  name: {{ include "keysteward.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
spec:
  serverName: {{ include "keysteward.backendName" . | quote }}
  rootCAs:
    {{- with (.Values.backendTLSPolicy).caConfigMap }}
    - configMap: {{ . | quote }}
    {{- else }}
    - secret: {{ include "keysteward.secret.apiTls" . | quote }}
    {{- end }}
{{- end }}
