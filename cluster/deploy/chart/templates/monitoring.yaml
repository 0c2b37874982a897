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
      {{- if not .certificateSecret }}
      authorization:
        credentials: {name: {{ .tokenSecret.name }}, key: {{ .tokenSecret.key }}}
      {{- end }}
      tlsConfig:
        serverName: {{ $name }}.{{ $.Release.Namespace }}.svc
        ca: {secret: {name: {{ include "keysteward.secret.apiTls" $ }}, key: ca.crt}}
        {{- with .certificateSecret }}
        cert: {secret: {name: {{ quote . }}, key: tls.crt}}
        keySecret: {name: {{ quote . }}, key: tls.key}
        {{- end }}
{{- end }}
{{- end }}
{{- with .Values.metrics.alerts }}
{{- if .enabled }}
{{- $scope := include "keysteward.alertScope" $ | fromYaml }}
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
{{- range $alert, $_ := .severities }}
{{- if not (has $alert $names) }}
{{- fail (printf "metrics.alerts.severities: there is no alert %s: see docs/runbook.md" $alert) }}
{{- end }}
{{- end }}
{{- /* Alerts that differ only in a replaced label would make their rule fail. */}}
{{- $taken := print $scope.node ", alertname, severity, instance, code, member, pool, pod_namespace, pod_name, reason, kind, check" }}
{{- $taken = print $taken ", port, subject, method, route, provider, cluster, exported_cluster, persistentvolumeclaim" }}
{{- range $label, $_ := .ruleLabels }}
{{- if has $label (splitList ", " $taken) }}
{{- fail (printf "metrics.alerts.ruleLabels: the alerts set the label %s themselves: choose another name, or use metrics.alerts.severities for a severity" $label) }}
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
        {{- $rule := omit . "others" "runbook" "wait" }}
        {{- if not .expr }}
        {{- $codes := printf "code=~%q" (get $codesOf .alert | default list | join "|") }}
        {{- with .others }}
        {{- $codes = printf "severity=%q,code!~%q" . (join "|" $named) }}
        {{- end }}
        {{- $_ := set $rule "expr" (include "keysteward.itemsExpr" (dict "row" . "codes" $codes "scope" $scope) | trim | replace "\n" " ") }}
        {{- $_ := set $rule.annotations "summary" (print $rule.annotations.summary (include "keysteward.alertSubject" $)) }}
        {{- end }}
        {{- $labels := merge dict (.labels | default dict) ($settings.ruleLabels | default dict) }}
        {{- with get ($settings.severities | default dict) .alert }}
        {{- $_ := set $labels "severity" . }}
        {{- end }}
        {{- with $labels }}
        {{- $_ := set $rule "labels" . }}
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
Which series the alerts read, and which labels tell their sources apart. scripts/source/manifests replaces some of these lines for
cluster/deploy/prometheus/keysteward-rules.yml.

  own      Selects the nodes' series. Targets that another scrape configuration finds can lack the label service.
  job      The job of these series, if it is known.
  proxies  Selects the proxies' series, which come from any namespace. Only the validators' chart adds this label.
  cluster  The labels of one Keysteward cluster. Any of them can be absent.
  node     The labels of one node or proxy.
*/}}
{{- define "keysteward.alertScope" }}
{{- $name := include "keysteward.fullname" . }}
{{- $job := ternary (print $name "-peers") "" (not (empty (.Values.metrics.serviceMonitor).enabled)) }}
{{- $cluster := printf "%s, namespace, job" (.Values.metrics.alerts.clusterLabel | default "cluster") }}
own: 'namespace="{{ .Release.Namespace }}"{{ with $job }},service=~"{{ . }}|"{{ end }}'
job: '{{ $job }}'
proxies: 'keysteward=~"{{ .Release.Namespace }}/{{ $name }}|"'
cluster: {{ $cluster }}
node: {{ $cluster }}, pod
{{- end }}

