{{- $creates := and .Values.initJob.enabled (not (and .Values.certManager.enabled .Values.withoutKek)) }}
{{- if or $creates (include "keysteward.caCopy" .) }}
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
  {{- if $creates }}
  # RBAC cannot restrict the names of created objects.
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "keysteward.initSecrets" . }}]
    verbs: [get]
  {{- end }}
  {{- if include "keysteward.caCopy" . }}
  {{- include "keysteward.caCopyRules" . | nindent 2 }}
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
---
{{- $pod := include "keysteward.secretsPod" (dict "root" . "component" "init" "command" "init-secrets" "restart" "OnFailure" "secrets" $creates) }}
{{- $job := printf "%s-%s" $name ($pod | sha256sum | trunc 8) }}
{{- /* Each upgrade has a new Job: the former one may have failed or be about to vanish, and --force-replace cannot replace it. */}}
{{- if .Release.IsUpgrade }}
{{- $job = printf "%s-%s" $name (print $pod .Release.Revision | sha256sum | trunc 8) }}
{{- end }}
{{- /*
Helm 4 fails if the Job vanishes while it waits. But the output of `helm template` can get another image under the same name, so
there the Job must go. Only there does lookup return no list. Helm keeps its releases in Secrets, so it may list those.
*/}}
{{- $ttl := .Values.initJob.ttlSecondsAfterFinished }}
{{- if and (kindIs "invalid" $ttl) (eq .Release.Revision 1) (not (lookup "v1" "Secret" .Release.Namespace "")) }}
{{- $ttl = 600 }}
{{- end }}
# Jobs are immutable, so a changed one needs another name.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $job }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
    app.kubernetes.io/component: init
  {{- with .Values.initJob.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  backoffLimit: 20
  {{- with $ttl }}
  ttlSecondsAfterFinished: {{ int . }}
  {{- end }}
  template: {{- $pod | nindent 4 }}
{{- end }}

{{- define "keysteward.initSecrets" -}}
{{- $name := include "keysteward.fullname" . -}}
{{- $secrets := list (printf "%s-init" $name) (include "keysteward.secret.kek" .) -}}
{{- if not .Values.certManager.enabled -}}
{{- $secrets = concat $secrets (list (printf "%s-api-ca" $name) (printf "%s-raft-ca" $name) (include "keysteward.secret.apiTls" .) (include "keysteward.secret.raftTls" .) (printf "%s-admin" $name)) -}}
{{- end -}}
{{- join ", " $secrets -}}
{{- end -}}
