{{- if (.Values.ingress).enabled }}
{{- $name := include "keysteward.fullname" . }}
{{- $hosts := (include "keysteward.publicHosts" . | fromJson).name }}
{{- /* A session's cookie does not fit into nginx's default buffer, and a request may wait for a minute. */}}
{{- $annotations := dict
  "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS"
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
