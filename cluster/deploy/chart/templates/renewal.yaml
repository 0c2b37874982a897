{{- $prefix := include "keysteward.fullname" . }}
{{- $name := printf "%s-renew" $prefix }}
{{- /* The value is absent after `helm upgrade --reuse-values` from an earlier chart. */}}
{{- $renewal := .Values.renewal | default dict }}
{{- $certificates := compact (list (include "keysteward.secret.admin" .)) }}
{{- $authorities := list }}
{{- range $port, $given := dict "api" .Values.secrets.apiTls "raft" .Values.secrets.raftTls }}
{{- if not $given }}
{{- $certificates = append $certificates (printf "%s-%s-tls" $prefix $port) }}
{{- $authorities = append $authorities (printf "%s-%s-ca" $prefix $port) }}
{{- end }}
{{- end }}
{{- /* A rule with an empty list of names would cover all Secrets. */}}
{{- $renews := and $authorities (include "keysteward.renews" .) }}
{{- if or $renews (include "keysteward.caCopy" .) }}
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
  {{- if $renews }}
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ toJson $authorities }}, verbs: [get]}
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ toJson $certificates }}, verbs: [get, patch]}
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
  # The Job adds the nodes' names to their certificates after a change of clusterDomain.
  - {kind: ServiceAccount, name: {{ $prefix }}-init, namespace: {{ .Release.Namespace }}}
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}
---
{{- $short := false }}
{{- range compact (list .Values.initJob.lifetime .Values.initJob.adminLifetime) }}
{{- $short = or $short (lt (include "keysteward.seconds" . | float64) 86400.0) }}
{{- end }}
{{- $schedule := "17 * * * *" }}
{{- if and $renews $short }}
{{- $schedule = "* * * * *" }}
{{- else if and (include "keysteward.caCopy" .) (or .Values.secrets.apiTls (not $renews)) }}
{{- /* Another party can change the CA at any time, and the Gateway refuses the members until the copy follows. */}}
{{- $schedule = "*/5 * * * *" }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
    app.kubernetes.io/component: renew
spec:
  schedule: {{ $renewal.schedule | default $schedule | quote }}
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      labels: {{- include "keysteward.selector" . | nindent 8 }}
        app.kubernetes.io/component: renew
    spec:
      backoffLimit: 1
      # A run that hangs, or whose pod cannot start, must not hold up the later ones.
      activeDeadlineSeconds: 300
      template: {{- include "keysteward.secretsPod" (dict "root" . "component" "renew" "command" "renew-certificates" "restart" "Never" "secrets" $renews) | nindent 8 }}
{{- end }}
