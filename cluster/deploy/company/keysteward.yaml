# Values of cluster/deploy/chart for docs/start/kubeconfigs.md.
# Change the lines that are marked EDIT.
image: {repository: keysteward, tag: dev} # EDIT: where your Kubernetes nodes find the image
oidc:
  issuer: https://id.example.org # EDIT: the issuer URL of your identity provider
  clientId: keysteward # EDIT: the client that you registered there
  secret: oidc
  redirectUrl: https://keys.example.org/v1/session/oidc/callback # EDIT: only the host; the Gateway serves it
  scopes: [email] # EDIT: [email, groups] for Okta or Dex, [email, profile] for authentik
  contact: platform@example.org # EDIT: whom people without access should ask
  # Who may sign in. The role user gets only the kubeconfigs of the clouds that name the person or
  # her team.
  users:
    - {group: staff, role: user} # EDIT: a group that has all who need kubectl
httpRoute:
  enabled: true
  parentRefs:
    - {name: keysteward, namespace: keysteward-gateway, sectionName: https} # EDIT only if you do not use gateway.yaml

# No pod gets validator keys, so the members may read no pods or nodes.
pods: []
# Each member needs a Kubernetes node of its own. With a fourth node, a member can move when one is
# drained.
podAntiAffinity: required

# Step 7 turns this on:
# backups: {every: 1h, to: s3://BUCKET/PREFIX, s3: {region: REGION, secret: s3}}
