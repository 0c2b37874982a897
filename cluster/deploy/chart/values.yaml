# Unknown values are rejected. Flags named here: see `keysteward server --help`.

# Do not set this. The chart recognizes by its absence that `helm upgrade --reuse-values` has kept
# the defaults of a chart before 0.12.0.
valuesVersion: 1

image:
  repository: keysteward
  # Default: the chart's appVersion.
  tag: ""
  # sha256:… of the image. If it is set, the tag is only a label.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Name of all objects. Default: the release's name, followed by "-keysteward" unless it contains
# that.
nameOverride: ""
fullnameOverride: ""
# Additional annotations and labels of all pods. Reserved: keysteward.io/, and for labels
# app.kubernetes.io/.
podAnnotations: {}
podLabels: {}
# Security context of all pods. On OpenShift, set the three IDs to auto, so that the platform
# chooses them.
podSecurityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532}
# Additional annotations and labels of the members' service account, such as the cloud role that may
# write backups.
serviceAccount: {annotations: {}, labels: {}}

# Number of members: 1, 3, 5 or 7. Increase it at any time. Decrease it one step at a time (7, 5, 3)
# and never below 3, so that the remaining members are a majority: helm upgrade rejects other
# changes, kubectl does not. After kubectl scale, set the same number here: helm 3 reverts it, helm
# 4 reports a conflict.
replicas: 3
# Number of founding members, ordinals 0 to founders-1. Never change it after installation: it says
# which pods may bootstrap a cluster, not how many run. helm upgrade rejects a change.
founders: 3
# Domain of Services in this Kubernetes cluster. helm upgrade accepts a change only while no pod is
# ready.
clusterDomain: cluster.local

# Proof that a pod can no longer sign with its keys.
witness:
  # Source of the proof. kubernetes: the status of the pod's containers; operator: a person's
  # confirmation.
  kind: kubernetes
  # Time until an unrenewed lease expires (see keysteward hold): at least 3m, or less with
  # network.name custom. "0": no leases.
  leaseDuration: "0"

# Pods that may request keys: NAMESPACE/SERVICEACCOUNT[=MAXKEYS][:remote][:pool=NAME], * matches
# all; the first match applies. Each new key costs a deposit. :remote allows keys with the remote
# signer only. :pool allows only this pool, and can be repeated: once you have named pools, give
# every rule one. With [], as in a cluster that is only for kubeconfigs, the members may read no
# pods or nodes. The witness is then the operator, and there is no Service for the leader.
pods:
  - validators/validator=4
# Namespaces whose pods may request keys and are watched; the service account can read pods only
# there. They must exist. Default: all namespaces.
allowedNamespaces: []
# Remote signer for validator clients (Web3Signer's API), on port 9000. Needs network.name.
signer:
  enabled: false
  # Also sign exits and deposits for the tools of staking protocols (docs/validators/pools.md).
  operations: false
  # Number of the beacon nodes in beaconApi that must see an attestation's source and target
  # (docs/validators/confirmation.md). 0: no check.
  confirmAttestations: 0
  # What happens to an attestation that too few of them confirm: warn, enforce or strict.
  confirmMode: enforce
# Audience of the pods' projected tokens.
podTokenAudience: keysteward
# Maximum keys per pod, unless `pods` sets another one.
maxKeysPerPod: 1000
# Maximum validators of each pool whose exit is signed, submitted or requested within 24 hours. 0:
# no limit. auto: on mainnet 10 for callers other than admins, and no limit on other networks.
maxExitsPerDay: auto
# Holds the feature level, so that an upgrade can be taken back (docs/operate/upgrades.md). At
# least 14, or 0 for no limit.
maxFeatureLevel: 0
# Requests per second and caller. 0: no limit.
rateLimit: 500
# Followers forward API requests to the leader instead of redirecting them. publicNames, httpRoute,
# backendTLSPolicy and ingress imply it.
forwardToLeader: false
# Serve /assignments without authentication.
assignmentsPublic: false
# Time after which a browser must sign in again, 1m to 24h. Default: 4h.
sessionDuration: ""
# Sign-in to the page with an OpenID Connect provider.
oidc:
  # Issuer URL. Empty: no OIDC.
  issuer: ""
  clientId: ""
  # https://HOST/v1/session/oidc/callback, with the host at which browsers open the page.
  redirectUrl: ""
  # Scopes besides openid. Some providers need groups.
  scopes: [email]
  groupsClaim: groups
  # Domains whose addresses count as verified if the provider does not say so, as with Entra ID.
  emailDomains: []
  # Roles; the first match applies. Each entry has subject, email or group, a role, and optionally
  # namespaces and projects: {group: staking, role: operator}. The role user gets only its own
  # kubeconfigs. With combine: true, later matching entries of the same role add their namespaces or
  # projects.
  users: []
  # Whom people without access should ask, such as platform@example.org.
  contact: ""
  # Where people get the program keysteward. Empty: the project's releases.
  downloadUrl: ""
  # Name of a Secret with the following keys. Empty: a public client.
  secret: ""
  # Key of the client's secret. Empty: a public client.
  clientSecretKey: client-secret
  # Key of the provider's CAs. Empty: those of the system.
  caKey: ""

