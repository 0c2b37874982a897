# Values of cluster/deploy/validators/chart for docs/run-validators.md. Change the lines that are marked EDIT.
pool: main
replicas: 3
client: prysm # For other clients, see docs/shared-pools.md.
network: hoodi # EDIT: as in keysteward.yaml
beaconNode: http://beacon.ethereum.svc:3500 # EDIT: the REST API of your beacon node
feeRecipient: "0x…" # EDIT: as in pool.yaml
networkPolicy: {enabled: true}
keysteward:
  image: keysteward:dev # EDIT: REPOSITORY:TAG from keysteward.yaml
  caFrom: keysteward/keysteward-api-tls
