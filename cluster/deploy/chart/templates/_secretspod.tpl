{{- /* The pod that creates the Secrets, or renews their certificates. */ -}}
{{- define "keysteward.secretsPod" -}}
{{- with .root -}}
{{- $name := include "keysteward.fullname" . -}}
serviceAccountName: {{ $name }}-{{ $.component }}
enableServiceLinks: false
restartPolicy: {{ $.restart }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
securityContext: {{- include "keysteward.podSecurity" . | nindent 2 }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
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
      - --prefix={{ $name }}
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
      - --lifetime={{ .Values.initJob.lifetime }}
      {{- with include "keysteward.jobAdmin" . }}
      - --admin={{ . }}
      - --admin-lifetime={{ $.root.Values.initJob.adminLifetime }}
      {{- end }}
      {{- end }}
    resources:
      requests: {cpu: 50m, memory: 64Mi}
      limits: {memory: 256Mi}
    securityContext: {{- include "keysteward.containerSecurity" . | nindent 6 }}
{{- end -}}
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
