# The part of the Beacon Node API (https://github.com/ethereum/beacon-APIs) that is used here, by its
# published definitions. Statuses have the names that servers have used since phase 0 and those of
# 2026 (pending_minBalance, pending_lookahead).
openapi: 3.0.3
info: {title: Eth Beacon Node API, version: excerpt}
paths:
  /eth/v1/node/syncing:
    get:
      operationId: getSyncingStatus
      responses:
        "200":
          description: Request successful
          content:
            application/json:
              schema:
                type: object
                required: [data]
                properties:
                  data:
                    type: object
                    required: [head_slot, sync_distance, is_syncing, is_optimistic, el_offline]
                    properties:
                      head_slot: {$ref: "#/components/schemas/Uint64"}
                      sync_distance: {$ref: "#/components/schemas/Uint64"}
                      is_syncing: {type: boolean}
                      is_optimistic: {type: boolean}
                      el_offline: {type: boolean}
        default: {$ref: "#/components/responses/Error"}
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
                properties:
                  data:
                    type: object
                    required: [chain_id, address]
                    properties:
                      chain_id: {$ref: "#/components/schemas/Uint64"}
                      address: {type: string, pattern: "^0x[a-fA-F0-9]{40}$"}
        default: {$ref: "#/components/responses/Error"}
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
                message:
                  type: object
                  required: [epoch, validator_index]
                  properties:
                    epoch: {$ref: "#/components/schemas/Uint64"}
                    validator_index: {$ref: "#/components/schemas/Uint64"}
                signature: {type: string, pattern: "^0x[a-fA-F0-9]{192}$"}
      responses:
        "200": {description: Voluntary exit is stored in node and broadcasted to network}
        default: {$ref: "#/components/responses/Error"}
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
                      genesis_time: {$ref: "#/components/schemas/Uint64"}
                      genesis_validators_root: {$ref: "#/components/schemas/Root"}
                      genesis_fork_version: {type: string, pattern: "^0x[a-fA-F0-9]{8}$"}
        default: {$ref: "#/components/responses/Error"}
  /eth/v1/beacon/states/{state_id}/finality_checkpoints:
    get:
      parameters:
        - {name: state_id, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [execution_optimistic, finalized, data]
                properties:
                  data: {type: object, required: [previous_justified, current_justified, finalized]}
  /eth/v1/beacon/states/{state_id}/validators:
    post:
      operationId: postStateValidators
      parameters:
        - name: state_id
          in: path
          required: true
          schema: {type: string, pattern: "^(head|genesis|finalized|justified|[0-9]+|0x[a-fA-F0-9]{64})$"}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                ids:
                  type: array
                  uniqueItems: true
                  items: {type: string, pattern: "^(0x[a-fA-F0-9]{96}|[0-9]+)$"}
                statuses:
                  type: array
                  uniqueItems: true
                  items: {type: string}
      responses:
        "200":
          description: Success
          content:
            application/json:
              schema:
                type: object
                required: [execution_optimistic, finalized, data]
                properties:
                  execution_optimistic: {type: boolean}
                  finalized: {type: boolean}
                  data:
                    type: array
                    items: {$ref: "#/components/schemas/ValidatorResponse"}
        default: {$ref: "#/components/responses/Error"}
components:
  responses:
    Error:
      description: Invalid request, unknown state, too many validator IDs, or an internal error
      content:
        application/json:
          schema:
            type: object
            required: [code, message]
            properties:
              code: {type: number}
              message: {type: string}
  schemas:
    Uint64: {type: string, pattern: "^(0|[1-9][0-9]{0,19})$"}
    Root: {type: string, pattern: "^0x[a-fA-F0-9]{64}$"}
    ValidatorStatus:
      type: string
      enum:
        - pending_initialized
        - pending_queued
        - pending_minBalance
        - pending_lookahead
        - active_ongoing
        - active_exiting
        - active_slashed
        - exited_unslashed
        - exited_slashed
        - withdrawal_possible
        - withdrawal_done
    ValidatorResponse:
      type: object
      required: [index, balance, status, validator]
      properties:
        index: {$ref: "#/components/schemas/Uint64"}
        balance: {$ref: "#/components/schemas/Uint64"}
        status: {$ref: "#/components/schemas/ValidatorStatus"}
        validator:
          type: object
          required:
            - pubkey
            - withdrawal_credentials
            - effective_balance
            - slashed
            - activation_eligibility_epoch
            - activation_epoch
            - exit_epoch
            - withdrawable_epoch
          properties:
            pubkey: {type: string, pattern: "^0x[a-fA-F0-9]{96}$"}
            withdrawal_credentials: {$ref: "#/components/schemas/Root"}
            effective_balance: {$ref: "#/components/schemas/Uint64"}
            slashed: {type: boolean}
            activation_eligibility_epoch: {$ref: "#/components/schemas/Uint64"}
            activation_epoch: {$ref: "#/components/schemas/Uint64"}
            exit_epoch: {$ref: "#/components/schemas/Uint64"}
            withdrawable_epoch: {$ref: "#/components/schemas/Uint64"}
