# Alerts for a Prometheus outside Kubernetes. Each job is one cluster.
# Written by scripts/source/manifests from cluster/deploy/chart/templates/monitoring.yaml: change it there.
groups:
  - name: keysteward
    rules:
      - alert: KeystewardScrapeFails
        annotations:
          description: No other alert about this cluster can fire. Its nodes are down or
            unreachable, or they refuse the scrape. Nodes that started sealed or without
            a leader cannot check a token, so see their /readyz first. Otherwise the token
            or certificate may have expired, or a restore has suspended the token.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#nothing-can-be-scraped
          summary: Prometheus cannot scrape any node of a Keysteward cluster
        expr: group by (cluster, namespace, job) (last_over_time(keysteward_leader{job!=""}[1d])
          or ALERTS{alertname="KeystewardScrapeFails"} and on (cluster, namespace, job)
          up{job!=""}) unless on (cluster, namespace, job) keysteward_leader{job!=""} or
          on () absent(keysteward_leader{job!=""})
        for: 1m
        keep_firing_for: 2m
        labels:
          severity: critical
      - alert: KeystewardMemberNotScraped
        annotations:
          description: The alerts about this member cannot fire, nor can many others while
            it leads. Check the targets of Prometheus.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#nothing-can-be-scraped
          summary: Prometheus does not scrape {{ or $labels.member "a member" }}, although
            it runs
        expr: max by (cluster, namespace, job, member) (keysteward_member_up{job!=""}) ==
          1 unless on (cluster, namespace, job, member) keysteward_member_info{job!=""}
          unless on (cluster, namespace, job) (keysteward_leader{job!=""} unless on (cluster,
          namespace, job, instance) keysteward_member_info{job!=""}) and on (cluster, namespace,
          job) max by (cluster, namespace, job) (sum by (cluster, namespace, job, instance)
          (keysteward_members{job!=""}) - on (cluster, namespace, job, instance) keysteward_attention{job!="",code="member-unreachable"})
          > count by (cluster, namespace, job) (keysteward_leader{job!=""}) or on (cluster,
          namespace, job) max by (cluster, namespace, job) (sum by (cluster, namespace,
          job, instance) (keysteward_members{job!=""}) - on (cluster, namespace, job, instance)
          keysteward_attention{job!="",code="member-unreachable"}) > count by (cluster,
          namespace, job) (keysteward_leader{job!=""})
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardMemberRestarts
        annotations:
          description: Read the end of the log of its former process, and check its memory
            limit.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-node-is-down
          summary: '{{ $labels.instance }} has restarted {{ $value }} times within an hour'
        expr: changes(max by (cluster, namespace, job, instance) (process_start_time_seconds{job!=""}
          and on (cluster, namespace, job, instance) keysteward_leader{job!=""})[1h:1m])
          >= on (cluster, namespace, job) group_left () 3 + clamp_max(min by (cluster, namespace,
          job) (changes(max by (cluster, namespace, job, instance) (process_start_time_seconds{job!=""}
          and on (cluster, namespace, job, instance) keysteward_leader{job!=""})[1h:1m])),
          3)
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardNoLeader
        annotations:
          description: Validators that use the remote signer miss every duty. No keys are
            assigned and no deposits are made.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#no-leader
          summary: Keysteward has no leader
        expr: min by (cluster, namespace, job) (keysteward_attention{job!="",code="no-leader"})
          > 0
        for: 30s
        keep_firing_for: 2m
        labels:
          severity: critical
      - alert: KeystewardToleratesNoFailure
        annotations:
          description: Validators would then miss every duty. Members are unreachable or
            sealed, or cannot reach each other. See `keysteward cluster status`.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-node-is-down
          summary: The loss of one more node stops Keysteward
        expr: max by (cluster, namespace, job) (keysteward_failure_tolerance{job!=""} ==
          0 and on (cluster, namespace, job, instance) keysteward_leader{job!=""} == 1 unless
          on (cluster, namespace, job, instance) (keysteward_attention{job!="",code="member-unreachable"}
          == 1 unless on (namespace) ALERTS{alertname="KeystewardNeedsAttention",severity="critical",code!="member-unreachable"}
          unless on (cluster, namespace, job, instance) (max_over_time(keysteward_failure_tolerance{job!=""}[15m])
          == 0 and keysteward_failure_tolerance{job!=""} offset 15m unless on (cluster,
          namespace, job) ALERTS{alertname="KeystewardNeedsAttention",code="member-unreachable"})))
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardSealed
        annotations:
          description: The node cannot sign or lead, either now or after its next restart.
            See `keysteward seal status`.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#nodes-are-sealed
          summary: '{{ $labels.instance }} cannot use a key-encryption key'
        expr: keysteward_sealed{job!=""} == 1 or keysteward_key_encryption_keys_failing{job!=""}
          > 0
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: critical
      - alert: KeystewardRestoreOpen
        annotations:
          description: Validators that use the remote signer miss every duty, and no keys
            are assigned. See `keysteward restore status`.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#restore-a-backup
          summary: Restored backup is not confirmed
        expr: max by (cluster, namespace, job) (keysteward_restore_open{job!=""}) == 1
        for: 30s
        keep_firing_for: 2m
        labels:
          severity: critical
      - alert: KeystewardDepositsWaitForMoney
        annotations:
          description: Deposits wait. `keysteward deposits list` shows the missing amount.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: Funding account balance is too low
        expr: max by (cluster, namespace, job) (keysteward_deposits_waiting{job!="",reason="insufficient-funds"})
          == 1
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardDepositsWait
        annotations:
          description: '`keysteward deposits list` shows the reason, and whether an operator
            must act.'
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: 'Deposits wait: {{ $labels.reason }}'
        expr: max by (cluster, namespace, job, reason) (keysteward_deposits_waiting{job!="",reason!~"insufficient-funds|daily-limit|deposits-off|deposits-unconfigured"})
          == 1
        for: 1h
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardSeedUsedElsewhere
        annotations:
          description: A deposit that this cluster did not make is signed with one of its
            keys. Stop any other cluster with the same seed, or validators are slashed.
            It can also be a replay of one of our deposits. `keysteward status` names the
            transaction.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: Another party may have the seed{{ with $labels.member }}, member {{ .
            }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with $labels.pod_name
            }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"seed-used-elsewhere"})
        keep_firing_for: 2m
      - alert: KeystewardChainStalled
        annotations:
          description: No new deposits or stake changes are signed. Check the client's beacon
            node and peers.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: Execution client receives no new blocks
        expr: max by (cluster, namespace, job) (keysteward_execution_head_age_seconds{job!=""})
          > 180
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardExecutionClientSyncing
        annotations:
          description: Deposits wait until it has synced. Another client in --execution-rpc
            can take over.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: Execution client is syncing
        expr: max by (cluster, namespace, job) (keysteward_execution_client_syncing{job!=""})
          == 1
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardBeaconNodeNotSynced
        annotations:
          description: No key is retired, and new deposits may wait. Check its execution
            client.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: Beacon node is {{ $labels.code }}
        expr: max by (cluster, namespace, job, code) (keysteward_beacon_node_trouble{job!="",code=~"optimistic|syncing"})
          == 1
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardBeaconNodeDown
        annotations:
          description: Without a working beacon node, slashings are not noticed and exits
            fail. `keysteward status` names the node.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: A beacon node cannot be used{{ with $labels.member }}, member {{ . }}{{
            end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with $labels.pod_name
            }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"beacon-node"}) and on (cluster,
          namespace, job, code, member, pool) (ALERTS{alertname="KeystewardBeaconNodeDown"}
          or count_over_time(group by (cluster, namespace, job, code, member, pool) (keysteward_attention_subject{job!="",code=~"beacon-node"})[135s:15s])
          >= 9)
        keep_firing_for: 2m
      - alert: KeystewardValidatorSlashed
        annotations:
          description: 'Find and stop the second validator client: it may have more of your
            keys. `keysteward status` names the key.'
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: A validator was slashed{{ with $labels.member }}, member {{ . }}{{ end
            }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with $labels.pod_name }},
            pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"validator-slashed"})
        keep_firing_for: 2m
      - alert: KeystewardKeyRunsElsewhere
        annotations:
          description: Find and stop the other validator client before the key signs here.
            `keysteward status` names the key.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-key-runs-elsewhere
          summary: A validator key signs outside the cluster{{ with $labels.member }}, member
            {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with $labels.pod_name
            }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"key-runs-elsewhere"})
        keep_firing_for: 2m
      - alert: KeystewardDutiesMissed
        annotations:
          description: Each missed duty costs rewards and a penalty. `keysteward status`
            names the pod or pool, and the reason if the signer knows it.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#duties-are-missed
          summary: Validators miss their attestations{{ with $labels.member }}, member {{
            . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with $labels.pod_name
            }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"duties-missed|keys-idle"})
          and on (cluster, namespace, job, code, member, pool) (ALERTS{alertname="KeystewardDutiesMissed"}
          or count_over_time(group by (cluster, namespace, job, code, member, pool) (keysteward_attention_subject{job!="",code=~"duties-missed|keys-idle"})[45s:15s])
          >= 3)
        keep_firing_for: 2m
      - alert: KeystewardKeysUnserved
        annotations:
          description: Keys without any client miss every duty. `keysteward status` names
            the pool, and `keysteward pools get` lists its pods.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#shared-keys-lack-clients
          summary: Keys of a shared pool lack working validator clients{{ with $labels.member
            }}, member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{
            with $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"keys-lack-copies|keys-unserved|pod-failed|pod-skips-duties"})
          and on (cluster, namespace, job, code, member, pool) (ALERTS{alertname="KeystewardKeysUnserved"}
          or count_over_time(group by (cluster, namespace, job, code, member, pool) (keysteward_attention_subject{job!="",code=~"keys-lack-copies|keys-unserved|pod-failed|pod-skips-duties"})[45s:15s])
          >= 3)
        keep_firing_for: 2m
      - alert: KeystewardProxyUnanswered
        annotations:
          description: These duties are missed, unless another pod performs them. The log
            of its signer-proxy has the reason.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: No node answers signing requests of {{ $labels.job }}/{{ $labels.instance
            }}
        expr: sum by (cluster, namespace, job, instance) (rate(keysteward_proxy_requests_total{job!="",result="unanswered"}[10m]))
          > 0.1 * sum by (cluster, namespace, job, instance) (rate(keysteward_proxy_requests_total{job!=""}[10m]))
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardProxyNotReady
        annotations:
          description: The /readyz of its signer-proxy has the reason.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: The validator client of {{ $labels.job }}/{{ $labels.instance }} does
            not serve its keys
        expr: min by (cluster, namespace, job, instance) (keysteward_proxy_ready{job!=""})
          == 0
        for: 35m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardProxyClustersDiffer
        annotations:
          description: One of the signer addresses is not a member of this cluster, but
            receives the pod's token. The log of the signer-proxy names the clusters.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: The signers of {{ $labels.job }}/{{ $labels.instance }} belong to different
            clusters
        expr: max by (cluster, namespace, job, instance) (keysteward_proxy_clusters{job!=""})
          > 1
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardPoolStopped
        annotations:
          description: Its validators lose stake and miss their blocks. `keysteward status`
            names the pool.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#duties-are-missed
          summary: No key of a pool has attested for an epoch{{ with $labels.member }},
            member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with
            $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"pool-stopped"})
        keep_firing_for: 2m
      - alert: KeystewardProposalsFailing
        annotations:
          description: '`keysteward status` names the pool or pod, and the reason for each
            block.'
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#blocks-are-lost
          summary: 'Blocks or their fees are lost: {{ $labels.code }}{{ with $labels.member
            }}, member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{
            with $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}'
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"client-outdated|payload-lost|proposals-failing"})
        keep_firing_for: 2m
      - alert: KeystewardForkUnprepared
        annotations:
          description: '`keysteward status` names the beacon nodes, pods and pools that
            would lose duties or fees.'
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#prepare-for-a-fork
          summary: Validators are not ready for a fork{{ with $labels.member }}, member
            {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with $labels.pod_name
            }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"fork-unprepared"})
        keep_firing_for: 2m
      - alert: KeystewardForkUnsupported
        annotations:
          description: Upgrade before the date that `keysteward status` shows, or duties
            can fail.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-fork-is-not-supported
          summary: 'This version of Keysteward is not ready for a fork: {{ $labels.code
            }}{{ with $labels.member }}, member {{ . }}{{ end }}{{ with $labels.pool }},
            pool {{ . }}{{ end }}{{ with $labels.pod_name }}, pod {{ $labels.pod_namespace
            }}/{{ . }}{{ end }}'
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"fork-unknown|slot-length"})
        keep_firing_for: 2m
      - alert: KeystewardIzarUnprepared
        annotations:
          description: Izar exits every validator without a final request. `keysteward pq
            list` shows who is missing.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#validators-are-not-ready-for-izar
          summary: 'Validators are not ready for Izar: {{ $labels.code }}{{ with $labels.member
            }}, member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{
            with $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}'
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"pq-chain-unread|pq-key-missing|pq-pods-unready|pq-unregistered"})
          and on (cluster, namespace, job, code, member, pool) (ALERTS{alertname="KeystewardIzarUnprepared"}
          or count_over_time(group by (cluster, namespace, job, code, member, pool) (keysteward_attention_subject{job!="",code=~"pq-chain-unread|pq-key-missing|pq-pods-unready|pq-unregistered"})[315s:15s])
          >= 21)
        keep_firing_for: 2m
      - alert: KeystewardIzarStakeAtRisk
        annotations:
          description: Only a request before registration closes can change that. `keysteward
            pq list` shows what to do.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#validators-are-not-ready-for-izar
          summary: 'Stake is at risk at Izar: {{ $labels.code }}{{ with $labels.member }},
            member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with
            $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}'
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"pq-consolidation-fails|pq-deadline|pq-ignored|pq-other-owner|pq-pods-deadline|pq-vrf-root"})
        keep_firing_for: 2m
      - alert: KeystewardAttestationsUnconfirmed
        annotations:
          description: A refused attestation costs little, but an attestation for an invalid
            chain can cost most of the stake. `keysteward status` shows what each beacon
            node sees.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#attestations-are-not-confirmed
          summary: The beacon nodes do not confirm attestations{{ with $labels.member }},
            member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with
            $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"attestation-refused|attestation-unconfirmed"})
        keep_firing_for: 2m
      - alert: KeystewardSigningPaused
        annotations:
          description: Validators miss their duties until you run `keysteward resume`. `keysteward
            pause --list` shows who paused what, and why.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#signing-is-paused
          summary: Signing is paused{{ with $labels.member }}, member {{ . }}{{ end }}{{
            with $labels.pool }}, pool {{ . }}{{ end }}{{ with $labels.pod_name }}, pod
            {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"signing-paused"}) and on
          (cluster, namespace, job, code, member, pool) (ALERTS{alertname="KeystewardSigningPaused"}
          or count_over_time(group by (cluster, namespace, job, code, member, pool) (keysteward_attention_subject{job!="",code=~"signing-paused"})[315s:15s])
          >= 21)
        keep_firing_for: 2m
      - alert: KeystewardKeysRest
        annotations:
          description: There is no proof that their pods terminated. /assignments shows
            what is missing.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#keys-stay-in-quarantine
          summary: 'Keys quarantined for 24h: {{ $labels.code }}'
        expr: max by (cluster, namespace, job, code) (keysteward_keys_resting{job!=""})
          > 0 or on (cluster, namespace, job) max by (cluster, namespace, job, code) (keysteward_attention{job!="",code="quarantine-unproven"})
          > 0
        for: 24h
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardLeasesRanOut
        annotations:
          description: Their pods could not reach Keysteward, and their validators were
            stopped. Check the network of their Kubernetes nodes and of the leader.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: Leases of {{ $value }} keys expired
        expr: max by (cluster, namespace, job) (keysteward_keys_proven{job!="",kind="lease-expired"})
          >= 10
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardSeesNoPods
        annotations:
          description: Keys stay assigned until the watch recovers. For the reason, see
            /readyz, the log, or the label code of keysteward_pod_watch_up.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: '{{ $labels.instance }} cannot watch pods'
        expr: min by (cluster, namespace, job, instance) (keysteward_pod_watch_up{job!=""})
          == 0 or max by (cluster, namespace, job, instance) (keysteward_pod_watch_age_seconds{job!=""})
          > 600
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardNotReady
        annotations:
          description: See its /readyz. A removed member needs an empty volume to join again.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: '{{ $labels.instance }} is not ready: {{ $labels.check }}'
        expr: min by (cluster, namespace, job, instance, check) (keysteward_ready{job!=""})
          == 0
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardCertificateEnds
        annotations:
          description: See "Certificates" in docs/start/kubernetes.md.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-certificate-has-expired
          summary: The certificate of {{ $labels.subject }} on port {{ $labels.port }} expires
            soon
        expr: min by (cluster, namespace, job, instance, port, subject) (keysteward_tls_certificate_expiry_timestamp_seconds{job!=""})
          - time() < 1209600
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardCertificateNotRenewed
        annotations:
          description: '`keysteward status` names it. See "Certificates" in docs/start/kubernetes.md.'
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-certificate-has-expired
          summary: A certificate has not been renewed in time{{ with $labels.member }},
            member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with
            $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"caller-certificate|certificate-expiring"})
          and on (cluster, namespace, job, code, member, pool) (ALERTS{alertname="KeystewardCertificateNotRenewed"}
          or count_over_time(group by (cluster, namespace, job, code, member, pool) (keysteward_attention_subject{job!="",code=~"caller-certificate|certificate-expiring"})[615s:15s])
          >= 41)
        keep_firing_for: 2m
      - alert: KeystewardTokenEnds
        annotations:
          description: '`keysteward status` names them. Extend them with `keysteward tokens
            extend`, or revoke them.'
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-token-expires
          summary: 'Access tokens in use that expire soon or have expired: {{ $value }}'
        expr: count by (cluster, namespace, job) (max by (cluster, namespace, job, id) (keysteward_token_expiry_timestamp_seconds{job!=""}))
          > 0
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardTokenExpired
        annotations:
          description: '`keysteward status` names the tokens. Extend them with `keysteward
            tokens extend`.'
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-token-expires
          summary: Validators miss their duties because their access tokens have expired{{
            with $labels.member }}, member {{ . }}{{ end }}{{ with $labels.pool }}, pool
            {{ . }}{{ end }}{{ with $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{
            . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"token-expired"})
        keep_firing_for: 2m
      - alert: KeystewardGraveChange
        annotations:
          description: Check that they were intended. `keysteward get events` shows who
            made them, and the former addresses.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-grave-change-was-made
          summary: 'Grave changes of the kind {{ $labels.kind }}: {{ $value }}'
        expr: max by (cluster, namespace, job, kind) (keysteward_grave_changes_total{job!=""})
          - ( max by (cluster, namespace, job, kind) (max_over_time(keysteward_grave_changes_total{job!=""}[10m]
          offset 15m)) or max by (cluster, namespace, job, kind) (max_over_time(keysteward_grave_changes_total{job!=""}[1d]
          offset 15m)) or max by (cluster, namespace, job, kind) (min_over_time(keysteward_grave_changes_total{job!=""}[15m]))
          ) > 0
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardAuditFileFails
        annotations:
          description: See its log and /readyz.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: '{{ $labels.instance }} cannot write its audit file'
        expr: keysteward_audit_file_failing{job!=""} == 1
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardLogLinesDropped
        annotations:
          description: Its standard error is blocked or fails. See "When something hangs"
            in docs/operate/operations.md.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: '{{ $labels.instance }} loses log lines'
        expr: increase(keysteward_log_lines_dropped_total{job!=""}[10m]) > 0
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardFileSystemHangs
        annotations:
          description: Its log names the files. See "When something hangs" in docs/operate/operations.md.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: '{{ $labels.instance }} cannot check its certificates, tokens or settings
            for changes'
        expr: keysteward_file_reloads_hanging{job!=""} > 0
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardTokenReviewsFail
        annotations:
          description: Pods sign only until their tokens expire. `keysteward status` names
            the members, the reason and the time.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#kubernetes-does-not-review-tokens
          summary: Kubernetes does not review the tokens of pods{{ with $labels.member }},
            member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with
            $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"token-reviews-fail"})
        keep_firing_for: 2m
      - alert: KeystewardSignInFails
        annotations:
          description: kubectl stops working for them after their sessions end. `keysteward
            status` names the cause.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#people-cannot-sign-in
          summary: People cannot sign in with the identity provider{{ with $labels.member
            }}, member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{
            with $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"sign-in-fails"}) and on
          (cluster, namespace, job, code, member, pool) (ALERTS{alertname="KeystewardSignInFails"}
          or count_over_time(group by (cluster, namespace, job, code, member, pool) (keysteward_attention_subject{job!="",code=~"sign-in-fails"})[135s:15s])
          >= 9)
        keep_firing_for: 2m
      - alert: KeystewardBackupLate
        annotations:
          description: No backup has succeeded for twice the backup interval. See `keysteward
            backup status` and the leader's log.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: Scheduled backup is overdue
        expr: time() - max by (cluster, namespace, job) (keysteward_backup_last_success_timestamp_seconds{job!=""})
          > 2 * max by (cluster, namespace, job) (keysteward_backup_interval_seconds{job!=""})
          unless on (cluster, namespace, job) keysteward_backup_cluster_empty{job!=""} ==
          1
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardDiskTooLow
        annotations:
          description: It is not ready, and leads only if no other node can. Enlarge its
            volume (see --min-free-disk).
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-disk-is-full
          summary: '{{ $labels.instance }} has too little free disk space'
        expr: max by (cluster, namespace, job, instance) (keysteward_disk_low{job!=""})
          == 1
        for: 2m
        keep_firing_for: 2m
        labels:
          severity: critical
      - alert: KeystewardDiskHangs
        annotations:
          description: The node neither signs nor helps to commit. Signing stops unless
            a majority is healthy. Check its volume.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-disk-hangs
          summary: The disk of {{ $labels.instance }} hangs
        expr: max by (cluster, namespace, job, instance) (keysteward_disk_hangs{job!=""})
          == 1
        for: 30s
        keep_firing_for: 2m
        labels:
          severity: critical
      - alert: KeystewardDiskSlow
        annotations:
          description: Signatures and elections that depend on this member are delayed.
            `keysteward status` names the member.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-disk-is-slow
          summary: A member has a slow disk{{ with $labels.member }}, member {{ . }}{{ end
            }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with $labels.pod_name }},
            pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"member-slow-disk"}) and
          on (cluster, namespace, job, code, member, pool) (ALERTS{alertname="KeystewardDiskSlow"}
          or count_over_time(group by (cluster, namespace, job, code, member, pool) (keysteward_attention_subject{job!="",code=~"member-slow-disk"})[315s:15s])
          >= 21)
        keep_firing_for: 2m
      - alert: KeystewardMemberUndialable
        annotations:
          description: Check the firewalls and network policies for the Raft port. `keysteward
            status` names both sides.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#a-member-cannot-be-dialed
          summary: A member runs, but others cannot connect to it{{ with $labels.member
            }}, member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{
            with $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"member-undialable"}) and
          on (cluster, namespace, job, code, member, pool) (ALERTS{alertname="KeystewardMemberUndialable"}
          or count_over_time(group by (cluster, namespace, job, code, member, pool) (keysteward_attention_subject{job!="",code=~"member-undialable"})[75s:15s])
          >= 5)
        keep_firing_for: 2m
      - alert: KeystewardProcessorStarved
        annotations:
          description: Its signatures can be late. Raise its CPU request, remove its CPU
            limit, or move other work off its machine.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#nodes-lack-processor-time
          summary: '{{ $labels.instance }} lacks processor time'
        expr: max by (cluster, namespace, job, instance) (rate(keysteward_processor_wait_seconds_total{job!=""}[5m]))
          > 0.25
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardPodsNotFollowed
        annotations:
          description: Their termination is not noticed, so their keys stay assigned. Add
            the namespaces to allowedNamespaces.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: Pods hold keys in unwatched namespaces
        expr: max by (cluster, namespace, job) (keysteward_pods_not_followed{job!=""}) >
          0
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardLeaderChanges
        annotations:
          description: 'Disks or network are too slow: see keysteward_commit_duration_seconds
            and keysteward_leader_contact_age_seconds.'
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: Frequent leader changes
        expr: max by (cluster, namespace, job) (increase(keysteward_leader_changes_total{job!=""}[1h]))
          > 5
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardCommitsSlow
        annotations:
          description: This can cause elections. keysteward_member_lag_entries shows which
            members are behind.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: Raft commits are slow
        expr: histogram_quantile(0.99, sum by (cluster, namespace, job, le) (rate(keysteward_commit_duration_seconds_bucket{job!=""}[5m])))
          > 0.5
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardUnknownOutcomes
        annotations:
          description: A few unknown outcomes are normal after a leader is lost, but these
            have continued for 15 minutes. See the logs.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: Outcome of changes is unknown
        expr: sum by (cluster, namespace, job) (increase(keysteward_commands_total{job!="",outcome="unknown"}[15m]))
          > 0
        for: 15m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardSnapshotFails
        annotations:
          description: Its Raft log grows until a snapshot succeeds. See its log output.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: '{{ $labels.instance }} cannot write a snapshot'
        expr: sum by (cluster, namespace, job, instance) (increase(keysteward_snapshot_duration_seconds_count{job!="",result="failed"}[1h]))
          > 0
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardErrors
        annotations:
          description: See the "request failed" lines in the log.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: '{{ $labels.method }} {{ $labels.route }} fails'
        expr: sum by (cluster, namespace, job, method, route) (rate(keysteward_http_requests_total{job!="",code=~"5..",code!="503"}[5m]))
          > 0
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardTwoValidators
        annotations:
          description: The remote signer refuses these requests, but if a copy of the keys
            signs elsewhere, the validators are slashed. `keysteward status` names the pod.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: A validator client asks for slashable signatures, or for keys of another
            pod{{ with $labels.member }}, member {{ . }}{{ end }}{{ with $labels.pool }},
            pool {{ . }}{{ end }}{{ with $labels.pod_name }}, pod {{ $labels.pod_namespace
            }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",code=~"signature-refused"})
        keep_firing_for: 2m
      - alert: KeystewardSignaturesSlow
        annotations:
          description: Validators can miss duties. See keysteward_commit_duration_seconds
            and the processors' load.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: The remote signer takes longer than a second
        expr: histogram_quantile(0.99, sum by (cluster, namespace, job, le) (rate(keysteward_signature_duration_seconds_bucket{job!="",
          type!~"AGGREGATION_SLOT|SYNC_COMMITTEE_SELECTION_PROOF|VALIDATOR_REGISTRATION|PROPOSER_PREFERENCES"}[5m])))
          > 1
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardPodsWait
        annotations:
          description: '`keysteward deposits list` shows why deposits wait, and /assignments
            shows which pods wait.'
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: A pod waits too long for keys{{ with $labels.member }}, member {{ . }}{{
            end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{ with $labels.pod_name
            }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}
        expr: max by (cluster, namespace, job, pool, pod_namespace, pod_name) (keysteward_attention_subject{job!="",code="pod-waiting"})
          and on (cluster, namespace, job) max by (cluster, namespace, job) (keysteward_oldest_request_age_seconds{job!=""})
          > 3600 + 300 or on (cluster, namespace, job) max by (cluster, namespace, job)
          (keysteward_oldest_request_age_seconds{job!=""}) > 3600 + 300
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardKubernetesClusterUnusable
        annotations:
          description: Its logical clouds are not updated. `keysteward clouds clusters check`
            shows why.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: The Kubernetes cluster {{ $labels.provider }}/{{ or $labels.exported_cluster
            $labels.cluster }} is not usable
        expr: max by (cluster, namespace, job, provider, exported_cluster) (keysteward_kubernetes_cluster_state{job!="",state!="ready"})
          == 1
        for: 5m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardKubernetesCredentialEnds
        annotations:
          description: Replace it with `keysteward clouds clusters update`.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: The credential for {{ $labels.provider }}/{{ or $labels.exported_cluster
            $labels.cluster }} expires within 14 days
        expr: min by (cluster, namespace, job, provider, exported_cluster) (keysteward_kubernetes_cluster_credential_expiry_timestamp_seconds{job!=""})
          - time() < 14 * 86400
        for: 10m
        keep_firing_for: 2m
        labels:
          severity: warning
      - alert: KeystewardNeedsAttention
        annotations:
          description: Stake or fees are at risk. `keysteward status` and the web page show
            what is wrong and what to do.
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: 'Keysteward needs attention: {{ $labels.code }}{{ with $labels.member
            }}, member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{
            with $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}'
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",severity="critical",code!~"block-missed|no-leader|member-kek|member-sealed|restore-unconfirmed|funds-low|deposits-waiting|seed-used-elsewhere|beacon-node|validator-slashed|key-runs-elsewhere|duties-missed|keys-idle|keys-lack-copies|keys-unserved|pod-failed|pod-skips-duties|pool-stopped|client-outdated|payload-lost|proposals-failing|fork-unprepared|fork-unknown|slot-length|pq-chain-unread|pq-key-missing|pq-pods-unready|pq-unregistered|pq-consolidation-fails|pq-deadline|pq-ignored|pq-other-owner|pq-pods-deadline|pq-vrf-root|attestation-refused|attestation-unconfirmed|signing-paused|quarantine-unproven|member-check|caller-certificate|certificate-expiring|token-expiring|token-expired|token-reviews-fail|sign-in-fails|member-disk|member-slow-disk|member-undialable|member-starved|signature-refused|pod-waiting|kubernetes-cluster|kubernetes-credential"}
          unless on (cluster, namespace, job, instance) keysteward_attention{job!="",code="no-leader"}
          > 0)
        keep_firing_for: 2m
        labels:
          severity: critical
      - alert: KeystewardNeedsAttention
        annotations:
          description: '{{ if eq $labels.code "member-unreachable" }}Restart no other member
            until it is back: signing could stop. {{ end }}`keysteward status` and the web
            page show what is wrong and what to do.'
          runbook_url: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md#by-alert
          summary: 'Keysteward needs attention: {{ $labels.code }}{{ with $labels.member
            }}, member {{ . }}{{ end }}{{ with $labels.pool }}, pool {{ . }}{{ end }}{{
            with $labels.pod_name }}, pod {{ $labels.pod_namespace }}/{{ . }}{{ end }}'
        expr: max by (cluster, namespace, job, code, severity, member, pool, pod_namespace,
          pod_name) (keysteward_attention_subject{job!="",severity="warning",code!~"block-missed|no-leader|member-kek|member-sealed|restore-unconfirmed|funds-low|deposits-waiting|seed-used-elsewhere|beacon-node|validator-slashed|key-runs-elsewhere|duties-missed|keys-idle|keys-lack-copies|keys-unserved|pod-failed|pod-skips-duties|pool-stopped|client-outdated|payload-lost|proposals-failing|fork-unprepared|fork-unknown|slot-length|pq-chain-unread|pq-key-missing|pq-pods-unready|pq-unregistered|pq-consolidation-fails|pq-deadline|pq-ignored|pq-other-owner|pq-pods-deadline|pq-vrf-root|attestation-refused|attestation-unconfirmed|signing-paused|quarantine-unproven|member-check|caller-certificate|certificate-expiring|token-expiring|token-expired|token-reviews-fail|sign-in-fails|member-disk|member-slow-disk|member-undialable|member-starved|signature-refused|pod-waiting|kubernetes-cluster|kubernetes-credential"}
          unless on (cluster, namespace, job, instance) keysteward_attention{job!="",code="no-leader"}
          > 0) and on (cluster, namespace, job, code, member, pool) (ALERTS{alertname="KeystewardNeedsAttention"}
          or count_over_time(group by (cluster, namespace, job, code, member, pool) (keysteward_attention_subject{job!="",severity="warning"}
          unless on (cluster, namespace, job, instance) keysteward_attention{job!="",code="no-leader"}
          > 0)[315s:15s]) >= 21)
        keep_firing_for: 2m
        labels:
          severity: warning
