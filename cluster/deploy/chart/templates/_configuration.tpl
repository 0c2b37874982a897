{{- /*
Flags for operators are environment variables, so that kustomize can patch them. Flags that form the cluster are
arguments in the StatefulSet, which take precedence.
*/ -}}
{{- define "keysteward.configuration" -}}
KEYSTEWARD_LOG_FORMAT: {{ .Values.log.format | quote }}
KEYSTEWARD_LOG_LEVEL: {{ .Values.log.level | quote }}
KEYSTEWARD_LOG_REQUESTS: {{ .Values.log.requests | quote }}
{{- with .Values.tracing.endpoint }}
KEYSTEWARD_OTLP_ENDPOINT: {{ . | quote }}
{{- end }}
{{- if .Values.pods }}
KEYSTEWARD_WITNESS: {{ .Values.witness.kind | quote }}
KEYSTEWARD_PODS: {{ join "," .Values.pods | quote }}
{{- else }}
KEYSTEWARD_WITNESS: "operator"
{{- end }}
{{- with include "keysteward.maxExitsPerDay" . }}
KEYSTEWARD_MAX_EXITS_PER_DAY: {{ quote . }}
{{- end }}
KEYSTEWARD_POD_TOKEN_AUDIENCE: {{ .Values.podTokenAudience | quote }}
KEYSTEWARD_MAX_KEYS_PER_POD: {{ int .Values.maxKeysPerPod | quote }}
KEYSTEWARD_RATE_LIMIT: {{ int .Values.rateLimit | quote }}
KEYSTEWARD_ASSIGNMENTS_PUBLIC: {{ .Values.assignmentsPublic | quote }}
{{- if or .Values.forwardToLeader .Values.publicNames (include "keysteward.proxied" .) }}
KEYSTEWARD_FORWARD_TO_LEADER: "true"
{{- end }}
{{- with .Values.sessionDuration }}
KEYSTEWARD_SESSION_DURATION: {{ . | quote }}
{{- end }}
{{- if (.Values.oidc).issuer }}
{{- include "keysteward.oidcConfiguration" .Values.oidc }}
{{- end }}
{{- with .Values.allowedNamespaces }}
KEYSTEWARD_ALLOWED_NAMESPACES: {{ join "," . | quote }}
{{- end }}
{{- if ne .Values.witness.leaseDuration "0" }}
KEYSTEWARD_LEASE_DURATION: {{ .Values.witness.leaseDuration | quote }}
{{- end }}
{{- if (.Values.signer).enabled }}
KEYSTEWARD_SIGNER_ADDR: ":9000"
{{- if (.Values.signer).operations }}
KEYSTEWARD_SIGNER_OPERATIONS: "true"
{{- end }}
{{- with (.Values.signer).confirmAttestations }}
KEYSTEWARD_CONFIRM_ATTESTATIONS: {{ . | quote }}
KEYSTEWARD_CONFIRM_MODE: {{ ($.Values.signer).confirmMode | default "enforce" | quote }}
{{- end }}
{{- end }}
{{- if .Values.logicalClouds.disabled }}
KEYSTEWARD_LOGICAL_CLOUDS: "off"
{{- end }}
{{- with .Values.maxFeatureLevel }}
{{- if lt (int .) 14 }}
{{- fail (printf "maxFeatureLevel %d: this version does not work below level 14; set at least that or 0, or stay with 0.12.0 while you need a way back to an earlier version" (int .)) }}
{{- end }}
KEYSTEWARD_MAX_FEATURE_LEVEL: {{ . | quote }}
{{- end }}
{{- with .Values.auditFile }}
KEYSTEWARD_AUDIT_FILE: {{ . | quote }}
{{- end }}
{{- if .Values.backups.every }}
{{- include "keysteward.backupConfiguration" . }}
{{- end }}
{{- with .Values.beaconApi }}
KEYSTEWARD_BEACON_API: {{ join "," . | quote }}
{{- end }}
{{- with .Values.network.name }}
KEYSTEWARD_NETWORK: {{ . | quote }}
{{- end }}
{{- if eq .Values.network.name "custom" }}
{{- with .Values.network.custom }}
{{- if or $.Values.deposits.executionRpc $.Values.beaconApi }}
{{- with .chainId }}
KEYSTEWARD_CHAIN_ID: {{ int64 . | quote }}
{{- end }}
{{- with .depositContract }}
KEYSTEWARD_DEPOSIT_CONTRACT: {{ . | quote }}
{{- end }}
{{- end }}
{{- with .forkVersion }}
KEYSTEWARD_FORK_VERSION: {{ . | quote }}
{{- end }}
{{- if .confirmations }}
KEYSTEWARD_CONFIRMATIONS: {{ int64 .confirmations | quote }}
{{- end }}
{{- if .genesisTime }}
KEYSTEWARD_GENESIS_TIME: {{ int64 .genesisTime | quote }}
KEYSTEWARD_GENESIS_VALIDATORS_ROOT: {{ .genesisValidatorsRoot | quote }}
{{- end }}
{{- end }}
{{- end }}
KEYSTEWARD_DEPOSITS: {{ ternary "on" "off" .Values.deposits.enabled | quote }}
{{- if .Values.deposits.executionRpc }}
{{- include "keysteward.depositConfiguration" . }}
{{- end }}
{{- if or .Values.deposits.executionRpc (and .Values.beaconApi (ne .Values.network.name "mainnet")) }}
{{- with .Values.deposits.seedStartIndexes }}
KEYSTEWARD_SEED_START_INDEXES: {{ toJson . | trimAll "[]" | quote }}
{{- end }}
{{- end }}
{{- end -}}

