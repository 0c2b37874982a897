# The pool for docs/start/test-network.md. Change the lines that are marked EDIT.
apiVersion: keysteward.io/v1
kind: KeyPool
metadata: {name: main}
spec:
  namespaces: [validators]
  payer: cluster
  withdrawalAddress: "0x…" # EDIT: as in keysteward.yaml
  feeRecipient: "0x…" # EDIT: receives the fees of blocks
  # The cluster pays until the pool has this many keys. Keep 0 until the genesis validators are in
  # the pool.
  shared: {copies: 2, keys: 0}
