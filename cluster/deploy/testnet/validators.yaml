# Values of cluster/deploy/validators/chart for docs/start/test-network.md.
# Change the lines that are marked EDIT.
pool: main
replicas: 3
client: prysm # For other clients, see docs/validators/shared-pools.md.
image: "offchainlabs/prysm-validator:v…" # EDIT: a release that knows your network's forks, built for its preset
network: custom
networkConfigMap: network
beaconNode: http://beacon.ethereum.svc:3500 # EDIT: the REST API of your beacon node
feeRecipient: "0x…" # EDIT: as in pool.yaml
keysteward:
  image: keysteward:dev # EDIT: REPOSITORY:TAG from keysteward.yaml
  caFrom: keysteward/keysteward-api-tls
