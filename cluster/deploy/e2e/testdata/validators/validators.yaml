apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: validators
spec:
  template:
    spec:
      terminationGracePeriodSeconds: 5
      tolerations:
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 2}
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 2}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: validators}}
      initContainers:
        - name: keys
          args:
            - allocate
            - --keys=2
            - --out=/keys
            - --layout=lighthouse
            - --kdf=fast
            - --slashing-protection=/keys/slashing-protection.json
        - name: hold
      containers:
        - name: validator
          image: localhost/box:1
          imagePullPolicy: Never
          env:
            - {name: POD_UID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}
          args: []
          command:
            - sh
            - -euc
            - |
              trap 'exit 0' TERM
              keysteward keys check /keys --keys=2
              cd /keys/validators
              read -r up idle </proc/uptime
              journal=/journal/$POD_UID-$up
              for key in 0x*; do
                grep -q "$key" /keys/slashing-protection.json
                echo "$key" >>"$journal"
              done
              : >/keys/signs
              while :; do
                read -r up idle </proc/uptime
                echo "$up" >>"$journal"
                sleep 0.1
              done
          # Less than half of a lease of 40 s.
          livenessProbe: {periodSeconds: 2, terminationGracePeriodSeconds: 2}
          readinessProbe: {exec: {command: [test, -e, /keys/signs]}, periodSeconds: 1}
          resources:
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: keys, mountPath: /keys}
            - {name: journal, mountPath: /journal}
      volumes:
        # The node gives everybody write access to what is made there.
        - name: journal
          hostPath: {path: /tmp/hostpath_pv/journal, type: DirectoryOrCreate}
