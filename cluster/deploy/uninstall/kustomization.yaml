# The plain manifests without their Namespace, which holds the key-encryption key and the volumes:
#   kubectl delete -k cluster/deploy/uninstall --ignore-not-found
# If you installed an overlay, name it under resources instead.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../kustomize
patches:
  - target: {kind: Namespace}
    patch: |
      $patch: delete
      apiVersion: v1
      kind: Namespace
      metadata: {name: any}
