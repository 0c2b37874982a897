apiVersion: v1
kind: Namespace
metadata:
  name: keysteward
  # Deleting the namespace would delete the key-encryption key and the volumes.
  annotations:
    kustomize.toolkit.fluxcd.io/prune: disabled
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
  labels:
    pod-security.kubernetes.io/enforce: restricted
