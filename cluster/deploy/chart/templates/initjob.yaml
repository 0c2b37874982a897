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
{{- $pod := dict "root" . "component" "init" "command" "init-secrets" "restart" "OnFailure" "secrets" $creates }}
{{- $job := include "keysteward.initJobName" $pod }}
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
  {{- with include "keysteward.initJobTtl" . | int }}
  ttlSecondsAfterFinished: {{ . }}
  {{- end }}
  # With a selector that Kubernetes generates, the Job could not be replaced by itself (--force-replace).
  manualSelector: true
  selector:
    matchLabels: {batch.kubernetes.io/job-name: {{ $job }}}
  template: {{- include "keysteward.secretsPod" (set $pod "job" $job) | nindent 4 }}
{{- end }}

{{- /*
The Job runs again when its name changes, and an unchanged release must keep the name. It takes the arguments of
keysteward.secretsPod. The name depends on:
- the pod, which is immutable;
- with a copy of the CA, that CA and all values, so that a rollback, which can put an old CA back, is followed by a new copy;
- with a time to live in the values, all values and the chart's version, so that an upgrade that changes anything gets the whole time.
Of three such names, the one whose Job exists and has not failed is used, or else the first free one. So an upgrade replaces a
failed Job, and Helm needs no permission to list Jobs. A complete Job counts as failed if the copy of the CA is missing.
*/ -}}
{{- define "keysteward.initJobName" -}}
{{- $root := .root -}}
{{- $inputs := list (include "keysteward.secretsPod" .) (include "keysteward.copiedCa" $root) -}}
{{- $ended := list "Failed" "FailureTarget" -}}
{{- if and (include "keysteward.caCopy" $root) (not (include "keysteward.copiedCa" $root)) -}}
{{- $ended = append $ended "Complete" -}}
{{- end -}}
{{- if include "keysteward.caCopy" $root -}}
{{- $inputs = append $inputs (omit $root.Values "global") -}}
{{- end -}}
{{- if int $root.Values.initJob.ttlSecondsAfterFinished -}}
{{- $inputs = concat $inputs (list $root.Values $root.Chart.Version) -}}
{{- end -}}
{{- $first := printf "%s-init-%s" (include "keysteward.fullname" $root) (toJson $inputs | sha256sum | trunc 8) -}}
{{- $working := list -}}
{{- $free := list -}}
{{- range $name := list $first (print $first "-2") (print $first "-3") -}}
{{- $job := lookup "batch/v1" "Job" $root.Release.Namespace $name -}}
{{- if not $job -}}
{{- $free = append $free $name -}}
{{- else if not (include "keysteward.jobHas" (dict "job" $job "conditions" $ended)) -}}
{{- $working = append $working $name -}}
{{- end -}}
{{- end -}}
{{- concat $working $free | first | default $first -}}
{{- end -}}

{{- /* Not empty if one of these conditions of the Job is true. */ -}}
{{- define "keysteward.jobHas" -}}
{{- range dig "status" "conditions" list .job -}}
{{- if and (has .type $.conditions) (eq .status "True") -}}
true
{{- end -}}
{{- end -}}
{{- end -}}

{{- /*
The Job's time to live in seconds, or 0. With auto, it has none in a release of Helm, because Helm 4 fails if the Job vanishes
while it waits. But the output of `helm template` can get another image under the same name, so there the Job must go. Only there
does lookup return no list; Helm keeps its releases in Secrets, so it may list those. `helm template --is-upgrade` is compared
with a release, as by helm diff, and must equal it.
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