# Ethereum network of the validators.
network:
  # mainnet, hoodi, sepolia or custom. Required for deposits and beaconApi.
  name: ""
  # Only for the network custom. With beaconApi, none is needed: the servers read the network from a
  # beacon node, and do not start if a value that you set differs. Without beaconApi, the first
  # three are required.
  custom:
    chainId: 0
    depositContract: ""
    forkVersion: ""
    # Blocks until a deposit is final. 0: the finalized block.
    confirmations: 0
    # Beacon chain genesis in Unix seconds and its validators root, for slashing protection.
    genesisTime: 0
    genesisValidatorsRoot: ""
# URL of a beacon node, or a list of URLs for failover and signer.confirmAttestations. With it,
# duties are read from the chain, and exited validators are retired.
beaconApi: ""
# Secret with the credentials of hosted beacon nodes (docs/validators/deposits.md).
# beaconApi lists the same nodes without them.
beaconApiSecret:
  name: ""
  # Key of the URLs with their credentials, separated by commas. They replace beaconApi. A change
  # needs a restart.
  urlsKey: ""
  # Key of HTTP headers, as lines of `Name: value`. A change needs no restart.
  headersKey: ""

deposits:
  # false: no new deposits, and no need for withdrawal credentials or a funding account. Requests
  # beyond the free keys are rejected. With executionRpc the cluster still sees the stakes that
  # others pay.
  enabled: true
  # JSON-RPC URLs of execution clients. Without one, no deposits are made and the values below have
  # no effect.
  executionRpc: []
  # Secret with their credentials, like beaconApiSecret.
  executionRpcSecret: {name: "", urlsKey: "", headersKey: ""}
  # Withdrawal credentials: executionRpc needs one of these two.
  withdrawalAddress: ""
  blsWithdrawal: false
  compounding: false
  # Deposit per key in gwei.
  amountGwei: 32000000000
  # Funding account: a Secret with its keystore and password, or an external signer (Web3Signer,
  # clef) with the address.
  funding:
    secret: ""
    keystoreKey: keystore
    passwordKey: password
    signer: ""
    address: ""
  # Maximum deposits signed within 24 hours; limits the cost of a compromised pod. 0: no limit.
  maxPerDay: 10
  # Pay for new validators and top-ups on mainnet, and on a public network that schedules the Izar
  # fork. A deposit that is still queued at that fork is at best refunded.
  beforeIzar: false
  # Address of the contract that registers post-quantum keys (EIP-8483), in quotes. It is needed only
  # while the execution client names none.
  pqContract: ""
  # Keys to keep ready beyond current requests.
  spareKeys: 0
  # Maximum deposits that are signed but not included in a block.
  inFlight: 16
  # Maximum fee per gas in gwei.
  maxFeeGwei: 2000
  # First block to search for deposits. 0: all. A wrong seedUnusedBeforeStartBlock causes double
  # deposits: read docs/validators/deposits.md before you set it.
  startBlock: 0
  seedUnusedBeforeStartBlock: false
  # Owners for whom pools can pay deposits and top-ups, besides withdrawalAddress.
  allowedWithdrawalAddresses: []
  # Key indexes from which to search for existing deposits, besides 0 and round numbers.
  seedStartIndexes: []
  # Read all earlier deposits from the execution client, even with beaconApi.
  indexAll: false

# Names of Secrets. Default: NAME-api-tls and so on, created by initJob or cert-manager. Secrets
# named here must exist, unless cert-manager creates them: initJob fails if one is missing.
secrets:
  # kubernetes.io/tls with ca.crt, for the API. Certificates of this CA authenticate callers; the
  # subject contains the role.
  apiTls: ""
  # The same for connections between members. Its CA must not issue other certificates.
  raftTls: ""
  # Key-encryption key: 64 hex digits in the field `kek`. Keep a copy: without it, all secrets are
  # lost. Keep it apart from copies of the volumes: it decrypts them.
  kek: ""
  # Hashes of access tokens in the field `token-hashes.json`. Default: none; certificates give first
  # access.
  tokenHashes: ""
# Additional key-encryption keys, such as kms:unix:///var/run/kms/socket; see extraVolumes.
extraSeal: []
# Use only extraSeal and no Secret `secrets.kek`.
withoutKek: false

