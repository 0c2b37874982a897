# The pool for docs/start/run-validators.md. Change the lines that are marked EDIT.
apiVersion: keysteward.io/v1
kind: KeyPool
metadata: {name: main}
spec:
  namespaces: [validators]
  payer: external
  withdrawalAddress: "0x…" # EDIT: your address. Imported keys keep their own; a generated key's stake is lost if it is wrong
  feeRecipient: "0x…" # EDIT: receives the fees of blocks
  # From Gloas on, proposers ask these relays for bids. Without the field, each client uses its own
  # list. The cap "unlimited" trusts a relay's promise to pay, as MEV-Boost does; Lodestar first
  # needs --allowDangerousTrustedPayments. With 0, only payments count that the chain enforces, so a
  # relay that only promises never wins.
  # builders: [{url: "https://relay.example", maxExecutionPaymentGwei: unlimited}]
  # No secret key leaves the cluster.
  keystores: false
  pauseOnSlashing: true
  # Two pods serve each key, so a lost pod costs no duty.
  shared: {copies: 2}
