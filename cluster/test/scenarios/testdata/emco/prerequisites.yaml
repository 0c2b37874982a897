version: emco/v2
resourceContext:
  anchor: projects
metadata:
  name: shop
---
version: emco/v2
resourceContext:
  anchor: controllers
metadata:
  name: rsync
spec: {host: rsync.example, port: 9031}
---
version: emco/v2
resourceContext:
  anchor: dtc-controllers
metadata:
  name: nps
spec: {host: nps.example, port: 9038, type: action, priority: 1}
---
version: emco/v2
resourceContext:
  anchor: cluster-providers
metadata:
  name: acme
---
version: emco/v2
resourceContext:
  anchor: cluster-providers/acme/clusters
metadata:
  name: eu
file: EU_KUBECONFIG
---
version: emco/v2
resourceContext:
  anchor: cluster-providers/acme/clusters/eu/labels
clusterLabel: edge
---
version: emco/v2
resourceContext:
  anchor: cluster-providers/acme/clusters/eu/kv-pairs
metadata:
  name: site
spec: {kv: [{rack: r7}]}
---
version: emco/v2
resourceContext:
  anchor: cluster-providers/acme/clusters
metadata:
  name: us
file: US_KUBECONFIG
---
version: emco/v2
resourceContext:
  anchor: cluster-providers/acme/clusters/us/labels
label-name: core
---
version: emco/v2
resourceContext:
  anchor: projects/shop/logical-clouds
metadata:
  name: admin
spec: {level: "0"}
---
version: emco/v2
resourceContext:
  anchor: projects/shop/logical-clouds/admin/cluster-references
metadata:
  name: eu
spec: {clusterProvider: acme, cluster: eu, loadbalancerIp: "0.0.0.0"}
---
version: emco/v2
resourceContext:
  anchor: projects/shop/logical-clouds
metadata:
  name: web
spec:
  namespace: web
  user: {userName: alice, type: certificate}
---
version: emco/v2
resourceContext:
  anchor: projects/shop/logical-clouds/web/cluster-quotas
metadata:
  name: large
spec:
  configmaps: '50'
  count/cronjobs.batch: '50'
  count/deployments.apps: '50'
  count/deployments.extensions: '50'
  count/jobs.batch: '50'
  count/replicasets.apps: '50'
  count/replicationcontrollers: '50'
  count/statefulsets.apps: '50'
  limits.cpu: '50'
  limits.ephemeral-storage: '50'
  limits.memory: '50'
  persistentvolumeclaims: '50'
  pods: '50'
  replicationcontrollers: '50'
  requests.cpu: '50'
  requests.ephemeral-storage: '50'
  requests.memory: '50'
  requests.storage: '50'
  resourcequotas: '50'
  secrets: '50'
  services: '50'
  services.loadbalancers: '50'
  services.nodeports: '50'
---
version: emco/v2
resourceContext:
  anchor: projects/shop/logical-clouds/web/user-permissions
metadata:
  name: apps
spec:
  namespace: web
  apiGroups: ["", apps, extensions, k8splugin.io]
  resources: [configmaps, deployments, pods, resourcebundlestates, secrets, services]
  verbs: [get, list]
---
version: emco/v2
resourceContext:
  anchor: projects/shop/logical-clouds/web/user-permissions
metadata:
  name: everywhere
spec: {namespace: "", apiGroups: ["*"], resources: ["*"], verbs: [watch]}
---
version: emco/v2
resourceContext:
  anchor: projects/shop/logical-clouds/web/cluster-references
metadata:
  name: eu
spec: {clusterProvider: acme, cluster: eu, loadbalancerIp: "0.0.0.0"}
---
version: emco/v2
resourceContext:
  anchor: projects/shop/logical-clouds/web/cluster-references
metadata:
  name: us
spec: {cluster-provider: acme, cluster-name: us, loadbalancer-ip: "0.0.0.0"}
