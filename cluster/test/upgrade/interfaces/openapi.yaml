openapi: 3.0.3
info:
  title: Keysteward
  version: 0.12.0
  license: {name: Apache-2.0, url: "https://www.apache.org/licenses/LICENSE-2.0"}
servers:
  - {url: /}
security:
  - bearer: []
  - certificate: []
  - session: []
tags:
  - name: allocations
  - name: keys
  - name: pools
  - name: deposits
  - name: clouds
  - name: page
  - name: seal
  - name: cluster
  - name: backups
  - name: audit
paths:
  /v1/allocations:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: allocate
      tags: [allocations]
      parameters:
        - name: wait
          in: query
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AllocationRequest"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Allocation"}
        "202":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
            Retry-After: {$ref: "#/components/headers/RetryAfter"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PendingAllocation"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listAllocations
      tags: [allocations]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
        - &pool {name: pool, in: query, schema: {type: string}}
      responses:
        "200":
          headers: &readHeaders
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
            X-Keysteward-Applied-Index: {$ref: "#/components/headers/AppliedIndex"}
            X-Keysteward-Age-Ms: {$ref: "#/components/headers/Age"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Assignments"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/allocations/{namespace}/{pod}:
    parameters:
      - {$ref: "#/components/parameters/Namespace"}
      - {$ref: "#/components/parameters/PodName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getAllocation
      tags: [allocations]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PodStatus"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: release
      tags: [allocations]
      parameters:
        - name: fence
          in: query
          required: true
          schema: {type: integer, format: int64, minimum: 0}
        - name: podUid
          in: query
          schema: {type: string, maxLength: 128}
        - name: confirmStopped
          in: query
          schema: {type: boolean, default: false}
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/allocations/{namespace}/{pod}/lease:
    parameters:
      - {$ref: "#/components/parameters/Namespace"}
      - {$ref: "#/components/parameters/PodName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: renewLease
      tags: [allocations]
      parameters:
        - name: podUid
          in: query
          schema: {type: string, maxLength: 128}
        - name: fence
          in: query
          schema: {type: integer, format: int64, minimum: 1}
        - name: begin
          in: query
          schema: {type: boolean, default: false}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Lease"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/lost-keys:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listLostKeys
      tags: [allocations]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LostKeysList"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/lost-keys/{pool}/{namespace}/{pod}:
    parameters:
      - {name: pool, in: path, required: true, schema: {type: string}}
      - {$ref: "#/components/parameters/Namespace"}
      - {$ref: "#/components/parameters/PodName"}
      - {$ref: "#/components/parameters/Forward"}
    delete:
      operationId: clearLostKeys
      tags: [allocations]
      parameters:
        - name: fence
          in: query
          required: true
          schema: {type: integer, format: int64, minimum: 0}
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /assignments:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: assignments
      tags: [allocations]
      parameters: &assignmentsParameters
        - name: consistency
          in: query
          schema: {type: string, enum: [linearizable, stale], default: stale}
        - &pageQ {name: q, in: query, schema: {type: string}}
        - &pageNs {name: ns, in: query, schema: {type: string}}
        - *pool
        - &pageState {name: state, in: query, schema: {type: string}}
        - &pageHealth {name: health, in: query, schema: {type: string}}
        - &pageBy {name: by, in: query, schema: {type: string}}
        - &pageArea {name: area, in: query, schema: {type: string}}
        - &pageOpen {name: open, in: query, schema: {type: string}}
        - &pageAfter {name: after, in: query, schema: {type: string}}
        - &pageDone {name: done, in: query, schema: {type: string}}
      responses: &assignmentsResponses
        "303": &toSignIn {}
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Assignments"}
            text/plain:
              schema: {type: string}
            text/html:
              schema: {type: string}
        default: &pageOrProblem
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
            text/html:
              schema: {type: string}
  /allocations:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: assignmentsToo
      tags: [allocations]
      parameters: *assignmentsParameters
      responses: *assignmentsResponses
  /assignments.csv:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: assignmentsCSV
      tags: [allocations]
      parameters:
        - *pageQ
        - *pageNs
        - *pool
        - *pageState
        - {name: health, in: query, schema: {type: string}}
        - {name: by, in: query, schema: {type: string}}
      responses:
        "200":
          content: {text/csv: {schema: {type: string}}}
        "303": *toSignIn
        default: *pageOrProblem
  /v1/keys:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listKeys
      tags: [keys]
      parameters:
        - name: state
          in: query
          schema: {$ref: "#/components/schemas/KeyState"}
        - name: validatorIndex
          in: query
          schema: {type: integer, format: int64, minimum: 0}
        - &keyNamespace
          name: namespace
          in: query
          schema: {type: string}
        - &keyPod
          name: pod
          in: query
          schema: {type: string}
        - *pool
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyPage"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/{pubkey}:
    parameters:
      - {$ref: "#/components/parameters/Pubkey"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getKey
      tags: [keys]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Key"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/{pubkey}/events:
    parameters:
      - {$ref: "#/components/parameters/Pubkey"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listKeyEvents
      tags: [audit]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyEvents"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/import:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: importKeys
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SealedKeys"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ImportedKeys"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/missing-deposits:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: missingDeposits
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PublicKeys"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PublicKeys"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/export:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: exportKeys
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyExport"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ExportedKeys"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/{pubkey}/unretire:
    parameters:
      - {$ref: "#/components/parameters/Pubkey"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: unretireKey
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RetiredKey"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Key"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/erase:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: eraseKeys
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyErasure"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ErasedKeys"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/import-history:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: importHistory
      tags: [keys]
      parameters:
        - name: time
          in: query
          schema: {type: integer, format: int64, minimum: 1}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SlashingProtectionFile"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ImportedHistories"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/confirm-chain:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: confirmChain
      tags: [keys]
      parameters:
        - {name: dryRun, in: query, schema: {type: boolean}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ChainConfirmation"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ConfirmedChain"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/export-history:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: exportHistory
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/HistoryExport"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SlashingProtectionFile"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/{pubkey}/confirm-stopped:
    parameters:
      - {$ref: "#/components/parameters/Pubkey"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: confirmStopped
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StoppedKey"}
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/signing/pauses:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listPauses
      tags: [keys]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Pauses"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/signing/pause:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: pauseSigning
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PauseRequest"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Pauses"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/signing/resume:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: resumeSigning
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ResumeRequest"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Pauses"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/{pubkey}/exit:
    parameters:
      - {$ref: "#/components/parameters/Pubkey"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: previewExit
      tags: [keys]
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ExitPreview"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: exitValidator
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ExitRequest"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SignedExit"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/{pubkey}/retire:
    parameters:
      - {$ref: "#/components/parameters/Pubkey"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: retireKey
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Retirement"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Key"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/move:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: moveKeys
      tags: [pools]
      parameters:
        - {name: dryRun, in: query, schema: {type: boolean}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyMove"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MoveEffects"}
        "204": {}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/confirm-stopped:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: confirmKeysStopped
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StoppedKeys"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyResults"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/retire:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: retireKeys
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Retirements"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyResults"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/unretire:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: unretireKeys
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RetiredKeys"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyResults"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/lookup:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: findKeys
      tags: [keys]
      parameters:
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Consistency"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeySelection"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/FoundKeys"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/key-checks:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: checkKeys
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyCheck"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyFindings"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/exit-previews:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: previewExits
      tags: [keys]
      requestBody: &exitBatch
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ExitBatch"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ExitPreviews"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/signed-exits:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: signExits
      tags: [keys]
      requestBody: *exitBatch
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SignedExits"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/exit-requests:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: requestExit
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/EjectorRequest"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/EjectorRequest"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pools:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listPools
      tags: [pools]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PoolList"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pools/{pool}:
    parameters:
      - &poolName {name: pool, in: path, required: true, schema: {type: string}}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getPool
      tags: [pools]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": &pooled
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Pool"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putPool
      tags: [pools]
      parameters:
        - {name: dryRun, in: query, schema: {type: boolean}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PoolSpec"}
      responses:
        "200": *pooled
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deletePool
      tags: [pools]
      responses:
        "204": {}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pools/{pool}/offers:
    parameters: [*poolName, {$ref: "#/components/parameters/Forward"}]
    post:
      operationId: offerKeys
      tags: [pools]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/OfferRequest"}
      responses:
        "200": &depositData
          content:
            application/json:
              schema: {$ref: "#/components/schemas/DepositDataPage"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pools/{pool}/deposit-data:
    parameters: [*poolName, {$ref: "#/components/parameters/Forward"}]
    get:
      operationId: offeredDepositData
      tags: [pools]
      parameters:
        - {name: from, in: query, schema: {type: integer, format: int64}}
      responses:
        "200": *depositData
        default: {$ref: "#/components/responses/Problem"}
  /v1/pools/{pool}/registrations:
    parameters: [*poolName, {$ref: "#/components/parameters/Forward"}]
    post:
      operationId: registerOffers
      tags: [pools]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Registration"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Registered"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/deposits:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listDeposits
      tags: [deposits]
      parameters:
        - name: state
          in: query
          schema: {$ref: "#/components/schemas/DepositState"}
        - *keyNamespace
        - *keyPod
        - *pool
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/DepositPage"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/stake-changes:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listStakeChanges
      tags: [deposits]
      parameters:
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/StakeChangePage"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/stake-changes/{id}:
    parameters:
      - name: id
        in: path
        required: true
        schema: {type: string}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getStakeChange
      tags: [deposits]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/StakeChange"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: changeStake
      tags: [deposits]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StakeOperation"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/StakeChange"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/stake-preview:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: previewStakeChange
      tags: [deposits]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StakeOperation"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/StakePreview"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/preview-compounding:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: previewCompounding
      tags: [deposits]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PublicKeys"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/CompoundingPreviews"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/deposits/resume:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: resumeDeposits
      tags: [deposits]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SeenStop"}
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/deposits/{pubkey}:
    parameters:
      - {$ref: "#/components/parameters/Pubkey"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getDeposit
      tags: [deposits]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Deposit"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/attention:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getAttention
      tags: [cluster]
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Attention"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/overview:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getOverview
      tags: [cluster]
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Overview"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/health:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listHealth
      tags: [cluster]
      parameters:
        - {name: pool, in: query, schema: {type: string}}
        - {name: namespace, in: query, schema: {type: string}}
        - {name: pod, in: query, schema: {type: string}}
        - {name: key, in: query, schema: {type: string}}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/HealthList"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/epochs:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getEpochGrid
      tags: [cluster]
      parameters:
        - {name: pool, in: query, schema: {type: string}}
        - {name: namespace, in: query, schema: {type: string}}
        - {name: pod, in: query, schema: {type: string}}
        - {name: key, in: query, schema: {type: string}}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/EpochGrid"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/activity:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listEvents
      tags: [audit]
      parameters:
        - {name: namespace, in: query, schema: {type: string}}
        - {name: pod, in: query, schema: {type: string}}
        - {name: key, in: query, schema: {type: string}}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/EventList"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/events:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: followEvents
      tags: [audit]
      parameters:
        - name: Last-Event-ID
          in: header
          schema: {type: string, maxLength: 64}
        - name: after
          in: query
          schema: {type: string, maxLength: 64}
        - name: follow
          in: query
          schema: {type: boolean, default: true}
      responses:
        "200":
          headers: *readHeaders
          content:
            text/event-stream:
              schema: {type: string}
        default: {$ref: "#/components/responses/Problem"}
  /v1/session:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getSession
      tags: [cluster]
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Session"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: signIn
      tags: [cluster]
      responses:
        "204": {}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: signOut
      tags: [cluster]
      security: []
      responses:
        "204": {}
        default: {$ref: "#/components/responses/Problem"}
  /v1/session/clouds:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listOwnClouds
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/OwnClouds"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/session/command-line:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getSignInPage
      tags: [cluster]
      security: []
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SignInPage"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: redeemSignInCode
      tags: [cluster]
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SignInCode"}
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SessionToken"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/session/oidc:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: startOIDC
      tags: [cluster]
      security: []
      parameters:
        - name: next
          in: query
          schema: {type: string}
        - name: cloud
          in: query
          schema: {type: string}
        - name: choose
          in: query
          schema: {type: boolean}
      responses:
        "303": {}
        default: {$ref: "#/components/responses/Problem"}
  /v1/session/oidc/callback:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: finishOIDC
      tags: [cluster]
      security: []
      responses:
        "200":
          content:
            text/html:
              schema: {type: string}
        "303": {}
        default: {$ref: "#/components/responses/Problem"}
  /v1/suspensions:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listSuspensions
      tags: [cluster]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Suspensions"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: suspendPerson
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Person"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SuspensionResult"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/suspensions/lift:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: resumePerson
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Person"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Suspension"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/audit:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listAudit
      tags: [audit]
      parameters:
        - name: from
          in: query
          schema: {type: integer, format: int64, minimum: 0, default: 0}
        - {$ref: "#/components/parameters/Limit"}
        - name: last
          in: query
          schema: {type: integer, format: int64, minimum: 1}
        - name: action
          in: query
          schema: {type: string, maxLength: 128}
        - name: caller
          in: query
          schema: {type: string, maxLength: 1024}
        - name: object
          in: query
          schema: {type: string, maxLength: 1024}
        - name: key
          in: query
          schema: {type: string}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AuditPage"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/tokens:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listTokens
      tags: [cluster]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TokenList"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: createToken
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewToken"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Token"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/tokens/extend:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: extendTokens
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TokenExtension"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TokenList"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/tokens/{id}:
    parameters:
      - name: id
        in: path
        required: true
        schema: {type: string}
      - {$ref: "#/components/parameters/Forward"}
    delete:
      operationId: revokeToken
      tags: [cluster]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/tokens/{id}/confirm:
    parameters:
      - name: id
        in: path
        required: true
        schema: {type: string}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: confirmToken
      tags: [cluster]
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Token"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/restore:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getRestore
      tags: [cluster]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Restore"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/restore/confirm:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: confirmRestore
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RestoreWord"}
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/seed:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getSeed
      tags: [cluster]
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SeedStatus"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putSeed
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SealedSeed"}
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/seal:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getSeal
      tags: [seal]
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Seal"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/seal/verify:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: verifySeal
      tags: [seal]
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SealVerification"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/seal/rotate:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: rotateSeal
      tags: [seal]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/seal/keys:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: addSealKey
      tags: [seal]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SealKeyID"}
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/seal/keys/{id}:
    parameters:
      - name: id
        in: path
        required: true
        schema: {type: string}
      - {$ref: "#/components/parameters/Forward"}
    delete:
      operationId: removeSealKey
      tags: [seal]
      parameters:
        - name: force
          in: query
          schema: {type: string, enum: ["true", "false"]}
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/cluster:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getCluster
      tags: [cluster]
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Cluster"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/snapshot:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getSnapshot
      tags: [backups]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
            X-Keysteward-Applied-Index: {$ref: "#/components/headers/AppliedIndex"}
            X-Keysteward-Age-Ms: {$ref: "#/components/headers/Age"}
            Content-Disposition:
              schema: {type: string}
          content:
            application/vnd.keysteward.backup:
              schema: {type: string, format: binary}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putSnapshot
      tags: [backups]
      parameters:
        - name: replaceCluster
          in: query
          schema: {type: string}
        - name: forceOlder
          in: query
          schema: {type: boolean}
        - name: dryRun
          in: query
          schema: {type: boolean}
        - name: keepRemovedKeks
          in: query
          schema: {type: boolean}
      requestBody:
        required: true
        content:
          application/vnd.keysteward.backup:
            schema: {type: string, format: binary}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RestoredBackup"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/backups:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getBackups
      tags: [backups]
      parameters:
        - name: files
          in: query
          schema: {type: boolean}
        - name: allClusters
          in: query
          schema: {type: boolean}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Backups"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/backups/{name}/restore:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: restoreStoredBackup
      tags: [backups]
      parameters:
        - name: name
          in: path
          required: true
          schema: {type: string}
        - name: replaceCluster
          in: query
          schema: {type: string}
        - name: forceOlder
          in: query
          schema: {type: boolean}
        - name: dryRun
          in: query
          schema: {type: boolean}
        - name: keepRemovedKeks
          in: query
          schema: {type: boolean}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RestoredBackup"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/cluster/members:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: addMember
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MemberAddress"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Member"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/cluster/members/{id}:
    parameters:
      - {$ref: "#/components/parameters/NodeID"}
      - {$ref: "#/components/parameters/Forward"}
    delete:
      operationId: removeMember
      tags: [cluster]
      parameters:
        - name: force
          in: query
          schema: {type: string, enum: ["true", "false"]}
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/cluster/members/{id}/promote:
    parameters:
      - {$ref: "#/components/parameters/NodeID"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: promoteMember
      tags: [cluster]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/cluster/network:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    put:
      operationId: setNetwork
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Network"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Network"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/cluster/transfer:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: transferLeadership
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Transfer"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Transferred"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createProject
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Project"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Project"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listProjects
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/Project"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getProject
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Project"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putProject
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Project"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Project"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteProject
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/cluster-providers:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createClusterProvider
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterProvider"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterProvider"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterProviders
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/ClusterProvider"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/cluster-providers/{provider}:
    parameters:
      - {$ref: "#/components/parameters/ProviderName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getClusterProvider
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterProvider"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterProvider
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterProvider"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterProvider"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterProvider
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/cluster-providers/{provider}/clusters:
    parameters:
      - {$ref: "#/components/parameters/ProviderName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createKubernetesCluster
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          multipart/form-data:
            schema: {$ref: "#/components/schemas/KubernetesClusterForm"}
            encoding:
              metadata: {contentType: application/json}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KubernetesCluster"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listKubernetesClusters
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
        - {name: label, in: query, schema: {type: string}}
        - {name: withLabels, in: query, schema: {type: boolean}}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/KubernetesCluster"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/cluster-providers/{provider}/clusters/{cluster}:
    parameters:
      - {$ref: "#/components/parameters/ProviderName"}
      - {$ref: "#/components/parameters/ClusterName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getKubernetesCluster
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KubernetesCluster"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putKubernetesCluster
      tags: [clouds]
      requestBody:
        required: true
        content:
          multipart/form-data:
            schema: {$ref: "#/components/schemas/KubernetesClusterForm"}
            encoding:
              metadata: {contentType: application/json}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KubernetesCluster"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteKubernetesCluster
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/cluster-providers/{provider}/clusters/{cluster}/check:
    parameters:
      - {$ref: "#/components/parameters/ProviderName"}
      - {$ref: "#/components/parameters/ClusterName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: checkKubernetesCluster
      tags: [clouds]
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterCheck"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/cluster-providers/{provider}/clusters/{cluster}/move-clouds:
    parameters:
      - {$ref: "#/components/parameters/ProviderName"}
      - {$ref: "#/components/parameters/ClusterName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: moveLogicalClouds
      tags: [clouds]
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterCheck"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/cluster-providers/{provider}/clusters/{cluster}/labels:
    parameters:
      - {$ref: "#/components/parameters/ProviderName"}
      - {$ref: "#/components/parameters/ClusterName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createClusterLabel
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterLabel"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterLabel"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterLabels
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/ClusterLabel"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/cluster-providers/{provider}/clusters/{cluster}/labels/{label}:
    parameters:
      - {$ref: "#/components/parameters/ProviderName"}
      - {$ref: "#/components/parameters/ClusterName"}
      - {$ref: "#/components/parameters/LabelName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getClusterLabel
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterLabel"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterLabel
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterLabel"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterLabel"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterLabel
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/cluster-providers/{provider}/clusters/{cluster}/kv-pairs:
    parameters:
      - {$ref: "#/components/parameters/ProviderName"}
      - {$ref: "#/components/parameters/ClusterName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createClusterKeyValues
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyValues"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterKeyValues
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/cluster-providers/{provider}/clusters/{cluster}/kv-pairs/{keyValuesName}:
    parameters:
      - {$ref: "#/components/parameters/ProviderName"}
      - {$ref: "#/components/parameters/ClusterName"}
      - {$ref: "#/components/parameters/KeyValuesName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getClusterKeyValues
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
        - {name: key, in: query, schema: {type: string}}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {x-go-type: json.RawMessage, oneOf: [{$ref: "#/components/schemas/KeyValues"}, {$ref: "#/components/schemas/KeyValue"}]}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterKeyValues
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyValues"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterKeyValues
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/controllers:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createController
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listControllers
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/controllers/{controller}:
    parameters:
      - {$ref: "#/components/parameters/ControllerName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getController
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putController
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteController
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/dtc-controllers:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createTrafficController
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listTrafficControllers
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/dtc-controllers/{controller}:
    parameters:
      - {$ref: "#/components/parameters/ControllerName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getTrafficController
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putTrafficController
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteTrafficController
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/clm-controllers:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createClusterController
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterControllers
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/clm-controllers/{controller}:
    parameters:
      - {$ref: "#/components/parameters/ControllerName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getClusterController
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterController
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterController
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createLogicalCloud
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LogicalCloud"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloud"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listLogicalClouds
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/LogicalCloud"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getLogicalCloud
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloud"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putLogicalCloud
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LogicalCloud"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloud"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteLogicalCloud
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/status:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getLogicalCloudStatus
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
        - {name: status, in: query, schema: {type: string, enum: [ready, deployed], x-go-type: string}}
        - {name: output, in: query, schema: {type: string, enum: [all, summary, detail], x-go-type: string}}
        - {name: instance, in: query, schema: {type: string}}
        - {name: cluster, in: query, schema: {type: array, items: {type: string}, x-go-type-skip-optional-pointer: false}}
        - {name: resource, in: query, schema: {type: array, items: {type: string}, x-go-type-skip-optional-pointer: false}}
        - {name: clusters, in: query, schema: {type: string}}
        - {name: resources, in: query, schema: {type: string}}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloudStatus"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/instantiate:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: instantiateLogicalCloud
      tags: [clouds]
      responses:
        "202":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloudStatus"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/apply:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: applyLogicalCloud
      tags: [clouds]
      responses:
        "202":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloudStatus"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/stop:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: stopLogicalCloud
      tags: [clouds]
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloudStatus"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/update:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: updateLogicalCloud
      tags: [clouds]
      parameters:
        - name: adoptNamespace
          in: query
          schema: {type: string}
        - {$ref: "#/components/parameters/KeepNamespace"}
        - {$ref: "#/components/parameters/DeleteNamespace"}
      responses:
        "202":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloudStatus"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/dry-run:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: dryRunLogicalClouds
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/DryRun"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/DryRunResult"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/termination:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: previewTermination
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/KeepNamespace"}
        - {$ref: "#/components/parameters/DeleteNamespace"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TerminationPreview"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/terminate:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: terminateLogicalCloud
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/KeepNamespace"}
        - {$ref: "#/components/parameters/DeleteNamespace"}
      responses:
        "202":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloudStatus"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/rotate-key:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: rotateCloudKey
      tags: [clouds]
      responses:
        "202":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloudStatus"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/kubeconfig:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getCloudKubeconfig
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/KubeconfigWait"}
        - {$ref: "#/components/parameters/KubeconfigExec"}
        - {$ref: "#/components/parameters/KubeconfigUser"}
      responses:
        "200":
          headers:
            X-Keysteward-Warning: {$ref: "#/components/headers/KubeconfigWarning"}
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/yaml:
              schema: {type: string}
        "202":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
            Retry-After: {$ref: "#/components/headers/RetryAfter"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PendingKubeconfig"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/cluster-references:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createClusterReference
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterReference"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterReference"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterReferences
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/ClusterReference"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/cluster-references/{reference}:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/ReferenceName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getClusterReference
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterReference"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterReference
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterReference"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterReference"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterReference
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/cluster-references/{reference}/kubeconfig:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/ReferenceName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getKubeconfig
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/KubeconfigWait"}
        - {$ref: "#/components/parameters/KubeconfigExec"}
        - {$ref: "#/components/parameters/KubeconfigUser"}
      responses:
        "200":
          headers:
            X-Keysteward-Warning: {$ref: "#/components/headers/KubeconfigWarning"}
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/yaml:
              schema: {type: string}
        "202":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
            Retry-After: {$ref: "#/components/headers/RetryAfter"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PendingKubeconfig"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/user-permissions:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createUserPermission
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/UserPermission"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UserPermission"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listUserPermissions
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/UserPermission"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/user-permissions/{permission}:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/PermissionName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getUserPermission
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UserPermission"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putUserPermission
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/UserPermission"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UserPermission"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteUserPermission
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/cluster-quotas:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createClusterQuota
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterQuota"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterQuota"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterQuotas
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/ClusterQuota"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/cluster-quotas/{quota}:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/QuotaName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getClusterQuota
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterQuota"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterQuota
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterQuota"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterQuota"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterQuota
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/tokens:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listCloudTokens
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TokenList"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: createCloudToken
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewToken"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Token"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/tokens/{id}:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {name: id, in: path, required: true, schema: {type: string}}
      - {$ref: "#/components/parameters/Forward"}
    delete:
      operationId: revokeCloudToken
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/kv-pairs:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createKeyValues
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyValues"}
      responses:
        "201":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listKeyValues
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema:
                type: array
                items: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/projects/{project}/logical-clouds/{cloud}/kv-pairs/{keyValuesName}:
    parameters:
      - {$ref: "#/components/parameters/ProjectName"}
      - {$ref: "#/components/parameters/CloudName"}
      - {$ref: "#/components/parameters/KeyValuesName"}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getKeyValues
      tags: [clouds]
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putKeyValues
      tags: [clouds]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyValues"}
      responses:
        "200":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteKeyValues
      tags: [clouds]
      responses:
        "204":
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /livez:
    get:
      operationId: livez
      tags: [cluster]
      security: []
      responses:
        "200":
          content:
            text/plain:
              schema: {type: string}
  /readyz:
    get:
      operationId: readyz
      tags: [cluster]
      security: []
      responses:
        "200":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Readiness"}
        "503":
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Readiness"}
  /metrics:
    get:
      operationId: metrics
      tags: [cluster]
      responses:
        "200":
          content:
            text/plain:
              schema: {type: string}
        default: {$ref: "#/components/responses/Problem"}
  /debug/pprof:
    get:
      operationId: listProfiles
      tags: [cluster]
      responses:
        "302": {}
        "200":
          content:
            text/html:
              schema: {type: string}
        default: {$ref: "#/components/responses/Problem"}
  /debug/pprof/{profile}:
    get:
      operationId: getProfile
      tags: [cluster]
      parameters:
        - name: profile
          in: path
          required: true
          schema: {type: string, enum: [allocs, block, goroutine, heap, mutex, threadcreate, profile, trace]}
      responses:
        "200":
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
            text/plain:
              schema: {type: string}
        default: {$ref: "#/components/responses/Problem"}
  /openapi.yaml:
    get:
      operationId: openapi
      tags: [cluster]
      security: []
      responses:
        "200":
          content:
            application/yaml:
              schema: {type: string}
  /ui/{view}:
    get:
      operationId: pageView
      tags: [page]
      parameters: [{name: view, in: path, required: true, schema: {type: string}}, *pageQ, *pageNs, *pool, *pageState, *pageHealth, *pageBy, *pageArea, *pageOpen, *pageAfter, *pageDone]
      responses: &pageResponses
        "200":
          content: {text/html: {schema: {type: string}}}
        "303": {}
        default: *pageOrProblem
  /actions/{action}:
    get:
      operationId: pageDialog
      tags: [page]
      parameters: &dialogParameters
        - {name: action, in: path, required: true, schema: {type: string}}
        - {name: object, in: query, schema: {type: string}}
      responses: *pageResponses
    post:
      operationId: pageSubmit
      tags: [page]
      parameters: *dialogParameters
      requestBody: &pageForm
        content: {application/x-www-form-urlencoded: {schema: {type: object}}}
      responses: *pageResponses
  /sign-in:
    get:
      operationId: pageSignInForm
      tags: [page]
      security: []
      parameters:
        - {name: next, in: query, schema: {type: string}}
        - {name: error, in: query, schema: {type: string}}
      responses: *pageResponses
    post:
      operationId: pageSignIn
      tags: [page]
      security: []
      requestBody: *pageForm
      responses: *pageResponses
  /sign-in/command-line:
    get:
      operationId: pageCommandLineForm
      tags: [page]
      parameters: &signInAttempt
        - {name: port, in: query, schema: {type: integer}}
        - {name: state, in: query, schema: {type: string}}
        - {name: challenge, in: query, schema: {type: string}}
      responses: *pageResponses
    post:
      operationId: pageConfirmCommandLine
      tags: [page]
      parameters: *signInAttempt
      requestBody: *pageForm
      responses: *pageResponses
  /my-clouds:
    get:
      operationId: pageOwnClouds
      tags: [page]
      responses: *pageResponses
  /sign-out:
    post:
      operationId: pageSignOut
      tags: [page]
      security: []
      requestBody: *pageForm
      responses: *pageResponses
  /static/{file}:
    get:
      operationId: pageFile
      tags: [page]
      security: []
      parameters: [{name: file, in: path, required: true, schema: {type: string}}]
      responses:
        "200": {}
        default: *pageOrProblem
  /:
    get:
      operationId: home
      tags: [cluster]
      security: []
      responses:
        "302": {}
components:
  securitySchemes:
    bearer:
      type: http
      scheme: bearer
    certificate:
      type: apiKey
      in: header
      name: TLS client certificate
    session:
      type: apiKey
      in: cookie
      name: __Host-keysteward-session
  headers:
    RequestId:
      schema: {type: string}
    RetryAfter:
      schema: {type: integer}
    KubeconfigWarning:
      schema: {type: string}
    AppliedIndex:
      schema: {type: integer, format: int64}
    Age:
      schema: {type: integer, format: int64}
  parameters:
    Forward:
      name: X-Keysteward-Forward
      in: header
      schema: {type: boolean}
    NodeID:
      name: id
      in: path
      required: true
      schema: {type: string, maxLength: 256}
    Consistency:
      name: consistency
      in: query
      schema: {type: string, enum: [linearizable, stale], default: linearizable}
    Namespace:
      name: namespace
      in: path
      required: true
      schema: {type: string}
    PodName:
      name: pod
      in: path
      required: true
      schema: {type: string}
    Pubkey:
      name: pubkey
      in: path
      required: true
      schema: {type: string}
    Cursor:
      name: cursor
      in: query
      schema: {type: string}
    Limit:
      name: limit
      in: query
      schema: {type: integer, minimum: 1, maximum: 10000, default: 1000}
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      schema: {type: string, minLength: 1, maxLength: 255}
    ProjectName:
      name: project
      in: path
      required: true
      schema: {$ref: "#/components/schemas/ObjectName"}
    ProviderName:
      name: provider
      in: path
      required: true
      schema: {$ref: "#/components/schemas/ObjectName"}
    ClusterName:
      name: cluster
      in: path
      required: true
      schema: {$ref: "#/components/schemas/ObjectName"}
    CloudName:
      name: cloud
      in: path
      required: true
      schema: {$ref: "#/components/schemas/ObjectName"}
    ReferenceName:
      name: reference
      in: path
      required: true
      schema: {$ref: "#/components/schemas/ObjectName"}
    PermissionName:
      name: permission
      in: path
      required: true
      schema: {$ref: "#/components/schemas/ObjectName"}
    QuotaName:
      name: quota
      in: path
      required: true
      schema: {$ref: "#/components/schemas/ObjectName"}
    KeyValuesName:
      name: keyValuesName
      in: path
      required: true
      schema: {$ref: "#/components/schemas/ObjectName"}
    LabelName:
      name: label
      in: path
      required: true
      schema: {$ref: "#/components/schemas/ObjectName"}
    ControllerName:
      name: controller
      in: path
      required: true
      schema: {$ref: "#/components/schemas/ObjectName"}
    KubeconfigWait:
      name: wait
      in: query
      schema: {type: string}
    KubeconfigUser:
      name: user
      in: query
      schema: {type: string}
    KeepNamespace:
      name: keepNamespace
      in: query
      schema: {type: boolean, default: false}
    DeleteNamespace:
      name: deleteNamespace
      in: query
      schema: {type: boolean, default: false}
    KubeconfigExec:
      name: exec
      in: query
      schema: {type: boolean, default: false}
  responses:
    Problem:
      headers:
        X-Request-Id: {$ref: "#/components/headers/RequestId"}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
  schemas:
    Problem:
      type: object
      additionalProperties: false
      required: [type, title, status, detail]
      properties:
        type: {type: string}
        title: {type: string}
        status: {type: integer}
        detail: {type: string}
        field: {type: string}
        requestId: {type: string}
    AllocationRequest:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        namespace: {type: string, maxLength: 63}
        pod: {type: string, maxLength: 253}
        podUid: {type: string, maxLength: 128}
        keys: {type: integer, format: int64, minimum: 1}
        pool: {type: string}
        shrink: {type: boolean}
        recipient: {$ref: "#/components/schemas/Recipient"}
        slashingProtection:
          type: boolean
        remoteSigner:
          type: boolean
    Recipient:
      type: object
      additionalProperties: false
      required: [kem, key]
      properties:
        kem: {type: integer, enum: [32, 25722]}
        key: {type: string, format: byte}
    Sealed:
      type: object
      additionalProperties: false
      required: [kem, ciphertext]
      properties:
        kem: {type: integer}
        ciphertext: {type: string, format: byte}
    AllocationState:
      type: string
      enum: [held, resting]
    Allocation:
      type: object
      additionalProperties: false
      required: [clusterId, namespace, pod, podUid, state, fence, keys, since]
      properties:
        pool: {type: string}
        feeRecipient: {type: string}
        gasLimit: {type: integer, format: int64}
        shared: {type: boolean}
        clusterId: {type: string}
        namespace: {type: string}
        pod: {type: string}
        podUid: {type: string}
        state: {$ref: "#/components/schemas/AllocationState"}
        fence: {type: integer, format: int64}
        since: {type: string, format: date-time}
        restsUntil: {type: string}
        rest: {$ref: "#/components/schemas/Rest"}
        holder: {$ref: "#/components/schemas/Rest"}
        proof: {$ref: "#/components/schemas/Proof"}
        node: {type: string}
        remoteSigner: {type: boolean}
        lastSignedEpochs:
          type: object
          additionalProperties: {type: integer, format: int64}
        leaseEndsInMs: {type: integer, format: int64}
        slashingProtection: {$ref: "#/components/schemas/SlashingProtection"}
        keys:
          type: array
          items: {type: string}
        lostKeys: {type: integer}
        secrets: {$ref: "#/components/schemas/Sealed"}
    LostKeys:
      type: object
      additionalProperties: false
      required: [namespace, pod, pool, count, keys, fence]
      properties:
        namespace: {type: string}
        pod: {type: string}
        pool: {type: string}
        count: {type: integer}
        keys:
          type: array
          items: {type: string}
        fence: {type: integer, format: int64}
    LostKeysList:
      type: object
      additionalProperties: false
      required: [pods]
      properties:
        pods:
          type: array
          items: {$ref: "#/components/schemas/LostKeys"}
    Rest:
      type: object
      additionalProperties: false
      required: [code, detail, endedBy]
      properties:
        code:
          type: string
        detail: {type: string}
        endedBy:
          type: array
          items: {type: string}
    Proof:
      type: object
      additionalProperties: false
      required: [kind, by, at]
      properties:
        kind: {type: string, enum: [caller, operator, pod_terminated, out_of_service, lease_expired]}
        by: {type: string}
        detail: {type: string}
        at: {type: string, format: date-time}
    Lease:
      type: object
      additionalProperties: false
      required: [clusterId, durationMs, fence, begun]
      properties:
        clusterId: {type: string}
        begun: {type: boolean}
        durationMs: {type: integer, format: int64}
        fence: {type: integer, format: int64}
    SlashingProtection:
      type: object
      additionalProperties: false
      required: [genesisValidatorsRoot, genesisTime, secondsPerSlot, slotsPerEpoch, slot]
      properties:
        genesisValidatorsRoot: {type: string}
        genesisTime: {type: integer, format: int64}
        secondsPerSlot: {type: integer, format: int64}
        slotsPerEpoch: {type: integer, format: int64}
        slot: {type: integer, format: int64}
        sourceEpoch:
          type: integer
          format: int64
          x-go-type-skip-optional-pointer: false
        justifiedEpoch: {type: integer, format: int64}
        highestJustifiedEpoch:
          type: integer
          format: int64
        beforeGenesis:
          type: boolean
    PendingAllocation:
      type: object
      additionalProperties: false
      required: [clusterId, namespace, pod, podUid, keys, held, ready, depositing, missing, reason, since]
      properties:
        clusterId: {type: string}
        namespace: {type: string}
        pod: {type: string}
        podUid: {type: string}
        keys: {type: integer}
        lostKeys: {type: integer}
        held: {type: integer}
        ready: {type: integer}
        depositing: {type: integer}
        missing: {type: integer}
        reason: {$ref: "#/components/schemas/Reason"}
        since: {type: string, format: date-time}
    Reason:
      type: object
      additionalProperties: false
      required: [code, detail]
      properties:
        code:
          type: string
        detail: {type: string}
        since: {type: string, format: date-time}
    PodStatus:
      type: object
      additionalProperties: false
      properties:
        allocation: {$ref: "#/components/schemas/Allocation"}
        pending: {$ref: "#/components/schemas/PendingAllocation"}
    Assignments:
      type: object
      additionalProperties: false
      required: [clusterId, appliedIndex, ageMs, assignments]
      properties:
        clusterId: {type: string}
        appliedIndex: {type: integer, format: int64}
        ageMs: {type: integer, format: int64}
        assignments:
          type: array
          items: {$ref: "#/components/schemas/Allocation"}
    KeyState:
      type: string
      enum: [generated, depositing, free, held, resting, retired, offered, shared]
    PoolSpec:
      type: object
      additionalProperties: false
      required: [namespaces, payer]
      properties:
        namespaces: {type: array, items: {type: string}}
        payer: {type: string, enum: [cluster, external], x-enum-varnames: [PayerCluster, PayerExternal]}
        withdrawalAddress: {type: string}
        compounding: {type: boolean}
        amountGwei: {type: integer, format: int64}
        feeRecipient: {type: string}
        gasLimit: {type: integer, format: int64}
        graffiti: {type: string}
        builders:
          type: array
          items: {$ref: "#/components/schemas/Builder"}
          x-go-type-skip-optional-pointer: false
        builderBoostFactor: {type: integer, format: int64, x-go-type-skip-optional-pointer: false}
        minBidGwei: {type: integer, format: int64}
        maxKeys: {type: integer, format: int64}
        shared: {$ref: "#/components/schemas/PoolSharing"}
        pauseOnSlashing: {type: boolean}
        keystores: {type: boolean, x-go-type-skip-optional-pointer: false}
    Builder:
      type: object
      additionalProperties: false
      required: [url]
      properties:
        url: {type: string}
        authData: {type: string}
        pubkeys: {type: array, items: {type: string}}
        maxExecutionPaymentGwei: {type: integer, format: int64}
    PoolSharing:
      type: object
      additionalProperties: false
      required: [copies]
      properties:
        copies: {type: integer, format: int64}
        keys: {type: integer, format: int64}
        groups:
          type: array
          items: {type: string}
          x-go-type-skip-optional-pointer: false
    Pool:
      type: object
      additionalProperties: false
      required: [name, spec, keys, countedKeys]
      properties:
        name: {type: string}
        spec: {$ref: "#/components/schemas/PoolSpec"}
        keys: {type: object, additionalProperties: {type: integer, format: int64}}
        countedKeys: {type: integer, format: int64}
        pods: {type: array, items: {$ref: "#/components/schemas/PoolPod"}}
        unservedKeys: {type: integer, format: int64}
        keysLackingCopies: {type: integer, format: int64}
        keysInOneGroup: {type: integer, format: int64}
        credentials: {$ref: "#/components/schemas/CredentialCounts"}
        exitsToday: {type: integer}
        backupSpec:
          allOf: [{$ref: "#/components/schemas/PoolSpec"}]
          x-go-type-skip-optional-pointer: false
        warnings: {type: array, items: {type: string}}
    PoolPod:
      type: object
      additionalProperties: false
      required: [namespace, pod, podUid, state, share]
      properties:
        namespace: {type: string}
        pod: {type: string}
        podUid: {type: string}
        node: {type: string}
        group: {type: string}
        state: {type: string}
        working: {type: boolean}
        share: {type: integer, format: int64}
        loaded: {type: integer, format: int64}
        results:
          allOf: [{$ref: "#/components/schemas/PodResults"}]
          x-go-type-skip-optional-pointer: false
    PodResults:
      type: object
      additionalProperties: false
      required: [since]
      properties:
        since: {type: string, format: date-time}
        faults: {type: array, items: {type: string}}
        goesLast: {type: boolean}
        blocksDue: {type: integer, format: int64}
        blocksAsked: {type: integer, format: int64}
        blocksSigned: {type: integer, format: int64}
        blocksLanded: {type: integer, format: int64}
        syncDue: {type: integer, format: int64}
        syncAsked: {type: integer, format: int64}
        votes: {type: integer, format: int64}
        wrongTarget: {type: integer, format: int64}
        wrongHead: {type: integer, format: int64}
        keysUnused: {type: integer, format: int64}
        soleKeys: {type: integer, format: int64}
        keysInUse: {type: integer, format: int64, x-go-type-skip-optional-pointer: false}
    PoolList:
      type: object
      additionalProperties: false
      required: [pools]
      properties:
        pools: {type: array, items: {$ref: "#/components/schemas/Pool"}}
    KeyMove:
      type: object
      additionalProperties: false
      required: [pubkeys, pool]
      properties:
        pubkeys: {type: array, items: {type: string}}
        pool: {type: string}
    OfferRequest:
      type: object
      additionalProperties: false
      required: [id, count]
      properties:
        id: {type: string}
        count: {type: integer, format: int64}
        amountGwei: {type: integer, format: int64}
        from: {type: integer, format: int64}
    DepositData:
      type: object
      additionalProperties: false
      required: [pubkey, withdrawalCredentials, amountGwei]
      properties:
        pubkey: {type: string}
        withdrawalCredentials: {type: string}
        amountGwei: {type: integer, format: int64}
        signature: {type: string}
    DepositDataPage:
      type: object
      additionalProperties: false
      required: [network, forkVersion, deposits]
      properties:
        network: {type: string}
        forkVersion: {type: string}
        deposits: {type: array, items: {$ref: "#/components/schemas/DepositData"}}
        next: {type: integer, format: int64}
        leftOut: {type: array, items: {$ref: "#/components/schemas/LeftOutOffer"}}
    LeftOutOffer:
      type: object
      additionalProperties: false
      required: [pubkey, withdrawalCredentials]
      properties:
        pubkey: {type: string}
        withdrawalCredentials: {type: string}
    Registration:
      type: object
      additionalProperties: false
      properties:
        deposits: {type: array, items: {$ref: "#/components/schemas/DepositData"}}
        from: {type: integer, format: int64}
        complete:
          type: boolean
    Registered:
      type: object
      additionalProperties: false
      required: [missing]
      properties:
        missing: {type: array, items: {type: string}}
        next: {type: integer, format: int64}
    ExitBatch:
      type: object
      additionalProperties: false
      required: [pubkeys]
      properties:
        pubkeys: {type: array, items: {type: string}}
        capellaForkVersion: {type: string}
    KeyCheck:
      type: object
      additionalProperties: false
      required: [operation, pubkeys]
      properties:
        operation: {type: string, enum: [erase, exit, export, import, move, retire]}
        pubkeys: {type: array, items: {type: string}}
        pool: {type: string}
    KeyFindings:
      type: object
      additionalProperties: false
      required: [findings]
      properties:
        findings: {type: array, items: {$ref: "#/components/schemas/KeyFinding"}}
    KeyFinding:
      type: object
      additionalProperties: false
      required: [condition, decision, text, pubkeys]
      properties:
        condition: {type: string}
        decision: {type: string, enum: [warn, force, refuse]}
        text: {type: string}
        pubkeys: {type: array, items: {type: string}}
    ExitPreviews:
      type: object
      additionalProperties: false
      required: [validators]
      properties:
        validators: {type: array, items: {$ref: "#/components/schemas/ExitPreview"}}
        unknownKeys: {type: array, items: {type: string}}
        keysWithoutValidator: {type: array, items: {type: string}}
    SignedExits:
      type: object
      additionalProperties: false
      required: [exits]
      properties:
        exits: {type: array, items: {$ref: "#/components/schemas/SignedExit"}}
    MoveEffects:
      type: object
      additionalProperties: false
      properties:
        podsLosingKeys: {type: object, additionalProperties: {type: integer}}
        sharedPoolsLosingKeys: {type: object, additionalProperties: {type: integer}}
        pausedPoolsLosingKeys: {type: object, additionalProperties: {type: integer}}
        findings: {type: array, items: {$ref: "#/components/schemas/KeyFinding"}}
    EjectorRequest:
      type: object
      required: [validatorIndex, validatorPubkey]
      properties:
        validatorIndex: {type: string}
        validatorPubkey: {type: string}
    PoolPodReport:
      type: object
      additionalProperties: false
      properties:
        pool: {type: string}
        node: {type: string}
        group: {type: string}
        state:
          type: string
          enum: [down, up, leaving, left]
          x-enum-varnames: [ClientDown, ClientUp, PodLeaving, PodLeft]
        shareVersion: {type: string}
        loadedVersion: {type: string}
        loaded: {type: array, items: {type: string}}
        client: {$ref: "#/components/schemas/ClientFindings"}
    ClientFindings:
      type: object
      additionalProperties: false
      required: [checked]
      properties:
        checked: {type: boolean}
        registers: {type: boolean}
        hasBuilders: {type: boolean}
        lacksBuilderConfig: {type: boolean}
        buildersError: {type: string}
        settingsError: {type: string}
        gloasEpoch: {type: integer, format: int64, x-go-type-skip-optional-pointer: false}
    PoolShare:
      type: object
      additionalProperties: false
      required: [shareVersion, secondsPerSlot, slotsPerEpoch]
      properties:
        shareVersion: {type: string}
        keys: {type: array, items: {type: string}}
        loadedVersion: {type: string}
        feeRecipient: {type: string}
        gasLimit: {type: integer, format: int64}
        graffiti: {type: string}
        builderConfig: {type: string}
        ready: {type: boolean}
        reason: {type: string}
        covered: {type: boolean}
        secondsPerSlot: {type: integer, format: int64}
        slotsPerEpoch: {type: integer, format: int64}
    Key:
      type: object
      additionalProperties: false
      required: [pubkey, state, index, path, fence]
      properties:
        pool: {type: string}
        external: {type: boolean}
        withdrawalCredentials: {type: string}
        currentCredentials: {type: string}
        exit: {$ref: "#/components/schemas/KeyExit"}
        pubkey: {type: string}
        state: {$ref: "#/components/schemas/KeyState"}
        index: {type: integer, format: int64}
        path: {type: string}
        ordinal: {type: integer, format: int64}
        fence: {type: integer, format: int64}
        imported: {type: boolean}
        adopted: {$ref: "#/components/schemas/Stake"}
        noDeposit: {type: boolean}
        returned: {type: boolean}
        erasedAt: {type: string, format: date-time}
        canUnretire: {type: boolean}
        reimportable: {type: boolean}
        restsUntil: {type: string}
        quarantineEndsAt: {type: string, format: date-time}
        activeEpoch: {type: integer, format: int64}
        uses: {$ref: "#/components/schemas/KeyUses"}
        assumedSource: {$ref: "#/components/schemas/AssumedSource"}
        pause: {$ref: "#/components/schemas/Pause"}
        duties: {$ref: "#/components/schemas/KeyDuties"}
        depositQueue: {$ref: "#/components/schemas/QueuePlace"}
        holder: {$ref: "#/components/schemas/Pod"}
        pods:
          type: array
          x-go-type-skip-optional-pointer: false
          items: {$ref: "#/components/schemas/Pod"}
        reservedBy: {type: string}
        retiredReason: {type: string}
        retiredDetail: {type: string}
        validatorStatus: {type: string}
        validatorIndex: {type: integer, format: int64, x-go-type-skip-optional-pointer: false}
        effectiveBalanceGwei: {type: integer, format: int64}
    Stake:
      type: object
      additionalProperties: false
      required: [txHash, blockNumber, withdrawalCredentials, amountGwei]
      properties:
        txHash: {type: string}
        blockNumber: {type: integer, format: int64}
        withdrawalCredentials: {type: string}
        amountGwei: {type: integer, format: int64}
    TokenRole:
      type: string
      enum: [admin, operator, auditor, viewer, user, pod]
    NewToken:
      type: object
      additionalProperties: false
      required: [name, role, sha256]
      properties:
        pools: {type: array, maxItems: 100, items: {type: string}}
        name: {type: string, maxLength: 128}
        role: {$ref: "#/components/schemas/TokenRole"}
        namespaces:
          type: array
          maxItems: 100
          items: {type: string}
        projects:
          type: array
          maxItems: 100
          items: {type: string}
        cloud: {type: string}
        user: {type: string}
        pod: {type: string}
        maxKeys: {type: integer}
        sha256: {type: string}
        expires: {type: string, format: date-time}
    Token:
      type: object
      additionalProperties: false
      required: [id, name, role, created, createdBy]
      properties:
        pools: {type: array, items: {type: string}}
        id: {type: string}
        name: {type: string}
        role: {$ref: "#/components/schemas/TokenRole"}
        namespaces:
          type: array
          items: {type: string}
        projects:
          type: array
          items: {type: string}
        created: {type: string, format: date-time}
        createdBy: {type: string}
        expires: {type: string, format: date-time}
        extended: {type: string, format: date-time}
        lastUsed: {type: string, format: date-time}
        cloud: {type: string}
        user: {type: string}
        pod: {type: string}
        maxKeys: {type: integer}
        expired: {type: boolean}
        suspended: {type: boolean}
        revoked: {type: boolean}
    Restore:
      type: object
      additionalProperties: false
      required: [number, open, missing, suspendedTokens, restingKeys, adoptedKeys]
      properties:
        number: {type: integer, format: int64}
        open: {type: boolean}
        unused: {$ref: "#/components/schemas/Unused"}
        backupMade: {type: string, format: date-time}
        backupIndex: {type: integer, format: int64}
        by: {type: string}
        at: {type: string, format: date-time}
        confirmedBy: {type: string}
        confirmedAt: {type: string, format: date-time}
        replacedCluster: {type: string}
        replacedIndex: {type: integer, format: int64}
        missing:
          type: array
          items: {$ref: "#/components/schemas/RestoreMissing"}
        suspendedTokens: {type: integer}
        suspendedClouds: {type: integer}
        restingKeys: {type: integer}
        adoptedKeys: {type: integer}
        confirmedAdoptedKeys: {type: integer}
        unplacedKeys: {type: integer}
        unconfirmedImports: {type: integer}
        listedPods: {type: integer}
        depositsStopped: {type: boolean}
        waitEndsAt: {type: string, format: date-time}
        pausedKeys:
          type: array
          items: {$ref: "#/components/schemas/Pause"}
        discardedImports:
          type: array
          items: {type: string}
        erasedKeys:
          type: array
          items: {type: string}
        podsWithPausedKeys:
          type: array
          items: {$ref: "#/components/schemas/PodWithPausedKeys"}
        canHoldDeposits: {type: boolean}
        holdReasons:
          type: array
          items: {type: string}
        unpaidOrders:
          type: array
          items: {$ref: "#/components/schemas/UnpaidOrder"}
        disputes:
          type: array
          items: {$ref: "#/components/schemas/RestoreChange"}
        feeRecipientsDiffer: {type: boolean}
        unorderedFeeRecipients:
          type: array
          items: {type: string}
        feeRecipients:
          type: object
          additionalProperties: {type: string}
    RestoreChange:
      type: object
      additionalProperties: false
      required: [operation, kind, name]
      properties:
        operation: {type: string}
        kind: {type: string}
        name: {type: string}
        details: {type: array, items: {type: string}}
        action: {type: string}
    PodWithPausedKeys:
      type: object
      additionalProperties: false
      required: [namespace, pod, podUid, keys]
      properties:
        namespace: {type: string}
        pod: {type: string}
        podUid: {type: string}
        keys: {type: integer}
    UnpaidOrder:
      type: object
      additionalProperties: false
      required: [pool, keys, amountGwei]
      properties:
        pool: {type: string}
        keys: {type: integer}
        amountGwei: {type: integer, format: int64}
        withdrawalAddress: {type: string}
    ChainConfirmation:
      type: object
      additionalProperties: false
      properties:
        pubkeys: {type: array, items: {type: string}}
        pool: {type: string}
        all: {type: boolean}
        keystores: {type: boolean}
    ConfirmedChain:
      type: object
      additionalProperties: false
      required: [justifiedEpoch, headSlot, lowered, unaffected, leftOut]
      properties:
        justifiedEpoch: {type: integer, format: int64}
        headSlot: {type: integer, format: int64}
        highestJustifiedEpoch:
          type: integer
          format: int64
        lowered: {type: integer}
        unaffected: {type: integer}
        leftOut: {type: integer}
    AssumedSource:
      type: object
      additionalProperties: false
      required: [epoch]
      properties:
        epoch: {type: integer, format: int64}
        problem: {type: string}
        command: {type: string}
    KeyUses:
      type: object
      additionalProperties: false
      required: [signer, keystore, export]
      properties:
        signer: {$ref: "#/components/schemas/KeyUse"}
        keystore: {$ref: "#/components/schemas/KeyUse"}
        export: {$ref: "#/components/schemas/KeyUse"}
        waitEndsAt: {type: string, format: date-time}
    KeyUse:
      type: object
      additionalProperties: false
      required: [allowed]
      properties:
        allowed: {type: boolean}
        code: {type: string}
        detail: {type: string}
    RestoreMissing:
      type: object
      additionalProperties: false
      required: [code, detail]
      properties:
        code: {type: string}
        detail: {type: string}
        keysActive: {type: boolean}
    RestoreWord:
      type: object
      additionalProperties: false
      required: [number, validatorsStopped]
      properties:
        number: {type: integer, format: int64, minimum: 1}
        validatorsStopped:
          type: boolean
        withoutChainCheck:
          type: boolean
        noDeposits:
          type: boolean
        holdDeposits:
          type: boolean
        keepFeeRecipients:
          type: boolean
        revertFeeRecipients:
          type: boolean
    TokenExtension:
      type: object
      additionalProperties: false
      required: [ids]
      properties:
        ids: {type: array, minItems: 1, maxItems: 10000, items: {type: string}, x-go-name: IDs}
        expires: {type: string, format: date-time}
        neverExpires: {type: boolean}
    TokenList:
      type: object
      additionalProperties: false
      required: [tokens]
      properties:
        tokens:
          type: array
          items: {$ref: "#/components/schemas/Token"}
    RetiredKey:
      type: object
      additionalProperties: false
      required: [fence]
      properties:
        fence: {type: integer, format: int64, minimum: 0}
    Retirement:
      type: object
      additionalProperties: false
      required: [reason]
      properties:
        reason: {type: string, minLength: 1, maxLength: 256}
        force: {type: boolean}
    Pod:
      type: object
      additionalProperties: false
      required: [namespace, pod, podUid]
      properties:
        namespace: {type: string}
        pod: {type: string}
        podUid: {type: string}
    KeyPage:
      type: object
      additionalProperties: false
      required: [keys, counts]
      properties:
        keys:
          type: array
          items: {$ref: "#/components/schemas/Key"}
        counts:
          type: object
          additionalProperties: {type: integer, format: int64}
        nextCursor: {type: string}
    AuditPage:
      type: object
      additionalProperties: false
      required: [records, anchor, head]
      properties:
        records:
          type: array
          items: {$ref: "#/components/schemas/AuditRecord"}
        anchor: {$ref: "#/components/schemas/AuditHead"}
        head: {$ref: "#/components/schemas/AuditHead"}
        nextFrom: {type: integer, format: int64}
    AuditHead:
      type: object
      additionalProperties: false
      required: [seq, hash]
      properties:
        seq: {type: integer, format: int64}
        hash: {type: string}
    AuditRecord:
      type: object
      additionalProperties: false
      required: [seq, index, term, version, wallMs, caller, requestId, action, object, outcome, detail, hash]
      properties:
        seq: {type: integer, format: int64}
        index: {type: integer, format: int64}
        term: {type: integer, format: int64}
        version: {type: integer, format: int64}
        wallMs: {type: integer, format: int64}
        caller:
          type: object
          additionalProperties: {type: string}
        requestId: {type: string}
        action: {type: string}
        object: {type: string}
        outcome: {type: string}
        detail: {type: string}
        hash: {type: string}
    DepositState:
      type: string
      enum: [planned, signed, sent, mined, final]
    Deposit:
      type: object
      additionalProperties: false
      required: [pubkey, state, attempts]
      properties:
        pool: {type: string}
        pubkey: {type: string}
        state: {$ref: "#/components/schemas/DepositState"}
        amountGwei: {type: integer, format: int64}
        withdrawalCredentials: {type: string}
        signature: {type: string}
        chainId: {type: integer, format: int64}
        account: {type: string}
        nonce: {type: integer, format: int64}
        txHash: {type: string}
        blockNumber: {type: integer, format: int64}
        blockHash: {type: string}
        attempts:
          type: array
          items: {$ref: "#/components/schemas/Attempt"}
        losses:
          type: array
          items: {$ref: "#/components/schemas/Loss"}
    Attempt:
      type: object
      additionalProperties: false
      required: [nonce, txHash, feeCapWei, tipWei]
      properties:
        nonce: {type: integer, format: int64}
        txHash: {type: string}
        feeCapWei: {type: integer, format: int64}
        tipWei: {type: integer, format: int64}
    Loss:
      type: object
      additionalProperties: false
      required: [nonce, txHash, reason]
      properties:
        nonce: {type: integer, format: int64}
        txHash: {type: string}
        reason: {type: string}
        chainId: {type: integer, format: int64}
        account: {type: string}
    DepositPage:
      type: object
      additionalProperties: false
      required: [deposits, counts]
      properties:
        network: {type: string}
        forkVersion: {type: string}
        deposits:
          type: array
          items: {$ref: "#/components/schemas/Deposit"}
        counts:
          type: object
          additionalProperties: {type: integer, format: int64}
        waiting: {$ref: "#/components/schemas/Reason"}
        funds: {$ref: "#/components/schemas/Funds"}
        pace: {$ref: "#/components/schemas/Pace"}
        spares: {$ref: "#/components/schemas/Spares"}
        accounts:
          type: array
          items: {$ref: "#/components/schemas/FundingAccount"}
        nextCursor: {type: string}
    FundingAccount:
      type: object
      additionalProperties: false
      required: [chainId, genesisHash, address, firstNonce, nextNonce]
      properties:
        chainId: {type: integer, format: int64}
        genesisHash: {type: string}
        address: {type: string}
        firstNonce: {type: integer, format: int64}
        nextNonce: {type: integer, format: int64}
        givenUp:
          type: array
          items: {$ref: "#/components/schemas/NonceRange"}
        stop: {$ref: "#/components/schemas/Stop"}
    Stop:
      type: object
      additionalProperties: false
      required: [reason, nonce]
      properties:
        reason: {type: string}
        nonce: {type: integer, format: int64}
        since: {type: string, format: date-time}
    SeenStop:
      type: object
      additionalProperties: false
      required: [chainId, account, nonce]
      properties:
        chainId: {type: integer, format: int64, minimum: 1}
        account: {type: string}
        nonce: {type: integer, format: int64, minimum: 0}
        reason: {type: string}
    NonceRange:
      type: object
      additionalProperties: false
      required: [first, last]
      properties:
        first: {type: integer, format: int64}
        last: {type: integer, format: int64}
    Funds:
      type: object
      additionalProperties: false
      required: [chainId, account, balanceWei, gasPriceWei, inFlightWei, waiting, waitingWei, missingWei, block, at]
      properties:
        chainId: {type: integer, format: int64}
        account: {type: string}
        balanceWei: {type: string}
        gasPriceWei: {type: string}
        inFlightWei: {type: string}
        waiting: {type: integer, format: int64}
        waitingWei: {type: string}
        missingWei: {type: string}
        block: {type: integer, format: int64}
        at: {type: string, format: date-time}
    Pace:
      type: object
      additionalProperties: false
      required: [off, signedToday, maxPerDay]
      properties:
        off: {type: boolean}
        signedToday: {type: integer, format: int64}
        maxPerDay: {type: integer, format: int64}
    Spares:
      type: object
      additionalProperties: false
      required: [wanted, free, onTheirWay, planned]
      properties:
        wanted: {type: integer}
        free: {type: integer}
        onTheirWay: {type: integer}
        planned: {type: integer}
    SeedStatus:
      type: object
      additionalProperties: false
      required: [clusterId, installed, recipient]
      properties:
        clusterId: {type: string}
        installed: {type: boolean}
        fingerprint: {type: string}
        depositsUnseen: {type: boolean}
        genesisUnseen: {type: boolean}
        recipient: {$ref: "#/components/schemas/Recipient"}
    SealedKeys:
      type: object
      additionalProperties: false
      required: [recipient, sealed]
      properties:
        pool: {type: string}
        recipient: {$ref: "#/components/schemas/Recipient"}
        sealed: {$ref: "#/components/schemas/Sealed"}
    ImportedKeys:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys:
          type: array
          items: {$ref: "#/components/schemas/ImportedKey"}
    ImportedKey:
      type: object
      additionalProperties: false
      required: [pubkey, result]
      properties:
        pubkey: {type: string}
        result: {$ref: "#/components/schemas/ImportResult"}
        noDeposit: {type: boolean}
    ImportResult:
      type: string
      enum: [imported, known]
    SlashingProtectionFile:
      type: object
      required: [metadata, data]
      properties:
        metadata:
          type: object
          required: [interchange_format_version, genesis_validators_root]
          properties:
            interchange_format_version: {type: string}
            genesis_validators_root: {type: string}
        data:
          type: array
          items: {$ref: "#/components/schemas/SignedByKey"}
    SignedByKey:
      type: object
      required: [pubkey, signed_blocks, signed_attestations]
      properties:
        pubkey: {type: string}
        signed_blocks:
          type: array
          items:
            type: object
            required: [slot]
            properties:
              slot: {type: string}
              signing_root: {type: string}
        signed_attestations:
          type: array
          items:
            type: object
            required: [source_epoch, target_epoch]
            properties:
              source_epoch: {type: string}
              target_epoch: {type: string}
              signing_root: {type: string}
    ImportedHistories:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys:
          type: array
          items: {$ref: "#/components/schemas/ImportedHistory"}
    ImportedHistory:
      type: object
      additionalProperties: false
      required: [pubkey, result]
      properties:
        pubkey: {type: string}
        result: {$ref: "#/components/schemas/HistoryResult"}
        reason: {type: string}
    HistoryResult:
      type: string
      enum: [imported, unknown, rejected]
    HistoryExport:
      type: object
      additionalProperties: false
      required: [pubkeys]
      properties:
        pubkeys:
          type: array
          items: {type: string}
        force: {type: boolean}
        exportId: {type: string}
    ExitPreview:
      type: object
      additionalProperties: false
      required: [pubkey, validatorIndex, status, balanceGwei, withdrawalCredentials]
      properties:
        pubkey: {type: string}
        validatorIndex: {type: integer, format: int64}
        status: {type: string}
        balanceGwei: {type: integer, format: int64}
        withdrawalCredentials: {type: string}
        exitsAt: {type: string, format: date-time}
        syncDutyEndsAt: {type: string, format: date-time}
        withdrawableAt: {type: string, format: date-time}
        obstacle: {type: string}
        warnings: {type: array, items: {type: string}}
    ExitRequest:
      type: object
      additionalProperties: false
      properties:
        submit: {type: boolean}
        validatorIndex: {type: integer, format: int64, minimum: 0, x-go-type-skip-optional-pointer: false}
        capellaForkVersion: {type: string}
    SignedExit:
      type: object
      additionalProperties: false
      required: [pubkey, validatorIndex, epoch, signature, submitted]
      properties:
        obstacle: {type: string}
        warning: {type: string}
        pubkey: {type: string}
        validatorIndex: {type: integer, format: int64}
        epoch: {type: integer, format: int64}
        signature: {type: string}
        submitted: {type: boolean}
    KeySelection:
      type: object
      additionalProperties: false
      properties:
        pubkeys: {type: array, items: {type: string}}
        prefixes: {type: array, items: {type: string}}
        validatorIndexes: {type: array, items: {type: integer, format: int64, minimum: 0}}
        seedRanges: {type: array, items: {$ref: "#/components/schemas/SeedRange"}}
    SeedRange:
      type: object
      additionalProperties: false
      required: [first, last]
      properties:
        first: {type: integer, format: int64, minimum: 0}
        last: {type: integer, format: int64, minimum: 0}
    FoundKeys:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/Key"}}
        nextCursor: {type: string}
    FencedKey:
      type: object
      additionalProperties: false
      required: [pubkey, fence]
      properties:
        pubkey: {type: string}
        fence: {type: integer, format: int64, minimum: 0}
    StoppedKeys:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/FencedKey"}}
        withoutDeposit: {type: boolean}
        withoutChainCheck: {type: boolean}
        named: {type: boolean}
    Retirements:
      type: object
      additionalProperties: false
      required: [pubkeys, reason]
      properties:
        pubkeys: {type: array, items: {type: string}}
        reason: {type: string, minLength: 1, maxLength: 256}
        force: {type: boolean}
    RetiredKeys:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/FencedKey"}}
    KeyResults:
      type: object
      additionalProperties: false
      required: [results]
      properties:
        results: {type: array, items: {$ref: "#/components/schemas/KeyResult"}}
    KeyResult:
      type: object
      additionalProperties: false
      required: [pubkey]
      properties:
        pubkey: {type: string}
        key: {$ref: "#/components/schemas/Key"}
        problem: {$ref: "#/components/schemas/Problem"}
    StoppedKey:
      type: object
      additionalProperties: false
      required: [fence]
      properties:
        fence: {type: integer, format: int64, minimum: 1}
        withoutDeposit: {type: boolean}
        withoutChainCheck: {type: boolean}
        named:
          type: boolean
    PauseTargets:
      type: object
      additionalProperties: false
      properties:
        all: {type: boolean}
        pools: {type: array, items: {type: string}}
        pods: {type: array, items: {type: string}}
        pubkeys: {type: array, items: {type: string}}
    PauseRequest:
      type: object
      additionalProperties: false
      required: [targets, reason]
      properties:
        targets: {$ref: "#/components/schemas/PauseTargets"}
        reason: {type: string, minLength: 1, maxLength: 256}
    ResumeRequest:
      type: object
      additionalProperties: false
      required: [targets]
      properties:
        targets: {$ref: "#/components/schemas/PauseTargets"}
        confirmStopped: {type: boolean}
    Pause:
      type: object
      additionalProperties: false
      required: [scope, cause, reason, by, since]
      properties:
        scope: {type: string}
        name: {type: string}
        pool: {type: string}
        cause: {type: string}
        reason: {type: string}
        by: {type: string}
        since: {type: string, format: date-time}
    Pauses:
      type: object
      additionalProperties: false
      required: [pauses]
      properties:
        pauses: {type: array, items: {$ref: "#/components/schemas/Pause"}}
        more: {type: integer}
        keystoreKeys: {type: integer}
        keystorePods: {type: array, items: {type: string}}
        podsWithKeystores:
          type: array
          items: {$ref: "#/components/schemas/PodWithPausedKeys"}
    StakeOperation:
      type: object
      additionalProperties: false
      required: [kind, pubkey]
      properties:
        kind: {type: string, enum: [top-up, withdrawal, exit, consolidation]}
        pubkey: {type: string}
        amountGwei: {type: integer, format: int64}
        target: {type: string}
    StakeChange:
      type: object
      additionalProperties: false
      required: [id, operation, state, chainId, account, plannedAt, attempts]
      properties:
        id: {type: string}
        operation: {$ref: "#/components/schemas/StakeOperation"}
        state:
          type: string
          enum: [planned, pending, final, failed, unknown]
        beaconChain:
          type: string
        reason: {type: string}
        chainId: {type: integer, format: int64}
        account: {type: string}
        plannedAt: {type: string, format: date-time}
        attempts: {type: array, items: {$ref: "#/components/schemas/Attempt"}}
        txHash: {type: string}
        blockNumber: {type: integer, format: int64}
    StakeChangePage:
      type: object
      additionalProperties: false
      required: [changes]
      properties:
        changes: {type: array, items: {$ref: "#/components/schemas/StakeChange"}}
        nextCursor: {type: string}
    StakePreview:
      type: object
      additionalProperties: false
      required: [withdrawalCredentials, byCluster, transaction]
      properties:
        withdrawalCredentials: {type: string}
        status: {type: string}
        balanceGwei: {type: integer, format: int64}
        warnings: {type: array, items: {type: string}}
        requestFeeWei: {type: integer, format: int64}
        byCluster: {type: boolean}
        transaction: {$ref: "#/components/schemas/WalletTransaction"}
    CompoundingPreviews:
      type: object
      additionalProperties: false
      required: [results]
      properties:
        results: {type: array, items: {$ref: "#/components/schemas/CompoundingPreview"}}
    CompoundingPreview:
      type: object
      additionalProperties: false
      required: [pubkey]
      properties:
        pubkey: {type: string}
        preview: {$ref: "#/components/schemas/StakePreview"}
        refusal: {type: string}
    WalletTransaction:
      type: object
      additionalProperties: false
      required: [chainId, to, value, data, gas]
      properties:
        chainId: {type: string}
        from: {type: string}
        to: {type: string}
        value: {type: string}
        data: {type: string}
        gas: {type: string}
    PublicKeys:
      type: object
      additionalProperties: false
      required: [pubkeys]
      properties:
        pubkeys: {type: array, items: {type: string}}
    KeyExport:
      type: object
      additionalProperties: false
      required: [pubkeys, exportId, recipient]
      properties:
        pubkeys:
          type: array
          items: {type: string}
        exportId: {type: string}
        recipient: {$ref: "#/components/schemas/Recipient"}
        force: {type: boolean}
        again: {type: boolean}
    ExportedKeys:
      type: object
      additionalProperties: false
      required: [secrets]
      properties:
        secrets: {$ref: "#/components/schemas/Sealed"}
        pauses: {type: array, items: {$ref: "#/components/schemas/Pause"}}
    KeyErasure:
      type: object
      additionalProperties: false
      required: [pubkeys]
      properties:
        pubkeys:
          type: array
          items: {type: string}
        openedExports:
          type: array
          items: {type: string}
    ErasedKeys:
      type: object
      additionalProperties: false
      required: [erased]
      properties:
        erased: {type: array, items: {$ref: "#/components/schemas/Key"}}
    SealedSeed:
      type: object
      additionalProperties: false
      required: [recipient, sealed]
      properties:
        recipient: {$ref: "#/components/schemas/Recipient"}
        sealed: {$ref: "#/components/schemas/Sealed"}
    Backups:
      type: object
      additionalProperties: false
      required: [scheduled, node]
      properties:
        scheduled: {type: boolean}
        node: {type: string}
        to: {type: string}
        everySeconds: {type: integer, format: int64}
        keep: {type: integer, format: int64}
        next: {type: string, format: date-time}
        last: {$ref: "#/components/schemas/ScheduledBackup"}
        failures: {type: integer, format: int64}
        ahead: {type: string}
        reason: {$ref: "#/components/schemas/Reason"}
        files:
          type: array
          x-go-type-skip-optional-pointer: false
          items: {$ref: "#/components/schemas/BackupFile"}
        filesError: {type: string}
    BackupFile:
      type: object
      additionalProperties: false
      required: [name, madeAt]
      properties:
        name: {type: string}
        madeAt: {type: string, format: date-time}
        keys: {type: array, items: {type: string}}
        bytes: {type: integer, format: int64}
        clusterId: {type: string}
        index: {type: integer, format: int64}
        validatorKeys: {type: integer, format: int64}
        clouds: {type: integer, format: int64}
        error: {type: string}
    RestoredBackup:
      type: object
      additionalProperties: false
      required: [number, clusterId, index, madeAt, replacedCluster, replacedIndex]
      properties:
        number: {type: integer, format: int64}
        clusterId: {type: string}
        index: {type: integer, format: int64}
        madeAt: {type: string, format: date-time}
        replacedCluster: {type: string}
        replacedIndex: {type: integer, format: int64}
        discardedImports:
          type: array
          x-go-type-skip-optional-pointer: false
          items: {type: string}
        retiredAgain:
          type: array
          x-go-type-skip-optional-pointer: false
          items: {type: string}
        erasedKeys:
          type: array
          x-go-type-skip-optional-pointer: false
          items: {type: string}
        changes:
          type: array
          x-go-type-skip-optional-pointer: false
          items: {$ref: "#/components/schemas/RestoreChange"}
        discardedSeed: {type: string}
        submittedExits:
          type: array
          x-go-type-skip-optional-pointer: false
          items: {type: string}
    ScheduledBackup:
      type: object
      additionalProperties: false
      required: [name, madeAt]
      properties:
        name: {type: string}
        madeAt: {type: string, format: date-time}
        bytes: {type: integer, format: int64}
    Seal:
      type: object
      additionalProperties: false
      required: [node, sealed, revision, currentTerm, keys, terms]
      properties:
        node: {type: string}
        sealed: {type: boolean}
        reason: {type: string}
        revision: {type: integer, format: int64}
        currentTerm: {type: integer, format: int64}
        since: {type: string, format: date-time}
        keys:
          type: array
          items: {$ref: "#/components/schemas/SealKey"}
        terms:
          type: array
          items: {$ref: "#/components/schemas/SealTerm"}
    SealKey:
      type: object
      additionalProperties: false
      required: [id, kind, wraps, nodes]
      properties:
        id: {type: string}
        kind: {type: string}
        wraps: {type: boolean}
        removed: {type: boolean}
        nodes: {type: array, items: {type: string}}
        version: {type: string}
        added: {type: string, format: date-time}
    SealTerm:
      type: object
      additionalProperties: false
      required: [term, records, seed, importedKeys, uses]
      properties:
        term: {type: integer, format: int64}
        records: {type: integer, format: int64}
        seed: {type: boolean}
        importedKeys: {type: integer, format: int64}
        uses: {type: integer, format: int64}
    SealKeyID:
      type: object
      additionalProperties: false
      required: [id]
      properties:
        id: {type: string}
        force: {type: boolean}
    SealVerification:
      type: object
      additionalProperties: false
      required: [node, keys]
      properties:
        node: {type: string}
        keys:
          type: array
          items: {$ref: "#/components/schemas/SealVerified"}
    SealVerified:
      type: object
      additionalProperties: false
      required: [id, ok]
      properties:
        id: {type: string}
        ok: {type: boolean}
        detail: {type: string}
    Cluster:
      type: object
      additionalProperties: false
      required: [clusterId, leader, term, nodes, failureTolerance, featureLevel]
      properties:
        clusterId: {type: string}
        leader: {type: string}
        term: {type: integer, format: int64}
        failureTolerance:
          type: integer
        brokenLinks:
          type: array
          items: {$ref: "#/components/schemas/BrokenLink"}
        removed: {type: boolean}
        statefulSet: {type: boolean}
        featureLevel:
          type: integer
        restore: {$ref: "#/components/schemas/Restore"}
        network: {$ref: "#/components/schemas/Network"}
        nodes:
          type: array
          items: {$ref: "#/components/schemas/Node"}
    BrokenLink:
      type: object
      additionalProperties: false
      required: [from, to]
      properties:
        from: {type: string}
        to: {type: string}
    Node:
      type: object
      additionalProperties: false
      required: [id, api, raft, voter, role, lag]
      properties:
        id: {type: string}
        api: {type: string}
        raft: {type: string}
        voter: {type: boolean}
        role:
          type: string
          enum: [voter, nonvoter]
        waiting: {type: string}
        silent: {type: boolean}
        sealed: {type: boolean}
        lag: {type: integer, format: int64}
        terms:
          type: string
        depositEvents: {$ref: "#/components/schemas/DepositEvents"}
        lowDisk: {type: boolean}
        ageMs: {type: integer, format: int64}
    MemberAddress:
      type: object
      additionalProperties: false
      required: [raft]
      properties:
        raft: {type: string}
    Member:
      type: object
      additionalProperties: false
      required: [id, raft, voter]
      properties:
        id: {type: string}
        raft: {type: string}
        voter: {type: boolean}
    Network:
      type: object
      additionalProperties: false
      properties:
        chainId: {type: integer, format: int64}
        genesisValidatorsRoot: {type: string}
        genesisTime: {type: integer, format: int64}
    Transfer:
      type: object
      additionalProperties: false
      properties:
        to: {type: string}
    Transferred:
      type: object
      additionalProperties: false
      required: [leader]
      properties:
        leader: {type: string}
    DepositEvents:
      type: object
      additionalProperties: false
      required: [nextBlock, head, events, complete]
      properties:
        nextBlock: {type: integer, format: int64}
        head: {type: integer, format: int64}
        events: {type: integer, format: int64}
        complete: {type: boolean}
        waiting: {$ref: "#/components/schemas/Reason"}
    ObjectName:
      type: string
      minLength: 1
      maxLength: 128
      pattern: "^([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]$"
    ObjectMetadata:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name: {$ref: "#/components/schemas/ObjectName"}
        description: {type: string, maxLength: 1024}
        userData1: {type: string, maxLength: 512}
        userData2: {type: string, maxLength: 512}
    Project:
      type: object
      additionalProperties: false
      required: [metadata]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
    ClusterProvider:
      type: object
      additionalProperties: false
      required: [metadata]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
        spec: {$ref: "#/components/schemas/ClusterProviderSpec"}
        status: {$ref: "#/components/schemas/ClusterProviderStatus"}
    ClusterProviderSpec:
      type: object
      additionalProperties: false
      properties:
        rsync: {$ref: "#/components/schemas/RsyncConnection"}
    ClusterProviderStatus:
      type: object
      additionalProperties: false
      x-go-type-skip-optional-pointer: false
      required: [rsync, etcdEndpoints]
      properties:
        rsync: {type: string}
        etcdEndpoints: {type: array, items: {type: string}}
    RsyncConnection:
      type: object
      additionalProperties: false
      x-go-type-skip-optional-pointer: false
      required: [address, etcdEndpoints]
      properties:
        address: {type: string}
        tls: {$ref: "#/components/schemas/ConnectionTLS"}
        etcdEndpoints: {type: array, items: {type: string}}
        etcdTls: {$ref: "#/components/schemas/ConnectionTLS"}
        etcdUser: {type: string}
        etcdPassword: {type: string}
    ConnectionTLS:
      type: object
      additionalProperties: false
      x-go-type-skip-optional-pointer: false
      properties:
        ca: {type: string, x-go-name: CA}
        certificate: {type: string}
        key: {type: string}
    KubernetesClusterForm:
      type: object
      additionalProperties: false
      required: [metadata, file]
      properties:
        metadata: {$ref: "#/components/schemas/ClusterDescription"}
        file: {type: string, format: binary, x-go-type: "[]byte"}
    ClusterDescription:
      type: object
      additionalProperties: false
      required: [metadata]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
        spec: {$ref: "#/components/schemas/KubernetesClusterSpec"}
    KubernetesClusterSpec:
      type: object
      additionalProperties: false
      properties:
        csrStatus:
          type: string
          x-go-name: CSRStatus
        userEndpoint:
          type: string
          x-go-type-skip-optional-pointer: false
    KubernetesCluster:
      type: object
      additionalProperties: false
      required: [metadata]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
        spec: {$ref: "#/components/schemas/KubernetesClusterSpec"}
        status: {$ref: "#/components/schemas/KubernetesClusterStatus"}
        labels: {type: array, x-go-type-skip-optional-pointer: false, items: {$ref: "#/components/schemas/ClusterLabel"}}
    KubernetesClusterStatus:
      type: object
      additionalProperties: false
      required: [server, authority]
      properties:
        server: {type: string}
        authority: {type: boolean}
        tlsServerName: {type: string}
        created: {type: string, format: date-time}
        state: {type: string}
        reason: {$ref: "#/components/schemas/WaitReason"}
        version: {type: string}
        credentialExpires: {type: string, format: date-time}
        userCredential: {type: string}
    ClusterCheck:
      type: object
      additionalProperties: false
      required: [usable, problems, notes]
      properties:
        usable: {type: boolean}
        version: {type: string}
        userCredential: {type: string}
        problems:
          type: array
          items: {$ref: "#/components/schemas/WaitReason"}
        notes: {type: array, items: {type: string}}
        movedClouds: {type: array, items: {type: string}}
    TerminationPreview:
      type: object
      additionalProperties: false
      required: [project, cloud, namespace, users, clusters]
      properties:
        project: {type: string}
        cloud: {type: string}
        namespace: {type: string}
        users: {type: array, items: {type: string}}
        clusters:
          type: array
          items: {$ref: "#/components/schemas/ClusterTermination"}
    ClusterTermination:
      type: object
      additionalProperties: false
      required: [reference, clusterProvider, cluster, objects, deletesNamespace]
      properties:
        reference: {type: string}
        clusterProvider: {type: string}
        cluster: {type: string}
        objects: {type: array, items: {type: string}}
        deletesNamespace: {type: boolean}
        reason: {type: string}
        volumeClaims: {type: array, items: {type: string}}
    LogicalCloud:
      type: object
      additionalProperties: false
      required: [metadata, spec]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
        spec: {$ref: "#/components/schemas/LogicalCloudSpec"}
        status: {$ref: "#/components/schemas/LogicalCloudSummary"}
    LogicalCloudSpec:
      type: object
      additionalProperties: false
      required: [namespace, user]
      properties:
        namespace: {type: string, maxLength: 63}
        level: {type: string}
        labels:
          type: object
          additionalProperties: {type: string}
        annotations:
          type: object
          additionalProperties: {type: string}
        keepNamespace: {type: boolean, x-go-type-skip-optional-pointer: false}
        user: {$ref: "#/components/schemas/CloudUser"}
        users: {type: array, maxItems: 64, items: {type: string}}
        identities:
          type: object
          x-omitempty: false
          x-omitzero: true
          additionalProperties: {$ref: "#/components/schemas/CloudIdentity"}
        groups: {type: array, maxItems: 64, items: {type: string}}
        clusterRoles:
          type: array
          maxItems: 64
          items: {$ref: "#/components/schemas/CloudClusterRole"}
        defaultRequests:
          type: object
          additionalProperties: {type: string}
        defaultLimits:
          type: object
          additionalProperties: {type: string}
        keyAlgorithm: {$ref: "#/components/schemas/KeyAlgorithm"}
        expirationSeconds:
          type: integer
          format: int64
    KeyAlgorithm:
      type: string
      enum: [ECDSA-P256, RSA-4096, Ed25519]
    CloudClusterRole:
      type: object
      additionalProperties: false
      required: [name]
      properties:
        name: {type: string}
        users: {type: array, maxItems: 64, items: {type: string}}
        groups: {type: array, maxItems: 64, items: {type: string}}
    CloudUser:
      type: object
      additionalProperties: false
      required: [userName]
      properties:
        userName: {type: string, maxLength: 128}
        type: {type: string}
    CloudState:
      type: string
      enum: [Created, Instantiating, Instantiated, InstantiateFailed, Terminating, Terminated, TerminateFailed]
    LogicalCloudSummary:
      type: object
      additionalProperties: false
      required: [state, generation]
      properties:
        state: {$ref: "#/components/schemas/CloudState"}
        generation: {type: integer, format: int64}
    LogicalCloudStatus:
      type: object
      additionalProperties: false
      required: [project, cloud, state, generation, revision, actions, clusters]
      properties:
        project: {type: string}
        cloud: {type: string}
        state: {$ref: "#/components/schemas/CloudState"}
        generation: {type: integer, format: int64}
        revision: {type: integer, format: int64}
        commonName: {type: string}
        actions:
          type: array
          items: {$ref: "#/components/schemas/CloudAction"}
        clusters:
          type: array
          items: {$ref: "#/components/schemas/CloudClusterStatus"}
        pendingChanges:
          type: array
          items: {$ref: "#/components/schemas/CloudChange"}
        name: {type: string}
        states: {$ref: "#/components/schemas/CloudStates"}
        deployedStatus: {$ref: "#/components/schemas/CloudState"}
        readyStatus: {type: string}
        readyCounts: {type: object, additionalProperties: {type: integer}}
        deployedCounts: {type: object, additionalProperties: {type: integer}}
        clustersByApp: {type: array, items: {$ref: "#/components/schemas/AppClusters"}}
        resourcesByApp: {type: array, items: {$ref: "#/components/schemas/AppResources"}}
    CloudStates:
      type: object
      additionalProperties: false
      required: [statusctxid, actions]
      properties:
        statusctxid: {type: string}
        actions: {type: array, items: {$ref: "#/components/schemas/CloudStateChange"}}
    CloudStateChange:
      type: object
      additionalProperties: false
      required: [state, instance, time, revision]
      properties:
        state: {type: string}
        instance: {type: string}
        time: {type: string, format: date-time}
        revision: {type: integer, format: int64}
    AppClusters:
      type: object
      additionalProperties: false
      required: [app, clusters]
      properties:
        app: {type: string}
        clusters: {type: array, items: {$ref: "#/components/schemas/AppCluster"}}
    AppCluster:
      type: object
      additionalProperties: false
      required: [clusterProvider, cluster]
      properties:
        clusterProvider: {type: string}
        cluster: {type: string}
    AppResources:
      type: object
      additionalProperties: false
      required: [app, clusterProvider, cluster, resources]
      properties:
        app: {type: string}
        clusterProvider: {type: string}
        cluster: {type: string}
        resources: {type: array, items: {$ref: "#/components/schemas/CloudResource"}}
    CloudResource:
      type: object
      additionalProperties: false
      required: [GVK, name]
      properties:
        GVK: {$ref: "#/components/schemas/GroupVersionKind"}
        name: {type: string}
        readyStatus: {type: string}
        deployedStatus: {type: string}
    GroupVersionKind:
      type: object
      additionalProperties: false
      required: [Group, Version, Kind]
      properties:
        Group: {type: string}
        Version: {type: string}
        Kind: {type: string}
    CloudChange:
      type: object
      additionalProperties: false
      required: [kind, change]
      properties:
        kind: {type: string}
        name: {type: string}
        change: {type: string}
    CloudAction:
      type: object
      additionalProperties: false
      required: [action, time, revision, generation, by]
      properties:
        action: {type: string}
        time: {type: string, format: date-time}
        revision: {type: integer, format: int64}
        generation: {type: integer, format: int64}
        by: {type: string}
    CloudStep:
      type: string
      enum: [instantiate, update, key, request, approval, certificate, apply, ready, denied, failed, remove, removed]
    CertificateState:
      type: string
      enum: [wanted, requested, approved, issued, denied, failed]
    CloudClusterStatus:
      type: object
      additionalProperties: false
      required: [reference, clusterProvider, cluster, ready, step]
      properties:
        reference: {type: string}
        clusterProvider: {type: string}
        cluster: {type: string}
        ready: {type: boolean}
        step: {$ref: "#/components/schemas/CloudStep"}
        reason: {$ref: "#/components/schemas/WaitReason"}
        certificate: {$ref: "#/components/schemas/CertificateStatus"}
        users:
          type: array
          x-go-type-skip-optional-pointer: false
          items: {$ref: "#/components/schemas/CloudUserStatus"}
        remarks:
          type: array
          x-go-type-skip-optional-pointer: false
          items: {type: string}
        connectivity: {type: string}
        resources: {type: array, x-go-type-skip-optional-pointer: false, items: {$ref: "#/components/schemas/CloudResource"}}
    CloudUserStatus:
      type: object
      additionalProperties: false
      required: [userName, credential, ready, step]
      properties:
        userName: {type: string}
        credential: {type: string}
        ready: {type: boolean}
        members:
          type: integer
          x-go-type-skip-optional-pointer: false
        step: {$ref: "#/components/schemas/CloudStep"}
        reason: {$ref: "#/components/schemas/WaitReason"}
        certificate: {$ref: "#/components/schemas/CertificateStatus"}
    DryRun:
      type: object
      additionalProperties: false
      required: [clouds]
      properties:
        clouds: {type: array, minItems: 1, items: {$ref: "#/components/schemas/DryRunCloud"}}
    DryRunCloud:
      type: object
      additionalProperties: false
      required: [project, name, action]
      properties:
        project: {type: string}
        name: {type: string}
        changes: {type: array, items: {$ref: "#/components/schemas/DryRunChange"}}
        action: {type: string, enum: [instantiate, update]}
    DryRunChange:
      type: object
      additionalProperties: false
      required: [method, kind, name]
      properties:
        method: {type: string, enum: [POST, PUT, DELETE]}
        kind: {type: string, enum: [cloud, cluster, permission, quota, key-values]}
        name: {type: string}
        body: {type: object, x-go-type: json.RawMessage, x-go-type-skip-optional-pointer: true}
    DryRunResult:
      type: object
      additionalProperties: false
      required: [refusals]
      properties:
        refusals: {type: array, items: {type: string}}
    WaitReason:
      type: object
      additionalProperties: false
      required: [code, message]
      properties:
        code:
          type: string
        message: {type: string}
        since: {type: string, format: date-time}
    CertificateStatus:
      type: object
      additionalProperties: false
      required: [state]
      properties:
        state: {$ref: "#/components/schemas/CertificateState"}
        requestName: {type: string}
        serial: {type: string}
        notBefore: {type: string, format: date-time}
        notAfter: {type: string, format: date-time}
        renewAt: {type: string, format: date-time}
    PendingKubeconfig:
      type: object
      additionalProperties: false
      required: [reference, step, reason, message, waiting]
      properties:
        reference: {type: string}
        step: {$ref: "#/components/schemas/CloudStep"}
        reason: {type: string}
        message: {type: string}
        since: {type: string, format: date-time}
        waiting:
          type: array
          items: {type: string}
    ClusterReference:
      type: object
      additionalProperties: false
      required: [metadata, spec]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
        spec: {$ref: "#/components/schemas/ClusterReferenceSpec"}
    ClusterReferenceSpec:
      type: object
      additionalProperties: false
      required: [clusterProvider, cluster]
      properties:
        clusterProvider: {$ref: "#/components/schemas/ObjectName"}
        cluster: {$ref: "#/components/schemas/ObjectName"}
        loadBalancerIP: {type: string}
    UserPermission:
      type: object
      additionalProperties: false
      required: [metadata, spec]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
        spec: {$ref: "#/components/schemas/UserPermissionSpec"}
    UserPermissionSpec:
      type: object
      additionalProperties: false
      required: [namespace, apiGroups, resources, verbs]
      properties:
        namespace: {type: string}
        apiGroups: {type: array, maxItems: 64, items: {type: string}}
        resources: {type: array, minItems: 1, maxItems: 64, items: {type: string}}
        verbs: {type: array, minItems: 1, maxItems: 64, items: {type: string}}
        resourceNames: {type: array, maxItems: 64, items: {type: string}}
        users: {type: array, maxItems: 64, items: {type: string}}
        groups: {type: array, maxItems: 64, items: {type: string}}
    ClusterQuota:
      type: object
      additionalProperties: false
      required: [metadata, spec]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
        spec:
          type: object
          additionalProperties: {type: string}
    KeyValues:
      type: object
      additionalProperties: false
      required: [metadata, spec]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
        spec: {$ref: "#/components/schemas/KeyValuesSpec"}
    KeyValue:
      type: object
      additionalProperties: false
      required: [value]
      properties:
        value: {x-go-type: json.RawMessage, x-go-type-skip-optional-pointer: true}
    ClusterLabel:
      type: object
      additionalProperties: false
      required: [clusterLabel]
      properties:
        clusterLabel: {$ref: "#/components/schemas/ObjectName"}
    Controller:
      type: object
      additionalProperties: false
      required: [metadata, spec]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
        spec: {$ref: "#/components/schemas/ControllerSpec"}
    ControllerSpec:
      type: object
      additionalProperties: false
      required: [host, port, type, priority]
      properties:
        host: {type: string, maxLength: 253}
        port: {type: integer, format: int64}
        type: {type: string, maxLength: 253}
        priority: {type: integer, format: int64}
    KeyValuesSpec:
      type: object
      additionalProperties: false
      required: [kv]
      properties:
        kv:
          type: array
          items:
            type: object
            x-go-type: json.RawMessage
    Readiness:
      type: object
      additionalProperties: false
      required: [ready, checks]
      properties:
        ready: {type: boolean}
        node: {type: string}
        disk: {$ref: "#/components/schemas/DiskState"}
        checks:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name, ok, detail]
            properties:
              name: {type: string}
              ok: {type: boolean}
              detail: {type: string}
    DiskState:
      type: object
      x-go-type-skip-optional-pointer: false
      additionalProperties: false
      required: [low, hangs]
      properties:
        low: {type: boolean}
        hangs: {type: boolean}
    Severity:
      type: string
      enum: [critical, warning]
    Area:
      type: string
      enum: [keys, deposits, clouds, cluster]
    HealthState:
      type: string
      enum: [working, degraded, failing, paused, waiting, idle, unknown]
    Health:
      type: object
      additionalProperties: false
      required: [state, reason]
      properties:
        state: {$ref: "#/components/schemas/HealthState"}
        since: {type: string, format: date-time}
        reason: {type: string}
        items: {type: array, items: {$ref: "#/components/schemas/AttentionItem"}}
        missingKeys: {type: array, items: {type: string}}
    ObjectKind:
      type: string
      enum: [pool, pod, key]
    ObjectHealth:
      type: object
      additionalProperties: false
      required: [kind, name, keys, health]
      properties:
        kind: {$ref: "#/components/schemas/ObjectKind"}
        name: {type: string}
        namespace: {type: string}
        pool: {type: string}
        shared: {type: boolean}
        keys: {type: integer}
        lastSigned: {type: string, format: date-time}
        health: {$ref: "#/components/schemas/Health"}
    HealthList:
      type: object
      additionalProperties: false
      required: [objects]
      properties:
        objects: {type: array, items: {$ref: "#/components/schemas/ObjectHealth"}}
    EpochState:
      type: string
      enum: [done, partly, missed, paused, running, unknown]
    EpochSource:
      type: string
      enum: [signed, chain]
    EpochCell:
      type: object
      additionalProperties: false
      required: [state]
      properties:
        state: {$ref: "#/components/schemas/EpochState"}
        source: {$ref: "#/components/schemas/EpochSource"}
        attested: {type: integer}
        expected: {type: integer}
        blocks: {type: integer}
        lostBlocks: {type: integer}
        forgotten: {type: boolean}
    ValidatorCounts:
      type: object
      additionalProperties: false
      properties:
        attested: {type: integer}
        expected: {type: integer}
        unknown: {type: integer}
        awaited: {type: integer}
        concern: {type: string}
    EpochRow:
      type: object
      additionalProperties: false
      required: [object, summary, cells]
      properties:
        object: {$ref: "#/components/schemas/ObjectHealth"}
        source: {$ref: "#/components/schemas/EpochSource"}
        summary: {type: string}
        cells: {type: array, items: {$ref: "#/components/schemas/EpochCell"}}
    LeaderSpan:
      type: object
      additionalProperties: false
      required: [name, since]
      properties:
        name: {type: string}
        since: {type: string, format: date-time}
    EpochGrid:
      type: object
      additionalProperties: false
      properties:
        firstEpoch: {type: integer, format: int64}
        start: {type: string, format: date-time}
        epochSeconds: {type: integer, format: int64}
        leaders: {type: array, items: {$ref: "#/components/schemas/LeaderSpan"}}
        rows: {type: array, items: {$ref: "#/components/schemas/EpochRow"}}
        totalRows: {type: integer}
    Attention:
      type: object
      additionalProperties: false
      required: [items, total]
      properties:
        items: {type: array, items: {$ref: "#/components/schemas/AttentionItem"}}
        total: {type: integer}
    AttentionItem:
      type: object
      additionalProperties: false
      required: [code, severity, area, title, text, since, action]
      properties:
        code: {type: string}
        severity: {$ref: "#/components/schemas/Severity"}
        area: {$ref: "#/components/schemas/Area"}
        title: {type: string}
        text: {type: string}
        since: {type: string, format: date-time}
        sinceUnknown: {type: boolean}
        object: {type: string}
        action: {type: string}
        command: {type: string}
    Overview:
      type: object
      additionalProperties: false
      required: [at, node, ageMs, seeded, attention, keys, deposits, clouds, cluster]
      properties:
        at: {type: string, format: date-time}
        node: {type: string}
        ageMs: {type: integer, format: int64}
        network: {type: string}
        seeded: {type: boolean}
        unused: {$ref: "#/components/schemas/Unused"}
        outage: {type: string}
        attention: {$ref: "#/components/schemas/Attention"}
        notes: {type: array, items: {type: string}}
        failingPods: {type: array, items: {$ref: "#/components/schemas/ObjectHealth"}}
        grid: {$ref: "#/components/schemas/EpochGrid"}
        validators: {$ref: "#/components/schemas/ValidatorCounts"}
        keys: {$ref: "#/components/schemas/KeyFigures"}
        deposits: {$ref: "#/components/schemas/DepositFigures"}
        money: {$ref: "#/components/schemas/Money"}
        duties: {$ref: "#/components/schemas/Duties"}
        chain: {$ref: "#/components/schemas/ChainFigures"}
        chainDuties: {$ref: "#/components/schemas/ChainDuties"}
        confirmations: {type: array, items: {$ref: "#/components/schemas/Confirmation"}}
        signingRefusals: {type: array, items: {$ref: "#/components/schemas/SigningRefusals"}}
        clouds: {$ref: "#/components/schemas/CloudFigures"}
        cluster: {$ref: "#/components/schemas/ClusterFigures"}
    Unused:
      type: object
      additionalProperties: false
      properties:
        validators: {type: boolean}
        clouds: {type: boolean}
    KeyFigures:
      type: object
      additionalProperties: false
      required: [counts, pods, waitingPods, namespaces]
      properties:
        pools: {type: array, items: {$ref: "#/components/schemas/Pool"}}
        counts: {type: object, additionalProperties: {type: integer, format: int64}}
        pods: {type: integer}
        brokenPods: {type: integer}
        waitingPods: {type: integer}
        namespaces: {type: array, items: {$ref: "#/components/schemas/NamespaceFigures"}}
        quarantine: {$ref: "#/components/schemas/QuarantineFigures"}
    QuarantineFigures:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys: {type: integer}
        unconfirmed: {type: integer}
        delayed: {type: integer}
        endsAt: {type: string, format: date-time}
    NamespaceFigures:
      type: object
      additionalProperties: false
      required: [name, pods, keys]
      properties:
        name: {type: string}
        pods: {type: integer}
        keys: {type: integer}
    DepositFigures:
      type: object
      additionalProperties: false
      required: [counts, pending]
      properties:
        counts: {type: object, additionalProperties: {type: integer, format: int64}}
        pending: {type: integer, format: int64}
        waiting: {$ref: "#/components/schemas/Reason"}
        queue: {$ref: "#/components/schemas/QueueFigures"}
    QueueFigures:
      type: object
      additionalProperties: false
      required: [keys, length]
      properties:
        keys: {type: integer}
        length: {type: integer}
        lastExpected: {type: string, format: date-time}
    KeyExit:
      type: object
      additionalProperties: false
      required: [state, submittedAt]
      properties:
        state: {type: string}
        submittedAt: {type: string, format: date-time}
    CredentialCounts:
      type: object
      additionalProperties: false
      required: [kinds, addresses]
      properties:
        kinds: {type: object, additionalProperties: {type: integer, format: int64}}
        addresses: {type: array, items: {$ref: "#/components/schemas/AddressCount"}}
        otherAddresses: {type: integer}
    AddressCount:
      type: object
      additionalProperties: false
      required: [address, keys]
      properties:
        address: {type: string}
        keys: {type: integer, format: int64}
    QueuePlace:
      type: object
      additionalProperties: false
      required: [place, length]
      properties:
        place: {type: integer}
        length: {type: integer}
        expected: {type: string, format: date-time}
    ChainFigures:
      type: object
      additionalProperties: false
      properties:
        fork: {$ref: "#/components/schemas/Fork"}
        scheduledForks: {type: array, items: {$ref: "#/components/schemas/Fork"}}
        finalizedEpoch: {type: integer, format: int64}
        notFinalizing: {type: boolean}
        startsAt: {type: string, format: date-time}
    Fork:
      type: object
      additionalProperties: false
      required: [name, epoch, at, known]
      properties:
        name: {type: string}
        epoch: {type: integer, format: int64}
        at: {type: string, format: date-time}
        known: {type: boolean}
    Money:
      type: object
      additionalProperties: false
      required: [account, balanceWei, inFlightWei, waitingWei, missingWei, leftWei, keysLeft, gasPriceWei, at]
      properties:
        account: {type: string}
        balanceWei: {type: string}
        inFlightWei: {type: string}
        waitingWei: {type: string}
        missingWei: {type: string}
        leftWei: {type: string}
        keysLeft: {type: integer, format: int64}
        gasPriceWei: {type: string}
        maxFeeWei: {type: string}
        at: {type: string, format: date-time}
    Duties:
      type: object
      additionalProperties: false
      required: [signed, missed, hours]
      properties:
        signed: {type: integer, format: int64}
        missed: {type: integer, format: int64}
        since: {type: string, format: date-time}
        silentKeys: {type: integer}
        hours: {type: array, items: {$ref: "#/components/schemas/DutyHour"}}
    SigningRefusals:
      type: object
      additionalProperties: false
      required: [reason, detail, count, first, last]
      properties:
        namespace: {type: string}
        pod: {type: string}
        podUid: {type: string}
        reason: {type: string}
        detail: {type: string}
        corrected: {type: boolean}
        unverified: {type: integer, format: int64}
        count: {type: integer, format: int64}
        first: {type: string, format: date-time}
        last: {type: string, format: date-time}
    DutyCounts:
      type: object
      additionalProperties: false
      required: [attested, missedAttestations, proposed, missedProposals]
      properties:
        attested: {type: integer, format: int64}
        missedAttestations: {type: integer, format: int64}
        proposed: {type: integer, format: int64}
        missedProposals: {type: integer, format: int64}
        lostPayloads: {type: integer, format: int64}
        syncMessages: {type: integer, format: int64}
        missedSyncMessages: {type: integer, format: int64}
        paidElsewhere: {type: integer, format: int64}
        paymentUnknown: {type: integer, format: int64}
    MissReason:
      type: string
      enum: [unassigned, paused, not-asked, refused, not-signed, late, outage, restore, starting, chain, builder, unknown]
    ChainDuties:
      type: object
      additionalProperties: false
      required: [epoch, ended]
      properties:
        epoch: {type: integer, format: int64}
        ended: {type: string, format: date-time}
        day: {$ref: "#/components/schemas/DutyCounts"}
        since: {type: string, format: date-time}
        unreadEpochs: {type: integer}
        hours: {type: array, items: {$ref: "#/components/schemas/ChainHour"}}
        pools: {type: array, items: {$ref: "#/components/schemas/DutyGroup"}}
        pods: {type: array, items: {$ref: "#/components/schemas/DutyGroup"}}
        poolDays: {type: array, items: {$ref: "#/components/schemas/PoolDay"}}
        upcoming: {type: array, items: {$ref: "#/components/schemas/Proposal"}}
        missedProposals: {type: array, items: {$ref: "#/components/schemas/Proposal"}}
        lostPayloads: {type: array, items: {$ref: "#/components/schemas/Proposal"}}
        paidElsewhere: {type: array, items: {$ref: "#/components/schemas/Proposal"}}
    PoolDay:
      type: object
      additionalProperties: false
      required: [pool, done, missed, missedByHour]
      properties:
        pool: {type: string}
        done: {type: integer, format: int64}
        missed: {type: integer, format: int64}
        missedByHour: {type: array, items: {type: integer, format: int64}}
    Confirmation:
      type: object
      additionalProperties: false
      required: [member, needed, mode, beaconNodes]
      properties:
        member: {type: string}
        needed: {type: integer}
        mode: {type: string}
        beaconNodes: {type: array, items: {$ref: "#/components/schemas/BeaconNodeView"}}
    BeaconNodeView:
      type: object
      additionalProperties: false
      required: [host, state]
      properties:
        host: {type: string}
        state: {type: string}
        source: {type: string}
        target: {type: string}
        detail: {type: string}
    ChainHour:
      type: object
      additionalProperties: false
      required: [start, counts]
      properties:
        start: {type: string, format: date-time}
        counts: {$ref: "#/components/schemas/DutyCounts"}
    DutyGroup:
      type: object
      additionalProperties: false
      required: [pool, counts]
      properties:
        pool: {type: string}
        namespace: {type: string}
        pod: {type: string}
        counts: {$ref: "#/components/schemas/DutyCounts"}
        failing: {type: integer, format: int64}
        failingSync: {type: integer, format: int64}
        why: {$ref: "#/components/schemas/MissReason"}
    Proposal:
      type: object
      additionalProperties: false
      required: [slot, at, pubkey, pool]
      properties:
        slot: {type: integer, format: int64}
        at: {type: string, format: date-time}
        pubkey: {type: string}
        pool: {type: string}
        namespace: {type: string}
        pod: {type: string}
        why: {$ref: "#/components/schemas/MissReason"}
        refusal: {type: string}
        paidTo: {type: string}
        paidBy: {type: string}
        owedTo: {type: string}
    KeyDuties:
      type: object
      additionalProperties: false
      required: [epoch, counts, missedInRow]
      properties:
        epoch: {type: integer, format: int64}
        counts: {$ref: "#/components/schemas/DutyCounts"}
        missedInRow: {type: integer, format: int64}
        why: {$ref: "#/components/schemas/MissReason"}
        nextProposal: {type: string, format: date-time}
    DutyHour:
      type: object
      additionalProperties: false
      required: [start, signed, missed]
      properties:
        start: {type: string, format: date-time}
        signed: {type: integer, format: int64}
        missed: {type: integer, format: int64}
    CloudFigures:
      type: object
      additionalProperties: false
      required: [counts, kubeconfigs, ready]
      properties:
        counts: {type: object, additionalProperties: {type: integer, format: int64}}
        kubeconfigs: {type: integer}
        ready: {type: integer}
    ClusterFigures:
      type: object
      additionalProperties: false
      required: [leader, term, failureTolerance, members]
      properties:
        leader: {type: string}
        term: {type: integer, format: int64}
        failureTolerance: {type: integer}
        removed: {type: boolean}
        heldFeatureLevel: {type: integer}
        members: {type: array, items: {$ref: "#/components/schemas/MemberFigures"}}
        leaders: {type: array, items: {$ref: "#/components/schemas/Leadership"}}
        commits: {type: array, items: {$ref: "#/components/schemas/CommitMinute"}}
        backups: {$ref: "#/components/schemas/Backups"}
    MemberState:
      type: string
      enum: [leader, in-sync, lagging, joining, sealed, no-leader, unreachable, unknown]
    MemberFigures:
      type: object
      additionalProperties: false
      required: [id, name, voter, state, lag]
      properties:
        id: {type: string}
        name: {type: string}
        voter: {type: boolean}
        state: {$ref: "#/components/schemas/MemberState"}
        lag: {type: integer, format: int64}
        heard: {type: string, format: date-time}
        version: {type: string}
        diskFreeBytes: {type: integer, format: int64}
        diskTotalBytes: {type: integer, format: int64}
        snapshotAt: {type: string, format: date-time}
        certificateExpires: {type: string, format: date-time}
    Leadership:
      type: object
      additionalProperties: false
      required: [node, name, term, since]
      properties:
        node: {type: string}
        name: {type: string}
        term: {type: integer, format: int64}
        since: {type: string, format: date-time}
    CommitMinute:
      type: object
      additionalProperties: false
      required: [start, entries, medianMs, p99Ms]
      properties:
        start: {type: string, format: date-time}
        entries: {type: integer, format: int64}
        medianMs: {type: number, format: double}
        p99Ms: {type: number, format: double}
    Event:
      type: object
      additionalProperties: false
      required: [id, seq, at, area, action, title, object]
      properties:
        id: {type: string}
        seq: {type: integer, format: int64}
        at: {type: string, format: date-time}
        area: {$ref: "#/components/schemas/Area"}
        action: {type: string}
        title: {type: string}
        summary: {type: string}
        note: {type: string}
        object: {type: string}
        detail: {type: string}
        by: {type: string}
        credential: {type: string}
        refused: {type: string}
        unchanged: {type: boolean}
    EventList:
      type: object
      additionalProperties: false
      required: [events]
      properties:
        events: {type: array, items: {$ref: "#/components/schemas/Event"}}
    KeyEvents:
      type: object
      additionalProperties: false
      required: [events, notes]
      properties:
        events: {type: array, items: {$ref: "#/components/schemas/Event"}}
        notes: {type: array, items: {type: string}}
    Heartbeat:
      type: object
      additionalProperties: false
      required: [at, node, leader, ageMs, attention]
      properties:
        at: {type: string, format: date-time}
        node: {type: string}
        leader: {type: string}
        ageMs: {type: integer, format: int64}
        attention: {type: integer}
    Session:
      type: object
      additionalProperties: false
      required: [name, role, method]
      properties:
        name: {type: string}
        role: {type: string}
        method: {type: string}
        namespaces: {type: array, items: {type: string}}
        projects: {type: array, items: {type: string}}
        pools: {type: array, items: {type: string}}
        expires: {type: string, format: date-time}
    SignInPage:
      type: object
      additionalProperties: false
      required: [url]
      properties:
        url: {type: string}
    SignInCode:
      type: object
      additionalProperties: false
      required: [code, verifier]
      properties:
        code: {type: string}
        verifier: {type: string}
    SessionToken:
      type: object
      additionalProperties: false
      required: [token]
      properties:
        token: {type: string}
    OwnClouds:
      type: object
      additionalProperties: false
      required: [clouds, subject, contact]
      properties:
        clouds:
          type: array
          items: {$ref: "#/components/schemas/OwnCloud"}
        email: {type: string}
        subject: {type: string}
        contact: {type: string}
        incomplete: {type: boolean}
        omittedGroups: {type: integer}
    OwnCloud:
      type: object
      additionalProperties: false
      required: [project, cloud, user, namespace, references]
      properties:
        project: {type: string}
        cloud: {type: string}
        user: {type: string}
        namespace: {type: string}
        references: {type: array, items: {type: string}}
        group: {type: string}
        unavailable: {type: array, items: {type: string}}
        inactive: {type: boolean}
    CloudIdentity:
      type: object
      additionalProperties: false
      properties:
        email: {type: string}
        subject: {type: string}
        group: {type: string}
        suspended: {type: boolean}
    Person:
      type: object
      additionalProperties: false
      properties:
        email: {type: string}
        subject: {type: string}
        reason: {type: string}
    Suspension:
      type: object
      additionalProperties: false
      required: [by, since]
      properties:
        email: {type: string}
        subject: {type: string}
        reason: {type: string}
        by: {type: string}
        since: {type: string, format: date-time}
        subjects: {type: array, items: {type: string}}
        sessionsEnded: {type: boolean}
    Suspensions:
      type: object
      additionalProperties: false
      required: [suspensions]
      properties:
        suspensions:
          type: array
          items: {$ref: "#/components/schemas/Suspension"}
    SuspensionResult:
      type: object
      additionalProperties: false
      required: [suspension, deletedAccounts]
      properties:
        suspension: {$ref: "#/components/schemas/Suspension"}
        deletedAccounts: {type: integer}
        subjects: {type: array, items: {type: string}}
        renamed: {type: array, items: {type: string}}
        gaps: {type: array, items: {type: string}}
        tokens:
          type: array
          items: {$ref: "#/components/schemas/PersonToken"}
        downloads:
          type: array
          items: {$ref: "#/components/schemas/PersonDownloads"}
        pending:
          type: array
          items: {$ref: "#/components/schemas/PendingCluster"}
    PersonToken:
      type: object
      additionalProperties: false
      required: [id, name, role, createdBy]
      properties:
        id: {type: string}
        name: {type: string}
        role: {type: string}
        createdBy: {type: string}
    PersonDownloads:
      type: object
      additionalProperties: false
      required: [caller, action]
      properties:
        caller: {type: string}
        action: {type: string}
    PendingCluster:
      type: object
      additionalProperties: false
      required: [provider, cluster, reason]
      properties:
        provider: {type: string}
        cluster: {type: string}
        reason: {type: string}
