{{- $name := include "keysteward.fullname" . }}
{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "keysteward.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # This Service includes pods that are not ready.
  selector:
    matchLabels: {{- include "keysteward.selector" $ | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: api
      scheme: https
      interval: {{ .interval }}
      authorization:
        credentials: {name: {{ .tokenSecret.name }}, key: {{ .tokenSecret.key }}}
      tlsConfig:
        serverName: {{ $name }}.{{ $.Release.Namespace }}.svc
        ca: {secret: {name: {{ include "keysteward.secret.apiTls" $ }}, key: ca.crt}}
{{- end }}
{{- end }}
{{- with .Values.metrics.alerts }}
{{- if .enabled }}
{{- $own := printf "namespace=%q" $.Release.Namespace }}
{{- $table := include "keysteward.alerts" $ | fromYamlArray }}
{{- $codesOf := include "keysteward.alertCodes" $ | fromYaml }}
{{- $named := include "keysteward.codesWithoutAlert" $ | fromYamlArray }}
{{- $names := list }}
{{- range $table }}
{{- $named = concat $named (get $codesOf .alert | default list) }}
{{- $names = append $names .alert }}
{{- end }}
{{- range .disabled }}
{{- if not (has . $names) }}
{{- fail (printf "metrics.alerts.disabled: there is no alert %s: see docs/runbook.md" .) }}
{{- end }}
{{- end }}
{{- $settings := . }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "keysteward.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    - name: {{ $name }}
      rules:
        {{- range $table }}
        {{- if not (has .alert ($settings.disabled | default list)) }}
        {{- $rule := omit . "others" "runbook" }}
        {{- $codes := get $codesOf .alert }}
        {{- if and $codes (not .expr) }}
        {{- $items := printf "keysteward_attention{%s,code=~%q}" $own (join "|" $codes) }}
        {{- $_ := set $rule "expr" (printf "max by (namespace, code, severity) (%s) > 0" $items) }}
        {{- else if .others }}
        {{- /* A node without a leader has an outdated list, and finds the other members unreachable. */}}
        {{- $items := printf "keysteward_attention{%s,severity=%q,code!~%q}" $own .others (join "|" $named) }}
        {{- $cutOff := printf "keysteward_attention{%s,code=\"no-leader\"} > 0" $own }}
        {{- $_ := set $rule "expr" (printf "max by (namespace, code, severity) (%s unless on (namespace, pod) %s) > 0" $items $cutOff) }}
        {{- end }}
        {{- /* A new leader needs some time to find again what only a leader knows. */}}
        {{- $_ := set $rule "keep_firing_for" "2m" }}
        {{- $_ := set $rule.annotations "runbook_url" (printf "%s#%s" ($settings.runbookUrl | default "docs/runbook.md") (.runbook | default "by-alert")) }}
        {{- list $rule | toYaml | nindent 8 }}
        {{- end }}
        {{- end }}
{{- end }}
{{- end }}

{{- /*
The table of alerts. Each row is a Prometheus rule, with these additions:

  others   The alert fires for the codes of this severity that belong to no other row. The row has no expr.
  runbook  The section of docs/runbook.md.

_attention.tpl lists the codes of the attention items that belong to each alert. A row without an expr fires for its codes, with
their severity. If a row has an expr, that reports their cause, and the codes fire no alert by themselves.

scripts/source/manifests also writes cluster/deploy/prometheus/keysteward-rules.yml from it. For that, a list of labels must begin
with "namespace", or with "namespace, pod".
*/}}
{{- define "keysteward.alerts" }}
{{- $name := include "keysteward.fullname" . }}
{{- $own := printf "namespace=%q" .Release.Namespace }}
{{- with .Values.metrics.alerts }}
  - alert: KeystewardScrapeFails
    runbook: nothing-can-be-scraped
    expr: absent(keysteward_leader{ {{- $own -}} })
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Prometheus cannot scrape any Keysteward node
      description: No other alert can fire. If the nodes are running, the scrape token may have expired or been suspended by a restore.
  - alert: KeystewardNoLeader
    runbook: no-leader
    expr: min by (namespace) (keysteward_attention{ {{- $own }},code="no-leader"}) > 0
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: Keysteward has no leader
      description: Validators that use the remote signer miss every duty. No keys are assigned and no deposits are made.
  - alert: KeystewardToleratesNoFailure
    runbook: a-node-is-down
    expr: (keysteward_failure_tolerance{ {{- $own -}} } == 0) and on (namespace, pod) (keysteward_leader{ {{- $own -}} } == 1)
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The loss of one more node stops Keysteward
      description: Validators would then miss every duty. Members are unreachable or sealed, or cannot reach each other. See `keysteward cluster status`.
  - alert: KeystewardSealed
    runbook: nodes-are-sealed
    expr: keysteward_sealed{ {{- $own -}} } == 1 or keysteward_key_encryption_keys_failing{ {{- $own -}} } > 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: '{{ "{{ $labels.pod }} cannot use a key-encryption key" }}'
      description: The node cannot sign or lead, either now or after its next restart. See `keysteward seal status`.
  - alert: KeystewardRestoreOpen
    runbook: restore-a-backup
    expr: max by (namespace) (keysteward_restore_open{ {{- $own -}} }) == 1
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: Restored backup is not confirmed
      description: Validators that use the remote signer miss every duty, and no keys are assigned. See `keysteward restore status`.
  - alert: KeystewardDepositsWaitForMoney
    expr: max by (namespace) (keysteward_deposits_waiting{ {{- $own }},reason="insufficient-funds"}) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Funding account balance is too low
      description: Deposits wait. `keysteward deposits list` shows the missing amount.
  - alert: KeystewardDepositsWait
    expr: max by (namespace, reason) (keysteward_deposits_waiting{ {{- $own }},reason!~"insufficient-funds|daily-limit|deposits-off|deposits-unconfigured"}) == 1
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: '{{ "Deposits wait: {{ $labels.reason }}" }}'
      description: "`keysteward deposits list` shows the reason, and whether an operator must act."
  - alert: KeystewardChainStalled
    expr: max by (namespace) (keysteward_execution_head_age_seconds{ {{- $own -}} }) > 180
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Execution client receives no new blocks
      description: No new deposits or stake changes are signed. Check the client's beacon node and peers.
  - alert: KeystewardExecutionClientSyncing
    expr: max by (namespace) (keysteward_execution_client_syncing{ {{- $own -}} }) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Execution client is syncing
      description: Deposits wait until it has synced. Another client in --execution-rpc can take over.
  - alert: KeystewardBeaconNodeNotSynced
    expr: max by (namespace, code) (keysteward_beacon_node_trouble{ {{- $own }},code=~"optimistic|syncing"}) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: '{{ "Beacon node is {{ $labels.code }}" }}'
      description: No key is retired, and new deposits may wait. Check its execution client.
  - alert: KeystewardBeaconNodeDown
    for: 2m
    annotations:
      summary: A beacon node cannot be used
      description: "Without a working beacon node, slashings are not noticed and exits fail. `keysteward status` names the node."
  - alert: KeystewardValidatorSlashed
    annotations:
      summary: A validator was slashed
      description: "Find and stop the second validator client: it may have more of your keys. `keysteward status` names the key."
  - alert: KeystewardKeyRunsElsewhere
    runbook: a-key-runs-elsewhere
    annotations:
      summary: A validator key signs outside the cluster
      description: "Find and stop the other validator client before the key signs here. `keysteward status` names the key."
  - alert: KeystewardDutiesMissed
    runbook: duties-are-missed
    for: 30s
    annotations:
      summary: Validators miss their attestations
      description: "Each missed duty costs rewards and a penalty. `keysteward status` names the pod or pool, and the reason if the signer knows it."
  - alert: KeystewardKeysUnserved
    runbook: shared-keys-lack-clients
    for: 30s
    annotations:
      summary: Keys of a shared pool lack working validator clients
      description: "Keys without any client miss every duty. `keysteward status` names the pool, and `keysteward pools get` lists its pods."
  # Proxies run in the validators' namespaces. Only they see the requests that reach no node.
  - alert: KeystewardProxyUnanswered
    expr: >-
      sum by (namespace, pod) (rate(keysteward_proxy_requests_total{result="unanswered"}[10m]))
      > 0.1 * sum by (namespace, pod) (rate(keysteward_proxy_requests_total[10m]))
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "No node answers signing requests of {{ $labels.namespace }}/{{ $labels.pod }}" }}'
      description: These duties are missed, unless another pod performs them. The log of its signer-proxy has the reason.
  # A pod can take four epochs to start or to stop.
  - alert: KeystewardProxyNotReady
    expr: min by (namespace, pod) (keysteward_proxy_ready) == 0
    for: 35m
    labels: {severity: warning}
    annotations:
      summary: '{{ "The validator client of {{ $labels.namespace }}/{{ $labels.pod }} does not serve its keys" }}'
      description: The /readyz of its signer-proxy has the reason.
  - alert: KeystewardProxyClustersDiffer
    expr: max by (namespace, pod) (keysteward_proxy_clusters) > 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "The signers of {{ $labels.namespace }}/{{ $labels.pod }} belong to different clusters" }}'
      description: One of the signer addresses is not a member of this cluster, but receives the pod's token. The log of the signer-proxy names the clusters.
  - alert: KeystewardPoolStopped
    runbook: duties-are-missed
    annotations:
      summary: No key of a pool has attested for an epoch
      description: "Its validators lose stake and miss their blocks. `keysteward status` names the pool."
  - alert: KeystewardProposalsFailing
    runbook: blocks-are-lost
    annotations:
      summary: '{{ "Blocks or their fees are lost: {{ $labels.code }}" }}'
      description: "`keysteward status` names the pool or pod, and the reason for each block."
  - alert: KeystewardForkUnprepared
    runbook: prepare-for-a-fork
    annotations:
      summary: Validators are not ready for a fork
      description: "`keysteward status` names the beacon nodes, pods and pools that would lose duties or fees."
  - alert: KeystewardForkUnsupported
    runbook: a-fork-is-not-supported
    annotations:
      summary: '{{ "This version of Keysteward is not ready for a fork: {{ $labels.code }}" }}'
      description: "Upgrade before the date that `keysteward status` shows, or duties can fail."
  - alert: KeystewardAttestationsUnconfirmed
    runbook: attestations-are-not-confirmed
    annotations:
      summary: The beacon nodes do not confirm attestations
      description: >-
        A refused attestation costs little, but an attestation for an invalid chain can cost most of the stake.
        `keysteward status` shows what each beacon node sees.
  - alert: KeystewardSigningPaused
    runbook: signing-is-paused
    for: 5m
    annotations:
      summary: Signing is paused
      description: "Validators miss their duties until you run `keysteward resume`. `keysteward pause --list` shows who paused what, and why."
  # Excludes unconfirmed imported keys, and keys whose quarantine has a known end.
  - alert: KeystewardKeysRest
    runbook: keys-stay-in-quarantine
    expr: >-
      max by (namespace, code) (keysteward_keys_resting{ {{- $own -}} }) > 0
      or on (namespace) max by (namespace, code) (keysteward_attention{ {{- $own }},code="quarantine-unproven"}) > 0
    for: {{ .restingLongerThan }}
    labels: {severity: warning}
    annotations:
      summary: '{{ "Keys quarantined for " }}{{ .restingLongerThan }}{{ ": {{ $labels.code }}" }}'
      description: There is no proof that their pods terminated. /assignments shows what is missing.
  - alert: KeystewardLeasesRanOut
    expr: max by (namespace) (keysteward_keys_proven{ {{- $own }},kind="lease-expired"}) >= {{ .leasesRanOutKeys }}
    labels: {severity: warning}
    annotations:
      summary: '{{ "Leases of {{ $value }} keys expired" }}'
      description: >-
        Their pods could not reach Keysteward, and their validators were stopped. Check the network of
        their Kubernetes nodes and of the leader.
  - alert: KeystewardSeesNoPods
    expr: >-
      min by (namespace, pod) (keysteward_pod_watch_up{ {{- $own -}} }) == 0
      or max by (namespace, pod) (keysteward_pod_watch_age_seconds{ {{- $own -}} }) > 600
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} cannot watch pods" }}'
      description: >-
        Keys stay assigned until the watch recovers. For the reason, see /readyz, the log, or the label code of keysteward_pod_watch_up.
  # Non-voting, removed with its old volume, sealed, or lagging.
  - alert: KeystewardNotReady
    expr: min by (namespace, pod, check) (keysteward_ready{ {{- $own -}} }) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} is not ready: {{ $labels.check }}" }}'
      description: See its /readyz. A removed member needs an empty volume to join again.
  - alert: KeystewardCertificateEnds
    runbook: a-certificate-has-expired
    expr: min by (namespace, pod, port, subject) (keysteward_tls_certificate_expiry_timestamp_seconds{ {{- $own -}} }) - time() < {{ mul .certificateEndsInDays 86400 }}
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "The certificate of {{ $labels.subject }} on port {{ $labels.port }} expires soon" }}'
      description: See "Certificates" in docs/start/kubernetes.md.
  - alert: KeystewardCertificateNotRenewed
    runbook: a-certificate-has-expired
    for: 10m
    annotations:
      summary: A certificate has not been renewed in time
      description: '`keysteward status` names it. See "Certificates" in docs/start/kubernetes.md.'
  - alert: KeystewardTokenEnds
    runbook: a-token-expires
    expr: count by (namespace) (max by (namespace, id) (keysteward_token_expiry_timestamp_seconds{ {{- $own -}} })) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ "Access tokens in use that expire soon or have expired: {{ $value }}" }}'
      description: "`keysteward status` names them. Extend them with `keysteward tokens extend`, or revoke them."
  - alert: KeystewardTokenExpired
    runbook: a-token-expires
    annotations:
      summary: Validators miss their duties because their access tokens have expired
      description: "`keysteward status` names the tokens. Extend them with `keysteward tokens extend`."
  # All nodes export the same replicated counts, so this compares the highest with the highest of 15 minutes ago.
  # increase() would fire when a lagging node catches up, and miss a change during a gap in the scrapes, as after a restore.
  # The second line of the comparison bridges such a gap, and the third is for a Prometheus that has just started.
  - alert: KeystewardGraveChange
    runbook: a-grave-change-was-made
    expr: >-
      max by (namespace, kind) (keysteward_grave_changes_total{ {{- $own -}} }) - (
      max by (namespace, kind) (max_over_time(keysteward_grave_changes_total{ {{- $own -}} }[10m] offset 15m))
      or max by (namespace, kind) (max_over_time(keysteward_grave_changes_total{ {{- $own -}} }[1d] offset 15m))
      or max by (namespace, kind) (min_over_time(keysteward_grave_changes_total{ {{- $own -}} }[15m]))
      ) > 0
    labels: {severity: info}
    annotations:
      summary: '{{ "Grave changes of the kind {{ $labels.kind }}: {{ $value }}" }}'
      description: "Check that they were intended. `keysteward get events` shows who made them, and the former addresses."
  - alert: KeystewardAuditFileFails
    expr: keysteward_audit_file_failing{ {{- $own -}} } == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} cannot write its audit file" }}'
      description: See its log and /readyz.
  - alert: KeystewardLogLinesDropped
    expr: increase(keysteward_log_lines_dropped_total{ {{- $own -}} }[10m]) > 0
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} loses log lines" }}'
      description: Its standard error is blocked or fails. See "When something hangs" in docs/operate/operations.md.
  - alert: KeystewardFileSystemHangs
    expr: keysteward_file_reloads_hanging{ {{- $own -}} } > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} cannot check its certificates, tokens or settings for changes" }}'
      description: Its log names the files. See "When something hangs" in docs/operate/operations.md.
  - alert: KeystewardTokenReviewsFail
    runbook: kubernetes-does-not-review-tokens
    annotations:
      summary: Kubernetes does not review the tokens of pods
      description: "Pods sign only until their tokens expire. `keysteward status` names the members, the reason and the time."
  - alert: KeystewardSignInFails
    runbook: people-cannot-sign-in
    for: 2m
    annotations:
      summary: People cannot sign in with the identity provider
      description: "kubectl stops working for them after their sessions end. `keysteward status` names the cause."
  # Former leaders keep their old value, so the newest one counts. 0: there never was a backup.
  - alert: KeystewardBackupLate
    expr: >-
      time() - max by (namespace) (keysteward_backup_last_success_timestamp_seconds{ {{- $own -}} })
      > 2 * max by (namespace) (keysteward_backup_interval_seconds{ {{- $own -}} })
      unless on (namespace) keysteward_backup_cluster_empty{ {{- $own -}} } == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Scheduled backup is overdue
      description: No backup has succeeded for twice the backup interval. See `keysteward backup status` and the leader's log.
  # Works without the kubelet's metrics.
  - alert: KeystewardDiskTooLow
    runbook: a-disk-is-full
    expr: max by (namespace, pod) (keysteward_disk_low{ {{- $own -}} }) == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: '{{ "{{ $labels.pod }} has too little free disk space" }}'
      description: It is not ready, and leads only if no other node can. Enlarge its volume (see --min-free-disk).
  - alert: KeystewardDiskHangs
    runbook: a-disk-hangs
    expr: max by (namespace, pod) (keysteward_disk_hangs{ {{- $own -}} }) == 1
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: '{{ "The disk of {{ $labels.pod }} hangs" }}'
      description: The node neither signs nor helps to commit. Signing stops unless a majority is healthy. Check its volume.
  - alert: KeystewardDiskSlow
    runbook: a-disk-is-slow
    for: 5m
    annotations:
      summary: A member has a slow disk
      description: "Signatures and elections that depend on this member are delayed. `keysteward status` names the member."
  - alert: KeystewardMemberUndialable
    runbook: a-member-cannot-be-dialed
    for: 1m
    annotations:
      summary: A member runs, but others cannot connect to it
      description: "Check the firewalls and network policies for the Raft port. `keysteward status` names both sides."
  - alert: KeystewardProcessorStarved
    runbook: nodes-lack-processor-time
    expr: max by (namespace, pod) (rate(keysteward_processor_wait_seconds_total{ {{- $own -}} }[5m])) > 0.25
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} lacks processor time" }}'
      description: Its signatures can be late. Raise its CPU request, remove its CPU limit, or move other work off its machine.
  - alert: KeystewardPodsNotFollowed
    expr: max by (namespace) (keysteward_pods_not_followed{ {{- $own -}} }) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Pods hold keys in unwatched namespaces
      description: Their termination is not noticed, so their keys stay assigned. Add the namespaces to allowedNamespaces.
  - alert: KeystewardLeaderChanges
    expr: max by (namespace) (increase(keysteward_leader_changes_total{ {{- $own -}} }[1h])) > {{ .leaderChangesPerHour }}
    labels: {severity: warning}
    annotations:
      summary: Frequent leader changes
      description: >-
        Disks or network are too slow: see keysteward_commit_duration_seconds and
        keysteward_leader_contact_age_seconds.
  - alert: KeystewardCommitsSlow
    expr: histogram_quantile(0.99, sum by (namespace, le) (rate(keysteward_commit_duration_seconds_bucket{ {{- $own -}} }[5m]))) > 0.5
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Raft commits are slow
      description: This can cause elections. keysteward_member_lag_entries shows which members are behind.
  - alert: KeystewardUnknownOutcomes
    expr: sum by (namespace) (increase(keysteward_commands_total{ {{- $own }},outcome="unknown"}[15m])) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Outcome of changes is unknown
      description: A few unknown outcomes are normal after a leader is lost, but these have continued for 15 minutes. See the logs.
  - alert: KeystewardSnapshotFails
    expr: sum by (namespace, pod) (increase(keysteward_snapshot_duration_seconds_count{ {{- $own }},result="failed"}[1h])) > 0
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} cannot write a snapshot" }}'
      description: Its Raft log grows until a snapshot succeeds. See its log output.
  - alert: KeystewardErrors
    expr: sum by (namespace, method, route) (rate(keysteward_http_requests_total{ {{- $own }},code=~"5..",code!="503"}[5m])) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.method }} {{ $labels.route }} fails" }}'
      description: See the "request failed" lines in the log.
  - alert: KeystewardTwoValidators
    annotations:
      summary: A validator client asks for slashable signatures, or for keys of another pod
      description: "The remote signer refuses these requests, but if a copy of the keys signs elsewhere, the validators are slashed. `keysteward status` names the pod."
  # The excluded types are requested by the thousand, mostly ahead of time, and the signer lets them wait behind duties.
  - alert: KeystewardSignaturesSlow
    expr: >-
      histogram_quantile(0.99, sum by (namespace, le) (rate(keysteward_signature_duration_seconds_bucket{ {{- $own }},
      type!~"AGGREGATION_SLOT|SYNC_COMMITTEE_SELECTION_PROOF|VALIDATOR_REGISTRATION|PROPOSER_PREFERENCES"}[5m]))) > 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The remote signer takes longer than a second
      description: Validators can miss duties. See keysteward_commit_duration_seconds and the processors' load.
  - alert: KeystewardPodsWait
    expr: max by (namespace) (keysteward_oldest_request_age_seconds{ {{- $own -}} }) > {{ .podsWaitSeconds }}
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A pod waits too long for keys
      description: "`keysteward deposits list` shows why deposits wait, and /assignments shows which pods wait."
  - alert: KeystewardKubernetesClusterUnusable
    expr: max by (namespace, provider, cluster) (keysteward_kubernetes_cluster_state{ {{- $own }},state!="ready"}) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ "The Kubernetes cluster {{ $labels.provider }}/{{ $labels.cluster }} is not usable" }}'
      description: Its logical clouds are not updated. `keysteward clouds clusters check` shows why.
  - alert: KeystewardKubernetesCredentialEnds
    expr: min by (namespace, provider, cluster) (keysteward_kubernetes_cluster_credential_expiry_timestamp_seconds{ {{- $own -}} }) - time() < 14 * 86400
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "The credential for {{ $labels.provider }}/{{ $labels.cluster }} expires within 14 days" }}'
      description: Replace it with `keysteward clouds clusters update`.
  - alert: KeystewardNeedsAttention
    others: critical
    labels: {severity: critical}
    annotations:
      summary: '{{ "Keysteward needs attention: {{ $labels.code }}" }}'
      description: "Stake or fees are at risk. `keysteward status` and the web page show what is wrong and what to do."
  - alert: KeystewardNeedsAttention
    others: warning
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ "Keysteward needs attention: {{ $labels.code }}" }}'
      description: "`keysteward status` and the web page show what is wrong and what to do."
  - alert: KeystewardDiskLow
    runbook: a-disk-is-full
    expr: >-
      kubelet_volume_stats_available_bytes{ {{- $own }},persistentvolumeclaim=~"data-{{ $name }}-[0-9]+"}
      / kubelet_volume_stats_capacity_bytes{ {{- $own }},persistentvolumeclaim=~"data-{{ $name }}-[0-9]+"} < {{ divf .diskFreePercent 100 }}
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "The volume {{ $labels.persistentvolumeclaim }} is almost full" }}'
      description: A node stops when its disk is full. Enlarge the volume.
{{- end }}
{{- end }}
