# A cluster of three nodes with the chart's default values:
#   kubectl apply -k cluster/deploy/kustomize
# To configure it, patch the ConfigMap keysteward-config in an overlay: each flag of
# `keysteward server` is KEYSTEWARD_FLAG. Then restart:
#   kubectl -n keysteward rollout restart statefulset/keysteward
# To remove it, but not its namespace with the key-encryption key and the volumes:
#   kubectl delete -k cluster/deploy/uninstall --ignore-not-found
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: keysteward
resources:
  - namespace.yaml
  - keysteward.yaml
images:
  - name: keysteward
    newTag: dev
