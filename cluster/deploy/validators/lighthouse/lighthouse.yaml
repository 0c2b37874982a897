apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: validators
spec:
  template:
    spec:
      initContainers:
        # Init containers run in this order.
        - name: keys
          args:
            - allocate
            - --keys=4
            - --out=/keys
            - --layout=lighthouse
            # Lighthouse warns of each such keystore, but its random password needs no stretching.
            - --kdf=fast
            # The next container imports this file. So keys that this pod's name held before need no
            # quarantine of two epochs. The members must know the network (--network).
            - --slashing-protection=/keys/slashing-protection.json
          # Only the validator reads this variable. It is here too, so that a pod without it takes
          # no keys and causes no deposits.
          env:
            - name: FEE_RECIPIENT
              valueFrom: {configMapKeyRef: {name: fee-recipient, key: address}}
        # Slashing protection is in memory and empty in a new pod. What earlier pods may have signed
        # must be imported before the validator signs: if this fails, the pod does not start.
        - name: slashing-protection
          image: sigp/lighthouse
          command: [lighthouse]
          args:
            - --network=hoodi
            - account
            - validator
            - slashing-protection
            - import
            - /keys/slashing-protection.json
            - --datadir=/keys
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: keys, mountPath: /keys}
        - name: hold
      containers:
        - name: validator
          image: sigp/lighthouse
          command: [lighthouse]
          args:
            - --network=hoodi
            - vc
            - --datadir=/keys
            - --beacon-nodes=http://beacon.beacon.svc:5052
            - --suggested-fee-recipient=$(FEE_RECIPIENT)
            # Additional protection; the validator is offline for two to three epochs after each
            # start:
            # - --enable-doppelganger-protection
            - --logfile-max-number=0
          env:
            - name: FEE_RECIPIENT
              valueFrom: {configMapKeyRef: {name: fee-recipient, key: address}}
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 1Gi}
