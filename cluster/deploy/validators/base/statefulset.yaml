# A StatefulSet, because keys are assigned to a pod's name: validators-0 gets the same keys again
# after a restart. Kubernetes never runs two pods of one name, unless one is force-deleted.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: validators
  labels: {app.kubernetes.io/name: validators}
spec:
  replicas: 2
  serviceName: validators
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: validators}
  template:
    metadata:
      labels: {app.kubernetes.io/name: validators}
    spec:
      serviceAccountName: validator
      automountServiceAccountToken: false
      enableServiceLinks: false # KEYSTEWARD_SERVICE_… would be read as flags
      # The sidecar must see the validator's processes, to stop them before the lease expires.
      shareProcessNamespace: true
      # All containers run as the same user, or the sidecar could not do that: hold then reports
      # `powerless`, and /livez returns 503.
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      # Time to write the slashing protection. The pod keeps its keys until its containers have
      # terminated.
      terminationGracePeriodSeconds: 60
      initContainers:
        # 1. Get the keys. New ones wait for their deposits.
        - name: keys
          image: keysteward:dev
          args:
            - allocate
            - --keys=4
            - --out=/keys
            - --layout=lighthouse
            # The validator loads such keystores at once. They are as safe, because their password
            # is random.
            - --kdf=fast
          env: &keysteward
            - {name: KEYSTEWARD_SERVER, value: "https://keysteward.keysteward.svc:8200"}
            - {name: KEYSTEWARD_CA_FILE, value: /var/run/keysteward/ca/ca.crt}
            - {name: KEYSTEWARD_TOKEN_FILE, value: /var/run/keysteward/token/token}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: keys, mountPath: /keys}
            - {name: token, mountPath: /var/run/keysteward/token, readOnly: true}
            - {name: ca, mountPath: /var/run/keysteward/ca, readOnly: true}
        # 2. Sidecar that renews the lease. The validator starts after the first renewal. Without leases it does
        # nothing.
        - name: hold
          image: keysteward:dev
          restartPolicy: Always
          args:
            - hold
            - --memory=/lease/deadline
            - --health=:8210
          env: *keysteward
          ports:
            - {name: health, containerPort: 8210}
          startupProbe:
            httpGet: {path: /livez, port: health}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 600
          # Returns 200 whatever the state of the lease, so only a sidecar that hangs is restarted.
          # It then continues with the deadline from its file.
          livenessProbe:
            httpGet: {path: /alive, port: health}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 3
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 64Mi}
          securityContext: *restricted
          volumeMounts:
            - {name: lease, mountPath: /lease}
            - {name: token, mountPath: /var/run/keysteward/token, readOnly: true}
            - {name: ca, mountPath: /var/run/keysteward/ca, readOnly: true}
      containers:
        # 3. The validator. It must be the only container: with another one, Kubernetes could
        # restart a killed validator while the sidecar is down. This example only decrypts the
        # keystores and signs nothing.
        - name: validator
          image: keysteward:dev
          args:
            - keys
            - check
            - /keys
            - --every=30s
          # Probes the sidecar: if it is unreachable or the lease has expired, Kubernetes stops the
          # validator. periodSeconds * failureThreshold + terminationGracePeriodSeconds must be less
          # than half of a lease: here 25 s, and half of the shortest lease is 90 s.
          livenessProbe:
            httpGet: {path: /livez, port: 8210}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 3
            terminationGracePeriodSeconds: 10
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext: *restricted
          volumeMounts:
            - {name: keys, mountPath: /keys}
      volumes:
        # In memory: keys are never written to disk, and are deleted with the pod.
        - name: keys
          emptyDir: {medium: Memory, sizeLimit: 64Mi}
        - name: lease
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        # Authenticates the pod to Keysteward. It is not valid for the Kubernetes API.
        - name: token
          projected:
            sources:
              - serviceAccountToken: {audience: keysteward, expirationSeconds: 86400, path: token}
        - name: ca
          configMap: {name: keysteward-ca}
