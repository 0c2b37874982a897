# Values of cluster/deploy/validators/chart for docs/run-validators.md. Change the lines that are marked EDIT.
pool: main
replicas: 3
client: prysm # For other clients, see docs/shared-pools.md.
image: "" # EDIT: the image of validator (not beacon-chain) from Prysm's installation guide. Version 7.1.6 was run
network: hoodi # EDIT: as in keysteward.yaml
beaconNode: beacon.ethereum.svc:4000 # EDIT: the gRPC API of your Prysm beacon node
feeRecipient: "0x…" # EDIT: as in pool.yaml
networkPolicy: {enabled: true}
keysteward:
  image: keysteward:dev # EDIT: REPOSITORY:TAG from keysteward.yaml
  caFrom: keysteward/keysteward-api-tls
