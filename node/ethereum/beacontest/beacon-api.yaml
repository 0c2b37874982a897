# The routes of the Beacon Node API that Keysteward uses, from the definitions in
# https://github.com/ethereum/beacon-APIs (commit 7a58b5a4, CC0). It differs from them in these
# points:
# - Blocks, headers and envelopes have only the fields that Keysteward reads, in the forms of Electra and Gloas.
# - A state has only the fields that Keysteward reads, in the form of Heze.
# - Numbers and IDs have patterns. HTTP headers, unused parameters and the maximum lengths of lists are left out.
# - Statuses have both the names that servers have used since phase 0 and those of 2026 (pending_minBalance, pending_lookahead).
openapi: 3.0.3
info: {title: Eth Beacon Node API, version: excerpt}
x-shared:
  uint: &uint {type: string, pattern: "^(0|[1-9][0-9]{0,19})$"}
  bool: &bool {type: boolean}
  root: &root {type: string, pattern: "^0x[a-fA-F0-9]{64}$"}
  address: &address {type: string, pattern: "^0x[a-fA-F0-9]{40}$"}
  pubkey: &pubkey {type: string, pattern: "^0x[a-fA-F0-9]{96}$"}
  signature: &signature {type: string, pattern: "^0x[a-fA-F0-9]{192}$"}
  bits: &bits {type: string, pattern: "^0x[a-fA-F0-9]{2,}$"}
  uints: &uints {type: array, items: *uint}
  state: &state
    name: state_id
    in: path
    required: true
    schema: {type: string, pattern: "^(head|genesis|finalized|justified|[0-9]+|0x[a-fA-F0-9]{64})$"}
  block: &block
    name: block_id
    in: path
    required: true
    schema: {type: string, pattern: "^(head|genesis|finalized|[0-9]+|0x[a-fA-F0-9]{64})$"}
  error: &error
    description: Error
    content:
      application/json: {schema: {type: object, required: [code, message], properties: {code: {type: number}, message: {type: string}}}}
  fork: &fork {type: string, enum: [phase0, altair, bellatrix, capella, deneb, electra, fulu, gloas, heze]}
  checkpoint: &checkpoint {type: object, required: [epoch, root], properties: {epoch: *uint, root: *root}}
  signers: &signers {type: object, required: [attesting_indices], properties: {attesting_indices: *uints}}
  proposer_slashings: &proposer_slashings
    type: array
    items:
      type: object
      required: [signed_header_1]
      properties:
        signed_header_1:
          type: object
          required: [message]
          properties: {message: {type: object, required: [proposer_index], properties: {proposer_index: *uint}}}
  attester_slashings: &attester_slashings
    type: array
    items: {type: object, required: [attestation_1, attestation_2], properties: {attestation_1: *signers, attestation_2: *signers}}
  attestations: &attestations
    type: array
    items:
      type: object
      required: [aggregation_bits, data, committee_bits]
      properties:
        aggregation_bits: *bits
        data:
          type: object
          required: [slot, index, beacon_block_root, target]
          properties:
            slot: *uint
            index: *uint
            beacon_block_root: *root
            target: {type: object, required: [root], properties: {root: *root}}
        committee_bits: *bits
  sync_aggregate: &sync_aggregate {type: object, required: [sync_committee_bits], properties: {sync_committee_bits: *bits}}
  execution_payload: &execution_payload
    type: object
    required: [fee_recipient, block_number, block_hash]
    properties: {fee_recipient: *address, block_number: *uint, block_hash: *root}
  proposers: &proposers
    type: object
    required: [dependent_root, execution_optimistic, data]
    properties:
      dependent_root: *root
      execution_optimistic: *bool
      data:
        type: array
        items: {type: object, required: [pubkey, validator_index, slot], properties: {pubkey: *pubkey, validator_index: *uint, slot: *uint}}