{{- /*
The expression of a row without one: an alert for each subject of its items.

Prometheus would begin a `for` again whenever a pod's name changes. So the wait is part of the expression, and goes by the code, the
member and the pool. An alert that already fires does not wait again after a short gap.
*/}}
{{- define "keysteward.itemsExpr" }}
{{- $own := .scope.own }}
{{- $cluster := .scope.cluster }}
{{- $exceptCutOff := "" }}
{{- if .row.others }}
{{- /* A node without a leader has an outdated list, and finds the other members unreachable. */}}
{{- $exceptCutOff = printf " unless on (%s) keysteward_attention{%s,code=\"no-leader\"} > 0" .scope.node $own }}
{{- end }}
{{- $subjects := printf "keysteward_attention_subject{%s,%s}" $own .codes }}
max by ({{ $cluster }}, code, severity, member, pool, pod_namespace, pod_name) ({{ $subjects }}{{ $exceptCutOff }})
{{- with .row.wait }}
{{- $fault := printf "%s, code, member, pool" $cluster }}
{{- $steps := div . 15 | add1 }}
{{- with $.row.others }}
{{- $subjects = printf "keysteward_attention_subject{%s,severity=%q}" $own . }}
{{- end }}
and on ({{ $fault }}) (ALERTS{alertname="{{ $.row.alert }}"}
or count_over_time(group by ({{ $fault }}) ({{ $subjects }}{{ $exceptCutOff }})[{{ mul $steps 15 }}s:15s]) >= {{ $steps }})
{{- end }}
{{- end }}

{{- /* The end of a summary, as a template of Prometheus. */}}
{{- define "keysteward.alertSubject" -}}
{{ "{{ with $labels.member }}, member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}" -}}
{{ "{{ with $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}" -}}
{{- end }}