# Job that creates missing Secrets: CAs, certificates, the key-encryption key, and the certificate
# of a first admin (NAME-admin). It changes an existing one only after a change of clusterDomain.
# Uninstalling keeps them.
initJob:
  enabled: true
  # Name of the first admin. Empty: none. With secrets.apiTls, create this certificate with your own
  # CA.
  admin: admin
  # Validity of the nodes' certificates and of the admin's. A renewal needs a lifetime of at least
  # 10m.
  lifetime: 8760h
  adminLifetime: 2160h
  # Seconds after which the finished Job is deleted. 0: it stays. auto: it stays, but gets 600 from
  # `helm template`. Set 0 under Argo CD, which would create it again and again. Another number must
  # exceed Helm's --timeout, because Helm 4 fails if the Job vanishes while it waits.
  ttlSecondsAfterFinished: auto
  annotations: {}
  # For the pods of this Job and of `renewal`. They are added to podLabels and podAnnotations, and
  # override those. Turn off one that is meant only for the members with a value such as "false".
  podLabels: {}
  podAnnotations: {}
  # Resources of those pods. Default: 50m of CPU and 64Mi to 256Mi of memory. If `resources` has
  # these kinds, also a CPU limit of 200m, and 128Mi of ephemeral storage.
  resources: {}
  # They do not get the members' priorityClassName, with which they could evict other pods at each
  # run.
  priorityClassName: ""

# CronJob that renews the certificates of initJob in the last third of their lifetime, or when they
# lack a name. It changes no other Secret. For backendTLSPolicy it also copies the API's CA, even
# with enabled: false.
renewal:
  enabled: true
  # Default: every hour, or every minute if a lifetime is shorter than a day. Every five minutes if
  # it copies a CA from a Secret that it does not renew.
  schedule: ""

# Let cert-manager create and renew the certificates; initJob then only creates the key-encryption
# key.
certManager:
  enabled: false
  duration: 2160h
  renewBefore: 720h

persistence:
  # Default: the default class of the Kubernetes cluster.
  storageClass: ""
  # Each post-quantum key needs 12.5 MiB: 8Gi holds about 500 of them, and 10,000 need 140Gi.
  size: 8Gi
  # Volumes of pods beyond `replicas`. A removed member can join again only with an empty volume, so
  # its old volume must be deleted: by you (Retain) or immediately by Kubernetes (Delete). WARNING:
  # with Delete, `kubectl scale --replicas=0`, or 1 by mistake, destroys the cluster with all its
  # data.
  whenScaled: Retain

# Give limits.memory in Mi or Gi: nine tenths of it are the limit of Go's heap. These values suit up
# to about 20,000 keys. With 100,000 keys, set the request and the limit to 2Gi ("Memory" in
# docs/operate/operations.md).
resources:
  requests: {cpu: 250m, memory: 512Mi}
  limits: {memory: 1Gi}

# Host names or IP addresses at which people reach the API, besides the host of oidc.redirectUrl.
# The API's certificate gets them all. After an upgrade, the next run of `renewal` adds new ones to
# the certificate of initJob.
publicNames: []
# HTTPRoute of the Gateway API: see "Gateway" in docs/start/kubernetes.md, also for its versions.
httpRoute:
  enabled: false
  # Gateways with an HTTPS listener that admits routes of this namespace: [{name: public, namespace:
  # gateway, sectionName: https}].
  parentRefs: []
  # Default: the host of oidc.redirectUrl and the host names in publicNames.
  hostnames: []
  # Limit for a whole request, which would also end event streams and restores. 0s: none. "": the
  # Gateway's own, for one that rejects the field.
  timeout: 0s
  labels: {}
  annotations: {}
# BackendTLSPolicy, with which a Gateway uses HTTPS with the members and verifies them.
backendTLSPolicy:
  # auto: with httpRoute. true: also for a route of your own.
  enabled: auto
  # Name that the members' certificate must have. Default: NAME.NAMESPACE.svc. This and caConfigMap
  # also apply to ingress.traefik.
  hostname: ""
  # Your own ConfigMap with the CA of that certificate as ca.crt. Default: NAME-api-ca, into which
  # the Job and the CronJob copy ca.crt of the API's Secret, whoever issues it.
  caConfigMap: ""
# Ingress for the host of oidc.redirectUrl and the host names in publicNames: see "Ingress and
# proxies" in docs/start/kubernetes.md.
ingress:
  enabled: false
  # Default: the default class of the Kubernetes cluster.
  className: ""
  # Secret with the certificate that people's browsers get. Default: the controller's own.
  tlsSecret: ""
  # Make Traefik (3.4 or later) use HTTPS with the members, with a ServersTransport. auto: if Helm
  # sees that kind, className contains "traefik", and service.annotations set no scheme or
  # transport. Traefik's safeNaming needs true and an annotation: see "Ingress and proxies".
  traefik: auto
  # They are added to the chart's annotations for ingress-nginx, and override those.
  annotations: {}

