# Values of cluster/deploy/validators/chart for docs/start/run-validators.md. Change the lines that are marked EDIT.
pool: main
replicas: 3
client: prysm # For other clients, see docs/validators/shared-pools.md.
# Prysm 7.1.6 loses every block on a network with the Gloas fork, such as Hoodi. The default image is later, but was not run.
image: "" # EDIT if the release notes of the default image do not say that it signs Gloas blocks remotely
network: hoodi # EDIT: as in keysteward.yaml
beaconNode: http://beacon.ethereum.svc:3500 # EDIT: the REST API of your beacon node
feeRecipient: "0x…" # EDIT: as in pool.yaml
networkPolicy: {enabled: true}
keysteward:
  image: keysteward:dev # EDIT: REPOSITORY:TAG from keysteward.yaml
  caFrom: keysteward/keysteward-api-tls # Argo CD cannot read it: see "Argo CD and Flux" in docs/start/kubernetes.md
