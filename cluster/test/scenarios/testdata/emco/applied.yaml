# What rsync would apply for the cloud web in client/internal/emco/testdata, and an object of its user.
apiVersion: v1
kind: Namespace
metadata: {name: web, labels: {team: web, emco/deployment-id: 7-logical-cloud}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: web}
data: {color: blue}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: small, namespace: web}
spec: {hard: {pods: "20", count/deployments.extensions: "5"}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: web-role0, namespace: web}
rules: [{apiGroups: ["", apps, k8splugin.io], resources: [pods, deployments, resourcebundlestates], verbs: [get, list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: web-roleBinding0, namespace: web}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: web-role0}
subjects: [{kind: User, name: alice}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: web-clusterRole1}
rules: [{apiGroups: [""], resources: [nodes], verbs: [list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: web-clusterRoleBinding1}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: web-clusterRole1}
subjects: [{kind: User, name: alice}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: web-role2, namespace: kube-public}
rules: [{apiGroups: [""], resources: [configmaps], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: web-roleBinding2, namespace: kube-public}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: web-role2}
subjects: [{kind: User, name: alice}]
