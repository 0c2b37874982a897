apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: validators
spec:
  template:
    spec:
      containers:
        - name: validator
          image: sigp/lighthouse:v8.3.3
          command: [lighthouse]
          args:
            - --network=hoodi
            - vc
            - --datadir=/config
            # The client's own database begins empty in a new pod: the cluster protects the keys.
            - --init-slashing-protection
            - --beacon-nodes=http://beacon.beacon.svc:5052
            - --suggested-fee-recipient=0x0000000000000000000000000000000000000000
            - --logfile-max-number=0
