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
{{- /*
Only the revision changes whenever the pod can: a post-renderer or an admission policy changes it without the chart's knowledge.
The hash is for `helm template`, whose revision is always 1. With --is-upgrade, as in helm diff, it shows that a new Job will run.
*/}}
# Jobs are immutable, so a changed one needs another name.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ .Release.Revision }}-{{ print $pod .Release.IsUpgrade | sha256sum | trunc 8 }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
    app.kubernetes.io/component: init
  {{- with .Values.initJob.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  backoffLimit: 20
  {{- with include "keysteward.initJobTtl" . | int }}
  ttlSecondsAfterFinished: {{ . }}
  {{- end }}
  template: {{- $pod | nindent 4 }}
{{- end }}

{{- /*
The Job's time to live in seconds, or 0. With auto, it has none in a release of Helm, because Helm 4 fails if the Job vanishes
while it waits. But the output of `helm template` can get another image under the same name, so there the Job must go. Only there
does lookup return no list; Helm keeps its releases in Secrets, so it may list those. `helm template --is-upgrade` is compared
with a release, as by helm diff, so it has none either.
*/ -}}
{{- define "keysteward.initJobTtl" -}}
{{- $ttl := .Values.initJob.ttlSecondsAfterFinished -}}
{{- if ne (toString $ttl) "auto" -}}
{{- int $ttl -}}
{{- else if and .Release.IsInstall (not (lookup "v1" "Secret" .Release.Namespace "")) -}}
600
{{- else -}}
0
{{- end -}}
{{- end -}}

{{- define "keysteward.initSecrets" -}}
{{- $name := include "keysteward.fullname" . -}}
{{- $secrets := list (printf "%s-init" $name) (include "keysteward.secret.kek" .) -}}
{{- if not .Values.certManager.enabled -}}
{{- $secrets = concat $secrets (list (printf "%s-api-ca" $name) (printf "%s-raft-ca" $name) (include "keysteward.secret.apiTls" .) (include "keysteward.secret.raftTls" .) (printf "%s-admin" $name)) -}}
{{- end -}}
{{- join ", " $secrets -}}
{{- end -}}
