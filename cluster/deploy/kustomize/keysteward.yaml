# Written by scripts/source/manifests from cluster/deploy/chart with its default values: change it there.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: keysteward
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: keysteward
      app.kubernetes.io/instance: keysteward
      app.kubernetes.io/component: server
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: api, protocol: TCP}
    - ports:
        - {port: raft, protocol: TCP}
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: keysteward
              app.kubernetes.io/instance: keysteward
              app.kubernetes.io/component: server
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: keysteward
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: keysteward
      app.kubernetes.io/instance: keysteward
      app.kubernetes.io/component: server
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: keysteward-init
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: keysteward-renew
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: keysteward
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: keysteward-config
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
data:
  KEYSTEWARD_LOG_FORMAT: "json"
  KEYSTEWARD_LOG_LEVEL: "info"
  KEYSTEWARD_LOG_REQUESTS: "debug"
  KEYSTEWARD_WITNESS: "kubernetes"
  KEYSTEWARD_PODS: "validators/validator=4"
  KEYSTEWARD_POD_TOKEN_AUDIENCE: "keysteward"
  KEYSTEWARD_MAX_KEYS_PER_POD: "1000"
  KEYSTEWARD_RATE_LIMIT: "500"
  KEYSTEWARD_ASSIGNMENTS_PUBLIC: "false"
  KEYSTEWARD_DEPOSITS: "on"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: "keysteward:keysteward"
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
rules:
  # Verify pod tokens.
  - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
  # Identify the Kubernetes cluster.
  - {apiGroups: [""], resources: [namespaces], resourceNames: [kube-system], verbs: [get]}
  # Detect Kubernetes nodes that are not ready or out of service.
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
  # Report to pods about their keys, in all namespaces: also to pods that may not request any.
  - {apiGroups: [""], resources: [events], verbs: [create]}
  # Detect terminated pods.
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: "keysteward:keysteward"
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "keysteward:keysteward"}
subjects:
  - {kind: ServiceAccount, name: keysteward, namespace: keysteward}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: keysteward-init
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
rules:
  # RBAC cannot restrict the names of created objects.
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [keysteward-init, keysteward-kek, keysteward-api-ca, keysteward-raft-ca, keysteward-api-tls, keysteward-raft-tls, keysteward-admin]
    verbs: [get]
---
# Read the number of replicas, and label the leader's pod.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: keysteward
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [keysteward], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [keysteward-0, keysteward-1, keysteward-2, keysteward-3, keysteward-4, keysteward-5, keysteward-6]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: keysteward-renew
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: ["keysteward-api-ca","keysteward-raft-ca"], verbs: [get]}
  - {apiGroups: [""], resources: [secrets], resourceNames: ["keysteward-admin","keysteward-api-tls","keysteward-raft-tls"], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: keysteward-init
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: keysteward-init}
subjects:
  - {kind: ServiceAccount, name: keysteward-init, namespace: keysteward}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: keysteward
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: keysteward}
subjects:
  - {kind: ServiceAccount, name: keysteward, namespace: keysteward}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: keysteward-renew
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: keysteward-renew}
subjects:
  # The Job adds the nodes' names to their certificates after a change of clusterDomain.
  - {kind: ServiceAccount, name: keysteward-init, namespace: keysteward}
  - {kind: ServiceAccount, name: keysteward-renew, namespace: keysteward}
---
# Names of the pods, ready or not: founders need them before the cluster exists.
apiVersion: v1
kind: Service
metadata:
  name: keysteward-peers
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/component: server
  ports:
    - {name: api, port: 8200, targetPort: api}
    - {name: raft, port: 8300, targetPort: raft}
---
# API of all ready members. They redirect to the leader where needed.
apiVersion: v1
kind: Service
metadata:
  name: keysteward
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/component: api
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/component: server
  ports:
    - {name: api, port: 8200, targetPort: api}
