{{- if .Values.initJob.enabled }}
{{- $name := printf "%s-init" (include "keysteward.fullname" .) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
rules:
  # RBAC cannot restrict the names of created objects.
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "keysteward.initSecrets" . }}]
    verbs: [get]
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
---
{{- $spec := include "keysteward.secretsPod" (dict "root" . "component" "init" "command" "init-secrets" "restart" "OnFailure") }}
# Jobs are immutable, so a changed one needs another name.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $spec | sha256sum | trunc 8 }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
    app.kubernetes.io/component: init
  {{- with .Values.initJob.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  backoffLimit: 20
  {{- with .Values.initJob.ttlSecondsAfterFinished }}
  # Deleted soon, so that another image can be applied under this name.
  ttlSecondsAfterFinished: {{ int . }}
  {{- end }}
  template:
    metadata:
      labels: {{- include "keysteward.selector" . | nindent 8 }}
        app.kubernetes.io/component: init
    spec: {{- $spec | nindent 6 }}
{{- end }}

{{- define "keysteward.initSecrets" -}}
{{- $name := include "keysteward.fullname" . -}}
{{- $secrets := list (printf "%s-init" $name) (include "keysteward.secret.kek" .) -}}
{{- if not .Values.certManager.enabled -}}
{{- $secrets = concat $secrets (list (printf "%s-api-ca" $name) (printf "%s-raft-ca" $name) (include "keysteward.secret.apiTls" .) (include "keysteward.secret.raftTls" .) (printf "%s-admin" $name)) -}}
{{- end -}}
{{- join ", " $secrets -}}
{{- end -}}
