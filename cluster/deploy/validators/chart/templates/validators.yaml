{{- $client := get .Values.clients .Values.client }}
{{- if not $client }}
{{- fail (printf "client %q: expected one of %s" .Values.client (keys .Values.clients | sortAlpha | join ", ")) }}
{{- end }}
{{- $pool := required "set pool to the name of a shared pool" .Values.pool }}
{{- $_ := required "set feeRecipient to an address, in quotes" .Values.feeRecipient }}
{{- $_ := required "set network to mainnet, hoodi or another name that the client knows, or to custom for a network of your own" .Values.network }}
{{- include "validators.checkFeeRecipient" . }}
{{- $name := include "validators.fullname" . }}
{{- $labels := dict "app.kubernetes.io/name" "validators" "app.kubernetes.io/instance" $name | toJson }}
{{- /* Other releases use the account too, so it outlives this one. Helm would refuse to take over one that another release has left. */}}
{{- $existing := and .Values.serviceAccount.create .Values.serviceAccount.name (lookup "v1" "ServiceAccount" .Release.Namespace .Values.serviceAccount.name) | default dict }}
{{- $isOthers := and $existing (ne (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $existing) .Release.Name) }}
{{- if and .Values.serviceAccount.create (not $isOthers) (include "validators.claim" (dict "root" . "object" (print "ServiceAccount " .Values.serviceAccount.name))) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Values.serviceAccount.name | quote }}
  labels: {{ merge (fromJson $labels) (.Values.serviceAccount.labels | default dict) | toJson }}
  annotations: {{ merge (dict) (.Values.serviceAccount.annotations | default dict) (dict "helm.sh/resource-policy" "keep") | toJson }}
automountServiceAccountToken: false
{{- end }}
{{- $ca := .Values.keysteward.caConfigMap }}
{{- with .Values.keysteward.caFrom }}
{{- $ca = printf "%s-keysteward-ca" $name }}
{{- $certificate := lookup "v1" "Secret" (dir .) (base .) | dig "data" "ca.crt" "" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $ca | quote }}
  labels: {{ $labels }}
data:
  ca.crt: {{ required (printf "keysteward.caFrom: cannot read ca.crt of the Secret %s: install Keysteward first. helm template and Argo CD cannot read Secrets: with them, set keysteward.caFrom to \"\", and create the ConfigMap of keysteward.caConfigMap" .) $certificate | b64dec | quote }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name | quote }}
  labels: {{ $labels }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ $labels }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name | quote }}
  labels: {{ $labels }}