---
# API of the leader only, for callers that cannot reach pods by name.
apiVersion: v1
kind: Service
metadata:
  name: keysteward-leader
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/component: leader
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/component: server
    keysteward.io/role: leader
  ports:
    - {name: api, port: 8200, targetPort: api}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: keysteward
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
spec:
  replicas: 3
  serviceName: keysteward-peers
  # Bootstrapping needs all founders at the same time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 5
  # Deleting the StatefulSet keeps the cluster's data. For whenScaled see persistence.whenScaled.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: keysteward
      app.kubernetes.io/instance: keysteward
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/name: keysteward
        app.kubernetes.io/instance: keysteward
        app.kubernetes.io/version: "dev"
        app.kubernetes.io/component: server
      annotations:
        # A changed configuration restarts the pods one by one.
        keysteward.io/configuration: 6eb292a75145846d
    spec:
      serviceAccountName: keysteward
      enableServiceLinks: false # KEYSTEWARD_SERVICE_… would be read as flags
      securityContext:
        {"fsGroup":65532,"fsGroupChangePolicy":"OnRootMismatch","runAsGroup":65532,"runAsNonRoot":true,"runAsUser":65532,"seccompProfile":{"type":"RuntimeDefault"}}
      # preStop, leadership transfer (--shutdown-timeout, 10 s), finishing requests, and a reserve.
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: keysteward
                    app.kubernetes.io/instance: keysteward
                    app.kubernetes.io/component: server
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: keysteward
              app.kubernetes.io/instance: keysteward
              app.kubernetes.io/component: server
      containers:
        - name: keysteward
          image: "keysteward:dev"
          imagePullPolicy: IfNotPresent
          args:
            - server
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/keysteward
            - --peers=keysteward-0=keysteward-0.keysteward-peers.keysteward.svc.cluster.local:8300,keysteward-1=keysteward-1.keysteward-peers.keysteward.svc.cluster.local:8300,keysteward-2=keysteward-2.keysteward-peers.keysteward.svc.cluster.local:8300
            - --api-addr=:8200
            - --advertise-api=https://$(POD_NAME).keysteward-peers.keysteward.svc.cluster.local:8200
            - --raft-addr=:8300
            - --advertise-raft=$(POD_NAME).keysteward-peers.keysteward.svc.cluster.local:8300
            - --tls-cert=/var/run/keysteward/api-tls/tls.crt
            - --tls-key=/var/run/keysteward/api-tls/tls.key
            - --tls-client-ca=/var/run/keysteward/api-tls/ca.crt
            - --raft-tls-cert=/var/run/keysteward/raft-tls/tls.crt
            - --raft-tls-key=/var/run/keysteward/raft-tls/tls.key
            - --raft-tls-ca=/var/run/keysteward/raft-tls/ca.crt
            - --seal=file:/var/run/keysteward/kek/kek
            - --kubernetes=in-cluster
            - --statefulset=$(POD_NAMESPACE)/keysteward
          envFrom:
            - configMapRef: {name: keysteward-config}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: KEYSTEWARD_RENEWED_CLIENT_CERT, value: /var/run/keysteward/admin-certificate/tls.crt}
            - {name: GOMEMLIMIT, value: 921MiB}
          ports:
            - {name: api, containerPort: 8200}
            - {name: raft, containerPort: 8300}
          # Keeps listening until the Services no longer route to the pod.
          lifecycle: {preStop: {sleep: {seconds: 2}}}
          startupProbe:
            httpGet: {path: /livez, port: api, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300 # applying a long log takes time
          livenessProbe:
            httpGet: {path: /livez, port: api, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: api, scheme: HTTPS}
            periodSeconds: 3
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/keysteward}
            - {name: tmp, mountPath: /tmp}
            - {name: api-tls, mountPath: /var/run/keysteward/api-tls, readOnly: true}
            - {name: raft-tls, mountPath: /var/run/keysteward/raft-tls, readOnly: true}
            - {name: admin-certificate, mountPath: /var/run/keysteward/admin-certificate, readOnly: true}
            - {name: kek, mountPath: /var/run/keysteward/kek, readOnly: true}
      volumes:
        - name: tmp
          emptyDir: {medium: Memory, sizeLimit: 16Mi}
        - name: api-tls
          secret: {secretName: keysteward-api-tls, defaultMode: 0440}
        - name: raft-tls
          secret: {secretName: keysteward-raft-tls, defaultMode: 0440}
        # The nodes watch whether this certificate is renewed. They do not get its key.
        - name: admin-certificate
          secret: {secretName: keysteward-admin, items: [{key: tls.crt, path: tls.crt}], optional: true, defaultMode: 0440}
        - name: kek
          secret: {secretName: keysteward-kek, defaultMode: 0440}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/name: keysteward
          app.kubernetes.io/instance: keysteward
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 8Gi}
---
# Jobs are immutable, so a changed one needs another name.
apiVersion: batch/v1
kind: Job
metadata:
  name: keysteward-init-1-aff5c666
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/component: init
spec:
  backoffLimit: 20
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels:
        app.kubernetes.io/name: keysteward
        app.kubernetes.io/instance: keysteward
        app.kubernetes.io/component: init
    spec:
      serviceAccountName: keysteward-init
      enableServiceLinks: false
      restartPolicy: OnFailure
      securityContext:
        {"fsGroup":65532,"fsGroupChangePolicy":"OnRootMismatch","runAsGroup":65532,"runAsNonRoot":true,"runAsUser":65532,"seccompProfile":{"type":"RuntimeDefault"}}
      containers:
        - name: init
          image: "keysteward:dev"
          imagePullPolicy: IfNotPresent
          args:
            - server
            - init-secrets
            - --kubernetes=in-cluster
            - --namespace=keysteward
            - --prefix=keysteward
            - --kek=keysteward-kek
            - --api-tls=keysteward-api-tls
            - --raft-tls=keysteward-raft-tls
            - --hosts=keysteward-0.keysteward-peers.keysteward.svc.cluster.local,keysteward-1.keysteward-peers.keysteward.svc.cluster.local,keysteward-2.keysteward-peers.keysteward.svc.cluster.local,keysteward-3.keysteward-peers.keysteward.svc.cluster.local,keysteward-4.keysteward-peers.keysteward.svc.cluster.local,keysteward-5.keysteward-peers.keysteward.svc.cluster.local,keysteward-6.keysteward-peers.keysteward.svc.cluster.local
            - --api-names=keysteward,keysteward.keysteward,keysteward.keysteward.svc,keysteward.keysteward.svc.cluster.local,keysteward-leader,keysteward-leader.keysteward,keysteward-leader.keysteward.svc,keysteward-leader.keysteward.svc.cluster.local,keysteward-peers,keysteward-peers.keysteward,keysteward-peers.keysteward.svc,keysteward-peers.keysteward.svc.cluster.local,localhost,127.0.0.1
            - --lifetime=8760h
            - --admin=admin
            - --admin-lifetime=2160h
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 50m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: keysteward-renew
  namespace: keysteward
  labels:
    app.kubernetes.io/name: keysteward
    app.kubernetes.io/instance: keysteward
    app.kubernetes.io/version: "dev"
    app.kubernetes.io/component: renew
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/name: keysteward
        app.kubernetes.io/instance: keysteward
        app.kubernetes.io/component: renew
    spec:
      backoffLimit: 1
      # A run that hangs, or whose pod cannot start, must not hold up the later ones.
      activeDeadlineSeconds: 300
      template:
        metadata:
          labels:
            app.kubernetes.io/name: keysteward
            app.kubernetes.io/instance: keysteward
            app.kubernetes.io/component: renew
        spec:
          serviceAccountName: keysteward-renew
          enableServiceLinks: false
          restartPolicy: Never
          securityContext:
            {"fsGroup":65532,"fsGroupChangePolicy":"OnRootMismatch","runAsGroup":65532,"runAsNonRoot":true,"runAsUser":65532,"seccompProfile":{"type":"RuntimeDefault"}}
          containers:
            - name: renew
              image: "keysteward:dev"
              imagePullPolicy: IfNotPresent
              args:
                - server
                - renew-certificates
                - --kubernetes=in-cluster
                - --namespace=keysteward
                - --prefix=keysteward
                - --kek=keysteward-kek
                - --api-tls=keysteward-api-tls
                - --raft-tls=keysteward-raft-tls
                - --hosts=keysteward-0.keysteward-peers.keysteward.svc.cluster.local,keysteward-1.keysteward-peers.keysteward.svc.cluster.local,keysteward-2.keysteward-peers.keysteward.svc.cluster.local,keysteward-3.keysteward-peers.keysteward.svc.cluster.local,keysteward-4.keysteward-peers.keysteward.svc.cluster.local,keysteward-5.keysteward-peers.keysteward.svc.cluster.local,keysteward-6.keysteward-peers.keysteward.svc.cluster.local
                - --api-names=keysteward,keysteward.keysteward,keysteward.keysteward.svc,keysteward.keysteward.svc.cluster.local,keysteward-leader,keysteward-leader.keysteward,keysteward-leader.keysteward.svc,keysteward-leader.keysteward.svc.cluster.local,keysteward-peers,keysteward-peers.keysteward,keysteward-peers.keysteward.svc,keysteward-peers.keysteward.svc.cluster.local,localhost,127.0.0.1
                - --lifetime=8760h
                - --admin=admin
                - --admin-lifetime=2160h
              resources:
                limits:
                  memory: 256Mi
                requests:
                  cpu: 50m
                  memory: 64Mi
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