service:
  type: ClusterIP
  annotations: {}
  # Port for the API besides 8200, such as 443 with the type LoadBalancer. 0: none.
  publicPort: 0
# Service for the leader only, for callers that cannot reach pods by name.
leaderService:
  type: ClusterIP
  annotations: {}

# Run members on different Kubernetes nodes: preferred, required or none. With preferred, members
# share a node if there are too few, and its loss can stop the cluster. With required, such pods
# stay Pending: have at least one more Kubernetes node than replicas, so that one can be drained.
podAntiAffinity: preferred
# Kubernetes node label over which pods are spread if possible. Empty: none.
topologyKey: topology.kubernetes.io/zone
# More affinity of the members. A podAntiAffinity here replaces the one above.
affinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
# Time that a pod must be ready before a rolling update restarts the next one.
minReadySeconds: 5
# At least 2 s (preStop) plus --shutdown-timeout (10 s) plus the time to finish requests.
terminationGracePeriodSeconds: 60

networkPolicy:
  enabled: true
  # Allowed API clients: a list of NetworkPolicyPeer. Default: all.
  apiFrom: []
  # Allowed destinations in addition to other members and DNS: a list of NetworkPolicyEgressRule.
  # Default: all. They also apply to the Jobs, and must include the Kubernetes API.
  egress: []
  # Ports through which a service mesh tunnels: 15008 for Istio's ambient mode, 4143 for Linkerd.
  # They are open to the members and to apiFrom.
  meshPorts: []

logicalClouds:
  # Create a service account for logical clouds in this Kubernetes cluster; you register it
  # yourself. It has the power of a cluster administrator.
  enabled: false
  # Turn logical clouds off altogether, in a cluster that is only for validators.
  disabled: false

metrics:
  # ServiceMonitor (monitoring.coreos.com/v1). It needs a certificate or a token with the role
  # viewer.
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
    # Secret with a client certificate in tls.crt and tls.key. It takes the place of tokenSecret,
    # and also works after a restore, and at nodes that start sealed or without a leader.
    certificateSecret: ""
    tokenSecret: {name: "", key: token}
  # Alerts (PrometheusRule). KeystewardDiskLow needs the kubelet's metrics.
  alerts:
    enabled: false
    # Labels of the PrometheusRule, by which Prometheus selects it.
    labels: {}
    # Labels of every alert, such as {team: staking}.
    ruleLabels: {}
    # Severities by alert, such as {KeystewardGraveChange: critical}.
    severities: {}
    # The label that tells Kubernetes clusters apart, if one Prometheus has the series of several.
    clusterLabel: cluster
    # Names of alerts to leave out, such as KeystewardDiskLow.
    disabled: []
    # Where people on call read docs/runbook.md. Each alert links to its section there.
    runbookUrl: https://github.com/keysteward/keysteward/blob/main/docs/runbook.md
    restingLongerThan: 24h
    # Number of keys that are quarantined because their leases expired.
    leasesRanOutKeys: 10
    certificateEndsInDays: 14
    diskFreePercent: 15
    # Maximum wait of a pod for keys. Set it longer than deposits take on your network.
    podsWaitSeconds: 3600
    leaderChangesPerHour: 5
  # ConfigMap with a Grafana dashboard (dashboards/keysteward.json) and the label that the sidecar
  # of Grafana's chart looks for. For a folder: annotations: {grafana_folder: Keysteward}.
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}
    annotations: {}

log:
  format: json
  level: info
  # Log level of requests and their commands: debug or info.
  requests: debug
# OTLP/HTTP receiver of traces, such as http://otel-collector.observability:4318. Default: no
# traces. Set other OpenTelemetry variables (such as OTEL_TRACES_SAMPLER) in extraEnv.
tracing:
  endpoint: ""
# Where audit records are appended: /dev/stdout for the log collector, or a file in a volume.
# Nothing rotates such a file.
auditFile: ""

# Scheduled backups. Default: none.
backups:
  # Interval, such as 1h.
  every: ""
  # s3://BUCKET/PREFIX, or a folder that all pods share (extraVolumes, extraVolumeMounts).
  to: ""
  # Number to keep. 0: all.
  keep: 48
  s3:
    # URL of an S3-compatible server. Default: Amazon S3.
    endpoint: ""
    region: ""
    pathStyle: false
    # Secret with an AWS credentials file in the field credentialsKey, and optionally the server's
    # CAs in the field caKey. Default: the credentials of the pods' service account.
    secret: ""
    credentialsKey: credentials
    caKey: ""

# Flags and environment variables without a value above.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# Containers beside each member, such as a KMS plugin. Give an init container `restartPolicy:
# Always` to start it before the member.
extraContainers: []
extraInitContainers: []
# More objects of the release, each as a map or a string. They are templates: write {{ "{{" }} for
# two literal braces.
extraObjects: []
