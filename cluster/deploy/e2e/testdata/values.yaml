image: {tag: dev, pullPolicy: Never}
pods: ["validators/validator=4"]
network:
  name: custom
  custom:
    chainId: @CHAIN_ID@
    depositContract: "@CONTRACT@"
    forkVersion: "@FORK@"
    confirmations: 1
deposits:
  # Nothing listens here, so deposits show that the URL in the Secret is used.
  executionRpc: ["http://127.0.0.1:1"]
  executionRpcSecret: {name: execution, urlsKey: urls, headersKey: headers}
  withdrawalAddress: "0x000000000000000000000000000000000000dEaD"
  funding: {secret: funding}
  maxPerDay: 1000
resources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 1Gi}
minReadySeconds: 1
log: {format: text, level: info}
# For slashing protection files.
extraArgs: ["--genesis-time=@GENESIS@", "--genesis-validators-root=0x4b53574400000000000000000000000000000000000000000000000000000000"]
# The IDs are like those that OpenShift assigns.
podSecurityContext: {runAsUser: 1000680000, runAsGroup: 0, fsGroup: 1000680000}
