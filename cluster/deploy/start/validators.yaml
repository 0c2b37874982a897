# Values of cluster/deploy/validators/chart for docs/start/run-validators.md.
# Change the lines that are marked EDIT.
pool: main
replicas: 3
client: prysm # For other clients, see docs/validators/shared-pools.md.
image: "offchainlabs/prysm-validator:v…" # EDIT: a release whose notes name the date of your network's latest fork (docs/validators/forks.md)
network: hoodi # EDIT: as in keysteward.yaml
beaconNode: http://beacon.ethereum.svc:3500 # EDIT: the REST API of your beacon node
feeRecipient: "0x…" # EDIT: as in pool.yaml
networkPolicy: {enabled: true}
keysteward:
  image: keysteward:dev # EDIT: REPOSITORY:TAG from keysteward.yaml
  caFrom: keysteward/keysteward-api-tls # Argo CD cannot read it: see "Argo CD and Flux" in docs/start/kubernetes.md
