# A cluster of three nodes with the chart's default values:
#   kubectl apply -f cluster/deploy/kustomize/namespace.yaml
#   kubectl apply -k cluster/deploy/kustomize
# To configure it, patch the ConfigMap keysteward-config in an overlay: each flag of
# `keysteward server` is KEYSTEWARD_FLAG. Then restart:
#   kubectl -n keysteward rollout restart statefulset/keysteward
# The Namespace is not among the resources, so that kubectl delete -k leaves the key-encryption key
# and the volumes.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: keysteward
resources:
  - keysteward.yaml
images:
  - name: keysteward
    newTag: dev
