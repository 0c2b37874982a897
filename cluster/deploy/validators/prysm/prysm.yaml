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
            - --layout=prysm
            - --kdf=fast
            # The next container imports this file into /keys/prysm-data, which allocate prepares
            # for that. The members must know the network (--network).
            - --slashing-protection=/keys/slashing-protection.json
          # Only the validator reads this variable. It is here too, so that a pod without it takes
          # no keys and causes no deposits.
          env:
            - name: FEE_RECIPIENT
              valueFrom: {configMapKeyRef: {name: fee-recipient, key: address}}
        # What earlier pods may have signed must be imported before the validator signs: if this
        # fails, the pod does not start. Keep --datadir and --enable-minimal-slashing-protection in
        # both containers: with its other database Prysm disables keys when an import is repeated.
        - name: slashing-protection
          image: prysm-validator
          args:
            - slashing-protection-history
            - import
            - --slashing-protection-json-file=/keys/slashing-protection.json
            - --datadir=/keys/prysm-data
            - --enable-minimal-slashing-protection
            - --accept-terms-of-use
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
          image: prysm-validator
          args:
            - --hoodi
            - --wallet-dir=/keys/wallet
            - --wallet-password-file=/keys/wallet-password
            - --datadir=/keys/prysm-data
            - --enable-minimal-slashing-protection
            - --accept-terms-of-use
            - --beacon-rpc-provider=beacon.beacon.svc:4000
            # Takes the payload with the block. Prysm's beacon node keeps only the last one.
            - --stateless
            # For a pool with a fee recipient, use --config-file instead of this flag
            # (docs/validators/pools.md).
            - --suggested-fee-recipient=$(FEE_RECIPIENT)
          env:
            - name: FEE_RECIPIENT
              valueFrom: {configMapKeyRef: {name: fee-recipient, key: address}}
          resources:
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 1Gi}
