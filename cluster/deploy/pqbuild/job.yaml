# Builds the post-quantum keys of a plan. docs/reference/post-quantum.md says how to create the
# Secret and the ConfigMap. The pods get the keys' secrets, so run them only on nodes that you trust
# as much as those of the servers.
apiVersion: batch/v1
kind: Job
metadata:
  name: pq-build
  labels: {app.kubernetes.io/name: pq-build}
spec:
  completionMode: Indexed
  # Change completions and the number in --shard together. With a smaller completions, keys are left out.
  completions: 4
  parallelism: 4
  # A shard that fails does not stop the others, and an eviction is no failure.
  backoffLimitPerIndex: 6
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions: [{type: DisruptionTarget}]
  template:
    metadata:
      labels: {app.kubernetes.io/name: pq-build}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false # KEYSTEWARD_SERVICE_… would be read as flags
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      # Each pod uses all cores of its node.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: pq-build}
      containers:
        - name: build
          image: keysteward:dev
          args:
            - pq
            - build
            - /plan/plan.json
            - --out=/work/keys
            - --shard=$(JOB_COMPLETION_INDEX)/4
          env:
            - {name: KEYSTEWARD_SERVER, value: "https://keysteward.keysteward.svc:8200"}
            - {name: KEYSTEWARD_CA_FILE, value: /var/run/keysteward/ca.crt}
            - {name: KEYSTEWARD_TOKEN_FILE, value: /var/run/keysteward/token}
          resources:
            # Between pods, the request decides who gets a busy core. A small one lets the servers
            # and the validators go first, and without a limit the builder uses every idle core.
            requests: {cpu: 10m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: plan, mountPath: /plan, readOnly: true}
            - {name: access, mountPath: /var/run/keysteward, readOnly: true}
            - {name: work, mountPath: /work}
      volumes:
        # A ConfigMap holds 1 MiB. The builder needs no consolidations, so this shortens a larger plan:
        #   jq -c '.data |= map(select(.consolidation_target == null))'
        - name: plan
          configMap: {name: pq-build}
        - name: access
          secret: {secretName: pq-build}
        - name: work
          persistentVolumeClaim: {claimName: pq-build}
