# The shared pool to join. It must list this namespace. Required.
pool: ""
# One of the pool's `shared.groups`, such as this release's client or site. The copies of a key go
# to different groups.
group: ""
replicas: 3
# Name of the objects. Default: the release's name. Set it if a parent chart has this one more than
# once.
fullnameOverride: ""

# One of `clients` below. To mix clients, install one release for each with the same pool.
client: lighthouse
# The client's image: a release whose notes name the date of your network's latest fork, because an
# older one misses every duty from then on. Like keysteward.image, it can end in @sha256:….
# Required, except on the network custom, where the default is the one in `clients`.
image: ""
imagePullSecrets: []
# A name that the client knows, such as mainnet or hoodi, or custom for a network of your own.
# Required.
network: ""
# For the network custom: a ConfigMap with its config.yaml, and for Lighthouse also
# deposit_contract_block.txt. It is mounted at /network. With the preset minimal, Lodestar needs
# LODESTAR_PRESET=minimal in `extraEnv`, and Prysm and Nimbus an `image` built for it.
networkConfigMap: ""
# URL of a beacon node's REST API. Required, unless `beaconNodes` is set. Prysm also takes the
# HOST:PORT of a gRPC API, to which it is slow to reconnect. With two copies of each key, install
# two releases, each with its own `group` and beacon node.
beaconNode: ""
# Several beacon nodes, in place of `beaconNode`. The client switches to another one if one fails;
# Vero needs most of them to agree.
beaconNodes: []
# Registers the validators with builders and proposes their blocks. The beacon nodes need MEV-Boost
# for that. From Gloas on this reaches no relay: name them in the pool's `builders` too, each with
# its maxExecutionPaymentGwei. For a cap above 0, Lodestar first needs
# --allowDangerousTrustedPayments in `extraArgs`.
builder: false
# Used for a key until the proxy has set the pool's, and if the pool has none. Required. On
# mainnet it cannot be the zero address.
feeRecipient: ""
# More flags of the client. Leave its doppelganger check off: other pods sign with the same keys.
extraArgs: []
resources:
  requests: {cpu: 250m, memory: 256Mi}
  limits: {memory: 2Gi}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# Additional pod annotations and labels. They cannot replace the labels that select the pods.
podAnnotations: {}
podLabels: {}
# Security context of the pods. On OpenShift, set the three IDs to auto, so that the platform
# chooses them. Both containers need the same user, because the proxy reads the client's token.
podSecurityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532}
# More variables and mounts of the client's container, and more volumes and containers of the pod.
extraEnv: []
extraVolumeMounts: []
extraVolumes: []
extraContainers: []
# More objects of the release, each as a map or a string. They are templates: write {{ "{{" }} for
# two literal braces.
extraObjects: []

# PodMonitor (monitoring.coreos.com/v1) for the metrics of the proxies.
podMonitor: {enabled: false, interval: 30s, labels: {}}

networkPolicy:
  # Lets other pods reach only the proxy's health port.
  enabled: false
  # Further allowed traffic to the pods, such as to the client's metrics or a mesh's port: a list of
  # NetworkPolicyIngressRule.
  ingress: []
  # Allowed destinations, which must include DNS, the signers and the beacon nodes: a list of
  # NetworkPolicyEgressRule. Default: all. From Gloas on, Vero must also reach the pool's builders.
  egress: []

# More than four epochs (1536 s): a stopping pod signs that long if no other pod takes its keys.
terminationGracePeriodSeconds: 1600

# The value `pods` of Keysteward's chart must allow this account. The first release in a namespace
# creates it, and `helm uninstall` keeps it for the others.
serviceAccount: {name: validator, create: true, annotations: {}, labels: {}}

keysteward:
  image: keysteward:dev
  # Each node by its name, so that the proxy can switch from one that hangs to another.
  signers:
    - https://keysteward-0.keysteward-peers.keysteward.svc.cluster.local:9000
    - https://keysteward-1.keysteward-peers.keysteward.svc.cluster.local:9000
    - https://keysteward-2.keysteward-peers.keysteward.svc.cluster.local:9000
  # Set this if `signers` has only a load balancer. Otherwise `status` warns of a proxy that knows too
  # few nodes.
  loadBalanced: false
  # Has the CA of their certificates as ca.crt.
  caConfigMap: keysteward-ca
  # NAMESPACE/SECRET from which helm install and helm upgrade copy ca.crt, in place of caConfigMap.
  # helm template cannot.
  caFrom: ""
  tokenAudience: keysteward
  # Lifetime of a pod's token, 600 or more. Pods keep signing for at least a fifth of it while the
  # Kubernetes API is down. A stolen token works for as long as it lasts, unless its pod is deleted:
  # see SECURITY.md.
  tokenExpirationSeconds: 86400
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 256Mi}

