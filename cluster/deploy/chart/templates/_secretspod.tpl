{{- /*
The template of the pod that creates the Secrets, or renews their certificates. It also copies the API's CA for a Gateway, and
does only that unless `secrets` is set.
*/ -}}
{{- define "keysteward.secretsPod" -}}
{{- with .root -}}
{{- $name := include "keysteward.fullname" . -}}
{{- $labels := include "keysteward.overridden" (list .Values.podLabels .Values.initJob.podLabels) | fromJson -}}
{{- $annotations := include "keysteward.overridden" (list .Values.podAnnotations .Values.initJob.podAnnotations) | fromJson -}}
metadata:
  labels: {{- include "keysteward.selector" . | nindent 4 }}
    app.kubernetes.io/component: {{ $.component }}
    {{- with $labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  serviceAccountName: {{ $name }}-{{ $.component }}
  enableServiceLinks: false
  restartPolicy: {{ $.restart }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.initJob.priorityClassName }}
  priorityClassName: {{ . }}
  {{- end }}
  securityContext: {{- include "keysteward.podSecurity" . | nindent 4 }}
  {{- with .Values.nodeSelector }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.tolerations }}
  tolerations: {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: {{ $.component }}
      image: {{ include "keysteward.image" . | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - server
        - {{ $.command }}
        - --kubernetes=in-cluster
        - --namespace={{ .Release.Namespace }}
        {{- if $.secrets }}
        {{- include "keysteward.secretsArguments" . | nindent 8 }}
        {{- end }}
        {{- if include "keysteward.caCopy" . }}
        - --copy-ca-from={{ include "keysteward.secret.apiTls" . }}
        - --copy-ca-to={{ include "keysteward.caCopy" . }}
        {{- end }}
      resources: {{- include "keysteward.jobResources" . | nindent 8 }}
      securityContext: {{- include "keysteward.containerSecurity" . | nindent 8 }}
{{- end -}}
{{- end -}}

{{- define "keysteward.secretsArguments" -}}
- --prefix={{ include "keysteward.fullname" . }}
{{- if not .Values.withoutKek }}
- --kek={{ include "keysteward.secret.kek" . }}
{{- end }}
{{- with include "keysteward.givenSecrets" . }}
- --given={{ . }}
{{- end }}
{{- if not .Values.certManager.enabled }}
- --api-tls={{ include "keysteward.secret.apiTls" . }}
- --raft-tls={{ include "keysteward.secret.raftTls" . }}
- --hosts={{ include "keysteward.podHosts" . | trim | splitList "\n" | join "," }}
- --api-names={{ include "keysteward.apiNames" . | trim | splitList "\n" | join "," }},127.0.0.1{{ with include "keysteward.publicHostList" . }},{{ . }}{{ end }}
{{- with .Values.initJob.lifetime }}
- --lifetime={{ . }}
{{- end }}
{{- with include "keysteward.jobAdmin" . }}
- --admin={{ . }}
{{- with $.Values.initJob.adminLifetime }}
- --admin-lifetime={{ . }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{- /* Merges a list of maps into one, as JSON. The later value counts, and null removes a key. */ -}}
{{- define "keysteward.overridden" -}}
{{- $merged := dict -}}
{{- range . -}}
{{- range $key, $value := . -}}
{{- $_ := set $merged $key $value -}}
{{- if kindIs "invalid" $value -}}
{{- $_ := unset $merged $key -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toJson $merged -}}
{{- end -}}

{{- /*
A quota or a policy can demand each kind of request and limit that the members have. The amounts stay small, because a quota or
the nodes may have no room for another member.
*/ -}}
{{- define "keysteward.jobResources" -}}
{{- $small := dict
  "requests" (dict "cpu" "50m" "memory" "64Mi" "ephemeral-storage" "128Mi")
  "limits" (dict "cpu" "200m" "memory" "256Mi" "ephemeral-storage" "128Mi") -}}
{{- $resources := dict "requests" (pick $small.requests "cpu" "memory") "limits" (pick $small.limits "memory") -}}
{{- range $side, $amounts := $small -}}
{{- range $kind, $amount := $amounts -}}
{{- if get (get $.Values.resources $side | default dict) $kind -}}
{{- $_ := set (get $resources $side) $kind $amount -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- .Values.initJob.resources | default $resources | toYaml -}}
{{- end -}}

{{- /* Secrets named by the operator: the job does not create them. */ -}}
{{- define "keysteward.givenSecrets" -}}
{{- $given := list -}}
{{- if and .Values.secrets.kek (not .Values.withoutKek) -}}
{{- $given = append $given .Values.secrets.kek -}}
{{- end -}}
{{- if not .Values.certManager.enabled -}}
{{- $given = concat $given (compact (list .Values.secrets.apiTls .Values.secrets.raftTls)) -}}
{{- end -}}
{{- join "," $given -}}
{{- end -}}

{{- /* Empty if the API does not trust the job's CA. */ -}}
{{- define "keysteward.jobAdmin" -}}
{{- if not .Values.secrets.apiTls -}}
{{- .Values.initJob.admin -}}
{{- end -}}
{{- end -}}

{{- /* The Secret with the first admin's certificate, if the Job or cert-manager creates one. */ -}}
{{- define "keysteward.secret.admin" -}}
{{- $byJob := and .Values.initJob.enabled (include "keysteward.jobAdmin" .) -}}
{{- if or $byJob (and .Values.certManager.enabled .Values.initJob.admin) -}}
{{- include "keysteward.fullname" . }}-admin
{{- end -}}
{{- end -}}

{{- /* "true" if the CronJob renews the Job's certificates. */ -}}
{{- define "keysteward.renews" -}}
{{- if and (dig "enabled" true (.Values.renewal | default dict)) .Values.initJob.enabled (not .Values.certManager.enabled) -}}
true
{{- end -}}
{{- end -}}
