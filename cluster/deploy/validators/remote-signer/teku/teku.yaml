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
          args: [allocate, --remote-signer, --keys=4, --out=/config, --layout=teku]
        - name: signer-proxy
      containers:
        - name: validator
          image: consensys/teku:26.10.3
          args:
            - validator-client
            - --network=hoodi
            - --config-file=/config/remote-signer.yaml
            - --beacon-node-api-endpoint=http://beacon.beacon.svc:5052
            - --validators-proposer-default-fee-recipient=0x0000000000000000000000000000000000000000
            - --data-path=/config/data
            - --log-destination=CONSOLE
