{{- if (.Values.oidc).issuer }}
# The members reload it without a restart.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "keysteward.fullname" . }}-oidc-roles
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
data:
  roles.json: {{ dict "users" .Values.oidc.users | toJson | quote }}
{{- end }}
