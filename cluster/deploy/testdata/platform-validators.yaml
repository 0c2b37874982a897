# Lighthouse on mainnet, with two beacon nodes, builders, monitoring and the user IDs of OpenShift.
pool: main
group: east
client: lighthouse
image: registry.example.org/lighthouse:v1
imagePullSecrets: [{name: registry}]
network: mainnet
beaconNodes: [http://beacon-a.ethereum.svc:5052, http://beacon-b.ethereum.svc:5052]
builder: true
feeRecipient: "0x000000000000000000000000000000000000dEaD"
podLabels: {team: staking}
podSecurityContext: {runAsUser: auto, runAsGroup: auto, fsGroup: auto}
podMonitor: {enabled: true}
