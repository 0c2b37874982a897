{{- define "keysteward.podSpec" -}}
serviceAccountName: {{ include "keysteward.fullname" . }}
enableServiceLinks: false # KEYSTEWARD_SERVICE_… would be read as flags
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
securityContext: {{- include "keysteward.podSecurity" . | nindent 2 }}
# preStop, leadership transfer (--shutdown-timeout, 10 s), finishing requests, and a reserve.
terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
{{- include "keysteward.placement" . }}
{{- with .Values.extraInitContainers }}
initContainers: {{- toYaml . | nindent 2 }}
{{- end }}
containers:
  - name: keysteward
    image: {{ include "keysteward.image" . | quote }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    args: {{- include "keysteward.arguments" . | nindent 6 }}
    envFrom:
      - configMapRef: {name: {{ include "keysteward.fullname" . }}-config}
    env:
      - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
      - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
      {{- if include "keysteward.secret.admin" . }}
      - {name: KEYSTEWARD_RENEWED_CLIENT_CERT, value: /var/run/keysteward/admin-certificate/tls.crt}
      {{- end }}
      {{- with include "keysteward.goMemLimit" . }}
      - {name: GOMEMLIMIT, value: {{ . }}}
      {{- end }}
      {{- range include "keysteward.credentials" . | fromYamlArray }}
      {{- if .urlsKey }}
      # This overrides the URLs in the ConfigMap, which have no credentials.
      - {name: {{ .variable }}, valueFrom: {secretKeyRef: {name: {{ .name | quote }}, key: {{ .urlsKey | quote }}}}}
      {{- end }}
      {{- if .headersKey }}
      - {name: {{ .variable }}_HEADERS_FILE, value: /var/run/keysteward/{{ .flag }}/headers}
      {{- end }}
      {{- end }}
      {{- with .Values.extraEnv }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
    ports:
      - {name: api, containerPort: 8200}
      - {name: raft, containerPort: 8300}
      {{- if (.Values.signer).enabled }}
      - {name: signer, containerPort: 9000}
      {{- end }}
    # Keeps listening until the Services no longer route to the pod.
    lifecycle: {preStop: {sleep: {seconds: 2}}}
    {{- include "keysteward.probes" . | nindent 4 }}
    resources: {{- toYaml .Values.resources | nindent 6 }}
    securityContext: {{- include "keysteward.containerSecurity" . | nindent 6 }}
    volumeMounts: {{- include "keysteward.mounts" . | nindent 6 }}
  {{- with .Values.extraContainers }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
volumes: {{- include "keysteward.volumes" . | nindent 2 }}
{{- end -}}

{{- define "keysteward.arguments" -}}
- server
- --name=$(POD_NAME)
- --data-dir=/var/lib/keysteward
- --peers={{ include "keysteward.peers" . }}
- --api-addr=:8200
- --advertise-api=https://$(POD_NAME).{{ include "keysteward.peersDomain" . }}:8200
- --raft-addr=:8300
- --advertise-raft=$(POD_NAME).{{ include "keysteward.peersDomain" . }}:8300
- --tls-cert=/var/run/keysteward/api-tls/tls.crt
- --tls-key=/var/run/keysteward/api-tls/tls.key
- --tls-client-ca=/var/run/keysteward/api-tls/ca.crt
- --raft-tls-cert=/var/run/keysteward/raft-tls/tls.crt
- --raft-tls-key=/var/run/keysteward/raft-tls/tls.key
- --raft-tls-ca=/var/run/keysteward/raft-tls/ca.crt
{{- if not .Values.withoutKek }}
- --seal=file:/var/run/keysteward/kek/kek
{{- end }}
{{- range .Values.extraSeal }}
- --seal={{ . }}
{{- end }}
{{- if .Values.secrets.tokenHashes }}
- --token-hashes=/var/run/keysteward/token-hashes/token-hashes.json
{{- end }}
- --kubernetes=in-cluster
- --statefulset=$(POD_NAMESPACE)/{{ include "keysteward.fullname" . }}
{{- if not .Values.pods }}
# To label the leader's pod, the members would have to read pods.
- --pod=
{{- end }}
{{- range .Values.extraArgs }}
- {{ . | quote }}
{{- end }}
{{- end -}}

{{- /* Liveness does not depend on a leader: a restart does not repair a missing quorum. */ -}}
{{- define "keysteward.probes" -}}
startupProbe:
  httpGet: {path: /livez, port: api, scheme: HTTPS}
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 300 # applying a long log takes time
livenessProbe:
  httpGet: {path: /livez, port: api, scheme: HTTPS}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: {path: /readyz, port: api, scheme: HTTPS}
  periodSeconds: 3
  timeoutSeconds: 5
  failureThreshold: 2
{{- end -}}

{{- define "keysteward.mounts" -}}
- {name: data, mountPath: /var/lib/keysteward}
- {name: tmp, mountPath: /tmp}
- {name: api-tls, mountPath: /var/run/keysteward/api-tls, readOnly: true}
- {name: raft-tls, mountPath: /var/run/keysteward/raft-tls, readOnly: true}
{{- if include "keysteward.secret.admin" . }}
- {name: admin-certificate, mountPath: /var/run/keysteward/admin-certificate, readOnly: true}
{{- end }}
{{- if not .Values.withoutKek }}
- {name: kek, mountPath: /var/run/keysteward/kek, readOnly: true}
{{- end }}
{{- if .Values.secrets.tokenHashes }}
- {name: token-hashes, mountPath: /var/run/keysteward/token-hashes, readOnly: true}
{{- end }}
{{- if and .Values.deposits.executionRpc .Values.deposits.funding.secret }}
- {name: funding, mountPath: /var/run/keysteward/funding, readOnly: true}
{{- end }}
{{- if and .Values.backups.every .Values.backups.s3.secret }}
- {name: backup, mountPath: /var/run/keysteward/backup, readOnly: true}
{{- end }}
{{- if (.Values.oidc).issuer }}
- {name: oidc-roles, mountPath: /var/run/keysteward/oidc-roles, readOnly: true}
{{- if .Values.oidc.secret }}
- {name: oidc, mountPath: /var/run/keysteward/oidc, readOnly: true}
{{- end }}
{{- end }}
{{- range include "keysteward.credentials" . | fromYamlArray }}
{{- if .headersKey }}
- {name: {{ .flag }}, mountPath: /var/run/keysteward/{{ .flag }}, readOnly: true}
{{- end }}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- /* The server rejects key files that all users can read. */ -}}
{{- define "keysteward.volumes" -}}
- name: tmp
  emptyDir: {medium: Memory, sizeLimit: 16Mi}
- name: api-tls
  secret: {secretName: {{ include "keysteward.secret.apiTls" . }}, defaultMode: 0440}
- name: raft-tls
  secret: {secretName: {{ include "keysteward.secret.raftTls" . }}, defaultMode: 0440}
{{- with include "keysteward.secret.admin" . }}
# The nodes watch whether this certificate is renewed. They do not get its key.
- name: admin-certificate
  secret: {secretName: {{ . }}, items: [{key: tls.crt, path: tls.crt}], optional: true, defaultMode: 0440}
{{- end }}
{{- if not .Values.withoutKek }}
- name: kek
  secret: {secretName: {{ include "keysteward.secret.kek" . }}, defaultMode: 0440}
{{- end }}
{{- with .Values.secrets.tokenHashes }}
- name: token-hashes
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- if and .Values.deposits.executionRpc .Values.deposits.funding.secret }}
- name: funding
  secret: {secretName: {{ .Values.deposits.funding.secret }}, defaultMode: 0440}
{{- end }}
{{- if and .Values.backups.every .Values.backups.s3.secret }}
- name: backup
  secret: {secretName: {{ .Values.backups.s3.secret }}, defaultMode: 0440}
{{- end }}
{{- if (.Values.oidc).issuer }}
- name: oidc-roles
  configMap: {name: {{ include "keysteward.fullname" . }}-oidc-roles, defaultMode: 0440}
{{- with .Values.oidc.secret }}
- name: oidc
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- end }}
{{- range include "keysteward.credentials" . | fromYamlArray }}
{{- if .headersKey }}
- name: {{ .flag }}
  secret: {secretName: {{ .name | quote }}, items: [{key: {{ .headersKey | quote }}, path: headers}], defaultMode: 0440}
{{- end }}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "keysteward.placement" -}}
{{- $affinity := .Values.affinity | default dict }}
{{- $apart := and (ne .Values.podAntiAffinity "none") (not $affinity.podAntiAffinity) }}
{{- if or $apart $affinity }}
affinity:
{{- end }}
{{- with $affinity }}
{{- toYaml . | nindent 2 }}
{{- end }}
{{- if $apart }}
  podAntiAffinity:
    {{- if eq .Values.podAntiAffinity "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {{- include "keysteward.selector" . | nindent 12 }}
            app.kubernetes.io/component: server
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "keysteward.selector" . | nindent 14 }}
              app.kubernetes.io/component: server
    {{- end }}
{{- end }}
{{- with .Values.topologyKey }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: {{ . }}
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "keysteward.selector" $ | nindent 8 }}
        app.kubernetes.io/component: server
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}
