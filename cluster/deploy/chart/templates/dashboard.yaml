{{- with .Values.metrics.dashboard }}
{{- if .enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "keysteward.fullname" $ }}-dashboard
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "keysteward.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  keysteward.json: |
    {{- $label := ($.Values.metrics.alerts).clusterLabel | default "cluster" }}
    {{- $.Files.Get "dashboards/keysteward.json" | replace "{cluster=" (printf "{%s=" $label) | replace ", cluster)" (printf ", %s)" $label) | nindent 4 }}
{{- end }}
{{- end }}
