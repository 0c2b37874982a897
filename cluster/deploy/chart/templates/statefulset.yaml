{{- $name := include "keysteward.fullname" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
  {{- with include "keysteward.publicHostList" . }}
  annotations: {keysteward.io/public-hosts: {{ . | quote }}}
  {{- end }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-peers
  # Bootstrapping needs all founders at the same time.
  podManagementPolicy: Parallel
  {{- if include "keysteward.noPodReady" . }}
  # Without a partition, a pod that is deleted during the update can return with its old settings.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  {{- else }}
  updateStrategy: {type: RollingUpdate}
  {{- end }}
  minReadySeconds: {{ .Values.minReadySeconds }}
  # Deleting the StatefulSet keeps the cluster's data. For whenScaled see persistence.whenScaled.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: {{ .Values.persistence.whenScaled }}}
  selector:
    matchLabels: {{- include "keysteward.selector" . | nindent 6 }}
      app.kubernetes.io/component: server
  template:
    metadata:
      labels: {{- include "keysteward.labels" . | nindent 8 }}
        app.kubernetes.io/component: server
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        # A changed configuration restarts the pods one by one.
        keysteward.io/configuration: {{ include "keysteward.configuration" . | sha256sum | trunc 16 }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec: {{- include "keysteward.podSpec" . | nindent 6 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels: {{- include "keysteward.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.persistence.size }}}
