# Only pods with this service account get keys (--pods=validators/validator=4:pool=default).
# Everybody who can create such pods can get keys, so nothing else runs in this namespace.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: validator
automountServiceAccountToken: false
