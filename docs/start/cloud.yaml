# The logical cloud of getting-started.md: Alice may view the namespace "web" in the Kubernetes
# cluster acme/eu.
apiVersion: keysteward.io/v1
kind: LogicalCloud
metadata: {project: shop, name: web}
spec:
  namespace: web
  keepNamespace: true
  clusters: [acme/eu]
  users: [alice]
  clusterRoles: [view]
