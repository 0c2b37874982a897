# Servers under Argo CD, with cert-manager, Traefik's Ingress, Vault's injector and a quota.
image: {repository: registry.example.org/keysteward, tag: v1}
imagePullSecrets: [{name: registry}]
podLabels: {team: staking}
podAnnotations: {vault.hashicorp.com/agent-inject: "true"}
initJob:
  ttlSecondsAfterFinished: 0
  podAnnotations: {vault.hashicorp.com/agent-inject: "false"}
resources: {limits: {cpu: 2}}
certManager: {enabled: true}
publicNames: [keys.example.org]
ingress: {enabled: true, className: traefik, tlsSecret: public-tls, traefik: true}
networkPolicy: {egress: [{ports: [{port: 443}, {port: 6443}]}]}
backups: {every: 1h, to: s3://backups/keysteward, s3: {region: eu-west-1}}
