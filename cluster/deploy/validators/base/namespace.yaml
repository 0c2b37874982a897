apiVersion: v1
kind: Namespace
metadata:
  name: validators
  # Deleting the namespace would delete all other validators and volumes in it.
  annotations:
    kustomize.toolkit.fluxcd.io/prune: disabled
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
  labels:
    pod-security.kubernetes.io/enforce: restricted