paths:
  /eth/v1/node/syncing:
    get:
      operationId: getSyncingStatus
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [data]
                properties:
                  data:
                    type: object
                    required: [head_slot, sync_distance, is_syncing, is_optimistic, el_offline]
                    properties: {head_slot: *uint, sync_distance: *uint, is_syncing: *bool, is_optimistic: *bool, el_offline: *bool}
        default: *error
  /eth/v1/config/deposit_contract:
    get:
      operationId: getDepositContract
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [data]
                properties: {data: {type: object, required: [chain_id, address], properties: {chain_id: *uint, address: *address}}}
        default: *error
  /eth/v1/config/spec:
    get:
      operationId: getSpec
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {type: object, required: [data], properties: {data: {type: object}}}}}
        default: *error
  /eth/v1/beacon/genesis:
    get:
      operationId: getGenesis
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [data]
                properties:
                  data:
                    type: object
                    required: [genesis_time, genesis_validators_root, genesis_fork_version]
                    properties:
                      genesis_time: *uint
                      genesis_validators_root: *root
                      genesis_fork_version: {type: string, pattern: "^0x[a-fA-F0-9]{8}$"}
        default: *error
  /eth/v1/beacon/states/{state_id}/finality_checkpoints:
    get:
      operationId: getStateFinalityCheckpoints
      parameters: [*state]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [execution_optimistic, finalized, data]
                properties:
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: object
                    required: [previous_justified, current_justified, finalized]
                    properties: {previous_justified: *checkpoint, current_justified: *checkpoint, finalized: *checkpoint}
        default: *error
  /eth/v1/beacon/states/{state_id}/validators:
    post:
      operationId: postStateValidators
      parameters: [*state]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                # The keys of 40 bytes are those of the clients' branches for Izar.
                ids: {type: array, uniqueItems: true, items: {type: string, pattern: "^(0x[a-fA-F0-9]{96}|0x[a-f0-9]{80}|[0-9]+)$"}}
                statuses: {type: array, uniqueItems: true, items: {type: string}}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [execution_optimistic, finalized, data]
                properties:
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: array
                    items:
                      type: object
                      required: [index, balance, status, validator]
                      properties:
                        index: *uint
                        balance: *uint
                        status:
                          type: string
                          enum: [pending_initialized, pending_queued, pending_minBalance, pending_lookahead, active_ongoing, active_exiting,
                            active_slashed, exited_unslashed, exited_slashed, withdrawal_possible, withdrawal_done]
                        validator:
                          type: object
                          required: [pubkey, withdrawal_credentials, effective_balance, slashed, activation_eligibility_epoch,
                            activation_epoch, exit_epoch, withdrawable_epoch]
                          properties:
                            pubkey: *pubkey
                            withdrawal_credentials: *root
                            effective_balance: *uint
                            slashed: *bool
                            activation_eligibility_epoch: *uint
                            activation_epoch: *uint
                            exit_epoch: *uint
                            withdrawable_epoch: *uint
        default: *error
  /eth/v1/beacon/states/{state_id}/pending_deposits:
    get:
      operationId: getPendingDeposits
      parameters: [*state]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [version, execution_optimistic, finalized, data]
                properties:
                  version: *fork
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: array
                    items:
                      type: object
                      required: [pubkey, withdrawal_credentials, amount, signature, slot]
                      properties: {pubkey: *pubkey, withdrawal_credentials: *root, amount: *uint, signature: *signature, slot: *uint}
        default: *error
  /eth/v1/beacon/states/{state_id}/pending_partial_withdrawals:
    get:
      operationId: getPendingPartialWithdrawals
      parameters: [*state]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [version, execution_optimistic, finalized, data]
                properties:
                  version: *fork
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: array
                    items:
                      type: object
                      required: [validator_index, amount, withdrawable_epoch]
                      properties: {validator_index: *uint, amount: *uint, withdrawable_epoch: *uint}
        default: *error
  /eth/v1/beacon/states/{state_id}/pending_consolidations:
    get:
      operationId: getPendingConsolidations
      parameters: [*state]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [version, execution_optimistic, finalized, data]
                properties:
                  version: *fork
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: array
                    items: {type: object, required: [source_index, target_index], properties: {source_index: *uint, target_index: *uint}}
        default: *error
  /eth/v1/beacon/states/{state_id}/committees:
    get:
      operationId: getEpochCommittees
      parameters: [*state, {name: epoch, in: query, schema: *uint}]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [execution_optimistic, finalized, data]
                properties:
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: array
                    items: {type: object, required: [index, slot, validators], properties: {index: *uint, slot: *uint, validators: *uints}}
        default: *error
  /eth/v1/beacon/states/{state_id}/sync_committees:
    get:
      operationId: getEpochSyncCommittees
      parameters: [*state, {name: epoch, in: query, schema: *uint}]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [execution_optimistic, finalized, data]
                properties:
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: object
                    required: [validators, validator_aggregates]
                    properties: {validators: *uints, validator_aggregates: {type: array, items: *uints}}
        default: *error
  /eth/v1/validator/duties/proposer/{epoch}:
    get:
      operationId: getProposerDuties
      parameters: [{name: epoch, in: path, required: true, schema: *uint}]
      responses: {"200": {description: Success, content: {application/json: {schema: *proposers}}}, default: *error}
  /eth/v2/validator/duties/proposer/{epoch}:
    get:
      operationId: getProposerDutiesV2
      parameters: [{name: epoch, in: path, required: true, schema: *uint}]
      responses: {"200": {description: Success, content: {application/json: {schema: *proposers}}}, default: *error}
  /eth/v1/validator/attestation_data:
    get:
      operationId: produceAttestationData
      parameters: [{name: slot, in: query, required: true, schema: *uint}, {name: committee_index, in: query, schema: *uint}]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [data]
                properties:
                  data:
                    type: object
                    required: [slot, index, beacon_block_root, source, target]
                    properties: {slot: *uint, index: *uint, beacon_block_root: *root, source: *checkpoint, target: *checkpoint}
        default: *error
  /eth/v1/validator/liveness/{epoch}:
    post:
      operationId: getLiveness
      parameters: [{name: epoch, in: path, required: true, schema: *uint}]
      requestBody: {required: true, content: {application/json: {schema: {type: array, minItems: 1, items: *uint}}}}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [data]
                properties:
                  data: {type: array, items: {type: object, required: [index, is_live], properties: {index: *uint, is_live: *bool}}}
        default: *error
  /eth/v1/beacon/headers/{block_id}:
    get:
      operationId: getBlockHeader
      parameters: [*block]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [execution_optimistic, finalized, data]
                properties:
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: object
                    required: [root, canonical, header]
                    properties:
                      root: *root
                      canonical: *bool
                      header:
                        type: object
                        required: [message]
                        properties: {message: {type: object, required: [slot], properties: {slot: *uint}}}
        default: *error
  /eth/v2/beacon/blocks/{block_id}:
    get:
      operationId: getBlockV2
      parameters: [*block]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [version, execution_optimistic, finalized, data]
                properties:
                  version: *fork
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: object
                    required: [message]
                    properties:
                      message:
                        type: object
                        required: [slot, proposer_index, parent_root, body]
                        properties:
                          slot: *uint
                          proposer_index: *uint
                          parent_root: *root
                          body:
                            type: object
                            required: [proposer_slashings, attester_slashings, attestations, sync_aggregate]
                            properties:
                              proposer_slashings: *proposer_slashings
                              attester_slashings: *attester_slashings
                              attestations: *attestations
                              sync_aggregate: *sync_aggregate
                              signed_execution_payload_bid:
                                type: object
                                required: [message]
                                properties:
                                  message:
                                    type: object
                                    required: [parent_block_hash, block_hash, fee_recipient, builder_index, value, execution_payment]
                                    properties:
                                      parent_block_hash: *root
                                      block_hash: *root
                                      fee_recipient: *address
                                      builder_index: *uint
                                      value: *uint
                                      execution_payment: *uint
                              execution_payload: *execution_payload
                            oneOf: [{required: [execution_payload]}, {required: [signed_execution_payload_bid]}]
        default: *error
  /eth/v1/beacon/blinded_blocks/{block_id}:
    get:
      operationId: getBlindedBlock
      parameters: [*block]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [version, execution_optimistic, finalized, data]
                properties:
                  version: {type: string, enum: [phase0, altair, bellatrix, capella, deneb, electra, fulu]}
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: object
                    required: [message]
                    properties:
                      message:
                        type: object
                        required: [slot, proposer_index, parent_root, body]
                        properties:
                          slot: *uint
                          proposer_index: *uint
                          parent_root: *root
                          body:
                            type: object
                            required: [proposer_slashings, attester_slashings, attestations, sync_aggregate, execution_payload_header]
                            properties:
                              proposer_slashings: *proposer_slashings
                              attester_slashings: *attester_slashings
                              attestations: *attestations
                              sync_aggregate: *sync_aggregate
                              execution_payload_header: *execution_payload
        default: *error
  /eth/v1/beacon/execution_payload_envelopes/{block_id}:
    get:
      operationId: getSignedExecutionPayloadEnvelope
      parameters: [*block]
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [version, execution_optimistic, finalized, data]
                properties:
                  version: {type: string, enum: [gloas]}
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: object
                    required: [message]
                    properties: {message: {type: object, required: [payload], properties: {payload: *execution_payload}}}
        default: *error
  /eth/v1/beacon/pool/voluntary_exits:
    post:
      operationId: submitPoolVoluntaryExit
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [message, signature]
              properties:
                message: {type: object, required: [epoch, validator_index], properties: {epoch: *uint, validator_index: *uint}}
                signature: *signature
      responses: {"200": {description: Success}, default: *error}
  /eth/v2/debug/beacon/states/{state_id}:
    get:
      operationId: getStateV2
      parameters: [*state]
      responses:
        "200":
          description: Success
          content:
            application/octet-stream: {}
            application/json:
              schema:
                type: object
                required: [version, execution_optimistic, finalized, data]
                properties:
                  version: *fork
                  execution_optimistic: *bool
                  finalized: *bool
                  data:
                    type: object
                    required: [genesis_validators_root, slot, latest_block_hash, validator_pq_registrations]
                    properties:
                      genesis_validators_root: *root
                      slot: *uint
                      latest_block_hash: *root
                      validator_pq_registrations:
                        type: array
                        items:
                          type: object
                          required: [validator_index, pq_data, target_index, sweep_threshold, slot]
                          properties:
                            validator_index: *uint
                            pq_data: {type: string, pattern: "^0x[a-fA-F0-9]{160}$"}
                            target_index: *uint
                            sweep_threshold: *uint
                            slot: *uint
        default: *error