spec:
  replicas: {{ .Values.replicas }}
  # A pod is ready when its client signs, so an update that cannot sign stops at its first pod.
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  progressDeadlineSeconds: 1800
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ merge (fromJson $labels) (.Values.podLabels | default dict) | toJson }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- range $field := list "imagePullSecrets" "affinity" "priorityClassName" }}
      {{- with get $.Values $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      serviceAccountName: {{ .Values.serviceAccount.name | quote }}
      automountServiceAccountToken: false
      enableServiceLinks: false # KEYSTEWARD_SERVICE_… would be read as flags
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: {{ $labels }}
      securityContext: {{ include "validators.podSecurity" . }}
      initContainers:
        {{- with $client.keyFile }}
        - name: key-file
          image: {{ $.Values.keysteward.image | quote }}
          args: [signer-proxy, {{ print "--create-key-file=" . | quote }}]
          resources: {{ toJson $.Values.keysteward.resources }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
        {{- end }}
        # A native sidecar, so that it stops after the client.
        - name: signer-proxy
          image: {{ .Values.keysteward.image | quote }}
          restartPolicy: Always
          args:
            - signer-proxy
            - --pool={{ $pool }}
            {{- with .Values.group }}
            - --group={{ . }}
            {{- end }}
            - --signer={{ join "," .Values.keysteward.signers }}
            - --token-file=/var/run/keysteward/token/token
            - --ca-file=/var/run/keysteward/ca/ca.crt
            {{- with $client.tokenFile }}
            - --keymanager-url=http://127.0.0.1:5062
            - --keymanager-token-file={{ . }}
            {{- end }}
            - --health=:8210
          {{- $buildersFlag := get (dict "vero" "--builder-urls" "nimbus" "--payload-builder-url") .Values.client }}
          {{- $hasOwnBuilders := and $buildersFlag (contains $buildersFlag (toJson .Values.extraArgs)) }}
          {{- if or $hasOwnBuilders .Values.keysteward.loadBalanced }}
          # Variables, because a proxy before 0.13.0 would refuse these flags.
          env:
            {{- if $hasOwnBuilders }}
            - {name: KEYSTEWARD_OWN_BUILDERS, value: "true"}
            {{- end }}
            {{- if .Values.keysteward.loadBalanced }}
            - {name: KEYSTEWARD_LOAD_BALANCED, value: "true"}
            {{- end }}
          {{- end }}
          ports:
            - {name: proxy-health, containerPort: 8210}
          readinessProbe:
            httpGet: {path: /readyz, port: 8210}
            periodSeconds: 5
          # This hook begins the leaving, through loopback. The port that other pods can reach changes nothing.
          lifecycle:
            preStop:
              exec:
                command: [/keysteward, signer-proxy, --leave]
          resources: {{ toJson .Values.keysteward.resources }}
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: token, mountPath: /var/run/keysteward/token, readOnly: true}
            - {name: ca, mountPath: /var/run/keysteward/ca, readOnly: true}
            - {name: data, mountPath: /data, readOnly: true}
            - {name: pod, mountPath: /var/run/pod, readOnly: true}
      containers:
        - name: validator
          image: {{ include "validators.image" . | quote }}
          {{- with $client.command }}
          command: {{ toJson . }}
          {{- end }}
          args:
            {{- include "validators.clientArgs" . | trim | nindent 12 }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- with .Values.extraEnv }}
          env: {{ toJson . }}
          {{- end }}
          # Keeps the client running until other pods serve its keys.
          lifecycle:
            preStop:
              httpGet: {path: /covered, port: 8210}
          resources: {{ toJson .Values.resources }}
          securityContext: *restricted
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: pod, mountPath: /var/run/pod, readOnly: true}
            {{- if .Values.networkConfigMap }}
            - {name: network, mountPath: /network, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .Values.extraContainers }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        # No secrets of validators, and nothing that must last: the cluster has the slashing protection.
        - name: data
          emptyDir: {}
        - name: tmp
          emptyDir: {}
        - name: pod
          downwardAPI:
            items:
              - {path: uid, fieldRef: {fieldPath: metadata.uid}}
        # Authenticates the pod to Keysteward. It is not valid for the Kubernetes API.
        - name: token
          projected:
            sources:
              - serviceAccountToken:
                  audience: {{ .Values.keysteward.tokenAudience | quote }}
                  {{- /* The value is absent after `helm upgrade --reuse-values` from an earlier chart. */}}
                  expirationSeconds: {{ .Values.keysteward.tokenExpirationSeconds | default 86400 | int64 }}
                  path: token
        - name: ca
          configMap: {name: {{ $ca | quote }}}
        {{- with .Values.networkConfigMap }}
        - name: network
          configMap: {name: {{ quote . }}}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- with .Values.networkPolicy }}
{{- if .enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name | quote }}
  labels: {{ $labels }}
spec:
  podSelector:
    matchLabels: {{ $labels }}
  policyTypes: [Ingress{{ if .egress }}, Egress{{ end }}]
  ingress:
    - ports: [{protocol: TCP, port: 8210}]
    {{- range .ingress }}
    - {{ toJson . }}
    {{- end }}
  {{- with .egress }}
  egress: {{ toJson . }}
  {{- end }}
{{- end }}
{{- end }}
{{- with .Values.podMonitor }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name | quote }}
  labels: {{ merge (fromJson $labels) (.labels | default dict) | toJson }}
spec:
  selector:
    matchLabels: {{ $labels }}
  podMetricsEndpoints:
    - port: proxy-health
      interval: {{ .interval | quote }}
      {{- /* The alerts of a release of the servers' chart skip the proxies that name another one. */}}
      {{- with join "," $.Values.keysteward.signers | regexFind "[-a-z0-9]+-peers\\.[-a-z0-9]+\\.svc" | splitList "." | compact }}
      relabelings:
        - {action: replace, targetLabel: keysteward, replacement: {{ printf "%s/%s" (index . 1) (first . | trimSuffix "-peers") | quote }}}
      {{- end }}
{{- end }}
{{- end }}
