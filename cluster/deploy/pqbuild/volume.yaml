# Checkpoints and caches, which are public. With this volume, a pod that replaces an evicted one
# loses at most a minute. Without storage for ReadWriteMany, use an emptyDir in job.yaml: an eviction
# then loses the key that was being built.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: pq-build
  labels: {app.kubernetes.io/name: pq-build}
spec:
  accessModes: [ReadWriteMany]
  resources:
    # A key needs 12.5 MiB, and twice as much until the members have its caches.
    requests: {storage: 10Gi}
