# Values of cluster/deploy/chart for docs/start/test-network.md.
# Change the lines that are marked EDIT.
image: {repository: keysteward, tag: dev} # EDIT: where your Kubernetes nodes find the image
network: {name: custom}
beaconApi: http://beacon.ethereum.svc:3500 # EDIT: the REST API of your beacon node, from which the servers read the network
deposits:
  executionRpc: [http://geth.ethereum.svc:8545] # EDIT: the JSON-RPC URL of your execution client
  withdrawalAddress: "0x…" # EDIT: owns the stakes that the cluster pays for
  funding: {secret: funding, keystoreKey: keystore.json, passwordKey: password}
  maxPerDay: 1000

signer: {enabled: true}
# The validators' pods get signatures for the pool main, and never a keystore.
pods: ["validators/validator=1000:remote:pool=main"]
logicalClouds: {disabled: true}
