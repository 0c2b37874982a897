apiVersion: v1
kind: ServiceAccount
metadata: {name: keysteward-registered, namespace: kube-system}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: keysteward-registered}
rules:
  - {apiGroups: [""], resources: [namespaces, resourcequotas, limitranges, serviceaccounts], verbs: [get, list, create, patch, delete]}
  - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [roles, clusterroles], verbs: [get, list, create, patch, delete, bind, escalate]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [rolebindings, clusterrolebindings], verbs: [get, list, create, patch, delete]}
  - {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests], verbs: [get, list, watch, create, delete]}
  - {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests/approval], verbs: [update]}
  - {apiGroups: [certificates.k8s.io], resources: [signers], resourceNames: [kubernetes.io/kube-apiserver-client], verbs: [approve]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: keysteward-registered}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: keysteward-registered}
subjects: [{kind: ServiceAccount, name: keysteward-registered, namespace: kube-system}]
---
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: keysteward-registered
  namespace: kube-system
  annotations: {kubernetes.io/service-account.name: keysteward-registered}
