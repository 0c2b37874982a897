{{- $name := include "keysteward.fullname" . }}
{{- $clusterName := include "keysteward.clusterName" . }}
{{- if .Values.pods }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName | quote }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
rules:
  # Verify pod tokens.
  - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
  # Identify the Kubernetes cluster.
  - {apiGroups: [""], resources: [namespaces], resourceNames: [kube-system], verbs: [get]}
  # Detect Kubernetes nodes that are not ready or out of service.
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
  # Report to pods about their keys, in all namespaces: also to pods that may not request any.
  - {apiGroups: [""], resources: [events], verbs: [create]}
  {{- if not .Values.allowedNamespaces }}
  {{- include "keysteward.podRules" . | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $clusterName | quote }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $clusterName | quote }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}
{{- range .Values.allowedNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $clusterName | quote }}
  namespace: {{ . }}
  labels: {{- include "keysteward.labels" $ | nindent 4 }}
rules:
  {{- include "keysteward.podRules" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $clusterName | quote }}
  namespace: {{ . }}
  labels: {{- include "keysteward.labels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $clusterName | quote }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $.Release.Namespace }}}
{{- end }}
---
{{- end }}
# Read the number of replicas{{ if .Values.pods }}, and label the leader's pod{{ end }}.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get, list, watch]}
  {{- if .Values.pods }}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [{{ range $i := until 7 }}{{ if $i }}, {{ end }}{{ $name }}-{{ $i }}{{ end }}]
    verbs: [patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}
{{- define "keysteward.podRules" -}}
# Detect terminated pods.
- {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
{{- end -}}