{{- /*
The table of alerts. Each row is a Prometheus rule, with these additions:

  others   The alert fires for the codes of this severity that belong to no other row. The row has no expr.
  wait     Takes the place of `for` in a row without an expr. It is in seconds, and a multiple of 15.
  runbook  The section of docs/runbook.md.

_attention.tpl lists the codes of the attention items that belong to each alert. A row without an expr fires for its codes, with
their severity. If a row has an expr, that reports their cause, and the codes fire no alert by themselves.
*/}}
{{- define "keysteward.alerts" }}
{{- $name := include "keysteward.fullname" . }}
{{- $scope := include "keysteward.alertScope" . | fromYaml }}
{{- $own := $scope.own }}
{{- $proxies := $scope.proxies }}
{{- $cluster := $scope.cluster }}
{{- $node := $scope.node }}
{{- $volumes := printf "namespace=%q,persistentvolumeclaim=~\"data-%s-[0-9]+\"" .Release.Namespace $name }}
{{- with .Values.metrics.alerts }}
  # A cluster is missed for a day after its last scrape, and then for as long as it has targets. The last line is for a
  # Prometheus that knows none.
  - alert: KeystewardScrapeFails
    runbook: nothing-can-be-scraped
    expr: >-
      group by ({{ $cluster }}) (last_over_time(keysteward_leader{ {{- $own -}} }[1d])
      or ALERTS{alertname="KeystewardScrapeFails"} and on ({{ $cluster }}) up{ {{- $own -}} }
      {{- with $scope.job }} or up{ {{- $own }},job="{{ . }}"}{{ end }})
      unless on ({{ $cluster }}) keysteward_leader{ {{- $own -}} }
      {{- with $scope.job }}
      or on () label_replace(absent(keysteward_leader{ {{- $own -}} }), "job", "{{ . }}", "", "")
      {{- else }}
      or on () absent(keysteward_leader{ {{- $own -}} })
      {{- end }}
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Prometheus cannot scrape any node of a Keysteward cluster
      description: >-
        No other alert about this cluster can fire. Its nodes are down or unreachable, or they refuse the scrape. Nodes that
        started sealed or without a leader cannot check a token, so see their /readyz first. Otherwise the token or certificate
        may have expired, or a restore has suspended the token.
  # Fewer nodes are scraped than a node can reach. Members are named only if all nodes say who they are. A node that finds no
  # member with its ID does not.
  {{- $reached := printf "sum by (%s) (keysteward_members{%s}) - on (%s) keysteward_attention{%s,code=\"member-unreachable\"}" $node $own $node $own }}
  {{- $tooFew := printf "max by (%s) (%s) > count by (%s) (keysteward_leader{%s})" $cluster $reached $cluster $own }}
  - alert: KeystewardMemberNotScraped
    runbook: nothing-can-be-scraped
    expr: >-
      max by ({{ $cluster }}, member) (keysteward_member_up{ {{- $own -}} }) == 1
      unless on ({{ $cluster }}, member) keysteward_member_info{ {{- $own -}} }
      unless on ({{ $cluster }}) (keysteward_leader{ {{- $own -}} } unless on ({{ $node }}) keysteward_member_info{ {{- $own -}} })
      and on ({{ $cluster }}) {{ $tooFew }}
      or on ({{ $cluster }}) {{ $tooFew }}
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ "Prometheus does not scrape {{ or $labels.member \"a member\" }}, although it runs" }}'
      description: The alerts about this member cannot fire, nor can many others while it leads. Check the targets of Prometheus.
  # A rolling restart counts for all members alike, so up to three in an hour are taken off.
  {{- $started := printf "max by (%s) (process_start_time_seconds{%s} and on (%s) keysteward_leader{%s})" $node $own $node $own }}
  {{- $restarts := printf "changes(%s[1h:1m])" $started }}
  - alert: KeystewardMemberRestarts
    runbook: a-node-is-down
    expr: '{{ $restarts }} >= on ({{ $cluster }}) group_left () 3 + clamp_max(min by ({{ $cluster }}) ({{ $restarts }}), 3)'
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} has restarted {{ $value }} times within an hour" }}'
      description: Read the end of the log of its former process, and check its memory limit.
  - alert: KeystewardNoLeader
    runbook: no-leader
    expr: min by ({{ $cluster }}) (keysteward_attention{ {{- $own }},code="no-leader"}) > 0
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: Keysteward has no leader
      description: Validators that use the remote signer miss every duty. No keys are assigned and no deposits are made.
  # If one member is unreachable, KeystewardNeedsAttention names it, and this alert would page a second time. That does not hold
  # if a critical alert of that name mutes it, as in kube-prometheus-stack, or if members fail in turn, each too briefly for it.
  {{- $tolerance := printf "keysteward_failure_tolerance{%s}" $own }}
  - alert: KeystewardToleratesNoFailure
    runbook: a-node-is-down
    expr: >-
      max by ({{ $cluster }}) ({{ $tolerance }} == 0
      and on ({{ $node }}) keysteward_leader{ {{- $own -}} } == 1
      {{- if not (has "KeystewardNeedsAttention" (.disabled | default list)) }}
      unless on ({{ $node }}) (keysteward_attention{ {{- $own }},code="member-unreachable"} == 1
      unless on (namespace) ALERTS{alertname="KeystewardNeedsAttention",severity="critical",code!="member-unreachable"}
      unless on ({{ $node }}) (max_over_time({{ $tolerance }}[15m]) == 0 and {{ $tolerance }} offset 15m
      unless on ({{ $cluster }}) ALERTS{alertname="KeystewardNeedsAttention",code="member-unreachable"}))
      {{- end }})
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
    expr: max by ({{ $cluster }}) (keysteward_restore_open{ {{- $own -}} }) == 1
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: Restored backup is not confirmed
      description: Validators that use the remote signer miss every duty, and no keys are assigned. See `keysteward restore status`.
  - alert: KeystewardDepositsWaitForMoney
    expr: max by ({{ $cluster }}) (keysteward_deposits_waiting{ {{- $own }},reason="insufficient-funds"}) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Funding account balance is too low
      description: Deposits wait. `keysteward deposits list` shows the missing amount.
  - alert: KeystewardDepositsWait
    expr: max by ({{ $cluster }}, reason) (keysteward_deposits_waiting{ {{- $own }},reason!~"insufficient-funds|daily-limit|deposits-off|deposits-unconfigured"}) == 1
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: '{{ "Deposits wait: {{ $labels.reason }}" }}'
      description: "`keysteward deposits list` shows the reason, and whether an operator must act."
  - alert: KeystewardSeedUsedElsewhere
    annotations:
      summary: Another party may have the seed
      description: >-
        A deposit that this cluster did not make is signed with one of its keys. Stop any other cluster with the same seed, or
        validators are slashed. It can also be a replay of one of our deposits. `keysteward status` names the transaction.
  - alert: KeystewardChainStalled
    expr: max by ({{ $cluster }}) (keysteward_execution_head_age_seconds{ {{- $own -}} }) > 180
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Execution client receives no new blocks
      description: No new deposits or stake changes are signed. Check the client's beacon node and peers.
  - alert: KeystewardExecutionClientSyncing
    expr: max by ({{ $cluster }}) (keysteward_execution_client_syncing{ {{- $own -}} }) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Execution client is syncing
      description: Deposits wait until it has synced. Another client in --execution-rpc can take over.
  - alert: KeystewardBeaconNodeNotSynced
    expr: max by ({{ $cluster }}, code) (keysteward_beacon_node_trouble{ {{- $own }},code=~"optimistic|syncing"}) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: '{{ "Beacon node is {{ $labels.code }}" }}'
      description: No key is retired, and new deposits may wait. Check its execution client.
  - alert: KeystewardBeaconNodeDown
    wait: 120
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
    wait: 30
    annotations:
      summary: Validators miss their attestations
      description: "Each missed duty costs rewards and a penalty. `keysteward status` names the pod or pool, and the reason if the signer knows it."
  - alert: KeystewardKeysUnserved
    runbook: shared-keys-lack-clients
    wait: 30
    annotations:
      summary: Keys of a shared pool lack working validator clients
      description: "Keys without any client miss every duty. `keysteward status` names the pool, and `keysteward pools get` lists its pods."
  # Proxies run in the validators' namespaces. Only they see the requests that reach no node.
  - alert: KeystewardProxyUnanswered
    expr: >-
      sum by ({{ $node }}) (rate(keysteward_proxy_requests_total{ {{- $proxies }},result="unanswered"}[10m]))
      > 0.1 * sum by ({{ $node }}) (rate(keysteward_proxy_requests_total{ {{- $proxies -}} }[10m]))
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "No node answers signing requests of {{ $labels.namespace }}/{{ $labels.pod }}" }}'
      description: These duties are missed, unless another pod performs them. The log of its signer-proxy has the reason.
  # A pod can take four epochs to start or to stop.
  - alert: KeystewardProxyNotReady
    expr: min by ({{ $node }}) (keysteward_proxy_ready{ {{- $proxies -}} }) == 0
    for: 35m
    labels: {severity: warning}
    annotations:
      summary: '{{ "The validator client of {{ $labels.namespace }}/{{ $labels.pod }} does not serve its keys" }}'
      description: The /readyz of its signer-proxy has the reason.
  - alert: KeystewardProxyClustersDiffer
    expr: max by ({{ $node }}) (keysteward_proxy_clusters{ {{- $proxies -}} }) > 1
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
  # These can fire for weeks. Under the name of another alert, the critical one would mute that alert's warnings.
  - alert: KeystewardIzarUnprepared
    runbook: validators-are-not-ready-for-izar
    wait: 300
    annotations:
      summary: '{{ "Validators are not ready for Izar: {{ $labels.code }}" }}'
      description: "Izar exits every validator without a final request. `keysteward pq list` shows who is missing."
  - alert: KeystewardIzarStakeAtRisk
    runbook: validators-are-not-ready-for-izar
    annotations:
      summary: '{{ "Stake is at risk at Izar: {{ $labels.code }}" }}'
      description: "Only a request before registration closes can change that. `keysteward pq list` shows what to do."
  - alert: KeystewardAttestationsUnconfirmed
    runbook: attestations-are-not-confirmed
    annotations:
      summary: The beacon nodes do not confirm attestations
      description: >-
        A refused attestation costs little, but an attestation for an invalid chain can cost most of the stake.
        `keysteward status` shows what each beacon node sees.
  - alert: KeystewardSigningPaused
    runbook: signing-is-paused
    wait: 300
    annotations:
      summary: Signing is paused
      description: "Validators miss their duties until you run `keysteward resume`. `keysteward pause --list` shows who paused what, and why."
  # Excludes unconfirmed imported keys, and keys whose quarantine has a known end.
  - alert: KeystewardKeysRest
    runbook: keys-stay-in-quarantine
    expr: >-
      max by ({{ $cluster }}, code) (keysteward_keys_resting{ {{- $own -}} }) > 0
      or on ({{ $cluster }}) max by ({{ $cluster }}, code) (keysteward_attention{ {{- $own }},code="quarantine-unproven"}) > 0
    for: {{ .restingLongerThan }}
    labels: {severity: warning}
    annotations:
      summary: '{{ "Keys quarantined for " }}{{ .restingLongerThan }}{{ ": {{ $labels.code }}" }}'
      description: There is no proof that their pods terminated. /assignments shows what is missing.
  - alert: KeystewardLeasesRanOut
    expr: max by ({{ $cluster }}) (keysteward_keys_proven{ {{- $own }},kind="lease-expired"}) >= {{ .leasesRanOutKeys }}
    labels: {severity: warning}
    annotations:
      summary: '{{ "Leases of {{ $value }} keys expired" }}'
      description: >-
        Their pods could not reach Keysteward, and their validators were stopped. Check the network of
        their Kubernetes nodes and of the leader.
  - alert: KeystewardSeesNoPods
    expr: >-
      min by ({{ $node }}) (keysteward_pod_watch_up{ {{- $own -}} }) == 0
      or max by ({{ $node }}) (keysteward_pod_watch_age_seconds{ {{- $own -}} }) > 600
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} cannot watch pods" }}'
      description: >-
        Keys stay assigned until the watch recovers. For the reason, see /readyz, the log, or the label code of keysteward_pod_watch_up.
  # Non-voting, removed with its old volume, sealed, or lagging.
  - alert: KeystewardNotReady
    expr: min by ({{ $node }}, check) (keysteward_ready{ {{- $own -}} }) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} is not ready: {{ $labels.check }}" }}'
      description: See its /readyz. A removed member needs an empty volume to join again.
  - alert: KeystewardCertificateEnds
    runbook: a-certificate-has-expired
    expr: min by ({{ $node }}, port, subject) (keysteward_tls_certificate_expiry_timestamp_seconds{ {{- $own -}} }) - time() < {{ mul .certificateEndsInDays 86400 }}
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "The certificate of {{ $labels.subject }} on port {{ $labels.port }} expires soon" }}'
      description: See "Certificates" in docs/start/kubernetes.md.
  - alert: KeystewardCertificateNotRenewed
    runbook: a-certificate-has-expired
    wait: 600
    annotations:
      summary: A certificate has not been renewed in time
      description: '`keysteward status` names it. See "Certificates" in docs/start/kubernetes.md.'
  - alert: KeystewardTokenEnds
    runbook: a-token-expires
    expr: count by ({{ $cluster }}) (max by ({{ $cluster }}, id) (keysteward_token_expiry_timestamp_seconds{ {{- $own -}} })) > 0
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
  # kube-prometheus-stack would mute the severity info.
  - alert: KeystewardGraveChange
    runbook: a-grave-change-was-made
    expr: >-
      max by ({{ $cluster }}, kind) (keysteward_grave_changes_total{ {{- $own -}} }) - (
      max by ({{ $cluster }}, kind) (max_over_time(keysteward_grave_changes_total{ {{- $own -}} }[10m] offset 15m))
      or max by ({{ $cluster }}, kind) (max_over_time(keysteward_grave_changes_total{ {{- $own -}} }[1d] offset 15m))
      or max by ({{ $cluster }}, kind) (min_over_time(keysteward_grave_changes_total{ {{- $own -}} }[15m]))
      ) > 0
    labels: {severity: warning}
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
    wait: 120
    annotations:
      summary: People cannot sign in with the identity provider
      description: "kubectl stops working for them after their sessions end. `keysteward status` names the cause."
  # Former leaders keep their old value, so the newest one counts. 0: there never was a backup.
  - alert: KeystewardBackupLate
    expr: >-
      time() - max by ({{ $cluster }}) (keysteward_backup_last_success_timestamp_seconds{ {{- $own -}} })
      > 2 * max by ({{ $cluster }}) (keysteward_backup_interval_seconds{ {{- $own -}} })
      unless on ({{ $cluster }}) keysteward_backup_cluster_empty{ {{- $own -}} } == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Scheduled backup is overdue
      description: No backup has succeeded for twice the backup interval. See `keysteward backup status` and the leader's log.
  # Works without the kubelet's metrics.
  - alert: KeystewardDiskTooLow
    runbook: a-disk-is-full
    expr: max by ({{ $node }}) (keysteward_disk_low{ {{- $own -}} }) == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: '{{ "{{ $labels.pod }} has too little free disk space" }}'
      description: It is not ready, and leads only if no other node can. Enlarge its volume (see --min-free-disk).
  - alert: KeystewardDiskHangs
    runbook: a-disk-hangs
    expr: max by ({{ $node }}) (keysteward_disk_hangs{ {{- $own -}} }) == 1
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: '{{ "The disk of {{ $labels.pod }} hangs" }}'
      description: The node neither signs nor helps to commit. Signing stops unless a majority is healthy. Check its volume.
  - alert: KeystewardDiskSlow
    runbook: a-disk-is-slow
    wait: 300
    annotations:
      summary: A member has a slow disk
      description: "Signatures and elections that depend on this member are delayed. `keysteward status` names the member."
  - alert: KeystewardMemberUndialable
    runbook: a-member-cannot-be-dialed
    wait: 60
    annotations:
      summary: A member runs, but others cannot connect to it
      description: "Check the firewalls and network policies for the Raft port. `keysteward status` names both sides."
  - alert: KeystewardProcessorStarved
    runbook: nodes-lack-processor-time
    expr: max by ({{ $node }}) (rate(keysteward_processor_wait_seconds_total{ {{- $own -}} }[5m])) > 0.25
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} lacks processor time" }}'
      description: Its signatures can be late. Raise its CPU request, remove its CPU limit, or move other work off its machine.
  - alert: KeystewardPodsNotFollowed
    expr: max by ({{ $cluster }}) (keysteward_pods_not_followed{ {{- $own -}} }) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Pods hold keys in unwatched namespaces
      description: Their termination is not noticed, so their keys stay assigned. Add the namespaces to allowedNamespaces.
  - alert: KeystewardLeaderChanges
    expr: max by ({{ $cluster }}) (increase(keysteward_leader_changes_total{ {{- $own -}} }[1h])) > {{ .leaderChangesPerHour }}
    labels: {severity: warning}
    annotations:
      summary: Frequent leader changes
      description: >-
        Disks or network are too slow: see keysteward_commit_duration_seconds and
        keysteward_leader_contact_age_seconds.
  - alert: KeystewardCommitsSlow
    expr: histogram_quantile(0.99, sum by ({{ $cluster }}, le) (rate(keysteward_commit_duration_seconds_bucket{ {{- $own -}} }[5m]))) > 0.5
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Raft commits are slow
      description: This can cause elections. keysteward_member_lag_entries shows which members are behind.
  - alert: KeystewardUnknownOutcomes
    expr: sum by ({{ $cluster }}) (increase(keysteward_commands_total{ {{- $own }},outcome="unknown"}[15m])) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Outcome of changes is unknown
      description: A few unknown outcomes are normal after a leader is lost, but these have continued for 15 minutes. See the logs.
  - alert: KeystewardSnapshotFails
    expr: sum by ({{ $node }}) (increase(keysteward_snapshot_duration_seconds_count{ {{- $own }},result="failed"}[1h])) > 0
    labels: {severity: warning}
    annotations:
      summary: '{{ "{{ $labels.pod }} cannot write a snapshot" }}'
      description: Its Raft log grows until a snapshot succeeds. See its log output.
  - alert: KeystewardErrors
    expr: sum by ({{ $cluster }}, method, route) (rate(keysteward_http_requests_total{ {{- $own }},code=~"5..",code!="503"}[5m])) > 0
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
      histogram_quantile(0.99, sum by ({{ $cluster }}, le) (rate(keysteward_signature_duration_seconds_bucket{ {{- $own }},
      type!~"AGGREGATION_SLOT|SYNC_COMMITTEE_SELECTION_PROOF|VALIDATOR_REGISTRATION|PROPOSER_PREFERENCES"}[5m]))) > 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The remote signer takes longer than a second
      description: Validators can miss duties. See keysteward_commit_duration_seconds and the processors' load.
  # Pods are named once they have an item, which takes an hour. The age stands in for a `for` of 5 minutes.
  {{- $waitsTooLong := printf "max by (%s) (keysteward_oldest_request_age_seconds{%s}) > %d + 300" $cluster $own (int .podsWaitSeconds) }}
  - alert: KeystewardPodsWait
    expr: >-
      max by ({{ $cluster }}, pool, pod_namespace, pod_name) (keysteward_attention_subject{ {{- $own }},code="pod-waiting"})
      and on ({{ $cluster }}) {{ $waitsTooLong }}
      or on ({{ $cluster }}) {{ $waitsTooLong }}
    labels: {severity: warning}
    annotations:
      summary: 'A pod waits too long for keys{{ include "keysteward.alertSubject" $ }}'
      description: "`keysteward deposits list` shows why deposits wait, and /assignments shows which pods wait."
  # If the targets have a label cluster, Prometheus renames the metric's own to exported_cluster.
  {{- $registered := printf "%s, provider, cluster, exported_cluster" $cluster | splitList ", " | uniq | join ", " }}
  - alert: KeystewardKubernetesClusterUnusable
    expr: max by ({{ $registered }}) (keysteward_kubernetes_cluster_state{ {{- $own }},state!="ready"}) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: '{{ "The Kubernetes cluster {{ $labels.provider }}/{{ or $labels.exported_cluster $labels.cluster }} is not usable" }}'
      description: Its logical clouds are not updated. `keysteward clouds clusters check` shows why.
  - alert: KeystewardKubernetesCredentialEnds
    expr: min by ({{ $registered }}) (keysteward_kubernetes_cluster_credential_expiry_timestamp_seconds{ {{- $own -}} }) - time() < 14 * 86400
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "The credential for {{ $labels.provider }}/{{ or $labels.exported_cluster $labels.cluster }} expires within 14 days" }}'
      description: Replace it with `keysteward clouds clusters update`.
  - alert: KeystewardNeedsAttention
    others: critical
    labels: {severity: critical}
    annotations:
      summary: '{{ "Keysteward needs attention: {{ $labels.code }}" }}'
      description: "Stake or fees are at risk. `keysteward status` and the web page show what is wrong and what to do."
  - alert: KeystewardNeedsAttention
    others: warning
    wait: 300
    labels: {severity: warning}
    annotations:
      summary: '{{ "Keysteward needs attention: {{ $labels.code }}" }}'
      description: >-
        {{ "{{ if eq $labels.code \"member-unreachable\" }}Restart no other member until it is back: signing could stop. {{ end }}" -}}
        `keysteward status` and the web page show what is wrong and what to do.
  - alert: KeystewardDiskLow
    runbook: a-disk-is-full
    expr: >-
      kubelet_volume_stats_available_bytes{ {{- $volumes -}} }
      / kubelet_volume_stats_capacity_bytes{ {{- $volumes -}} } < {{ divf .diskFreePercent 100 }}
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ "The volume {{ $labels.persistentvolumeclaim }} is almost full" }}'
      description: A node stops when its disk is full. Enlarge the volume.
{{- end }}
{{- end }}
