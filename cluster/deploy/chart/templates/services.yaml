{{- $name := include "keysteward.fullname" . }}
# Names of the pods, ready or not: founders need them before the cluster exists.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "keysteward.selector" . | nindent 4 }}
    app.kubernetes.io/component: server
  ports:
    - {name: api, port: 8200, targetPort: api}
    - {name: raft, port: 8300, targetPort: raft}
    {{- if (.Values.signer).enabled }}
    # Validators call each member by its name, and a mesh lets them reach only the ports in this list.
    - {name: signer, port: 9000, targetPort: signer}
    {{- end }}
---
# API of all ready members. They redirect to the leader where needed.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
    app.kubernetes.io/component: api
  {{- with include "keysteward.serviceAnnotations" . }}
  annotations: {{- . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "keysteward.selector" . | nindent 4 }}
    app.kubernetes.io/component: server
  ports:
    - {name: api, port: 8200, targetPort: api{{ if include "keysteward.proxied" . }}, appProtocol: https{{ end }}}
    {{- with .Values.service.publicPort }}
    - {name: public, port: {{ int . }}, targetPort: api}
    {{- end }}
    {{- if (.Values.signer).enabled }}
    - {name: signer, port: 9000, targetPort: signer}
    {{- end }}
{{- if .Values.pods }}
---
# API of the leader only, for callers that cannot reach pods by name.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-leader
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
    app.kubernetes.io/component: leader
  {{- with .Values.leaderService.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.leaderService.type }}
  selector: {{- include "keysteward.selector" . | nindent 4 }}
    app.kubernetes.io/component: server
    keysteward.io/role: leader
  ports:
    - {name: api, port: 8200, targetPort: api}
{{- end }}
