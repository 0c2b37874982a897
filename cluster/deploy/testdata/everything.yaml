fullnameOverride: ""
replicas: 5
founders: 3
witness: {leaseDuration: 5m}
allowedNamespaces: [validators, more]
network: {name: hoodi}
signer: {enabled: true, operations: true, confirmAttestations: 2, confirmMode: strict}
maxFeatureLevel: 14
beaconApi: [http://beacon-0:5052, http://beacon-1:5052]
beaconApiSecret: {name: beacon, urlsKey: urls, headersKey: lines}
deposits:
  executionRpcSecret: {name: execution, urlsKey: urls, headersKey: lines}
  executionRpc: [http://geth-0:8545, http://geth-1:8545]
  withdrawalAddress: "0x00000000219ab540356cBB839Cbe05303d7705Fa"
  allowedWithdrawalAddresses: ["0x000000000000000000000000000000000000dEaD"]
  compounding: true
  funding: {secret: funding}
  startBlock: 100
  seedStartIndexes: [4711, 2000000]
  indexAll: true
  seedUnusedBeforeStartBlock: true
secrets: {tokenHashes: hashes}
extraSeal: ["kms:unix:///var/run/kms/socket"]
certManager: {enabled: true}
persistence: {storageClass: fast}
podAntiAffinity: required
nodeSelector: {disk: ssd}
tolerations: [{key: a, operator: Exists}]
networkPolicy:
  apiFrom: [{namespaceSelector: {matchLabels: {a: b}}}]
  meshPorts: [15008]
  egress: [{to: [{ipBlock: {cidr: 10.0.0.0/8}}]}]
logicalClouds: {enabled: true}
metrics:
  serviceMonitor: {enabled: true, labels: {release: prom}, tokenSecret: {name: prom-token}}
  alerts: {enabled: true}
  dashboard: {enabled: true, annotations: {grafana_folder: Keysteward}}
tracing: {endpoint: "http://otel:4318"}
backups:
  every: 1h
  to: s3://backups/keysteward
  s3: {endpoint: "https://s3.test", region: eu, pathStyle: true, secret: s3, caKey: ca.crt}
auditFile: /var/lib/keysteward/audit.jsonl
extraArgs: ["--heartbeat-timeout=2s"]
extraEnv: [{name: A, value: b}]
extraVolumes: [{name: kms, emptyDir: {}}]
extraVolumeMounts: [{name: kms, mountPath: /var/run/kms}]
podAnnotations: {a: b}
podLabels: {c: d}
service: {annotations: {x: "yes"}, publicPort: 443}
publicNames: [keys.example.org, 192.0.2.7]
httpRoute: {enabled: true, parentRefs: [{name: public, namespace: gateway, sectionName: https}], labels: {a: b}, annotations: {c: d}}
extraObjects: [{apiVersion: v1, kind: ServiceAccount, metadata: {name: "{{ .Release.Name }}-extra"}}]
ingress: {enabled: true, traefik: true, className: nginx, tlsSecret: public-tls, annotations: {a: b}}
priorityClassName: high
imagePullSecrets: [{name: pull}]
sessionDuration: 1h
oidc:
  emailDomains: [example.org, example.com]
  downloadUrl: https://tools.example.org/keysteward
  issuer: https://login.example.org
  clientId: keysteward
  redirectUrl: https://keysteward.example.org/v1/session/oidc/callback
  users: [{group: staking, role: operator, namespaces: [validators], combine: true}]
  secret: oidc
  caKey: ca.crt
