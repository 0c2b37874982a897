{{- if .Values.certManager.enabled }}
{{- $name := include "keysteward.fullname" . }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-selfsigned
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
spec:
  selfSigned: {}
{{- range $port := list "api" "raft" }}
---
# Separate CAs, so that API certificates cannot be used between members.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ $port }}-ca
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "keysteward.labels" $ | nindent 4 }}
spec:
  isCA: true
  commonName: Keysteward {{ ternary "API" "Raft" (eq $port "api") }} CA
  secretName: {{ $name }}-{{ $port }}-ca
  duration: 87600h
  # With a new key, the renewed CA would not match the certificates that it has issued.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: {{ $name }}-selfsigned, kind: Issuer}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-{{ $port }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "keysteward.labels" $ | nindent 4 }}
spec:
  ca: {secretName: {{ $name }}-{{ $port }}-ca}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-api
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
spec:
  commonName: {{ $name }}
  secretName: {{ include "keysteward.secret.apiTls" . }}
  duration: {{ .Values.certManager.duration }}
  renewBefore: {{ .Values.certManager.renewBefore }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  usages: [digital signature, server auth]
  dnsNames:
    {{- range include "keysteward.podHosts" . | trim | splitList "\n" }}
    - {{ . }}
    {{- end }}
    {{- range include "keysteward.apiNames" . | trim | splitList "\n" }}
    - {{ . }}
    {{- end }}
    {{- $public := include "keysteward.publicHosts" . | fromJson }}
    {{- range without $public.name "localhost" }}
    - {{ . | quote }}
    {{- end }}
  ipAddresses: {{ prepend $public.ip "127.0.0.1" | uniq | toJson }}
  issuerRef: {name: {{ $name }}-api, kind: Issuer}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-raft
  namespace: {{ .Release.Namespace }}
  labels: {{- include "keysteward.labels" . | nindent 4 }}
spec:
  commonName: {{ $name }}
  secretName: {{ include "keysteward.secret.raftTls" . }}
  duration: {{ .Values.certManager.duration }}
  renewBefore: {{ .Values.certManager.renewBefore }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  usages: [digital signature, server auth, client auth]
  dnsNames:
    {{- range include "keysteward.podHosts" . | trim | splitList "\n" }}
    - {{ . }}
    {{- end }}
  issuerRef: {name: {{ $name }}-raft, kind: Issuer}
{{- with .Values.initJob.admin }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-admin
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "keysteward.labels" $ | nindent 4 }}
spec:
  commonName: {{ . }}
  subject: {organizations: ["keysteward:admin"]}
  secretName: {{ $name }}-admin
  duration: {{ $.Values.certManager.duration }}
  renewBefore: {{ $.Values.certManager.renewBefore }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  usages: [digital signature, client auth]
  issuerRef: {name: {{ $name }}-api, kind: Issuer}
{{- end }}
{{- end }}