# How each client starts without keys, with its keymanager API on 127.0.0.1:5062.
#   image              is the default on the network custom only
#   args               templates, in which .Values.beaconNode has all beacon nodes, separated by commas
#   flagPerBeaconNode  repeats an argument with .Values.beaconNode for each beacon node instead
#   restArgs           are added if the beacon nodes are URLs with http:// or https://
#   builderArgs        are added if `builder` is true
#   payloadArg         makes the client take the payload with the block, because some beacon nodes keep only the one
#                      that they built last, which can be another copy's. It is added unless `extraArgs` has that flag
#   payloadArgSince    is the first release with that flag. An older one would not start, so the image's tag must name
#                      this version or a later one. With any other tag, put the flag into `extraArgs`
#   customNetworkArgs  are added with `networkConfigMap`. On the network custom, a client that has some loses the arguments
#                      with .Values.network
#   knowsCustom        keeps those arguments, for a client that takes custom as the name of a network
#   keyFile            is created empty before the client starts
#   tokenFile          is where the client writes that API's token. A client without one must poll its public keys at
#                      http://127.0.0.1:9000
clients:
  lighthouse:
    image: sigp/lighthouse:v8.3.3
    command: [lighthouse]
    tokenFile: /data/validators/api-token.txt
    args:
      - --network={{ .Values.network }}
      - vc
      - --datadir=/data
      - --init-slashing-protection
      - --beacon-nodes={{ .Values.beaconNode }}
      - --suggested-fee-recipient={{ .Values.feeRecipient }}
      - --http
      - --http-port=5062
      - --logfile-max-number=0
    payloadArg: --stateless-block-production
    payloadArgSince: 8.3.0
    builderArgs: [--builder-proposals]
    customNetworkArgs: [--testnet-dir=/network]
  teku:
    image: consensys/teku:26.10.3
    tokenFile: /data/keymanager/token
    args:
      - validator-client
      - --network={{ .Values.network }}
      - --data-path=/data/teku
      - --beacon-node-api-endpoint={{ .Values.beaconNode }}
      - --validators-proposer-default-fee-recipient={{ .Values.feeRecipient }}
      - --validators-external-signer-url=http://127.0.0.1:9000 # else it imports no remote keys
      - --doppelganger-detection-enabled=false
      - --validator-api-enabled=true
      - --validator-api-interface=127.0.0.1 # the image sets 0.0.0.0, on which Teku does not start without TLS
      - --validator-api-port=5062
      - --validator-api-bearer-file=/data/keymanager/token
      - --Xvalidator-api-ssl-enabled=false
      - --log-destination=CONSOLE
    builderArgs: [--validators-builder-registration-default-enabled=true]
    customNetworkArgs: [--network=/network/config.yaml]
  prysm:
    image: offchainlabs/prysm-validator:v7.3.2
    tokenFile: /data/keymanager/token
    keyFile: /data/remote-keys.txt # Set it to "" for Prysm 7.1, which needs none and can hang at its start with one.
    args:
      - --{{ .Values.network }}
      - --accept-terms-of-use
      - --datadir=/data/prysm
      - --wallet-dir=/data/wallet
      - --beacon-{{ regexMatch "^https?://" .Values.beaconNode | ternary "rest-api" "rpc" }}-provider={{ .Values.beaconNode }}
      - --suggested-fee-recipient={{ .Values.feeRecipient }}
      - --validators-external-signer-url=http://127.0.0.1:9000
      - --validators-external-signer-key-file={{ .Values.clients.prysm.keyFile }} # else it imports no remote keys
      - --rpc
      - --http-host=127.0.0.1
      - --http-port=5062
      - --keymanager-token-file=/data/keymanager/token
    restArgs: [--enable-beacon-rest-api]
    payloadArg: --stateless
    payloadArgSince: 7.1.5
    builderArgs: [--enable-builder]
    customNetworkArgs: [--chain-config-file=/network/config.yaml]
  nimbus:
    image: statusim/nimbus-validator-client:multiarch-v26.10.2
    flagPerBeaconNode: true
    # Nimbus writes no token, so it gets the pod's UID. Only the pod's containers reach the API.
    tokenFile: /var/run/pod/uid
    args:
      - --data-dir=/data/nimbus
      - --non-interactive
      - --beacon-node={{ .Values.beaconNode }}
      - --suggested-fee-recipient={{ .Values.feeRecipient }}
      - --doppelganger-detection=off
      - --keymanager
      - --keymanager-port=5062
      - --keymanager-token-file=/var/run/pod/uid
    builderArgs: [--payload-builder=true]
    customNetworkArgs: [] # It reads the network from its beacon node.
  lodestar:
    image: chainsafe/lodestar:v1.51.0
    tokenFile: /data/token
    args:
      - validator
      - --network={{ .Values.network }}
      - --dataDir=/data/lodestar
      - --beaconNodes={{ .Values.beaconNode }}
      - --suggestedFeeRecipient={{ .Values.feeRecipient }}
      - --keymanager
      - --keymanager.port=5062
      - --keymanager.tokenFile=/data/token
    payloadArg: --payloadLocal=false
    payloadArgSince: 1.46.0
    builderArgs: [--builder]
    customNetworkArgs: [--paramsFile=/network/config.yaml]
  vero:
    # Set `image` to the one that Vero's documentation names.
    tokenFile: /data/token
    args:
      - --network={{ .Values.network }}
      - --data-dir=/data/vero
      - --beacon-node-urls={{ .Values.beaconNode }}
      - --fee-recipient={{ .Values.feeRecipient }}
      - --enable-keymanager-api
      - --keymanager-api-address=127.0.0.1
      - --keymanager-api-port=5062
      - --keymanager-api-token-file-path=/data/token
    builderArgs: [--use-external-builder]
    customNetworkArgs: [--network-custom-config-path=/network/config.yaml]
    knowsCustom: true