{{- /* A limit as text, also if it is 0. Empty for null and auto, which leave it to the servers. */ -}}
{{- define "keysteward.limit" -}}
{{- if not (or (kindIs "invalid" .) (eq (toString .) "auto")) -}}
{{- int64 . -}}
{{- end -}}
{{- end -}}

{{- /*
Charts before 0.12.0 had the default 0. `helm upgrade --reuse-values` keeps their defaults, which lack valuesVersion, and a template
cannot tell those from the operator's values. On mainnet either guess can cost money: no limit, or refused exits.
*/ -}}
{{- define "keysteward.maxExitsPerDay" -}}
{{- $limit := include "keysteward.limit" .Values.maxExitsPerDay -}}
{{- if or .Values.valuesVersion (ne $limit "0") -}}
{{- $limit -}}
{{- else if eq .Values.network.name "mainnet" -}}
{{- fail "maxExitsPerDay is 0, which turns off mainnet's limit of exits, but --reuse-values may have taken it from the defaults of an earlier chart: upgrade once with --reset-then-reuse-values instead, which keeps only the values that you have set" -}}
{{- end -}}
{{- end -}}

{{- define "keysteward.depositConfiguration" -}}
{{- with .Values.deposits }}
KEYSTEWARD_EXECUTION_RPC: {{ join "," .executionRpc | quote }}
{{- if .blsWithdrawal }}
KEYSTEWARD_BLS_WITHDRAWAL: "true"
{{- else if .withdrawalAddress }}
KEYSTEWARD_WITHDRAWAL_ADDRESS: {{ .withdrawalAddress | quote }}
{{- if .compounding }}
KEYSTEWARD_COMPOUNDING: "true"
{{- end }}
{{- end }}
{{- with .allowedWithdrawalAddresses }}
KEYSTEWARD_ALLOWED_WITHDRAWAL_ADDRESSES: {{ join "," . | quote }}
{{- end }}
KEYSTEWARD_AMOUNT_GWEI: {{ int64 .amountGwei | quote }}
{{- with include "keysteward.limit" .maxPerDay }}
KEYSTEWARD_MAX_DEPOSITS_PER_DAY: {{ quote . }}
{{- end }}
{{- if .beforeIzar }}
KEYSTEWARD_DEPOSITS_BEFORE_IZAR: "true"
{{- end }}
{{- with .pqContract }}
KEYSTEWARD_PQ_CONTRACT: {{ quote . }}
{{- end }}
KEYSTEWARD_SPARE_KEYS: {{ int64 .spareKeys | quote }}
KEYSTEWARD_DEPOSITS_IN_FLIGHT: {{ int64 .inFlight | quote }}
KEYSTEWARD_MAX_FEE_GWEI: {{ int64 .maxFeeGwei | quote }}
{{- if .indexAll }}
KEYSTEWARD_INDEX_ALL_DEPOSITS: "true"
{{- end }}
{{- if .startBlock }}
KEYSTEWARD_DEPOSIT_START_BLOCK: {{ int64 .startBlock | quote }}
{{- end }}
{{- if .seedUnusedBeforeStartBlock }}
KEYSTEWARD_SEED_UNUSED_BEFORE_START_BLOCK: "true"
{{- end }}
{{- if .funding.secret }}
KEYSTEWARD_FUNDING_KEYSTORE: {{ printf "/var/run/keysteward/funding/%s" .funding.keystoreKey | quote }}
KEYSTEWARD_FUNDING_PASSWORD_FILE: {{ printf "/var/run/keysteward/funding/%s" .funding.passwordKey | quote }}
{{- else if .funding.signer }}
KEYSTEWARD_FUNDING_SIGNER: {{ .funding.signer | quote }}
KEYSTEWARD_FUNDING_ADDRESS: {{ .funding.address | quote }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "keysteward.backupConfiguration" }}
{{- with .Values.backups }}
KEYSTEWARD_BACKUP_EVERY: {{ .every | quote }}
KEYSTEWARD_BACKUP_TO: {{ .to | quote }}
KEYSTEWARD_BACKUP_KEEP: {{ int .keep | quote }}
{{- with .s3.endpoint }}
KEYSTEWARD_BACKUP_S3_ENDPOINT: {{ . | quote }}
{{- end }}
{{- with .s3.region }}
KEYSTEWARD_BACKUP_S3_REGION: {{ . | quote }}
{{- end }}
{{- if .s3.pathStyle }}
KEYSTEWARD_BACKUP_S3_PATH_STYLE: "true"
{{- end }}
{{- if .s3.secret }}
KEYSTEWARD_BACKUP_S3_CREDENTIALS_FILE: {{ printf "/var/run/keysteward/backup/%s" .s3.credentialsKey | quote }}
{{- with .s3.caKey }}
KEYSTEWARD_BACKUP_S3_CA_FILE: {{ printf "/var/run/keysteward/backup/%s" . | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "keysteward.oidcConfiguration" }}
KEYSTEWARD_OIDC_ISSUER: {{ .issuer | quote }}
KEYSTEWARD_OIDC_CLIENT_ID: {{ required "oidc.issuer needs oidc.clientId" .clientId | quote }}
KEYSTEWARD_OIDC_REDIRECT_URL: {{ required "oidc.issuer needs oidc.redirectUrl" .redirectUrl | quote }}
KEYSTEWARD_OIDC_ROLES: /var/run/keysteward/oidc-roles/roles.json
{{- with .scopes }}
KEYSTEWARD_OIDC_SCOPES: {{ join "," . | quote }}
{{- end }}
{{- with .emailDomains }}
KEYSTEWARD_OIDC_EMAIL_DOMAINS: {{ join "," . | quote }}
{{- end }}
{{- with .contact }}
KEYSTEWARD_OIDC_CONTACT: {{ . | quote }}
{{- end }}
{{- with .downloadUrl }}
KEYSTEWARD_OIDC_DOWNLOAD_URL: {{ . | quote }}
{{- end }}
{{- with .groupsClaim }}
KEYSTEWARD_OIDC_GROUPS_CLAIM: {{ . | quote }}
{{- end }}
{{- if .secret }}
{{- with dig "clientSecretKey" "client-secret" . }}
KEYSTEWARD_OIDC_CLIENT_SECRET_FILE: {{ printf "/var/run/keysteward/oidc/%s" . | quote }}
{{- end }}
{{- with .caKey }}
KEYSTEWARD_OIDC_CA_FILE: {{ printf "/var/run/keysteward/oidc/%s" . | quote }}
{{- end }}
{{- end }}
{{- end -}}
