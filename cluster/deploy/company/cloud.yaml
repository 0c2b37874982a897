# A team's logical cloud for docs/start/kubeconfigs.md. Change the lines that are marked EDIT.
apiVersion: keysteward.io/v1
kind: LogicalCloud
metadata: {project: shop, name: web} # EDIT: each team's cloud needs a name of its own
spec:
  namespace: web # EDIT: the team's namespace, which is created if it is missing
  # Without this, removing the cloud deletes the namespace with its volumes.
  keepNamespace: true
  clusters: [acme/eu] # EDIT: the clusters of step 4
  users: [web]
  identities:
    web: {group: team-web} # EDIT: the team's group, exactly as your provider sends it
  clusterRoles: [edit]
  podSecurity: baseline
