{{- if .Values.networkPolicy.enabled }}
{{- $mesh := .Values.networkPolicy.meshPorts }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "keysteward.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "keysteward.selector" . | nindent 6 }}
      app.kubernetes.io/component: server
  policyTypes: [Ingress{{ if .Values.networkPolicy.egress }}, Egress{{ end }}]
  ingress:
    - ports:
        - {port: api, protocol: TCP}
        {{- if (.Values.signer).enabled }}
        - {port: signer, protocol: TCP}
        {{- end }}
        {{- range $mesh }}
        - {port: {{ int . }}, protocol: TCP}
        {{- end }}
      {{- with .Values.networkPolicy.apiFrom }}
      from: {{- toYaml . | nindent 8 }}
    # Other members.
    - ports:
        - {port: api, protocol: TCP}
      from:
        - podSelector:
            matchLabels: {{- include "keysteward.selector" $ | nindent 14 }}
              app.kubernetes.io/component: server
      {{- end }}
    - ports:
        - {port: raft, protocol: TCP}
        {{- range $mesh }}
        - {port: {{ int . }}, protocol: TCP}
        {{- end }}
      from:
        - podSelector:
            matchLabels: {{- include "keysteward.selector" . | nindent 14 }}
              app.kubernetes.io/component: server
  {{- with .Values.networkPolicy.egress }}
  egress:
    - ports:
        - {port: api, protocol: TCP}
        - {port: raft, protocol: TCP}
        {{- range $mesh }}
        - {port: {{ int . }}, protocol: TCP}
        {{- end }}
      to:
        - podSelector:
            matchLabels: {{- include "keysteward.selector" $ | nindent 14 }}
              app.kubernetes.io/component: server
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
    {{- toYaml . | nindent 4 }}
---
# The Jobs call only the Kubernetes API, which the members need too.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "keysteward.fullname" $ }}-jobs
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "keysteward.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "keysteward.selector" $ | nindent 6 }}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [init, renew]}
  policyTypes: [Egress]
  egress:
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
