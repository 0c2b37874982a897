# Values of cluster/deploy/chart for docs/start/run-validators.md.
# Change the lines that are marked EDIT.
image: {repository: keysteward, tag: dev} # EDIT: where your Kubernetes nodes find the image
network: {name: hoodi} # EDIT: mainnet, hoodi or sepolia
beaconApi: http://beacon.ethereum.svc:3500 # EDIT: the REST API of your beacon node
deposits:
  # The cluster pays for nothing, so it needs no funding account.
  enabled: false
  executionRpc: [http://geth.ethereum.svc:8545] # EDIT: the JSON-RPC URL of your execution client, which has the keys' deposits

signer: {enabled: true}
# The validators' pods get signatures for the pool main, and never a keystore.
pods: ["validators/validator=1000:remote:pool=main"]
# A stolen credential can exit at most this many validators of a pool in a day.
maxExitsPerDay: 10
# Each member needs a Kubernetes node of its own. With a fourth node, a member can move when one is
# drained.
podAntiAffinity: required
logicalClouds: {disabled: true}
