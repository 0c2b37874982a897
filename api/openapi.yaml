openapi: 3.0.3
info:
  title: Keysteward
  version: 0.13.0
  description: |
    The HTTP API of a Keysteward node.

    Any node can be asked. Writes and linearizable reads run on the leader: a follower
    answers 307 with the leader's URL in `Location`, or 503 with `Retry-After` if there is
    no leader. Where a read has the parameter `consistency`, `consistency=stale` lets any
    node answer from its own state. The answer then has the applied index in
    `X-Keysteward-Applied-Index` and the milliseconds since the last contact with the leader
    in `X-Keysteward-Age-Ms` (-1 if there was none).

    With the header `X-Keysteward-Forward: true`, or on servers with `--forward-to-leader`, a
    follower passes the request to the leader and returns its answer. `false` asks for the 307.

    Errors are problems (RFC 9457) with a stable `type`. Every answer has `X-Request-Id`,
    and the ID of the node's cluster in `X-Keysteward-Cluster` once it has one.
    Answers with secrets have `Cache-Control: no-store`. Unknown body fields and query
    parameters are rejected. HEAD works wherever GET does. For the kubeconfig of one cluster
    reference, its `ETag` has the serial number of the certificate, or the name of the service
    account of a user with an identity.

    A field that is present but empty (`null`, `""`, `[]` or `{}`) is answered 400 where its
    absence would grant or delete more, such as the `pools` of a token. Omit such a field.

    Callers authenticate with a bearer token, a client certificate, or a pod's projected
    service-account token. If both a token and a certificate are sent, the token counts.
    Roles are admin, operator, auditor, viewer, pod and user.
    A user can get the kubeconfigs of one
    user of one logical cloud, and the list of members. A caller that is limited to namespaces has no
    access to other namespaces or to the whole cluster. Lists show it only the keys that
    pods of its namespaces hold, request, or held before their quarantine, and retired keys.
    A pod can request and release its own keys only. Under `/v2`, a caller that is limited
    to projects has access to these projects, and can read the names of providers and
    Kubernetes clusters. A caller that is limited to namespaces only has no access there.
    Rate limits are answered 429 with `Retry-After`.

    Under `/v2`, an empty or invalid body is answered 400 with the name of the field, and
    invalid JSON 422. Lists are complete and sorted by name. Field names are case-insensitive, and a
    request with a bearer token can send JSON with any Content-Type. Neither applies to the routes
    for access tokens.
  license: {name: Apache-2.0, url: "https://www.apache.org/licenses/LICENSE-2.0"}
servers:
  - {url: /, description: The node that serves this document.}
security:
  - bearer: []
  - certificate: []
  - session: []
tags:
  - name: allocations
    description: Validator keys of pods
  - name: keys
    description: Validator keys
  - name: pools
    description: Sets of keys with one owner
  - name: deposits
    description: Deposits and their funding
  - name: clouds
    description: Logical clouds in Kubernetes clusters, and the kubeconfigs of their users
  - name: page
    description: The web page, for browsers only
  - name: seal
    description: Key-encryption keys and data keys
  - name: cluster
    description: Members, seed, access tokens, health
  - name: backups
    description: Backup and restore
  - name: audit
    description: Audit records
paths:
  /v1/allocations:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: allocate
      tags: [allocations]
      summary: Allocate keys to a pod
      description: |
        The pod gets its own keys back, otherwise free keys of the pool, otherwise new keys,
        for which the leader makes deposits. Repeating the request is safe: it replaces the
        pending one and never plans more keys than requested. `keys` is the total: a higher
        number adds keys, a lower one takes none away. The keys that the pod has lost
        (`GET /v1/lost-keys`) are not bought again, so it gets that many fewer, unless free keys
        stand in for them. If it would get none, the request is rejected (409 `no-keys-left`).
        If deposits are off and the pool has too few free keys, the request is rejected
        (409 `pool-short`) and nothing is assigned or reserved. While deposits wait for the
        Izar fork or for adopted keys, the pod gets fewer keys or waits (`before-izar`, `adopted-keys`). A pod can omit its name and UID; if it sends
        them, they must be its own. Roles: admin, operator, pod.
      parameters:
        - name: wait
          in: query
          description: |
            How long to hold the request while keys are pending, at most 60s (a Go
            duration). The answer comes earlier if the keys are ready or the reason for
            the wait changes.
          schema: {type: string, example: 30s}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AllocationRequest"}
      responses:
        "200":
          description: The pod holds at least the requested number of keys, less `lostKeys`.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Allocation"}
        "202":
          description: Keys are pending. Repeat the request.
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
      summary: List allocations by namespace and pod
      description: "Contains no secrets. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
        - &pool {name: pool, in: query, schema: {type: string}, description: "Only those of this pool."}
      responses:
        "200":
          description: The allocations.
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
      summary: Get a pod's allocation and pending request
      description: "Contains no secrets. Roles: admin, operator, auditor, viewer, pod."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The pod holds keys, has a pending request, or both.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PodStatus"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: release
      tags: [allocations]
      summary: Release a pod's keys
      description: |
        The keys are quarantined (state `resting`) until there is proof that the pod can no
        longer sign. With `--witness none` the release itself is the proof. With
        `confirmStopped=true` an operator confirms that the holder is stopped permanently.
        This also ends the quarantine of keys that were released earlier, and needs
        `podUid`. With `podUid` only the keys of this UID are released, whatever the fence;
        404 if this UID has no keys and no pending request. Repeating is safe: an old fence
        is answered 409, a pod without keys 404. A pod can release the keys of its own UID
        only, and cannot use `confirmStopped`. Roles: admin, operator, pod.
      parameters:
        - name: fence
          in: query
          required: true
          description: Fencing token of the allocation; 0 withdraws the pending request.
          schema: {type: integer, format: int64, minimum: 0}
        - name: podUid
          in: query
          description: UID of the pod; required with `confirmStopped=true`.
          schema: {type: string, maxLength: 128}
        - name: confirmStopped
          in: query
          description: The caller has checked that the holder is stopped permanently.
          schema: {type: boolean, default: false}
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/allocations/{namespace}/{pod}/caches/{publicKey}/{tree}:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
      - {$ref: "#/components/parameters/Namespace"}
      - {$ref: "#/components/parameters/PodName"}
      - name: publicKey
        in: path
        required: true
        description: The post-quantum public key, as 80 hexadecimal digits.
        schema: {type: string}
      - name: tree
        in: path
        required: true
        schema: {$ref: "#/components/schemas/PQTree"}
    get:
      operationId: getPodPQCache
      tags: [allocations]
      summary: Download a cache of a pod's key
      description: |
        Like `GET /v1/pq/caches/{publicKey}/{tree}`, for a validator that the pod holds.
        Roles: admin, operator, pod.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The cache, in the format of ERC-8519.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
            X-Keysteward-Applied-Index: {$ref: "#/components/headers/AppliedIndex"}
            X-Keysteward-Age-Ms: {$ref: "#/components/headers/Age"}
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        default: {$ref: "#/components/responses/Problem"}
  /v1/allocations/{namespace}/{pod}/lease:
    parameters:
      - {$ref: "#/components/parameters/Namespace"}
      - {$ref: "#/components/parameters/PodName"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: renewLease
      tags: [allocations]
      summary: Begin or renew the lease of a pod's keys
      description: |
        Needs `--lease-duration`. The caller guarantees that nothing in the pod signs once
        half of `durationMs` has passed since it sent the last renewal that was answered
        200. Its clock must continue while the machine is suspended. A lease that expires in
        cluster time is proof that the pod can no longer sign. The first call is made
        without `begin`: it returns the duration and begins no lease, because the caller
        must enforce the deadline before the lease begins.

        409 `not-the-holder` means that the pod no longer holds the keys: it must stop
        signing at once. Other answers do not mean that it lost the keys. While the
        Kubernetes API is unreachable, a pod token that was verified before, or that has a valid
        signature, is accepted here until it expires. Roles: admin, operator, pod.
      parameters:
        - name: podUid
          in: query
          description: UID of the pod; a pod can omit it.
          schema: {type: string, maxLength: 128}
        - name: fence
          in: query
          description: Fencing token of the allocation; if absent, the allocation of this UID.
          schema: {type: integer, format: int64, minimum: 1}
        - name: begin
          in: query
          description: The caller enforces the deadline; begins a lease if there is none.
          schema: {type: boolean, default: false}
      responses:
        "200":
          description: The lease was renewed, or could begin.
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
      summary: List the pods whose requests are lowered by lost keys
      description: |
        A pod loses a key that exits, is slashed, exported, moved or retired while the pod has it.
        The count belongs to the pod's namespace and name in one pool. It falls when a key returns,
        or when the pod asks for fewer keys. Roles: admin, operator, auditor, viewer.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The counts, by pool and pod. The list is empty while deposits are off.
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
      summary: Let a pod get replacements for its lost keys
      description: |
        The pod's next request gets all the keys that it asks for, which can cost deposits.
        Repeating is safe: if the pod has lost another key since, the answer is 409 `stale-fence`.
        Roles: admin, operator.
      parameters:
        - name: fence
          in: query
          required: true
          description: The `fence` of the count.
          schema: {type: integer, format: int64, minimum: 0}
      responses:
        "204":
          description: The count is 0.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /assignments:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: assignments
      tags: [allocations]
      summary: List which pod holds which public key
      description: |
        A page (`text/html`), JSON, or lines of `pod=0x<public key>`, as requested with
        `Accept`; lines by default. Sorted by namespace and pod. Lines show held keys only;
        a pod outside of the namespace `default` is written `namespace/pod=0x<public key>`.
        The page has 50 pods at a time. It and JSON show quarantined keys too.
        Stale by default. Needs the role viewer
        unless the server runs with `--assignments-public`.
      parameters: &assignmentsParameters
        - name: consistency
          in: query
          schema: {type: string, enum: [linearizable, stale], default: stale}
        - &pageQ {name: q, in: query, schema: {type: string}, description: "A part of a pod's or Kubernetes node's name, a pod UID, a validator index, or the first or last digits of a public key. `index:N` matches only that index, and a name in double quotes only that name."}
        - &pageNs {name: ns, in: query, schema: {type: string}, description: "Namespace."}
        - *pool
        - &pageState {name: state, in: query, schema: {type: string}, description: "State. For the web page only."}
        - &pageHealth {name: health, in: query, schema: {type: string}, description: "Health of the listed pods or keys. For the web page only."}
        - &pageBy {name: by, in: query, schema: {type: string}, description: "`key` lists keys instead of pods. For the web page only."}
        - &pageArea {name: area, in: query, schema: {type: string}, description: "Area of events. For the web page only."}
        - &pageOpen {name: open, in: query, schema: {type: string}, description: "Pods whose keys are shown. For the web page only."}
        - &pageAfter {name: after, in: query, schema: {type: string}, description: "Position in the list. For the web page only."}
        - &pageDone {name: done, in: query, schema: {type: string}, description: "The action that was completed. For the web page only."}
      responses: &assignmentsResponses
        "303": &toSignIn {description: A browser has to sign in.}
        "200":
          description: The assignments.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Assignments"}
            text/plain:
              schema: {type: string}
            text/html:
              schema: {type: string}
        default: &pageOrProblem
          description: A problem; a page for browsers.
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
      summary: Same as /assignments
      parameters: *assignmentsParameters
      responses: *assignmentsResponses
  /assignments.csv:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: assignmentsCSV
      tags: [allocations]
      summary: List keys and their pods as CSV
      description: "Stale. Roles: admin, operator, auditor, viewer."
      parameters:
        - *pageQ
        - *pageNs
        - *pool
        - *pageState
        - {name: health, in: query, schema: {type: string}, description: "Health of the keys, or with `by=pod` of their pods."}
        - {name: by, in: query, schema: {type: string}, description: "`pod` lists only the keys of the matching pods, and names such a pod in the column `pod`. The default is `key`. With either value, a decimal `q` can also be the digits of a key, as on the page."}
      responses:
        "200":
          description: A header and a line per key. `pods` has the pods that serve it, separated by spaces. `pod` is the first of them, or else the pod that had the key or waits for it.
          content: {text/csv: {schema: {type: string}}}
        "303": *toSignIn
        default: *pageOrProblem
  /v1/keys:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listKeys
      tags: [keys]
      summary: List keys by public key
      description: "A cursor is the public key after which the page begins; it need not exist. Roles: admin, operator, auditor, viewer."
      parameters:
        - name: state
          in: query
          schema: {$ref: "#/components/schemas/KeyState"}
        - name: validatorIndex
          in: query
          description: Only the key with this index on the beacon chain.
          schema: {type: integer, format: int64, minimum: 0}
        - &keyNamespace
          name: namespace
          in: query
          description: Only keys that a pod in this namespace has, has reserved, or left in quarantine. The counts ignore it.
          schema: {type: string}
        - &keyPod
          name: pod
          in: query
          description: The same for pods with this name.
          schema: {type: string}
        - *pool
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: One page of keys.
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
      summary: Get a key
      description: "The path can also have the validator's post-quantum key, as 80 hexadecimal digits. A limited caller whose pods can have had a retired key, but did not hold it last, gets only `pubkey`, `state` and a `retiredReason` that the chain shows. Roles: admin, operator, auditor, viewer, pod."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The key.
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
      summary: List the events of a key
      description: "The records of `GET /v1/audit?key=` in words. Roles: admin, auditor."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The key's events.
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
      summary: Import keys of existing validators
      description: |
        Up to 1,000 keys, encrypted by HPKE for the recipient in `GET /v1/seed`, with
        `keysteward/v1/import-keys` and the cluster ID as info. The plaintext has 80 bytes
        per key: the public key, then the secret key, big endian. If a secret key does not
        match its public key, none is imported. The keys are quarantined until an operator
        confirms that no other validator uses them. Known keys are not changed, so repeating
        is safe; keys that are `reimportable` return into quarantine. The answer waits up to
        three seconds for the search for the keys' deposits. 409 `stale-recipient` if the leader
        has changed since the GET. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SealedKeys"}
      responses:
        "200":
          description: The keys are in the cluster.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ImportedKeys"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/imports:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: importPQKeys
      tags: [keys]
      summary: Import the account seeds of post-quantum keys
      description: |
        Up to 100 keys. Their seeds of 32 bytes follow each other in one plaintext, encrypted by HPKE
        for the recipient in `GET /v1/seed`, with `keysteward/v1/import-account-seeds` and the
        cluster ID as info. A key's registration or the chain says which validator it belongs to. If
        any key has a `refusal`, none is imported. Repeating is safe. Afterwards upload each key's
        caches, and complete it with `PUT /v1/pq/keys/{pubkey}`. 409 `stale-recipient` if the leader
        has changed since the GET. Roles: admin.
      parameters:
        - {name: dryRun, in: query, schema: {type: boolean}, description: "Check the keys, and change nothing."}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PQImport"}
      responses:
        "200":
          description: The result for each key, in the same order.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PQImportResults"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/export-previews:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: previewPQExport
      tags: [keys]
      summary: List the post-quantum keys that an export must include
      description: |
        Takes the BLS public keys of 1 to 1,000 validators, and changes nothing. Download the caches
        of these keys before the export retires their validators. 409 `wrong-state` if a key is
        incomplete. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PublicKeys"}
      responses:
        "200":
          description: The keys, without history and registration.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PQExportPreview"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/missing-deposits:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: missingDeposits
      tags: [keys]
      summary: Find out before an import which keys have no deposit
      description: |
        Looks up 1 to 1,000 public keys, and changes nothing. Servers without an execution client
        check no imports, and list none. 409 `wrong-state` while the leader cannot tell. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PublicKeys"}
      responses:
        "200":
          description: The keys without a deposit on the cluster's chain.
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
      summary: Retire keys and disclose their secrets, to run them elsewhere
      description: |
        Retires all keys with the reason `exported`, or none. A key must be free, or with `force`
        be held through the remote signer (409 `key-in-use`). Repeating the request with the same
        `exportId` is safe; with another one it needs `again` (409 `wrong-state`). The secrets
        have the format of an allocation's, with `keysteward/v1/export-keys`, the cluster ID and
        `exportId` as info. Get the keys' slashing protection from `/v1/keys/export-history`
        afterwards. `accountSeeds` has 32 bytes for each of `postQuantumKeys`, with
        `keysteward/v1/export-account-seeds` in place of that first text. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyExport"}
      responses:
        "200":
          description: The keys are retired.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ExportedKeys"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/seeds:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: discloseAccountSeeds
      tags: [keys]
      summary: Give validators post-quantum keys, and disclose the account seeds to build them
      description: |
        Chooses a generation of each account, records it, and then returns all seeds or none. That
        counts as a grave change. Repeating the request is safe. A validator with an obstacle or an
        imported key gives 409 `wrong-state`. A pool with `keystores: false` needs an admin without
        limits. The plaintext has 32 bytes for each validator, and the info is
        `keysteward/v1/account-seeds` and the cluster ID. Roles: admin.
      parameters:
        - {name: dryRun, in: query, schema: {type: boolean}, description: "Say which keys these are, and neither change nor disclose anything."}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PQSeedRequest"}
      responses:
        "200":
          description: The keys, in the order of the request.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PQSeeds"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/keys/{pubkey}:
    parameters:
      - {$ref: "#/components/parameters/Pubkey"}
      - {$ref: "#/components/parameters/Forward"}
    put:
      operationId: putPQTrees
      tags: [keys]
      summary: Complete a validator's post-quantum key
      description: |
        Upload both caches first (409 `cache-missing`). The leader checks them against the roots
        and the account seed, one key at a time, and signs the proof of possession unless one is
        given. Repeating the request is safe, and other roots give 409 `wrong-state`. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PQTrees"}
      responses:
        "204":
          description: The key is stored. The members now copy its caches.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/keys/{pubkey}/unretire:
    parameters:
      - {$ref: "#/components/parameters/Pubkey"}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: unretireKey
      tags: [keys]
      summary: Undo an operator's retirement of a key
      description: |
        The key returns to quarantine in its pool, as after an import, and keeps its pauses. It
        must have the retirement reason `operator`, its secret, and a validator that was imported,
        adopted or paid for, and is neither exited, slashed nor front-run (409 `wrong-state`).
        A key that is not retired does not change, so repeating is safe.
        Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RetiredKey"}
      responses:
        "200":
          description: The key, which is not retired.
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
      summary: Remove the secrets of imported keys
      description: |
        Erases all keys or none, with their imported post-quantum keys. Each must be imported or
        have such a key, and either be retired with its stake withdrawn, or be exported with that
        key by one of `openedExports`, with no exit awaited and no restore
        open (409 `wrong-state`). Repeating is safe. The public key, its signing history and its
        events stay. Older backups keep the encrypted secret, and so do the nodes' old log entries
        and snapshots for up to three weeks. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyErasure"}
      responses:
        "200":
          description: The secrets are erased.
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
      summary: Import slashing protection of keys
      description: |
        The body is a slashing protection file (EIP-3076, version 5), complete or minimal, of
        at most 1 MiB. The cluster keeps the highest slot and epochs of each key, so repeating
        is safe, and no order of files lowers the protection. A key is `rejected` while it
        signs through the remote signer, and if its slot or epochs are beyond the next epoch by
        the leader's clock or by `time`: it could not sign until then. 409 `other-chain` if the
        file is of another chain. Roles: admin, operator.
      parameters:
        - name: time
          in: query
          description: The caller's clock in Unix seconds, to check slots and epochs by two clocks.
          schema: {type: integer, format: int64, minimum: 1}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SlashingProtectionFile"}
      responses:
        "200":
          description: The result of each key.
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
      summary: Confirm that former signers followed the beacon nodes' chain
      description: |
        Lowers the source epoch that the keys' watermarks assume to the justified epoch, so that
        the keys can attest while the chain justifies nothing. If a former signer voted on another
        chain, its key can be slashed. All or none. Refused (409 `wrong-state`) while the beacon
        nodes disagree or their head is before a key's watermark, and if a key has a signed or
        imported source above the justified epoch. With `keystores`, it lowers the source in the
        slashing protection of all keystores instead, and the watermark is the present epoch.
        Role: admin.
      parameters:
        - {name: dryRun, in: query, schema: {type: boolean}, description: "Check the confirmation, and change nothing."}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ChainConfirmation"}
      responses:
        "200":
          description: What was confirmed, or with `dryRun` would be.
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
      summary: Export slashing protection of keys
      description: |
        Answers with a slashing protection file (EIP-3076, version 5) for another signer. If
        another party may have signed with a key, its entry covers everything until the end of
        the present epoch. A key whose holder may still sign needs `force` (409 `key-in-use`),
        because its entry would be outdated at once. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/HistoryExport"}
      responses:
        "200":
          description: One entry per key, in the order of the request.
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
      summary: Confirm that no other validator uses an imported or adopted key
      description: |
        Ends the quarantine since the import or adoption, after the same wait as any proof
        of termination. With a beacon node the chain must also show two epochs without activity;
        a key that signs meanwhile needs another confirmation. For keys that a pod held, release its allocation instead. 404 if the
        key was neither imported nor adopted, or is with a pod; 409 if the fence is old.
        Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StoppedKey"}
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/signing/pauses:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listPauses
      tags: [keys]
      summary: List the pauses of the remote signer
      description: |
        Limited callers get the pauses that can affect their keys. Roles: admin, operator, auditor, viewer.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The pauses.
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
      summary: Stop the remote signer for keys, pods, pools or everything
      description: |
        After the answer, no further block or attestation of the targets is allowed. Pods with
        keystores are not stopped; the answer counts their keys. A target that is paused keeps
        its reason. 404 if a target does not exist; then nothing is paused. Callers that are
        limited can pause their pods, and their pools with their keys. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PauseRequest"}
      responses:
        "200":
          description: All pauses after the change.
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
      summary: End pauses
      description: |
        Lifts the pauses of exactly these targets; wider and narrower pauses stay. A key that ran elsewhere
        needs confirmStopped (409 without it). With confirmStopped, a pool also stands for its keys that are
        paused only because they signed elsewhere. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ResumeRequest"}
      responses:
        "200":
          description: The pauses that remain.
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
      summary: Show what a voluntary exit of a validator means
      description: |
        The leader asks its beacon node (`--beacon-api`; 409 `no-beacon-node` without one, 503
        `beacon-unavailable` if it does not answer). Roles: admin, operator.
      responses:
        "200":
          description: The validator, and when its stake can be withdrawn at the earliest.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ExitPreview"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: exitValidator
      tags: [keys]
      summary: Sign the voluntary exit of a validator
      description: |
        With `submit` the leader sends the exit to all its beacon nodes, and again until the chain
        shows it. If none answered, the answer is 200 with a `warning`.
        **This cannot be undone.** The exit is recorded before it
        is signed. Whoever has a signed exit can submit it at any time.
        409 `wrong-state` if the validator cannot exit now, and `exit-rejected` if every beacon node
        considers the exit invalid. Repeating is safe. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ExitRequest"}
      responses:
        "200":
          description: The signed exit.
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
      summary: Take a key out of use
      description: |
        The key is not assigned again, unless an admin brings it back. This does not exit the
        validator: a running validator continues to sign until it requests its keys again. A
        key that is held, quarantined or has a pending deposit needs `force` (409
        `key-in-use`). So does an imported key, because the mnemonic cannot restore its
        secret (409 `only-copy`). Repeating is safe; the first reason is kept. Roles: admin,
        operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Retirement"}
      responses:
        "200":
          description: The retired key.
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
      summary: Move keys to another pool
      description: |
        All or none, at most 1,000. Refused for a key that a pod has as a keystore or requests,
        that is being paid for, that is offered with other withdrawal credentials than the new
        pool's, or that would leave a pool without keystores for one that allows them. Role: admin.
      parameters:
        - {name: dryRun, in: query, schema: {type: boolean}, description: "Check the move, and change nothing."}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyMove"}
      responses:
        "200":
          description: What the move would do, with `dryRun`.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MoveEffects"}
        "204": {description: The keys are in the pool.}
        default: {$ref: "#/components/responses/Problem"}

  /v1/keys/confirm-stopped:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: confirmKeysStopped
      tags: [keys]
      summary: Confirm that no other validator uses these keys
      description: |
        Does for each key what `/v1/keys/{pubkey}/confirm-stopped` does. `KeyResults` says how a batch
        ends. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StoppedKeys"}
      responses:
        "200":
          description: The results, which can include refusals and can end before the last key.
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
      summary: Retire several keys
      description: |
        Does for each key what `/v1/keys/{pubkey}/retire` does. `KeyResults` says how a batch
        ends. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Retirements"}
      responses:
        "200":
          description: The results, which can include refusals and can end before the last key.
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
      summary: Undo an operator's retirement of several keys
      description: |
        Does for each key what `/v1/keys/{pubkey}/unretire` does. `KeyResults` says how a batch
        ends. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RetiredKeys"}
      responses:
        "200":
          description: The results, which can include refusals and can end before the last key.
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
      summary: Find keys by public key, prefix, validator index or seed index
      description: |
        Changes nothing. Returns the keys that match any entry of the body and that the caller can
        list. Each has the fields of a listed key, and the pause that covers it.
        Roles: admin, operator, auditor, viewer.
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
          description: One page of keys, by public key.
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
      summary: Show the conditions of keys that matter to an operation
      description: |
        Changes nothing. It uses the cluster's state, and for an exit also the beacon chain's queues
        of deposits and consolidations; a queue that is not read in time is a finding. Unknown keys
        are ignored. The operation itself can refuse for further reasons. For stake changes, see
        `/v1/stake-preview`. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyCheck"}
      responses:
        "200":
          description: One finding for each condition.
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
      summary: Show what the voluntary exits of several validators mean
      description: "As `GET /v1/keys/{pubkey}/exit`, for up to 500 keys, with few requests to the beacon node. Roles: admin, operator."
      requestBody: &exitBatch
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ExitBatch"}
      responses:
        "200":
          description: The validators, and the keys without one.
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
      summary: Sign the voluntary exits of several validators
      description: |
        Signs up to 500 exits, all or none, and submits nothing. Whoever has a signed exit can
        submit it at any time. Repeating is safe. Roles: admin, operator.
      requestBody: *exitBatch
      responses:
        "200":
          description: The signed exits, in the order of the keys.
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
      summary: Exit a validator for Lido's ejector
      description: |
        The ejector's webhook. It signs and submits the exit; a validator that already exits is
        answered 200. Unknown fields are ignored. A follower does not redirect, but fetches the
        leader's answer. A refused request is an attention item. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/EjectorRequest"}
      responses:
        "200":
          description: The validator exits.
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
      summary: List pools by name
      description: "The pool `default` comes first; its settings are the servers' flags. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The pools that the caller may see.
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
      summary: Show a pool
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200": &pooled
          description: The pool.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Pool"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putPool
      tags: [pools]
      summary: Create a pool, or replace its settings
      description: "Credentials, amount and payer apply to later keys only. Role: admin, without limits."
      parameters:
        - {name: dryRun, in: query, schema: {type: boolean}, description: "Check the settings, and store nothing."}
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
      summary: Delete a pool
      description: "Refused while it has keys that are not retired, requests or pods. Role: admin, without limits."
      responses:
        "204": {description: The pool is deleted.}
        default: {$ref: "#/components/responses/Problem"}

  /v1/pools/{pool}/offers:
    parameters: [*poolName, {$ref: "#/components/parameters/Forward"}]
    post:
      operationId: offerKeys
      tags: [pools]
      summary: Generate keys that another party pays for
      description: |
        Each call derives up to 250 keys of the batch, from position `from`, and returns their deposit
        data. Repeating a call returns the same keys, until one of them has a deposit. It is answered 503 (`not-ready`) while the leader
        searches the chain for earlier deposits, and 409 (`offers-unknown`) after a restore or with a seed
        that was not generated for this cluster, until earlier deposit data is registered. Role: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/OfferRequest"}
      responses:
        "200": &depositData
          description: Deposit data.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/DepositDataPage"}
        default: {$ref: "#/components/responses/Problem"}

  /v1/pools/{pool}/deposit-data:
    parameters: [*poolName, {$ref: "#/components/parameters/Forward"}]
    get:
      operationId: offeredDepositData
      tags: [pools]
      summary: Sign the deposit data of offered keys again
      description: "Up to 250 keys that have no final deposit, in the order in which they were generated. Role: admin."
      parameters:
        - {name: from, in: query, schema: {type: integer, format: int64}, description: "`next` of the previous page."}
      responses:
        "200": *depositData
        default: {$ref: "#/components/responses/Problem"}

  /v1/pools/{pool}/registrations:
    parameters: [*poolName, {$ref: "#/components/parameters/Forward"}]
    post:
      operationId: registerOffers
      tags: [pools]
      summary: Register keys of earlier deposit data
      description: |
        The leader searches the seed for the keys, some thousand indexes in each call. Repeat the call with
        `from` set to `next` until no key is missing, or `next` is absent. Role: admin, without limits.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Registration"}
      responses:
        "200":
          description: What is left to do.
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
      summary: List deposits by public key
      description: "Roles: admin, operator, auditor, viewer."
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
          description: One page of deposits, and why they wait.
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
      summary: List top-ups, withdrawals and consolidations by ID
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: One page.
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
        description: "Chosen by the caller: 1 to 100 letters, digits, dots, hyphens and underscores; the first is a letter or digit."
        schema: {type: string}
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getStakeChange
      tags: [deposits]
      summary: Show a top-up, withdrawal or consolidation
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The stake change.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/StakeChange"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: changeStake
      tags: [deposits]
      summary: Top up, withdraw or consolidate with the funding account
      description: |
        The leader logs the transaction before it sends it. Each ID is executed at most once, so
        repeating is safe; only a change that failed before it was signed starts again. 409
        `exists` if the ID belongs to another operation, `in-use` while the key has an unfinished
        change, `wrong-state` if the validator does not allow it or the funding account is not
        its withdrawal address. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StakeOperation"}
      responses:
        "200":
          description: The stake change is planned, or already existed.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/StakeChange"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/requests:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: issuePQRequests
      tags: [deposits]
      summary: Make the post-quantum requests that a plan still needs
      description: |
        For 1 to 1,000 entries; a target and its sources belong in one call. Repeating it sends nothing
        twice. The whole call fails for another chain, key or account than the cluster's, if the earlier
        requests cannot be read, and once registration has closed. Only a caller without limits may set both
        `send` and `replace`. Roles: admin.
      parameters:
        - {name: dryRun, in: query, schema: {type: boolean}, description: "Check the entries, and make no request."}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PQRegistration"}
      responses:
        "200":
          description: A result for each entry, keys before consolidations.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PQRequests"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/stake-preview:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: previewStakeChange
      tags: [deposits]
      summary: Check a top-up, withdrawal or consolidation, and get its transaction
      description: |
        Changes nothing. The transaction is for the wallet of the validator's owner. 409
        `wrong-state` if the validator does not allow the operation. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StakeOperation"}
      responses:
        "200":
          description: The operation is possible.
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
      summary: Check the conversion of several validators to compounding credentials
      description: |
        Changes nothing. As `/v1/stake-preview` for the consolidation of a validator into itself, for 1 to
        1,000 keys, with few requests to the beacon node. The whole request fails if a key does not exist,
        if the validators or the contract's fee cannot be read, or if that fee is too high.
        Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PublicKeys"}
      responses:
        "200":
          description: A result for each key, in the order of the request.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/CompoundingPreviews"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/plans:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: planPQ
      tags: [keys]
      summary: Plan which validators get a post-quantum key, and which are consolidated at Izar
      description: |
        Stores no plan, and sends nothing. The plan keeps built keys, and the requests that would
        work. The body may have 16 MiB. A plan with open consolidations fails if the beacon chain's
        queues or its targets cannot be read; any other failed lookup is a warning.
        Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PQPlanRequest"}
      responses:
        "200":
          description: The plan, which has no entries if no validator can take part.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PQPlanResult"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/deposits/resume:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: resumeDeposits
      tags: [deposits]
      summary: Resume deposits after a restore, or other use of the funding account
      description: |
        Deposits stop when something other than this cluster uses the funding account. `GET
        /v1/deposits` then has the code `stopped`, and the account a `stop`. An operator
        confirms here that deposits can continue from this account. Nonces used by others
        are skipped once this is final. If the account has newer transactions than the
        confirmed `stop`, or a kind of reason that `reason` lacks, nothing changes and the
        answer is 409 `stale-stop`. Other reasons
        to wait remain. A confirmed restore that holds payments shows as a `stop` of every
        account, and resuming any account ends that hold for all. Repeating is safe. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SeenStop"}
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/validators:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listPQValidators
      tags: [keys]
      summary: List where each validator stands before the Izar fork
      description: "A limited caller gets only the pools that she has as a whole. Keys without a deposit are left out. Roles: admin, operator, auditor, viewer."
      parameters:
        - name: state
          in: query
          schema: {$ref: "#/components/schemas/PQState"}
        - name: missing
          in: query
          description: Only validators that are in use, and not ready.
          schema: {type: boolean}
        - *pool
        - {$ref: "#/components/parameters/Cursor"}
        - {$ref: "#/components/parameters/Limit"}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: One page of validators, by public key.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PQValidatorPage"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/refresh:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: refreshPQRequests
      tags: [keys]
      summary: Read the requests for post-quantum keys from the chain now
      description: "The leader reads the contract's logs, and from the Heze fork on the finalized beacon state, which is large. Repeating is safe. Roles: admin, operator."
      responses:
        "204":
          description: Done.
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
      summary: Get the deposit of a key
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The deposit.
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
      summary: List what needs a person
      description: |
        Every node answers, also without a leader. Limited callers get the items of their
        namespaces and projects, and those that stop the whole cluster. Roles: admin, operator, auditor, viewer.
      responses:
        "200":
          description: The list; empty if the cluster is healthy.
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
      summary: Get the attention list and the cluster's main figures
      description: |
        Every node answers, also without a leader. Limited callers get the figures of their
        namespaces and projects. Roles: admin, operator, auditor, viewer.
      responses:
        "200":
          description: The overview.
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
      summary: Get the health of pools, pods or a key
      description: |
        Without a filter, it lists all pools and pods that the caller can see. Every node answers,
        also without a leader. Roles: admin, operator, auditor, viewer.
      parameters:
        - {name: pool, in: query, schema: {type: string}, description: "Only this pool and its pods."}
        - {name: namespace, in: query, schema: {type: string}, description: "Only the pods of this namespace."}
        - {name: pod, in: query, schema: {type: string}, description: "Only this pod. It needs `namespace`."}
        - {name: key, in: query, schema: {type: string}, description: "Only this public key. It excludes the other filters."}
      responses:
        "200":
          description: Pools first, then pods, each by name.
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
      summary: Get the duties of the latest epochs
      description: |
        A row is a shared pool, a pod with keys of its own, or the key of the filter. A pod of a
        shared pool gets its pool's row. Every node answers from its own memory, also without a
        leader. Roles: admin, operator, auditor, viewer.
      parameters:
        - {name: pool, in: query, schema: {type: string}, description: "Only this pool and its pods."}
        - {name: namespace, in: query, schema: {type: string}, description: "Only the pods of this namespace."}
        - {name: pod, in: query, schema: {type: string}, description: "Only this pod. It needs `namespace`."}
        - {name: key, in: query, schema: {type: string}, description: "Only this public key. It excludes the other filters."}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}, description: "The most rows."}
      responses:
        "200":
          description: The grid, with the worst rows first.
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
      summary: List the newest events
      description: |
        It lists the events that `GET /v1/events` sends to the caller. Every node answers, also
        without a leader. Roles: admin, operator, auditor, viewer.
      parameters:
        - {name: namespace, in: query, schema: {type: string}, description: "Only the events of pods in this namespace."}
        - {name: pod, in: query, schema: {type: string}, description: "Only the events of this pod. It needs `namespace`."}
        - {name: key, in: query, schema: {type: string}, description: "Only the events of this public key. It excludes the other filters."}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}, description: "Number of events."}
      responses:
        "200":
          description: The newest events, oldest first.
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
      summary: Follow changes as server-sent events
      description: |
        Every node sends the same events with the same IDs, from its own state, so a stream
        outlasts a change of leader and can be resumed on another node.

        | event | data | when |
        | --- | --- | --- |
        | `change` | Event | for each audit record that the caller can see |
        | `heartbeat` | Heartbeat | at the start and every 2 seconds |
        | `reset` | `{}` | the events after the given ID are not kept, or a backup was restored: read the state again |
        | `end` | Problem | the credential was revoked or has expired; the stream ends |

        Only admins and auditors see events about tokens, key-encryption keys and the seed. Limited callers
        see those of their namespaces, projects and pools, of the pauses that they can list, and changes
        of leader. A node serves 2,000
        streams (503 `overloaded`), and closes one that is not read for 10 seconds. Roles: admin, operator, auditor, viewer.
      parameters:
        - name: Last-Event-ID
          in: header
          description: Continue after this ID. It overrides `after`.
          schema: {type: string, maxLength: 64}
        - name: after
          in: query
          description: Begin after this ID or sequence number; 0 is the oldest kept event. By default only new events are sent.
          schema: {type: string, maxLength: 64}
        - name: follow
          in: query
          description: With `false` the stream ends after the present events.
          schema: {type: boolean, default: true}
      responses:
        "200":
          description: The stream.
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
      summary: Describe the caller
      description: "Works with every kind of credential, and for every role."
      responses:
        "200":
          description: The caller.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Session"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: signIn
      tags: [cluster]
      summary: Begin a browser session
      description: |
        Exchanges the request's access token or client certificate for a cookie (HttpOnly,
        SameSite=Strict) that every node accepts. It ends after `--session-duration`, or with its
        credential. Followers forward its requests to the leader and do not redirect them. A
        session cannot create sessions, or do what redirects money or gives lasting access, such as
        changing pools, stakes or members, creating tokens, or getting keys. docs/operate/access.md
        has the list. Requests without a bearer token that change something are rejected
        (403) if `Sec-Fetch-Site` or `Origin` shows another origin. Roles: admin, operator, auditor, viewer.
      responses:
        "204":
          description: The cookie is in `Set-Cookie`.
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: signOut
      tags: [cluster]
      summary: Remove the session's cookie from the browser
      security: []
      responses:
        "204":
          description: Done.
        default: {$ref: "#/components/responses/Problem"}
  /v1/session/clouds:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listOwnClouds
      tags: [clouds]
      summary: List the logical clouds that name the caller
      description: For people who have signed in at the OIDC provider, whatever their role. Other callers get 403.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The person's users in live clouds.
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
      summary: Find the page at which a command line signs in
      description: |
        A program listens on 127.0.0.1, and sends a browser to `/v1/session/oidc` of this page,
        with `/sign-in/command-line` and its parameters as `next`. 404 without `--oidc-issuer`.
      security: []
      responses:
        "200":
          description: The page.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SignInPage"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: redeemSignInCode
      tags: [cluster]
      summary: Exchange a code for the session of a command line
      description: |
        The session is a bearer token with the role `user`, whatever the person's role. It gets the
        kubeconfigs of the users whose identity names the person, and ends with the browser session
        that confirmed it. A code lasts 60 s, in which the request can be repeated. 401 for a code
        that is older, or is from another attempt or cluster.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SignInCode"}
      responses:
        "200":
          description: The session.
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
      summary: Send a browser to the OIDC provider
      description: Begins the authorization code flow with PKCE. 404 without `--oidc-issuer`.
      security: []
      parameters:
        - name: next
          in: query
          description: Path to open afterwards, of up to 1,000 characters; anything else means `/`.
          schema: {type: string}
        - name: cloud
          in: query
          description: "`PROJECT/NAME` of a logical cloud whose groups the session must hold, if not all of the person's groups fit."
          schema: {type: string}
        - name: choose
          in: query
          description: Makes the provider ask for an account, even if it remembers one.
          schema: {type: boolean}
      responses:
        "303":
          description: To the provider, or to `/sign-in?error=oidc-unavailable`.
        default: {$ref: "#/components/responses/Problem"}
  /v1/session/oidc/callback:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: finishOIDC
      tags: [cluster]
      summary: Begin a browser session for a user of the OIDC provider
      description: Takes the parameters of RFC 6749, section 4.1.2, within 10 minutes of the start, on any node.
      security: []
      responses:
        "200":
          description: Sets the cookie, and opens `next`.
          content:
            text/html:
              schema: {type: string}
        "303":
          description: To `/sign-in` with `error=oidc-failed`, `oidc-unavailable`, `oidc-no-role` or `oidc-suspended`. The node's log has the reason.
        default: {$ref: "#/components/responses/Problem"}
  /v1/suspensions:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listSuspensions
      tags: [cluster]
      summary: List the suspended people
      description: "At most 10,000. Roles: admin, operator, auditor, viewer, without limits."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The suspensions, first by address, then by subject.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Suspensions"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: suspendPerson
      tags: [cluster]
      summary: Suspend a person everywhere
      description: |
        The person's sessions are rejected, and their service accounts are deleted. The request
        waits up to 20 seconds for the Kubernetes clusters. Repeating it checks them again.
        The person may still have access if the answer has `pending` or `gaps`. A new `email` is refused
        with `wrong-state` if the provider gives no addresses, because that could lock everyone out.
        A restore keeps the suspension. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Person"}
      responses:
        "200":
          description: The person is suspended.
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
      summary: Lift a person's suspension
      description: |
        Name the person as the suspension does. The person must sign in again.
        404 if there is no such suspension. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Person"}
      responses:
        "200":
          description: The suspension that was lifted.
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
      summary: List audit records
      description: |
        There is a record of every change and of every disclosure of a secret. Each record
        contains the hash of the one before. To verify the chain, a reader needs `anchor`,
        the record before the oldest one that is kept, and `head`, the newest; package
        fsm/audit defines the hash. Filters are combined with AND. Only admins and auditors can read
        audit records, because they cover all namespaces and contain the addresses of
        callers. Roles: admin, auditor.
      parameters:
        - name: from
          in: query
          description: First sequence number; if that record is no longer kept, the oldest.
          schema: {type: integer, format: int64, minimum: 0, default: 0}
        - {$ref: "#/components/parameters/Limit"}
        - name: last
          in: query
          description: Begin so late that at most this many matching records remain. Omit it for the following pages.
          schema: {type: integer, format: int64, minimum: 1}
        - name: action
          in: query
          description: Only this action, such as `key.disclose`, or all with a prefix that ends with a dot, such as `key.`.
          schema: {type: string, maxLength: 128}
        - name: caller
          in: query
          description: Only callers with this name.
          schema: {type: string, maxLength: 1024}
        - name: object
          in: query
          description: Only this object, such as `default/validator-0` or a public key.
          schema: {type: string, maxLength: 1024}
        - name: key
          in: query
          description: |
            Only the history of this public key: its own records, those of each pod while it had
            the key, the pauses that covered it, and restores. An unknown key gets 404.
          schema: {type: string}
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: One page of records, by sequence number.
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
      summary: List access tokens
      description: "Includes expired tokens, but not those of `--token-hashes`. Roles: admin, auditor."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The tokens, without their secrets.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TokenList"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: createToken
      tags: [cluster]
      summary: Create an access token
      description: |
        The caller generates the token, at least 32 random bytes, and sends only its
        SHA-256. Repeating is safe; the same token with other properties is answered 409
        `token-exists`. At most 10,000 tokens (409 `too-many-tokens`). Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewToken"}
      responses:
        "200":
          description: The token was created, or existed.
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
      summary: Postpone the expiry of access tokens
      description: |
        The secrets stay the same, so their holders need no change. An expired token becomes
        valid again, and a suspended one stays suspended. A token that is already valid until
        the given time stays unchanged, so repeating is safe. If one token does not exist,
        the answer is 404 and none is changed. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TokenExtension"}
      responses:
        "200":
          description: The tokens, in the order of the request.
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
        description: 16 hex digits.
        schema: {type: string}
      - {$ref: "#/components/parameters/Forward"}
    delete:
      operationId: revokeToken
      tags: [cluster]
      summary: Revoke an access token
      description: |
        The leader rejects the token at once, other nodes as soon as they have received the
        change. 404 if it does not exist. Roles: admin.
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/tokens/{id}/confirm:
    parameters:
      - name: id
        in: path
        required: true
        description: 16 hex digits.
        schema: {type: string}
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: confirmToken
      tags: [cluster]
      summary: Reactivate an access token suspended by a restore
      description: |
        Tokens from a restored backup may have been revoked after the backup, so they are
        suspended. Repeating is safe. 404 if the token does not exist. Roles: admin.
      responses:
        "200":
          description: The active token.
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
      summary: Get the last restore and what its confirmation waits for
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The last restore; number 0 if there was none.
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
      summary: Confirm a restore and resume operation
      description: |
        What happened after the backup is unknown. Until this confirmation no key changes
        its holder, no deposit is signed and no logical cloud is changed; such requests are
        answered 503 `restore-unconfirmed`. An operator confirms that validators with this
        cluster's keys run only in the pods that `GET /v1/allocations` lists. Otherwise two
        validators can sign with one key and are slashed. While checks are missing, the
        answer is 409 `restore-incomplete`; `GET /v1/restore` lists them. While a pool's fee
        recipient is disputed, the answer is 409 `wrong-state`, unless `keepFeeRecipients` or
        `revertFeeRecipients` decides it. Repeating is safe.
        Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RestoreWord"}
      responses:
        "204":
          description: Done.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/seed:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getSeed
      tags: [cluster]
      summary: Get the seed status and the recipient for encrypted seeds and keys
      description: "Roles: admin."
      responses:
        "200":
          description: The seed status.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SeedStatus"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putSeed
      tags: [cluster]
      summary: Set the cluster's seed
      description: |
        The 64 bytes of a BIP-39 seed, encrypted by HPKE for the leader's recipient.
        Repeating with the same seed is safe; another seed is answered 409 `seed-exists`.
        409 `stale-recipient` if the leader has changed since the GET: read it again. Roles:
        admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SealedSeed"}
      responses:
        "204":
          description: The cluster has this seed.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/seal:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getSeal
      tags: [seal]
      summary: Get key-encryption keys and data key versions
      description: |
        Any node answers from its own state. `sealed` and `reason` are about the node that
        answers. Roles: admin, operator, auditor, viewer.
      responses:
        "200":
          description: The keyring, as this node sees it.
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
      summary: Test the node's key-encryption keys
      description: |
        The node that is asked tries all its configured keys, as after a restart. Nothing
        changes. Ask each node. Roles: admin, operator.
      responses:
        "200":
          description: The results, in the order of the node's configuration.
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
      summary: Rotate the data key
      description: |
        Creates a new data key version. Existing secrets are re-encrypted in the background;
        `GET /v1/seal` shows the progress. Roles: admin.
      responses:
        "204":
          description: The new version is in use.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/seal/keys:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: addSealKey
      tags: [seal]
      summary: Add a key-encryption key
      description: |
        A key that the leader has, or one with a public part, such as a TPM's, that a member
        has announced. The ID is the key's fingerprint: check it on the node. Adding a key
        again changes nothing. A removed key needs `force` (409 `key-removed`). Roles:
        admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SealKeyID"}
      responses:
        "204":
          description: The key wraps the root key.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/seal/keys/{id}:
    parameters:
      - name: id
        in: path
        required: true
        description: Kind, a colon and hex digits, as in `GET /v1/seal`.
        schema: {type: string, example: "file:0123456789abcdef"}
      - {$ref: "#/components/parameters/Forward"}
    delete:
      operationId: removeSealKey
      tags: [seal]
      summary: Remove a key-encryption key
      description: |
        Creates a new root key and a new data key, so the removed key cannot decrypt newer
        secrets, not even with an old backup. Secrets in old backups stay readable with it.
        Rejected for the last key (409 `last-key`), if a member would have no key (409
        `members-stranded`), and if the leader cannot wrap for another key (409
        `key-not-here`). Roles: admin.
      parameters:
        - name: force
          in: query
          description: "true: even if members would have no key; they are then sealed."
          schema: {type: string, enum: ["true", "false"]}
      responses:
        "204":
          description: The key was removed.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/cluster:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getCluster
      tags: [cluster]
      summary: Get members, leader and fault tolerance
      description: |
        Any node answers with what it knows. Only the leader knows the lag and which voters
        are unreachable, and only the node itself the progress of its deposit index. Roles: admin, operator, auditor, viewer, pod.
      responses:
        "200":
          description: The cluster.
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
      summary: Create a backup
      description: |
        One consistent state as a stream: a manifest, the state and its hash, authenticated
        with a key of this cluster's keyring. Secrets in it are encrypted; names, counts and
        public keys are not. Check with `keysteward backup verify` that the file is
        complete. A sealed node cannot create backups. The leader writes an audit record
        (`backup.make`); with `consistency=stale` another node has the leader write it, and does
        not wait for that. Roles: admin.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The backup.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
            X-Keysteward-Applied-Index: {$ref: "#/components/headers/AppliedIndex"}
            X-Keysteward-Age-Ms: {$ref: "#/components/headers/Age"}
            Content-Disposition:
              description: File name.
              schema: {type: string}
          content:
            application/vnd.keysteward.backup:
              schema: {type: string, format: binary}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putSnapshot
      tags: [backups]
      summary: Restore a backup
      description: |
        Replaces the state on all members or on none. The leader first receives the whole
        file, then checks that it is complete and authentic; it needs one of the backup's
        key-encryption keys. A cluster without keys, deposits and `/v2` objects accepts any
        backup. Otherwise a parameter must allow what is discarded. After a restore all keys
        are quarantined, tokens are suspended and no deposits are made until an operator
        confirms it. The answer comes at the end. If it is lost, read `GET /v1/restore`
        before repeating. Roles: admin.
      parameters:
        - name: replaceCluster
          in: query
          description: |
            ID of the present cluster, required if the backup is from another one. The
            present state is discarded.
          schema: {type: string}
        - name: forceOlder
          in: query
          description: Discard what this cluster did after the backup.
          schema: {type: boolean}
        - name: dryRun
          in: query
          description: Check the backup and report what a restore would discard and change, but change nothing.
          schema: {type: boolean}
        - name: keepRemovedKeks
          in: query
          description: Do not remove the key-encryption keys again that were removed after the backup.
          schema: {type: boolean}
      requestBody:
        required: true
        content:
          application/vnd.keysteward.backup:
            schema: {type: string, format: binary}
      responses:
        "200":
          description: The backup is restored.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RestoredBackup"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/caches:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: listPQCaches
      tags: [keys]
      summary: List the caches of post-quantum keys
      description: "Two for each key of the caller's pools that has its trees. Roles: admin."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The caches.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
            X-Keysteward-Applied-Index: {$ref: "#/components/headers/AppliedIndex"}
            X-Keysteward-Age-Ms: {$ref: "#/components/headers/Age"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PQCacheList"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/caches/{publicKey}/{tree}:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
      - name: publicKey
        in: path
        required: true
        description: The post-quantum public key, as 80 hexadecimal digits.
        schema: {type: string}
      - name: tree
        in: path
        required: true
        schema: {$ref: "#/components/schemas/PQTree"}
    get:
      operationId: getPQCache
      tags: [keys]
      summary: Download a cache
      description: |
        The node compares it with its hash first, and fetches it from another member if its own
        copy is missing or damaged. 409 `cache-missing` if no member has it. Roles: admin.
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The cache, in the format of ERC-8519.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
            X-Keysteward-Applied-Index: {$ref: "#/components/headers/AppliedIndex"}
            X-Keysteward-Age-Ms: {$ref: "#/components/headers/Age"}
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putPQCache
      tags: [keys]
      summary: Upload a cache
      description: |
        The key must belong to a validator of the caller's pools, and the body must have exactly
        the length of its cache. If the key's trees are stored, the body must have their hash.
        Otherwise only the leader keeps the upload, for a day. Repeating is safe. 507 `no-space`
        if it would fill the leader's disk. Roles: admin.
      parameters:
        - name: vrfRoot
          in: query
          description: The root of the VRF, as 80 hexadecimal digits. It is required for that tree.
          schema: {type: string}
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        "204":
          description: The cache is on the leader's disk.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/missing-caches:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: missingPQCaches
      tags: [keys]
      summary: Find the caches that a majority of the voters lacks
      description: |
        The leader asks every member. One that does not answer counts as having none. Upload a
        cache without `copies` again; the members copy the others themselves. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PQCacheSelection"}
      responses:
        "200":
          description: The caches without a majority.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PQCacheList"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/pq/room:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: checkPQRoom
      tags: [keys]
      summary: Check that more caches fit on every member
      description: "507 `no-space` if they would fill a member's disk. Nothing is reserved. Roles: admin."
      parameters:
        - name: bytes
          in: query
          required: true
          description: The size of the new caches.
          schema: {type: integer, format: int64, minimum: 0}
      responses:
        "204":
          description: The caches fit.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/backups:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    get:
      operationId: getBackups
      tags: [backups]
      summary: Get the status of scheduled backups
      description: "The leader makes the backups. Roles: admin, operator, auditor, viewer."
      parameters:
        - name: files
          in: query
          description: List the backups of this cluster at the destination. The leader reads the beginning of each.
          schema: {type: boolean}
        - name: allClusters
          in: query
          description: Like `files`, but also list the backups that other clusters wrote there.
          schema: {type: boolean}
      responses:
        "200":
          description: The schedule and the last attempts.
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
      summary: Restore a scheduled backup
      description: |
        Like `PUT /v1/snapshot`, but the leader reads the file from its bucket or folder. Any
        cluster may have written it there. 409 `unreadable-backup` if the destination fails,
        or delivers nothing for a minute. Roles: admin.
      parameters:
        - name: name
          in: path
          required: true
          description: A name from `GET /v1/backups?allClusters=true`.
          schema: {type: string}
        - name: replaceCluster
          in: query
          description: As for `PUT /v1/snapshot`.
          schema: {type: string}
        - name: forceOlder
          in: query
          description: As for `PUT /v1/snapshot`.
          schema: {type: boolean}
        - name: dryRun
          in: query
          description: As for `PUT /v1/snapshot`.
          schema: {type: boolean}
        - name: keepRemovedKeks
          in: query
          description: As for `PUT /v1/snapshot`.
          schema: {type: boolean}
      responses:
        "200":
          description: The backup is restored.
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
      summary: Add a node
      description: |
        The node at this address must have no data and have been started with `--peers` of
        this cluster; its name does not matter. It is a `nonvoter` until it has caught up,
        then becomes a voter automatically. Adding a member again changes nothing. Initial
        members, and nodes whose names continue their series, join without this call. 409 `not-let-in` with
        the reason if it cannot join. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MemberAddress"}
      responses:
        "200":
          description: The node is a member.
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
      summary: Remove a member
      description: |
        Rejected, even with `force`, if the remaining reachable voters would be no majority,
        or none of them could lead (409 `quorum-at-risk`). Needs `force` if `failureTolerance`
        would be lower than now (409 `less-tolerant`). A leader transfers the leadership first.
        The node keeps its data, and cannot join again with it. Roles: admin.
      parameters:
        - name: force
          in: query
          description: "true: even if the cluster then tolerates fewer failures."
          schema: {type: string, enum: ["true", "false"]}
      responses:
        "204":
          description: The node is no longer a member.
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
      summary: Promote a non-voting member
      description: |
        Members become voters automatically; this does it now. 409 `not-caught-up` with the
        reason if the member is not ready. Promoting a voter changes nothing. Roles: admin.
      responses:
        "204":
          description: The member is a voter.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v1/cluster/network:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    put:
      operationId: setNetwork
      tags: [cluster]
      summary: Correct the network to which the data belongs
      description: |
        Replaces the record. Members whose flags contradict it do not sign, pay or assign keys.
        A network that contradicts the leader's flags is answered 409.
        Deposits and signing histories stay as they are. At least one field is required.
        A change that may mean another genesis ends the confirmations
        of the chain. What a key has signed since then still counts.
        `genesisTime` alone replaces only that time. Without it, the same network keeps its recorded time.
        Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Network"}
      responses:
        "200":
          description: The network that is known now.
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
      summary: Transfer the leadership
      description: |
        To the given member, or to any suitable one. 409 `can-not-lead` if it does not vote,
        is unreachable or sealed, or has too little disk space; the leader then stays.
        Naming the present leader changes nothing. Roles: admin.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Transfer"}
      responses:
        "200":
          description: The leadership was transferred.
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
      summary: Create a project
      description: "Callers limited to projects can create only these. Roles: admin, operator."
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Project"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Project"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listProjects
      tags: [clouds]
      summary: List projects
      description: "Callers limited to projects see only these. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a project
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Project"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putProject
      tags: [clouds]
      summary: Change a project's metadata
      description: "Roles: admin, operator."
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Project"}
      responses:
        "200":
          description: The updated object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Project"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteProject
      tags: [clouds]
      summary: Delete a project
      description: "409 `in-use` while it has logical clouds. Roles: admin, operator."
      responses:
        "204":
          description: Deleted.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/cluster-providers:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createClusterProvider
      tags: [clouds]
      summary: Create a cluster provider
      description: "Not for limited callers. Roles: admin, operator."
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterProvider"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterProvider"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterProviders
      tags: [clouds]
      summary: List cluster providers
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a cluster provider
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterProvider"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterProvider
      tags: [clouds]
      summary: Change a cluster provider
      description: "Not for limited callers. Roles: admin, operator."
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterProvider"}
      responses:
        "200":
          description: The updated object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterProvider"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterProvider
      tags: [clouds]
      summary: Delete a cluster provider
      description: "409 `in-use` while it has clusters. Not for limited callers. Roles: admin, operator."
      responses:
        "204":
          description: Deleted.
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
      summary: Register a Kubernetes cluster
      description: |
        The kubeconfig must contain its certificates and keys, or a token. One that runs a
        program, reads files or skips the server's certificate check is rejected. It is
        stored encrypted and never returned. The server does not connect to the cluster
        before it answers. Not for limited callers. Roles: admin, operator.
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
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KubernetesCluster"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listKubernetesClusters
      tags: [clouds]
      summary: List a provider's Kubernetes clusters
      description: "Limited callers see no `status`. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
        - {name: label, in: query, schema: {type: string}, description: "Changes the answer to an array of strings: the names of the clusters with this label."}
        - {name: withLabels, in: query, schema: {type: boolean}, description: "Return `metadata` and `labels`."}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a Kubernetes cluster
      description: "Without its kubeconfig. Limited callers see no `status`. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KubernetesCluster"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putKubernetesCluster
      tags: [clouds]
      summary: Replace a Kubernetes cluster's kubeconfig
      description: |
        For example after its credential was renewed. Logical clouds in the cluster are not
        changed. Not for limited callers. Roles: admin, operator.
      requestBody:
        required: true
        content:
          multipart/form-data:
            schema: {$ref: "#/components/schemas/KubernetesClusterForm"}
            encoding:
              metadata: {contentType: application/json}
      responses:
        "200":
          description: The updated object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KubernetesCluster"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteKubernetesCluster
      tags: [clouds]
      summary: Delete the registration of a Kubernetes cluster
      description: |
        409 `in-use` while a cluster reference names it, or a logical cloud has pending work
        there. Not for limited callers. Roles: admin, operator.
      responses:
        "204":
          description: Deleted.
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
      summary: Test a Kubernetes cluster
      description: |
        The leader connects, checks its permissions, and logs in with a certificate of ten
        minutes for a user without permissions. If that fails, it logs in with a
        service-account token, and clouds use tokens there from their next `instantiate` or
        `update`. If both fail, the problem is `login-refused`. It is `login-failed` if the
        users' address neither accepts nor refuses a login. Takes up to 20 seconds. Not
        for limited callers. Roles: admin, operator.
      responses:
        "200":
          description: The result, also if the cluster is not usable.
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
      summary: Move logical clouds to a Kubernetes cluster that was rebuilt
      description: |
        Tests the cluster as `check` does. If it is usable, and is another one than the
        logical clouds were applied to (`other-cluster`), they are applied to it, and their
        users get new credentials. Workloads and volumes are not moved, and nothing is removed
        from the former cluster. A repeated request moves nothing.
        Not for limited callers. Roles: admin, operator.
      responses:
        "200":
          description: The result, also if the cluster is not usable.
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
      summary: Create a cluster's label
      description: "It is stored and returned, and has no other effect. Not for limited callers. Roles: admin, operator."
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterLabel"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterLabel"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterLabels
      tags: [clouds]
      summary: List a cluster's labels
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a cluster's label
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterLabel"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterLabel
      tags: [clouds]
      summary: Create or change a cluster's label
      description: "Not for limited callers. Roles: admin, operator."
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterLabel"}
      responses:
        "201":
          description: The stored object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterLabel"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterLabel
      tags: [clouds]
      summary: Delete a cluster's label
      description: "Not for limited callers. Roles: admin, operator."
      responses:
        "204":
          description: Deleted.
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
      summary: Create a cluster's key-values
      description: "They are stored and returned, and have no other effect. Not for limited callers. Roles: admin, operator."
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyValues"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterKeyValues
      tags: [clouds]
      summary: List a cluster's key-values
      description: "Not for limited callers. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a cluster's key-values
      description: "Not for limited callers. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
        - {name: key, in: query, schema: {type: string}, description: "Return only the first value of this key; 404 without one."}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {x-go-type: json.RawMessage, oneOf: [{$ref: "#/components/schemas/KeyValues"}, {$ref: "#/components/schemas/KeyValue"}]}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterKeyValues
      tags: [clouds]
      summary: Change a cluster's key-values
      description: "Not for limited callers. Roles: admin, operator."
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyValues"}
      responses:
        "200":
          description: The updated object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterKeyValues
      tags: [clouds]
      summary: Delete a cluster's key-values
      description: "Not for limited callers. Roles: admin, operator."
      responses:
        "204":
          description: Deleted.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/controllers:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createController
      tags: [clouds]
      summary: Create a controller of EMCO
      description: "It is stored and returned, and has no other effect. Not for limited callers. Roles: admin, operator."
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listControllers
      tags: [clouds]
      summary: List controllers of EMCO
      description: "Not for limited callers. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a controller of EMCO
      description: "Not for limited callers. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putController
      tags: [clouds]
      summary: Create or change a controller of EMCO
      description: "Not for limited callers. Roles: admin, operator."
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          description: The stored object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteController
      tags: [clouds]
      summary: Delete a controller of EMCO
      description: "Not for limited callers. Roles: admin, operator."
      responses:
        "204":
          description: Deleted.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/dtc-controllers:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createTrafficController
      tags: [clouds]
      summary: Create a traffic controller of EMCO
      description: "It is stored and returned, and has no other effect. Not for limited callers. Roles: admin, operator."
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listTrafficControllers
      tags: [clouds]
      summary: List traffic controllers of EMCO
      description: "Not for limited callers. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a traffic controller of EMCO
      description: "Not for limited callers. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putTrafficController
      tags: [clouds]
      summary: Create or change a traffic controller of EMCO
      description: "Not for limited callers. Roles: admin, operator."
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          description: The stored object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteTrafficController
      tags: [clouds]
      summary: Delete a traffic controller of EMCO
      description: "Not for limited callers. Roles: admin, operator."
      responses:
        "204":
          description: Deleted.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /v2/clm-controllers:
    parameters:
      - {$ref: "#/components/parameters/Forward"}
    post:
      operationId: createClusterController
      tags: [clouds]
      summary: Create a cluster controller of EMCO
      description: "It is stored and returned, and has no other effect. Not for limited callers. Roles: admin, operator."
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterControllers
      tags: [clouds]
      summary: List cluster controllers of EMCO
      description: "Not for limited callers. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a cluster controller of EMCO
      description: "Not for limited callers. Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterController
      tags: [clouds]
      summary: Create or change a cluster controller of EMCO
      description: "Not for limited callers. Roles: admin, operator."
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Controller"}
      responses:
        "201":
          description: The stored object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Controller"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterController
      tags: [clouds]
      summary: Delete a cluster controller of EMCO
      description: "Not for limited callers. Roles: admin, operator."
      responses:
        "204":
          description: Deleted.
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
      summary: Create a logical cloud
      description: |
        Nothing changes in Kubernetes clusters before `instantiate`. The older spelling
        `user-name` of `userName` is accepted. The level must be "1". Roles: admin,
        operator.
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LogicalCloud"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloud"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listLogicalClouds
      tags: [clouds]
      summary: List a project's logical clouds
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a logical cloud
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloud"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putLogicalCloud
      tags: [clouds]
      summary: Change a logical cloud
      description: |
        Changes of a live cloud take effect with `update`. Its namespace and key algorithm
        cannot change: 409 `wrong-state`. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LogicalCloud"}
      responses:
        "200":
          description: The updated object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LogicalCloud"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteLogicalCloud
      tags: [clouds]
      summary: Delete a logical cloud and everything below its path
      description: |
        409 `wrong-state` unless the cloud is Created, Terminated or TerminateFailed. Roles:
        admin, operator.
      responses:
        "204":
          description: Deleted.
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
      summary: Get the progress of a logical cloud in each of its clusters
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
        - {name: status, in: query, schema: {type: string, enum: [ready, deployed], x-go-type: string}, description: "Which status the resources and counts have; `ready` by default."}
        - {name: output, in: query, schema: {type: string, enum: [all, summary, detail], x-go-type: string}, description: "`summary` leaves `clusters` empty. `detail` is the same as `all`."}
        - {name: instance, in: query, schema: {type: string}, description: "An instance in `states.actions`. Former ones are Terminated, without clusters."}
        - {name: cluster, in: query, schema: {type: array, items: {type: string}, x-go-type-skip-optional-pointer: false}, description: "Only these clusters, as PROVIDER+CLUSTER."}
        - {name: resource, in: query, schema: {type: array, items: {type: string}, x-go-type-skip-optional-pointer: false}, description: "Only resources with these names."}
        - {name: clusters, in: query, schema: {type: string}, description: "Adds `clustersByApp`; needs no value."}
        - {name: resources, in: query, schema: {type: string}, description: "Adds `resourcesByApp`; needs no value."}
      responses:
        "200":
          description: The object.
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
      summary: Apply a logical cloud to its clusters
      description: |
        From Created and Terminated; other states are answered 409 `wrong-state`. Begins a
        new generation with a new key. 400 `incomplete` without a cluster reference, or
        without a user permission in its namespace. Roles: admin, operator.
      parameters:
        - {$ref: "#/components/parameters/EndDispute"}
      responses:
        "202":
          description: Accepted; the present status.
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
      summary: The same as instantiate
      description: |
        Its name in EMCO's first releases. Roles: admin, operator.
      parameters:
        - {$ref: "#/components/parameters/EndDispute"}
      responses:
        "202":
          description: Accepted; the present status.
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
      summary: Stop waiting for the clusters
      description: |
        Instantiating becomes InstantiateFailed, and Terminating becomes TerminateFailed, in
        which the cloud can be deleted. The leader keeps trying. 409 `wrong-state` if the
        cloud is Created or its last action was a stop. Roles: admin, operator.
      responses:
        "200":
          description: The present status.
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
      summary: Apply changes to the clusters
      description: |
        Applies the `pendingChanges` of the status. Key and certificates stay; denied
        and failed certificates are requested again. Does nothing if the cloud is Created or
        Terminated; 409 `wrong-state` during a termination. Where a cluster reference was
        deleted or changed, it deletes the namespace as `terminate` does.
        Roles: admin, operator.
      parameters:
        - name: adoptNamespace
          in: query
          description: "`PROVIDER/CLUSTER/NAMESPACE`, or several separated by commas. The cloud gets its namespace in that cluster with all its content, although Keysteward did not create it for the project (`namespace-not-owned`). 403 for a caller with limits, unless its credential names the namespace."
          schema: {type: string}
        - {$ref: "#/components/parameters/EndDispute"}
        - {$ref: "#/components/parameters/KeepNamespace"}
        - {$ref: "#/components/parameters/DeleteNamespace"}
      responses:
        "202":
          description: Accepted; the present status.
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
      summary: Check changes of logical clouds, and store nothing
      description: |
        The leader runs the changes in order on a copy of its state, with the checks of the real
        requests. It assumes that missing projects are created, and that a running termination
        succeeds. Roles: admin, operator, auditor, viewer. A viewer's changes in its projects are evaluated
        like those of an operator without limits.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/DryRun"}
      responses:
        "200":
          description: What would be refused.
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
      summary: Show what a termination would delete
      description: |
        The leader reads the namespace in each cluster, for up to three seconds, and changes
        nothing. Roles: admin, operator.
      parameters:
        - {$ref: "#/components/parameters/KeepNamespace"}
        - {$ref: "#/components/parameters/DeleteNamespace"}
      responses:
        "200":
          description: What `terminate` with the same parameter would do now.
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
      summary: Remove a logical cloud from its clusters
      description: |
        Key and certificates are deleted at once, then the objects in the clusters. A namespace
        that Keysteward created is deleted, unless it is kept or may have volume claims. Also
        retries after TerminateFailed. Does nothing if the cloud is Created; 409
        `wrong-state` if it is Terminating or Terminated. A DELETE of the cloud or a reference
        waits up to 45 seconds for a termination in healthy clusters. Roles: admin, operator.
      parameters:
        - {$ref: "#/components/parameters/KeepNamespace"}
        - {$ref: "#/components/parameters/DeleteNamespace"}
      responses:
        "202":
          description: Accepted; the present status.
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
      summary: Replace the key and certificates of a logical cloud
      description: |
        The old key, and kubeconfigs with it, lose all permissions as soon as the bindings
        in the clusters name the new generation. 409 `wrong-state` from other states. Roles:
        admin, operator.
      responses:
        "202":
          description: Accepted; the present status.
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
      summary: Get a kubeconfig with one context per cluster reference
      description: |
        The certificate and private key of the cloud's user, for all applied references. 200
        with a stored certificate that has not expired, even if the Kubernetes cluster is
        unreachable. 202 with the pending step while there is a reference without
        certificate; repeat the request. 404 if the cloud does not exist. 409 `wrong-state`
        if the cloud was never instantiated or is terminated, or if a cluster's state is
        `other-cluster` or `login-refused`. 409 `certificate-refused` if
        the request was denied or its signer failed. Each disclosure is recorded before the
        answer; HEAD discloses nothing. With `exec=true` the kubeconfig has no key: kubectl
        runs `keysteward credential`, which gets the current certificate when needed. Roles:
        admin, operator.
      parameters:
        - {$ref: "#/components/parameters/KubeconfigWait"}
        - {$ref: "#/components/parameters/KubeconfigExec"}
        - {$ref: "#/components/parameters/KubeconfigUser"}
      responses:
        "200":
          description: The kubeconfig.
          headers:
            X-Keysteward-Warning: {$ref: "#/components/headers/KubeconfigWarning"}
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/yaml:
              schema: {type: string}
        "202":
          description: The certificate is pending. Repeat the request.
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
      summary: Add a Kubernetes cluster to a logical cloud
      description: |
        `update` applies an instantiated cloud to the new cluster. The older spellings
        `cluster-provider`, `cluster-name` and `loadbalancer-ip` are accepted. Roles: admin,
        operator.
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterReference"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterReference"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterReferences
      tags: [clouds]
      summary: List a logical cloud's cluster references
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a cluster reference
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterReference"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterReference
      tags: [clouds]
      summary: Change a cluster reference
      description: |
        Takes effect with `update`, which removes the cloud from the former cluster as
        `terminate` would. 409 `wrong-state` while the cloud is Terminating. Roles:
        admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterReference"}
      responses:
        "200":
          description: The updated object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterReference"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterReference
      tags: [clouds]
      summary: Delete a cluster reference
      description: |
        Takes effect with `update`, which removes the cloud from the former cluster as
        `terminate` would. 409 `wrong-state` while the cloud is Terminating. Roles:
        admin, operator.
      responses:
        "204":
          description: Deleted.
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
      summary: Get the kubeconfig for one cluster reference
      description: |
        The certificate and private key of the cloud's user, for one cluster. 200 with a
        stored certificate that has not expired, even if the Kubernetes cluster is
        unreachable. 202 with the pending step while there is none; repeat the request. 404
        if the cloud or the reference does not exist. 409 `wrong-state` if the cloud was
        never instantiated or is terminated, or the reference is newer than the last
        `instantiate` or `update`, or the cluster's state is `other-cluster` or
        `login-refused`. 409 `certificate-refused` if the request was denied or
        its signer failed. Each disclosure is recorded before the answer; HEAD discloses
        nothing. With `exec=true` the kubeconfig has no key: kubectl runs `keysteward
        credential`, which gets the current certificate when needed. Roles: admin, operator.
      parameters:
        - {$ref: "#/components/parameters/KubeconfigWait"}
        - {$ref: "#/components/parameters/KubeconfigExec"}
        - {$ref: "#/components/parameters/KubeconfigUser"}
      responses:
        "200":
          description: The kubeconfig.
          headers:
            X-Keysteward-Warning: {$ref: "#/components/headers/KubeconfigWarning"}
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/yaml:
              schema: {type: string}
        "202":
          description: The certificate is pending. Repeat the request.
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
      summary: Create a user permission
      description: |
        Takes effect with `instantiate` or `update`. An empty namespace means cluster-wide.
        Limited callers can name only the namespace of the cloud. Roles: admin, operator.
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/UserPermission"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UserPermission"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listUserPermissions
      tags: [clouds]
      summary: List user permissions
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a user permission
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UserPermission"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putUserPermission
      tags: [clouds]
      summary: Change a user permission
      description: |
        Takes effect with `instantiate` or `update`. An empty namespace means cluster-wide.
        Limited callers can name only the namespace of the cloud. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/UserPermission"}
      responses:
        "200":
          description: The updated object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/UserPermission"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteUserPermission
      tags: [clouds]
      summary: Delete a user permission
      description: "Takes effect with `update`. Roles: admin, operator."
      responses:
        "204":
          description: Deleted.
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
      summary: Create a quota
      description: "Takes effect with `instantiate` or `update`. Roles: admin, operator."
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterQuota"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterQuota"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listClusterQuotas
      tags: [clouds]
      summary: List quotas
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get a quota
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterQuota"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putClusterQuota
      tags: [clouds]
      summary: Change a quota
      description: "Takes effect with `instantiate` or `update`. Roles: admin, operator."
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ClusterQuota"}
      responses:
        "200":
          description: The updated object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ClusterQuota"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteClusterQuota
      tags: [clouds]
      summary: Delete a quota
      description: "Takes effect with `update`. Roles: admin, operator."
      responses:
        "204":
          description: Deleted.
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
      summary: List the access tokens of a cloud's users
      description: "Roles: admin, operator, auditor."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The tokens, without their secrets.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TokenList"}
        default: {$ref: "#/components/responses/Problem"}
    post:
      operationId: createCloudToken
      tags: [clouds]
      summary: Create an access token for a user of a cloud
      description: |
        As `POST /v1/tokens`, with the role user and without `projects` and `cloud`. A user's
        33rd token revokes the oldest. Roles: admin, operator.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/NewToken"}
      responses:
        "200":
          description: The token was created, or existed.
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
      - {name: id, in: path, required: true, description: 16 hex digits., schema: {type: string}}
      - {$ref: "#/components/parameters/Forward"}
    delete:
      operationId: revokeCloudToken
      tags: [clouds]
      summary: Revoke the access token of a cloud's user
      description: "Certificates that it fetched stay valid. Roles: admin, operator."
      responses:
        "204":
          description: The token is revoked.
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
      summary: Create key-values
      description: "They are stored and returned, and have no other effect. Roles: admin, operator."
      parameters:
        - {$ref: "#/components/parameters/IdempotencyKey"}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyValues"}
      responses:
        "201":
          description: The created object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
    get:
      operationId: listKeyValues
      tags: [clouds]
      summary: List key-values
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The complete list.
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
      summary: Get key-values
      description: "Roles: admin, operator, auditor, viewer."
      parameters:
        - {$ref: "#/components/parameters/Consistency"}
      responses:
        "200":
          description: The object.
          headers: *readHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
    put:
      operationId: putKeyValues
      tags: [clouds]
      summary: Change key-values
      description: "Roles: admin, operator."
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyValues"}
      responses:
        "200":
          description: The updated object.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeyValues"}
        default: {$ref: "#/components/responses/Problem"}
    delete:
      operationId: deleteKeyValues
      tags: [clouds]
      summary: Delete key-values
      description: "Roles: admin, operator."
      responses:
        "204":
          description: Deleted.
          headers:
            X-Request-Id: {$ref: "#/components/headers/RequestId"}
        default: {$ref: "#/components/responses/Problem"}
  /livez:
    get:
      operationId: livez
      tags: [cluster]
      summary: Check that the process runs
      security: []
      responses:
        "200":
          description: Always, with or without a leader.
          content:
            text/plain:
              schema: {type: string}
  /readyz:
    get:
      operationId: readyz
      tags: [cluster]
      summary: Check that the node can serve
      description: |
        One line per readiness check, such as a known leader. A failed check of the audit
        file does not make the node unready.
      security: []
      responses:
        "200":
          description: The node is ready.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Readiness"}
        "503":
          description: The node is not ready; the failed checks have the reasons.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Readiness"}
  /metrics:
    get:
      operationId: metrics
      tags: [cluster]
      summary: Get Prometheus metrics
      description: No token is needed from 127.0.0.1 and ::1, otherwise the role viewer.
      responses:
        "200":
          description: Prometheus text format.
          content:
            text/plain:
              schema: {type: string}
        default: {$ref: "#/components/responses/Problem"}
  /debug/pprof:
    get:
      operationId: listProfiles
      tags: [cluster]
      summary: List Go runtime profiles
      description: Role admin, also on loopback. `go tool pprof` can read the profiles.
      responses:
        "302": {description: "The page is at `/debug/pprof/`."}
        "200":
          description: A page with a link to each profile.
          content:
            text/html:
              schema: {type: string}
        default: {$ref: "#/components/responses/Problem"}
  /debug/pprof/{profile}:
    get:
      operationId: getProfile
      tags: [cluster]
      summary: Get a Go runtime profile
      description: |
        Role admin. `profile` (CPU) and `trace` take `?seconds=` (at most 60), one at a
        time. `block` and `mutex` are empty unless the node runs with
        `--profile-contention`.
      parameters:
        - name: profile
          in: path
          required: true
          schema: {type: string, enum: [allocs, block, goroutine, heap, mutex, threadcreate, profile, trace]}
      responses:
        "200":
          description: pprof format, or that of the execution tracer; text with `?debug=1`.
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
      summary: Get this document
      security: []
      responses:
        "200":
          description: The document.
          content:
            application/yaml:
              schema: {type: string}
  /ui/{view}:
    get:
      operationId: pageView
      tags: [page]
      summary: Show a view of the web page
      description: "Roles: admin, operator, auditor, viewer."
      parameters: [{name: view, in: path, required: true, schema: {type: string}}, *pageQ, *pageNs, *pool, *pageState, *pageHealth, *pageBy, *pageArea, *pageOpen, *pageAfter, *pageDone]
      responses: &pageResponses
        "200":
          description: HTML for people. Its structure can change with any version.
          content: {text/html: {schema: {type: string}}}
        "303": {description: The browser continues at another page.}
        default: *pageOrProblem
  /actions/{action}:
    get:
      operationId: pageDialog
      tags: [page]
      summary: Show a dialog
      description: "Roles: those of the operation that the dialog calls."
      parameters: &dialogParameters
        - {name: action, in: path, required: true, schema: {type: string}}
        - {name: object, in: query, schema: {type: string}}
      responses: *pageResponses
    post:
      operationId: pageSubmit
      tags: [page]
      summary: Submit a dialog
      parameters: *dialogParameters
      requestBody: &pageForm
        content: {application/x-www-form-urlencoded: {schema: {type: object}}}
      responses: *pageResponses
  /sign-in:
    get:
      operationId: pageSignInForm
      tags: [page]
      summary: Show the sign-in form
      security: []
      parameters:
        - {name: next, in: query, schema: {type: string}}
        - {name: error, in: query, schema: {type: string}}
      responses: *pageResponses
    post:
      operationId: pageSignIn
      tags: [page]
      summary: Submit the sign-in form
      security: []
      requestBody: *pageForm
      responses: *pageResponses
  /sign-in/command-line:
    get:
      operationId: pageCommandLineForm
      tags: [page]
      summary: Ask a person whether the command line may sign in
      parameters: &signInAttempt
        - {name: port, in: query, description: The program's port on 127.0.0.1., schema: {type: integer}}
        - {name: state, in: query, description: "22 to 128 random characters of base64url, which come back unchanged.", schema: {type: string}}
        - {name: challenge, in: query, description: The S256 challenge of RFC 7636., schema: {type: string}}
      responses: *pageResponses
    post:
      operationId: pageConfirmCommandLine
      tags: [page]
      summary: Send a code to the command line
      description: |
        Needs the browser session of a person. Redirects to `http://127.0.0.1:PORT/` with `state`,
        `code`, and one `server` for each address of this cluster. A program must send the code to
        no other address. If the person cancels, it receives only `state`. If she could not sign in,
        it also receives `error` and `error_description`, which it must treat as untrusted text.
      parameters: *signInAttempt
      requestBody: *pageForm
      responses: *pageResponses

  /my-clouds:
    get:
      operationId: pageOwnClouds
      tags: [page]
      summary: Show the logical clouds that name the person who has signed in
      responses: *pageResponses

  /sign-out:
    post:
      operationId: pageSignOut
      tags: [page]
      summary: Sign out and go to the sign-in form
      security: []
      requestBody: *pageForm
      responses: *pageResponses
  /static/{file}:
    get:
      operationId: pageFile
      tags: [page]
      summary: Get a style, script or license of the web page
      security: []
      parameters: [{name: file, in: path, required: true, schema: {type: string}}]
      responses:
        "200": {description: The file.}
        default: *pageOrProblem
  /:
    get:
      operationId: home
      tags: [cluster]
      summary: Redirect browsers to the overview, others to /assignments
      security: []
      responses:
        "302":
          description: Found.
components:
  securitySchemes:
    bearer:
      type: http
      scheme: bearer
      description: One of the cluster's tokens, or a pod's projected service-account token.
    certificate:
      type: apiKey
      in: header
      name: TLS client certificate
      description: Issued by a CA in --tls-client-ca. OpenAPI 3.0 has no type for mutual TLS.
    session:
      type: apiKey
      in: cookie
      name: __Host-keysteward-session
      description: From `POST /v1/session`. Without TLS the name has no prefix `__Host-`.
  headers:
    RequestId:
      description: ID of this request in logs and audit records.
      schema: {type: string}
    RetryAfter:
      description: Seconds to wait before repeating the request.
      schema: {type: integer}
    KubeconfigWarning:
      description: Why the kubeconfig may not work in one cluster, for example because its role bindings were refused. One header for each such cluster, and at most four.
      schema: {type: string}
    AppliedIndex:
      description: Raft index of the state that was read.
      schema: {type: integer, format: int64}
    Age:
      description: Milliseconds since the last contact with the leader, 0 on the leader, -1 if there never was one.
      schema: {type: integer, format: int64}
  parameters:
    Forward:
      name: X-Keysteward-Forward
      in: header
      description: |
        Send `true` with every request. A follower then returns the leader's answer instead of
        a redirect, at which most HTTP clients drop the token and get 401. `false` asks for the
        redirect. Without the header, the server's `--forward-to-leader` decides. It has no
        effect on requests that any node answers.
      schema: {type: boolean, example: true}
    NodeID:
      name: id
      in: path
      required: true
      description: "Node ID, as in `GET /v1/cluster`."
      schema: {type: string, maxLength: 256, example: "n1-1f2e3d4c"}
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
      description: BLS public key, 0x and 96 hex digits.
      schema: {type: string}
    Cursor:
      name: cursor
      in: query
      description: "`nextCursor` of the previous page."
      schema: {type: string}
    Limit:
      name: limit
      in: query
      schema: {type: integer, minimum: 1, maximum: 10000, default: 1000}
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: |
        1 to 255 printable characters, new for each creation. If the same caller repeats
        a request with the same key and body, the answer is the created object; without
        a key it is 409 `exists`.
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
      description: |
        How long to hold the request while the certificate is pending, at most 60s (a Go
        duration). The answer comes earlier if the certificate is ready or has failed.
      schema: {type: string, example: 30s}
    KubeconfigUser:
      name: user
      in: query
      description: |
        A user of the cloud; `spec.user` by default. In a cluster that does not sign client
        certificates, each answer has a new service-account token instead.
      schema: {type: string}
    EndDispute:
      name: endDispute
      in: query
      description: Apply the cloud's objects although a restore has left the cloud disputed. They are the backup's, except for those that you have changed since, so this can bring back rights that were withdrawn. Without it, a disputed cloud gets 409 `disputed`.
      schema: {type: boolean, default: false}
    KeepNamespace:
      name: keepNamespace
      in: query
      description: Keep the namespace with its content in every cluster that the cloud leaves. With it, `terminate` is also accepted while the cloud is Terminating.
      schema: {type: boolean, default: false}
    DeleteNamespace:
      name: deleteNamespace
      in: query
      description: Delete the namespace even if it has volume claims, in every cluster that the cloud leaves. A namespace that an operator asked to keep, that another cloud uses, or that Keysteward did not create still stays. With it, `terminate` is also accepted while the cloud is Terminating.
      schema: {type: boolean, default: false}
    KubeconfigExec:
      name: exec
      in: query
      description: Return a kubeconfig that runs `keysteward credential` instead of containing a key.
      schema: {type: boolean, default: false}
  responses:
    Problem:
      description: |
        An error. Types: `invalid-field`, `malformed-body`, `malformed-json` (422, under
        /v2), `body-too-large`, `unsupported-media-type`, `method-not-allowed`,
        `unauthenticated`, `forbidden`, `too-many-requests`, `not-found`,
        `kubernetes-unavailable` (the pod's identity cannot be verified),
        `not-leader` (307 with `Location`), `no-leader`, `outcome-unknown` (the change may
        have been applied; repeating is safe, except for a restore: read
        `GET /v1/restore` first), `sealed`, `overloaded`, `internal`,
        `feature-level` (a member runs an older version), `wrong-network` (503; the leader's flags
        name another network than the data belongs to).

        Validator keys: `stale-fence`, `key-in-use`, `only-copy`, `cache-missing`, `seed-exists`,
        `stale-recipient`, `stale-stop`, `offers-unknown`, `not-ready`, `no-keys-left` (the pod has lost as many keys as it asks for), `pool-short` (deposits are off and the pool has too
        few free keys), `custody-fixed` (the pod asked for keystores before and now for keys
        with the remote signer, or the reverse), `leases-off`, `not-the-holder` (of a lease), `no-watermarks` (the
        servers do not know the chain), `other-chain` (of a slashing protection file),
        `no-beacon-node`, `beacon-unavailable` (503), `exit-rejected` (by the beacon node),
        `exit-limit` (the pool has reached its daily limit), `no-keystores` (the pool forbids them).

        Logical clouds: `exists`, `in-use` (another object needs it), `wrong-state`,
        `incomplete` (400), `too-many`, `stale-generation` (the cloud has changed: repeat),
        `certificate-refused` (denied, or its signer failed), `disputed` (a restore has withheld rights).

        Access tokens and key-encryption keys: `token-exists`, `too-many-tokens`, `last-key`,
        `key-removed`, `members-stranded` (members would have no key), `key-not-here` (the
        leader cannot wrap for the key).

        Members: `quorum-at-risk`, `less-tolerant`, `not-let-in`, `not-caught-up`,
        `can-not-lead`, `members-busy` (503: another change came first).

        `turned-off` (404: `/v2` on servers with `--logical-clouds off`).

        Backups: `not-a-backup`, `damaged-backup` (422), `foreign-backup` (the leader has none
        of its key-encryption keys), `newer-backup`, `other-cluster` (needs `replaceCluster`),
        `older-backup` (needs `forceOlder`), `no-space` (507), `no-memory` (507),
        `unreadable-backup`, `restore-under-way`, `restore-unconfirmed` (503: an operator must confirm the
        restore), `restore-incomplete`.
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
        detail: {type: string, description: "What failed, why, and what to do."}
        field: {type: string, description: The invalid field.}
        requestId: {type: string}
    AllocationRequest:
      type: object
      additionalProperties: false
      required: [keys]
      description: Only a pod can omit its name and UID.
      properties:
        namespace: {type: string, description: An RFC 1123 label., maxLength: 63}
        pod: {type: string, description: An RFC 1123 subdomain., maxLength: 253}
        podUid: {type: string, description: "Kubernetes' UID of the pod: 1 to 128 of A-Z a-z 0-9 . _ -", maxLength: 128}
        keys: {type: integer, format: int64, minimum: 1, description: Total number of keys for the pod.}
        pool: {type: string, description: "`default` if absent. All keys of a pod are of one pool."}
        shrink: {type: boolean, description: "With `remoteSigner`: a pod that holds more keys gives back the last ones."}
        recipient: {$ref: "#/components/schemas/Recipient"}
        slashingProtection:
          type: boolean
          description: |
            The caller imports the low watermarks of the answer (EIP-3076) before the pod
            signs. If the pod then takes over all keys of an earlier UID, there is no wait
            after the proof of termination.
        remoteSigner:
          type: boolean
          description: |
            The keys stay in the cluster: the pod gets signatures from the remote signer, so
            `recipient` and `slashingProtection` must be absent. The first request of a pod
            UID decides this permanently (`custody-fixed`).
        postQuantum:
          type: boolean
          description: |
            The answer also has the validators' post-quantum keys. It needs `recipient`,
            `slashingProtection` and `clock`. The caller deletes every post-quantum keystore
            of the pod that the answer lacks, and signs only at leaves above each history.
        clock: {type: string, format: date-time, description: "The caller's time. With `postQuantum`, it or a beacon node must agree with the leader's clock within a slot."}
    Recipient:
      type: object
      additionalProperties: false
      required: [kem, key]
      description: HPKE public key (RFC 9180) for which secrets are encrypted.
      properties:
        kem: {type: integer, enum: [32, 25722], description: "32 is X25519, 25722 is ML-KEM-768 with X25519."}
        key: {type: string, format: byte}
    Sealed:
      type: object
      additionalProperties: false
      required: [kem, ciphertext]
      description: |
        One HPKE message in base mode with HKDF-SHA256 and AES-256-GCM, without associated data:
        the encapsulated key (32 bytes for KEM 32, 1120 for KEM 25722), then the ciphertext. HPKE's
        `info` is a series of texts, each preceded by its length in 4 bytes, big endian. For an
        allocation they are `keysteward/v1/allocation-secrets`, cluster ID, namespace, pod and UID.
        docs/reference/http-api.md has the other uses, the plaintexts and a test vector.
      properties:
        kem: {type: integer}
        ciphertext: {type: string, format: byte}
    AllocationState:
      description: "`resting` means that the keys are quarantined."
      type: string
      enum: [held, resting]
    Allocation:
      type: object
      additionalProperties: false
      required: [clusterId, namespace, pod, podUid, state, fence, keys, since]
      properties:
        pool: {type: string, description: "Absent for the pool `default`."}
        feeRecipient: {type: string, description: "Of the pool."}
        gasLimit: {type: integer, format: int64, description: "Of the pool."}
        shared: {type: boolean, description: "Only in lists: the keys are this pod's share of a shared pool, and the fence is 0."}
        clusterId: {type: string}
        namespace: {type: string}
        pod: {type: string}
        podUid: {type: string}
        state: {$ref: "#/components/schemas/AllocationState"}
        fence: {type: integer, format: int64, description: Fencing token; grows with every change of the allocation.}
        since: {type: string, format: date-time, description: "Time of the last change, by the leader's wall clock."}
        restsUntil: {type: string, description: "What ends the quarantine, as text to follow \"until\"."}
        rest: {$ref: "#/components/schemas/Rest"}
        holder: {$ref: "#/components/schemas/Rest"}
        proof: {$ref: "#/components/schemas/Proof"}
        node: {type: string, description: Kubernetes node on which the pod was last seen.}
        remoteSigner: {type: boolean, description: The keys are used through the remote signer; the pod never gets their secrets.}
        lastSignedEpochs:
          type: object
          description: "With the remote signer: target epoch of the last attestation, by public key."
          additionalProperties: {type: integer, format: int64}
        leaseEndsInMs: {type: integer, format: int64, description: "Cluster time until the holder's lease expires, in milliseconds; absent without a lease."}
        slashingProtection: {$ref: "#/components/schemas/SlashingProtection"}
        keys:
          type: array
          description: Public keys (0x…) in a fixed order.
          items: {type: string}
        lostKeys: {type: integer, description: "Only in the answer to a request for keys: the lost keys that were subtracted from it, and `unboughtKeys`."}
        unboughtKeys: {type: integer, description: "Only in the answer to a request for keys: the keys that were subtracted from it, because the cluster does not buy them. Deposits wait for the Izar fork or for adopted keys, or another pod has taken the key of a pod with lost keys."}
        afterIzar: {type: boolean, description: "Only in the answer to a request for keys: the Izar fork has begun, so BLS keys sign nothing. A pod without a validator then gets no `keys`, no `secrets` and the fence 0."}
        postQuantumKeys: {type: array, items: {$ref: "#/components/schemas/PodPQKey"}, description: "Only in the answer to a request with `postQuantum`."}
        accountSeeds: {$ref: "#/components/schemas/Sealed"}
        secrets: {$ref: "#/components/schemas/Sealed"}
    LostKeys:
      type: object
      additionalProperties: false
      required: [namespace, pod, pool, count, keys, fence]
      description: What a pod has lost in one pool.
      properties:
        namespace: {type: string}
        pod: {type: string}
        pool: {type: string}
        count: {type: integer, description: "The number that is subtracted from the pod's requests."}
        keys:
          type: array
          description: Public keys (0x…) that the pod has lost. There are more than `count` if it has asked for fewer keys since.
          items: {type: string}
        fence: {type: integer, format: int64, description: Fencing token; grows with every loss.}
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
      description: |
        Why keys are quarantined (`rest`), or why a pod that is being deleted still holds
        them (`holder`), and what would end this.
      properties:
        code:
          type: string
          description: |
            `released` (by the pod or an operator), `lease-expired`, `restored` (from a
            backup), or what Kubernetes reported: `pod-gone` (deleted before its
            termination was observed), `force-deleted`, `pod-collected` (by the pod garbage
            collector), `pod-replaced` (another UID has its name), `container-unknown`,
            `node-unreachable`, `pod-ended` (with proof).
        detail: {type: string}
        endedBy:
          type: array
          description: What would end the quarantine; only the remaining wait if there is proof.
          items: {type: string}
    Proof:
      type: object
      additionalProperties: false
      required: [kind, by, at]
      description: "Proof of termination: evidence that the pod can no longer sign."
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
        begun: {type: boolean, description: Whether there is a lease.}
        durationMs: {type: integer, format: int64, description: "Duration of the lease in milliseconds of cluster time; signing must stop after half of it."}
        fence: {type: integer, format: int64}
    SlashingProtection:
      type: object
      additionalProperties: false
      required: [genesisValidatorsRoot, genesisTime, secondsPerSlot, slotsPerEpoch, slot]
      description: |
        Data for a slashing protection file (EIP-3076). Its low watermark is the later one
        of `slot` and the present slot by the caller's clock.
      properties:
        genesisValidatorsRoot: {type: string}
        genesisTime: {type: integer, format: int64, description: In Unix seconds.}
        secondsPerSlot: {type: integer, format: int64}
        slotsPerEpoch: {type: integer, format: int64}
        slot: {type: integer, format: int64, description: "No earlier holder signed with these keys for a later slot; 0 if there was none."}
        sourceEpoch:
          type: integer
          format: int64
          x-go-type-skip-optional-pointer: false
          description: |
            No earlier holder attested with a later source: usually the justified epoch. If it
            is missing, use the epoch before that of the low watermark.
        justifiedEpoch: {type: integer, format: int64, description: "The epoch that the chain has justified. Only with `highestJustifiedEpoch`."}
        highestJustifiedEpoch:
          type: integer
          format: int64
          description: |
            Set if a beacon node has called a higher epoch justified than the chain has now.
            `sourceEpoch` is at least this epoch, so the pod cannot attest until the chain justifies it.
        beforeGenesis:
          type: boolean
          description: |
            No earlier holder can have signed, because the chain has not begun by the leader's clock.
            The file needs no watermark if the caller's clock is before genesis too.
    PendingAllocation:
      type: object
      additionalProperties: false
      required: [clusterId, namespace, pod, podUid, keys, held, ready, depositing, missing, reason, since]
      properties:
        clusterId: {type: string}
        namespace: {type: string}
        pod: {type: string}
        podUid: {type: string}
        keys: {type: integer, description: Total number of keys for the pod.}
        lostKeys: {type: integer, description: "Lost keys that were subtracted from the request, and are not in `keys`."}
        held: {type: integer, description: Keys it already holds.}
        ready: {type: integer, description: "Reserved keys that are ready."}
        depositing: {type: integer, description: Reserved keys with a pending deposit.}
        missing: {type: integer, description: Keys that are not reserved yet.}
        reason: {$ref: "#/components/schemas/Reason"}
        since: {type: string, format: date-time}
    Reason:
      type: object
      additionalProperties: false
      required: [code, detail]
      description: Why something waits.
      properties:
        code:
          type: string
          description: |
            `depositing`, `generating`, `other-uid` (the keys of an earlier UID of the pod
            are still held or quarantined), `pool-empty` (the cluster pays for no more keys of the pool), `recently-signed` (the remote signer used the
            keys in this epoch or the one before; no wait with `slashingProtection`),
            `paused` (a pause withholds the keystores, or covers the only free keys),
            `quarantine` (keys will be free by time alone, are kept for a pod that may return, or await `confirm-stopped`, so none are paid for),
            `next-slot` (post-quantum keys are disclosed once in a slot), `clocks-differ`,
            `seed-missing`, `sealed`, or a code of `GET /v1/deposits`.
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
      description: "`resting` means that the key is quarantined."
      type: string
      enum: [generated, depositing, free, held, resting, retired, offered, shared]

    PoolSpec:
      type: object
      additionalProperties: false
      required: [namespaces, payer]
      properties:
        namespaces: {type: array, items: {type: string}, description: "The namespaces whose pods may use the pool; `*` is all. The servers' --pods still applies."}
        payer: {type: string, enum: [cluster, external], x-enum-varnames: [PayerCluster, PayerExternal]}
        withdrawalAddress: {type: string, description: "Required. With the payer `cluster`, the servers' flags must allow it."}
        compounding: {type: boolean, description: "0x02 credentials instead of 0x01."}
        amountGwei: {type: integer, format: int64, description: "Of each deposit; 32 ETH if absent."}
        feeRecipient: {type: string, description: "The signer signs for no other."}
        gasLimit: {type: integer, format: int64}
        graffiti: {type: string, description: "At most 32 bytes. `signer-proxy` sets it through the keymanager API."}
        builders:
          type: array
          items: {$ref: "#/components/schemas/Builder"}
          x-go-type-skip-optional-pointer: false
          description: "The builders that proposers ask for bids from Gloas on; at most 64. `signer-proxy` sets them through the keymanager API. With an empty list, only bids from gossip count. If absent, each validator client uses its own."
        builderBoostFactor: {type: integer, format: int64, x-go-type-skip-optional-pointer: false, description: "With `builders`: the weight of a bid compared with the locally built payload, in percent. 100 if absent."}
        minBidGwei: {type: integer, format: int64, description: "With `builders`: lower bids are ignored."}
        maxKeys: {type: integer, format: int64, description: "The cluster pays for no key once `countedKeys` has reached this."}
        shared: {$ref: "#/components/schemas/PoolSharing"}
        pauseOnSlashing: {type: boolean, description: "Pause the pool when one of its keys is slashed."}
        keystores: {type: boolean, x-go-type-skip-optional-pointer: false, description: "With false no secret leaves the cluster, by allocation, export or a move to another pool. True if absent."}

    Builder:
      type: object
      additionalProperties: false
      required: [url]
      description: A builder or a relay. None of these values is kept secret.
      properties:
        url: {type: string}
        authData: {type: string, description: "What a proposer signs to authenticate: text, or 0x and hexadecimal digits. If absent, the URL's host name, or the short form of its IPv6 address in brackets."}
        pubkeys: {type: array, items: {type: string}, description: "The builders whose bids are accepted from this URL; all if absent."}
        maxExecutionPaymentGwei: {type: integer, format: int64, description: "The maximum amount of a promised payment that counts toward a bid. 0 if absent, so that a bid with only a promised payment never wins. 9223372036854775807 means no limit."}

    PoolSharing:
      type: object
      additionalProperties: false
      required: [copies]
      description: The keys stay with the remote signer, and the pods of the pool divide them.
      properties:
        copies: {type: integer, format: int64, description: "Pods that serve each key, 1 to 3."}
        keys: {type: integer, format: int64, description: "With the payer `cluster`: it pays until `countedKeys` has reached this."}
        groups:
          type: array
          items: {type: string}
          x-go-type-skip-optional-pointer: false
          description: "Names of clients, sites or beacon nodes that can fail together. A pod claims one, and a key's copies go to different groups."

    Pool:
      type: object
      additionalProperties: false
      required: [name, spec, keys, countedKeys]
      properties:
        name: {type: string}
        spec: {$ref: "#/components/schemas/PoolSpec"}
        keys: {type: object, additionalProperties: {type: integer, format: int64}, description: "Keys by state."}
        countedKeys: {type: integer, format: int64, description: "Keys that the pool ever had with a deposit or an offer, retired and moved ones included."}
        pods: {type: array, items: {$ref: "#/components/schemas/PoolPod"}, description: "Of a shared pool."}
        unservedKeys: {type: integer, format: int64, description: "Keys of a shared pool that are in no working pod, without those that are known to have no duties. Only the leader knows."}
        keysLackingCopies: {type: integer, format: int64, description: "Keys of a shared pool that have duties and are in fewer working pods than `copies`. Only the leader knows."}
        keysInOneGroup: {type: integer, format: int64, description: "Keys of a shared pool that have duties and whose working pods are all in one group, if the pool has groups. Only the leader knows."}
        credentials: {$ref: "#/components/schemas/CredentialCounts"}
        exitsToday: {type: integer, description: "Validators whose exit any caller had signed or requested within 24 hours."}
        backupSpec:
          allOf: [{$ref: "#/components/schemas/PoolSpec"}]
          x-go-type-skip-optional-pointer: false
          description: The backup's version, while a restore has left the pool disputed. Any `PUT` ends the dispute.
        warnings: {type: array, items: {type: string}, description: "Settings that are valid, but can be mistakes. After `PUT`, also effects of the change that may be unintended."}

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
        state: {type: string, description: "ready (its client answers), failed (it answers, but is paused or does not attest), leaving or silent."}
        working: {type: boolean, description: "Its attestations are being signed. Only the leader knows."}
        share: {type: integer, format: int64, description: "Keys that it is to serve, with the extra copies for failed pods."}
        loaded: {type: integer, format: int64, description: "Keys that its client has. Only the leader knows."}
        results:
          allOf: [{$ref: "#/components/schemas/PodResults"}]
          x-go-type-skip-optional-pointer: false
          description: Absent if unknown, as just after a change of leader.

    PodResults:
      type: object
      additionalProperties: false
      description: What a pod has asked for, and what reached the chain. Blocks, sync duties and votes need a beacon node, and are counted up to two epochs later.
      required: [since]
      properties:
        since: {type: string, format: date-time, description: "When the pod joined or the leader changed. All counts begin then."}
        faults: {type: array, items: {type: string}, description: "no-attestations, lost-block, wrong-votes, skips-blocks, skips-keys or skips-sync. While blocksLanded is 0, an empty list does not show that the pod can propose."}
        goesLast: {type: boolean, description: "The pod lost a block within an hour, or lost its last two blocks. Its requests for blocks wait up to 500 ms for a pod that has lost none, or lost one earlier."}
        blocksDue: {type: integer, format: int64, description: "Proposals of the keys that it served."}
        blocksAsked: {type: integer, format: int64, description: "Blocks for which the pod's request was signed or lost the race."}
        blocksSigned: {type: integer, format: int64, description: "Those that were signed for it."}
        blocksLanded: {type: integer, format: int64, description: "Blocks that were signed for the pod and are in the chain."}
        syncDue: {type: integer, format: int64, description: "Sync committee duties, one for each key and epoch with included messages."}
        syncAsked: {type: integer, format: int64, description: "Those for which it asked."}
        votes: {type: integer, format: int64, description: "Included attestations that were signed for the pod. Only slots in which the other validators voted correctly count."}
        wrongTarget: {type: integer, format: int64, description: "Those with a wrong target."}
        wrongHead: {type: integer, format: int64, description: "Those with only a wrong head."}
        keysUnused: {type: integer, format: int64, description: "Keys with which only other pods have attested for four epochs."}
        soleKeys: {type: integer, format: int64, description: "Keys for which it is the only working pod, or the only one that has no fault."}
        keysInUse: {type: integer, format: int64, x-go-type-skip-optional-pointer: false, description: "Keys with which it attested in the last whole epoch. Absent if unknown."}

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
        id: {type: string, description: "Names the batch: 1 to 100 letters, digits, dots, hyphens and underscores."}
        count: {type: integer, format: int64, description: "Keys of the whole batch, 1 to 10,000."}
        amountGwei: {type: integer, format: int64, description: "Instead of the pool's."}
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
        network: {type: string, description: "Such as mainnet, hoodi or custom."}
        forkVersion: {type: string}
        deposits: {type: array, items: {$ref: "#/components/schemas/DepositData"}}
        next: {type: integer, format: int64, description: "`from` of the next call; absent after the last one."}
        leftOut: {type: array, items: {$ref: "#/components/schemas/LeftOutOffer"}, description: "Offered keys with other withdrawal credentials than the pool has now."}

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
        deposits: {type: array, items: {$ref: "#/components/schemas/DepositData"}, description: "At most 100, each with its signature."}
        from: {type: integer, format: int64}
        complete:
          type: boolean
          description: "Without deposits: confirms that all deposit data ever handed out for this seed is registered. Keys are generated again from then on."

    Registered:
      type: object
      additionalProperties: false
      required: [missing]
      properties:
        missing: {type: array, items: {type: string}, description: "Public keys that were not found so far."}
        next: {type: integer, format: int64, description: "Absent if the search has ended: missing keys are not of this seed."}

    ExitBatch:
      type: object
      additionalProperties: false
      required: [pubkeys]
      properties:
        pubkeys: {type: array, items: {type: string}}
        capellaForkVersion: {type: string, description: "0x and 8 hex digits: replaces the beacon node's on a custom network."}

    KeyCheck:
      type: object
      additionalProperties: false
      required: [operation, pubkeys]
      properties:
        operation: {type: string, enum: [erase, exit, export, import, move, retire]}
        pubkeys: {type: array, items: {type: string}, description: "1 to 10,000 public keys. A move is checked in batches of 1,000."}
        pool: {type: string, description: The destination of a move or an import.}
    KeyFindings:
      type: object
      additionalProperties: false
      required: [findings]
      properties:
        findings: {type: array, items: {$ref: "#/components/schemas/KeyFinding"}}
    PQState:
      description: How far a validator is on its way through the Izar fork. Only `registered` and `consolidates` come from the finalized beacon state.
      type: string
      enum: [registered, consolidates, sent, sending, in-file, built, building, no-key, ignored, cannot-take-part, not-needed]
    PQValidator:
      type: object
      additionalProperties: false
      description: Where a validator stands before the Izar fork. A key has it once Heze is scheduled or the cluster uses post-quantum keys, for callers with its whole pool.
      required: [pubkey, pool, state, ready]
      properties:
        pubkey: {type: string}
        validatorIndex: {type: integer, format: int64, x-go-type-skip-optional-pointer: false}
        pool: {type: string}
        state: {$ref: "#/components/schemas/PQState"}
        ready: {type: boolean, description: "Its request is final, and will have the intended effect."}
        publicKey: {type: string, description: "The post-quantum key of its request, or else the one that is built."}
        sweepThreshold: {type: integer, format: int64, description: "Of its request, in ETH. Absent for the default."}
        target: {type: string, description: "The validator into which its request consolidates it."}
        problem: {$ref: "#/components/schemas/PQProblem"}
    PQProblem:
      type: object
      additionalProperties: false
      required: [code, text, action]
      properties:
        code: {type: string, description: "A stable code, such as key-missing or other-owner. Later versions add codes."}
        text: {type: string}
        action: {type: string}
    PQPoolCounts:
      type: object
      additionalProperties: false
      required: [pool, ready, missing, states]
      properties:
        pool: {type: string}
        ready: {type: integer}
        missing: {type: integer, description: "Validators that are in use, and not ready."}
        states: {type: object, additionalProperties: {type: integer, format: int64}, description: "Validators by state."}
        problems: {type: object, additionalProperties: {type: integer, format: int64}, description: "Validators by the code of their problem."}
    PQForks:
      type: object
      additionalProperties: false
      description: A time is absent if no beacon node has scheduled its fork.
      properties:
        hezeAt: {type: string, format: date-time}
        closesAt: {type: string, format: date-time, description: "When registration is assumed to close: 1,000 epochs before Izar."}
        izarAt: {type: string, format: date-time}
    PQValidatorPage:
      type: object
      additionalProperties: false
      required: [validators]
      properties:
        validators: {type: array, items: {$ref: "#/components/schemas/PQValidator"}}
        pools: {type: array, items: {$ref: "#/components/schemas/PQPoolCounts"}, description: "Only on the first page. The counts ignore `state` and `missing`."}
        forks: {$ref: "#/components/schemas/PQForks"}
        stateReadAt: {type: string, format: date-time, description: "When the leader last read the finalized beacon state."}
        nextCursor: {type: string, description: Absent on the last page.}
    KeyFinding:
      type: object
      additionalProperties: false
      required: [condition, decision, text, pubkeys]
      properties:
        condition: {type: string, description: "A stable code, such as exported, paused or exit-submitted. Later versions add codes."}
        decision: {type: string, enum: [warn, force, refuse], description: "With `force`, the operation is refused unless it is forced."}
        text: {type: string}
        pubkeys: {type: array, items: {type: string}, description: The keys that have the condition.}
    ExitPreviews:
      type: object
      additionalProperties: false
      required: [validators]
      properties:
        validators: {type: array, items: {$ref: "#/components/schemas/ExitPreview"}}
        unknownKeys: {type: array, items: {type: string}, description: "Keys that do not exist, or not in the caller's pools."}
        keysWithoutValidator: {type: array, items: {type: string}, description: "Keys that the beacon chain does not know."}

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
        podsLosingKeys: {type: object, additionalProperties: {type: integer}, description: "The number of keys that each pod loses, by NAMESPACE/POD."}
        sharedPoolsLosingKeys: {type: object, additionalProperties: {type: integer}, description: "The number of keys that the pods of each shared pool lose."}
        pausedPoolsLosingKeys: {type: object, additionalProperties: {type: integer}, description: "The number of keys that leave the pause of each pool."}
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
      description: |
        What `signer-proxy` posts every 1 to 3 s to `/keysteward/v1/share` on the signer's port, with the
        credential of its signing requests.
      properties:
        pool: {type: string, description: "Empty for a pod with an allocation, whose share is that allocation."}
        node: {type: string, description: "Kubernetes node."}
        group: {type: string, description: "One of the pool's `shared.groups`."}
        state:
          type: string
          enum: [down, up, leaving, left]
          x-enum-varnames: [ClientDown, ClientUp, PodLeaving, PodLeft]
          description: "`down`: the client does not answer, or refuses keys. `leaving`: the pod is being stopped. `left`: it has stopped."
        shareVersion: {type: string, description: "Of the last share that the proxy has."}
        loadedVersion: {type: string, description: "Chosen by the proxy; it changes whenever `loaded` does."}
        loaded: {type: array, items: {type: string}, description: "The keys that the client has. Left out while the leader knows this version."}
        client: {$ref: "#/components/schemas/ClientFindings"}
        keystores: {$ref: "#/components/schemas/KeystorePage"}

    ClientFindings:
      type: object
      additionalProperties: false
      required: [checked]
      description: What `signer-proxy` has found out about its validator client.
      properties:
        checked: {type: boolean, description: "Always true."}
        name: {type: string, description: "`Grandine`, `Lighthouse`, `Lodestar`, `Nimbus`, `Prysm`, `Teku` or `Vero`, judged mostly by the `User-Agent` of its signing requests. Absent if unknown."}
        registers: {type: boolean, description: "The client has had a registration with builders signed."}
        hasBuilders: {type: boolean, description: "Its `builder_config` lists a builder, or `ownBuilders` is true."}
        ownBuilders: {type: boolean, description: "The proxy has `--own-builders`, and leaves the builders to the client's flags."}
        lacksBuilderConfig: {type: boolean, description: "Its keymanager API does not serve `builder_config`, which says nothing about its schedule of forks. Not checked with `ownBuilders`."}
        buildersError: {type: string, description: "Why the pool's builders cannot be set."}
        settingsError: {type: string, description: "Why the pool's other settings cannot be set, or a former one cannot be deleted."}
        gloasEpoch: {type: integer, format: int64, x-go-type-skip-optional-pointer: false, description: "The epoch of Gloas in the client's own schedule, or 9223372036854775807 if that has none. Absent if the schedule cannot be read."}
        hezeEpoch: {type: integer, format: int64, x-go-type-skip-optional-pointer: false, description: "The same for Heze. Proxies before 0.13.0 do not send it."}
        signers: {type: integer, description: "How many addresses the proxy has in `--signer`. Absent with `--load-balanced`, and before 0.13.0."}

    KeystorePage:
      type: object
      additionalProperties: false
      required: [page, pages, pubkeys]
      description: |
        A part of the keys for which a validator client has keystores. Each report has the next part.
        Absent if the client has none, and before 0.13.0.
      properties:
        page: {type: integer, description: "Number of this part, from 0. Only the first 200 are read."}
        pages: {type: integer, description: "Number of parts."}
        pubkeys: {type: array, items: {type: string}}

    PoolShare:
      type: object
      additionalProperties: false
      required: [shareVersion, secondsPerSlot, slotsPerEpoch]
      properties:
        shareVersion: {type: string}
        keys: {type: array, items: {type: string}, description: "The keys that the client is to have. Left out if the report had this version."}
        loadedVersion: {type: string, description: "The version of `loaded` that the leader knows."}
        feeRecipient: {type: string}
        gasLimit: {type: integer, format: int64}
        graffiti: {type: string}
        builderConfig: {type: string, description: "The JSON that the keymanager API takes at `builder_config`, if the pool has `builders`."}
        ready: {type: boolean, description: "The pod has had an attestation signed and has not failed since, or the pool has no active keys."}
        reason: {type: string, description: "Why it is not ready."}
        covered: {type: boolean, description: "For a pod that is leaving: other pods serve all its keys."}
        secondsPerSlot: {type: integer, format: int64}
        slotsPerEpoch: {type: integer, format: int64}
    Key:
      type: object
      additionalProperties: false
      required: [pubkey, state, index, path, fence]
      properties:
        pool: {type: string, description: "Absent for the pool `default`. `(none)` for an adopted key that waits for an admin to name its pool."}
        external: {type: boolean, description: "Another party pays or has paid the deposit."}
        withdrawalCredentials: {type: string, description: "Those recorded for a key of a named pool."}
        currentCredentials: {type: string, description: "The validator's withdrawal credentials, as the beacon chain last showed them, or else as its deposit set them. Absent if they are unknown."}
        exit: {$ref: "#/components/schemas/KeyExit"}
        postQuantum: {$ref: "#/components/schemas/PQValidator"}
        pubkey: {type: string}
        state: {$ref: "#/components/schemas/KeyState"}
        index: {type: integer, format: int64, description: Derivation index of the seed; 0 for an imported key.}
        path: {type: string, description: "EIP-2334 path of the signing key; empty for an imported key."}
        ordinal: {type: integer, format: int64, description: "Number of the key in audit records. Only in the answer for one key, to callers who may read those records."}
        fence: {type: integer, format: int64}
        imported: {type: boolean, description: "The key was created outside the cluster."}
        adopted: {$ref: "#/components/schemas/Stake"}
        noDeposit: {type: boolean, description: "The chain has no final deposit for this imported key. It is not allocated until there is one, or an operator allows it."}
        returned: {type: boolean, description: "The key was retired, and has returned."}
        erasedAt: {type: string, format: date-time, description: "When the secret of this imported key was erased."}
        canUnretire: {type: boolean, description: "An operator has retired the key, and an admin can undo that."}
        reimportable: {type: boolean, description: "The key is retired, and returns if its keystore is imported."}
        restsUntil: {type: string, description: "What ends the quarantine of an imported or adopted key."}
        quarantineEndsAt: {type: string, format: date-time, description: "Estimate of when that quarantine ends. Absent if time alone does not end it, or if the end is overdue."}
        activeEpoch: {type: integer, format: int64, description: "The key signed in this epoch, after it was confirmed to be stopped. It stays in quarantine."}
        uses: {$ref: "#/components/schemas/KeyUses"}
        assumedSource: {$ref: "#/components/schemas/AssumedSource"}
        pause: {$ref: "#/components/schemas/Pause"}
        duties: {$ref: "#/components/schemas/KeyDuties"}
        depositQueue: {$ref: "#/components/schemas/QueuePlace"}
        holder: {$ref: "#/components/schemas/Pod"}
        pods:
          type: array
          x-go-type-skip-optional-pointer: false # Key stays comparable in Go
          description: "The pods that serve the key: its holder while it is `held`, and the pods of a shared pool whose share has it."
          items: {$ref: "#/components/schemas/Pod"}
        reservedBy: {type: string, description: "namespace/pod of the request that reserves the key."}
        retiredReason: {type: string, description: "exited, slashed, withdrawn, consolidated or unregistered (ended by the Izar fork), foreign (third-party deposit), operator, exported, canceled (its deposit was lost, and its terms have changed), or restored (its deposit was lost after a restore)."}
        retiredDetail: {type: string, description: Details of the reason.}
        afterIzar: {type: boolean, description: "Only for a key in quarantine without a pod: the chain can no longer show that its validator has stopped."}
        validatorStatus: {type: string, description: "Validator status on the beacon chain, such as active_ongoing; absent if it does not know the validator."}
        validatorIndex: {type: integer, format: int64, x-go-type-skip-optional-pointer: false, description: "From the beacon chain, with validatorStatus."}
        effectiveBalanceGwei: {type: integer, format: int64, description: "From the beacon chain, with validatorStatus."}
    Stake:
      type: object
      description: |
        The deposit that was found on the chain for an adopted key, or for an `external` one.
        The cluster did not make it, and makes none for this key. If it was found in the beacon state, `txHash` is
        all zeros, `blockNumber` is that of the state, and `amountGwei` is the effective balance
        once there is a validator.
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
        pools: {type: array, maxItems: 100, items: {type: string}, description: "Limits the caller to the keys of these pools."}
        name: {type: string, maxLength: 128, description: "Name of the caller in logs and audit records: A-Z a-z 0-9 . _ : @ / -"}
        role: {$ref: "#/components/schemas/TokenRole"}
        namespaces:
          type: array
          maxItems: 100
          description: Limits the caller to these namespaces. Without namespaces and projects it has access to the whole cluster.
          items: {type: string}
        projects:
          type: array
          maxItems: 100
          items: {type: string}
        cloud: {type: string, description: "For the role user, which needs exactly one project: its logical cloud. Without it, the token's first request for a kubeconfig decides, permanently."}
        user: {type: string, description: "With `cloud`: one of its users; `spec.user` by default."}
        pod: {type: string, description: "For the role pod, which needs exactly one namespace: the pod's name. It gets keys with the remote signer only."}
        maxKeys: {type: integer, description: "For the role pod: how many keys it may request."}
        sha256: {type: string, description: "SHA-256 of the token as sent in the header, 64 hex digits."}
        expires: {type: string, format: date-time, description: Expiry; never if absent.}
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
        extended: {type: string, format: date-time, description: When the token was last extended.}
        lastUsed: {type: string, format: date-time, description: "Only in lists: when a member last received the token, even if it had expired. Absent if the members know of no use. They keep this in memory, and requests for signatures may not count."}
        cloud: {type: string, description: Of the role user.}
        user: {type: string, description: Of the role user.}
        pod: {type: string, description: Of the role pod.}
        maxKeys: {type: integer, description: Of the role pod.}
        expired: {type: boolean, description: By the clock of the answering node.}
        suspended: {type: boolean, description: "The token comes from a restored backup and is rejected until it is confirmed."}
        revoked: {type: boolean, description: "The token is suspended, and had been revoked before the restore."}
    Restore:
      type: object
      additionalProperties: false
      required: [number, open, missing, suspendedTokens, restingKeys, adoptedKeys]
      properties:
        number: {type: integer, format: int64, description: "Number of the restore, from 1; 0 if there was none."}
        open: {type: boolean, description: Whether the confirmation is missing.}
        afterIzar: {type: boolean, description: "The Izar fork has begun, so the chain can no longer show that validators have stopped."}
        unused: {$ref: "#/components/schemas/Unused"}
        backupMade: {type: string, format: date-time}
        backupIndex: {type: integer, format: int64, description: Raft index of the backup.}
        by: {type: string, description: Name of the caller.}
        at: {type: string, format: date-time}
        confirmedBy: {type: string}
        confirmedAt: {type: string, format: date-time}
        replacedCluster: {type: string, description: ID of the cluster whose state was replaced.}
        replacedIndex: {type: integer, format: int64, description: Raft index of the replaced state.}
        missing:
          type: array
          description: Checks that must end before the confirmation.
          items: {$ref: "#/components/schemas/RestoreMissing"}
        suspendedTokens: {type: integer, description: "Tokens that are still suspended, have not expired, and are not among the disputes."}
        suspendedClouds: {type: integer, description: Logical clouds that have a suspended identity.}
        restingKeys: {type: integer, description: Keys without an allocation that are quarantined until the confirmation.}
        adoptedKeys: {type: integer, description: "Adopted keys that are quarantined until `keys confirm-stopped`."}
        confirmedAdoptedKeys: {type: integer, description: "Adopted keys that are confirmed, and only wait for their quarantine to end."}
        unplacedKeys: {type: integer, description: "Adopted keys that have no pool until `keys move`."}
        unconfirmedImports: {type: integer, description: "Imported keys that have awaited `keys confirm-stopped` since the restore."}
        listedPods: {type: integer, description: Pods of the backup whose keys are still in quarantine because of the restore.}
        depositsStopped: {type: boolean, description: "Whether a funding account awaits `deposits resume`."}
        waitEndsAt: {type: string, format: date-time, description: "Estimated end of the wait for keystores and exports, while it lasts."}
        pausedKeys:
          type: array
          description: Up to 1,000 keys that have been paused since the restore, because they may be in use outside the cluster.
          items: {$ref: "#/components/schemas/Pause"}
        discardedImports:
          type: array
          description: Up to 1,000 keys whose import the restore has undone, and that were not imported again.
          items: {type: string}
        discardedAccountSeeds:
          type: array
          description: Up to 1,000 validators whose post-quantum key has lost its seed in a restore, and was not imported again.
          items: {type: string}
        erasedKeys:
          type: array
          description: The keys that stay erased, although the backup has their secrets.
          items: {type: string}
        podsWithPausedKeys:
          type: array
          description: Pods that had the keystores of paused keys before the restore, and were not proven to have stopped.
          items: {$ref: "#/components/schemas/PodWithPausedKeys"}
        canHoldDeposits: {type: boolean, description: "Whether the restore is open. Its confirmation will hold payments."}
        holdReasons:
          type: array
          description: Why new payments wait for `deposits resume` after the confirmation. Absent if they do not.
          items: {type: string}
        unpaidOrders:
          type: array
          description: |
            What the cluster would pay for, while the restore is open or holds payments. Pods can
            add their requests only after the confirmation.
          items: {$ref: "#/components/schemas/UnpaidOrder"}
        disputes:
          type: array
          description: What a restore would have granted, redirected or deleted again, and an operator has yet to decide.
          items: {$ref: "#/components/schemas/RestoreChange"}
        feeRecipientsDiffer: {type: boolean, description: "Whether the restore is open, and `keepFeeRecipients` would give a pool its later address."}
        unorderedFeeRecipients:
          type: array
          items: {type: string}
          description: The pools that `keepFeeRecipients` would also change, although it is unknown which of their addresses is the later one.
        feeRecipients:
          type: object
          additionalProperties: {type: string}
          description: |
            The fee recipient of each pool, empty if it has none. Present while a restore is open that had no later state
            of this cluster to compare with.
    RestoreChange:
      type: object
      additionalProperties: false
      required: [operation, kind, name]
      properties:
        operation: {type: string, description: "`add`, `change`, `remove`, or `dispute` for what does not simply return to the backup's version."}
        kind: {type: string, description: "`pool`, `cloud`, `cluster`, `token` or `key-encryption key`."}
        name: {type: string, description: "A pool's name, PROJECT/CLOUD, PROVIDER/CLUSTER, or an ID."}
        details: {type: array, items: {type: string}, description: For people to read.}
        action: {type: string, description: "Of a disputed cloud: `update`, `instantiate` or `terminate`, whichever gives it the backup's version."}
    PodWithPausedKeys:
      type: object
      additionalProperties: false
      required: [namespace, pod, podUid, keys]
      properties:
        namespace: {type: string}
        pod: {type: string}
        podUid: {type: string}
        keys: {type: integer, description: Number of paused keys.}
    UnpaidOrder:
      type: object
      additionalProperties: false
      required: [pool, keys, amountGwei]
      properties:
        pool: {type: string}
        keys: {type: integer, description: Number of deposits.}
        amountGwei: {type: integer, format: int64, description: Amount of each deposit.}
        withdrawalAddress: {type: string, description: Absent for BLS credentials.}
    ChainConfirmation:
      type: object
      additionalProperties: false
      description: Names keys in exactly one way.
      properties:
        pubkeys: {type: array, items: {type: string}, description: "At most 1,000."}
        pool: {type: string, description: All keys of this pool that are not retired.}
        all: {type: boolean, description: All keys that are not retired.}
        keystores: {type: boolean, description: "All pods with keystores. It lowers `highestJustifiedEpoch`."}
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
          description: |
            Set if a beacon node has called a higher epoch justified than `justifiedEpoch`, so that
            signers may have followed another chain. Only `keystores` lowers it.
        lowered: {type: integer, description: Keys that can now attest with the justified epoch as their source.}
        unaffected: {type: integer, description: Keys that already could.}
        leftOut: {type: integer, description: "Keys that are not in use, that a pod has as keystores, or whose former signer may still run."}
    AssumedSource:
      type: object
      additionalProperties: false
      description: |
        A former signer may have voted with this source epoch, so the remote signer refuses lower
        ones. Only the answer for a single key has it.
      required: [epoch]
      properties:
        epoch: {type: integer, format: int64}
        problem: {type: string, description: "Set once the chain has stayed below that epoch for two epochs."}
        command: {type: string, description: Ends the problem.}
    KeyUses:
      type: object
      additionalProperties: false
      description: |
        What the key may be used for now, by its holder or else by a pod that would get it. Only
        the answer for a single key has it. The export is one with `force`.
      required: [signer, keystore, export]
      properties:
        signer: {$ref: "#/components/schemas/KeyUse"}
        keystore: {$ref: "#/components/schemas/KeyUse"}
        export: {$ref: "#/components/schemas/KeyUse"}
        waitEndsAt: {type: string, format: date-time, description: "Estimated end of the key's waits, while one lasts."}
    KeyUse:
      type: object
      additionalProperties: false
      required: [allowed]
      properties:
        allowed: {type: boolean}
        code: {type: string, description: Why not.}
        detail: {type: string}
    RestoreMissing:
      type: object
      additionalProperties: false
      required: [code, detail]
      properties:
        code: {type: string, description: "`seed-search`: search for deposits of the seed's keys; `account`: next nonce of a funding account; `liveness` (only in `/v1/restore`): the beacon node has not shown that no validator runs elsewhere."}
        detail: {type: string}
        keysActive: {type: boolean, description: "With `liveness`: the chain shows that keys sign elsewhere, so waiting is not enough."}
    RestoreWord:
      description: "An operator's confirmation of a restore."
      type: object
      additionalProperties: false
      required: [number, validatorsStopped]
      properties:
        number: {type: integer, format: int64, minimum: 1, description: Number of the restore.}
        validatorsStopped:
          type: boolean
          description: |
            Must be true: validators with this cluster's keys run only in the pods that
            `GET /v1/allocations` lists.
        withoutChainCheck:
          type: boolean
          description: |
            Do not wait until the beacon chain shows that the keys are inactive. For a chain that has
            less than half of its votes. A key that still runs elsewhere is slashed.
        noDeposits:
          type: boolean
          description: |
            Confirms that there were never deposits for keys of this seed, so none are
            searched for. Ignored if the backup contains deposits.
        holdDeposits:
          type: boolean
          description: |
            Every confirmation holds new payments until `POST /v1/deposits/resume`. With this field, the
            answer is 409 `wrong-state` if the restore is already confirmed and payments are not held.
        keepFeeRecipients:
          type: boolean
          description: Pools keep the fee recipients from before the restore, instead of the backup's.
        revertFeeRecipients:
          type: boolean
          description: Pools return to the backup's fee recipients. Cannot be combined with `keepFeeRecipients`.
    TokenExtension:
      type: object
      additionalProperties: false
      required: [ids]
      properties:
        ids: {type: array, minItems: 1, maxItems: 10000, items: {type: string}, x-go-name: IDs}
        expires: {type: string, format: date-time, description: The new expiry. Give either this or `neverExpires`.}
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
        fence: {type: integer, format: int64, minimum: 0, description: "Fencing token of the key, so that a late request cannot undo a later retirement."}
    Retirement:
      type: object
      additionalProperties: false
      required: [reason]
      properties:
        reason: {type: string, minLength: 1, maxLength: 256, description: "Reason, stored with the key and in the audit log."}
        force: {type: boolean, description: "Retire the key even if it is held, quarantined, imported, or has a pending deposit."}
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
          description: "Number of keys by state, among those that the caller can see."
          additionalProperties: {type: integer, format: int64}
        nextCursor: {type: string, description: Absent on the last page.}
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
        nextFrom: {type: integer, format: int64, description: "The next page's `from`; absent on the last page."}
    AuditHead:
      type: object
      description: Sequence number and hash of a record.
      additionalProperties: false
      required: [seq, hash]
      properties:
        seq: {type: integer, format: int64}
        hash: {type: string, description: "0x and 64 hex digits; empty before the first record, and if the record before the oldest one is unknown."}
    AuditRecord:
      type: object
      additionalProperties: false
      required: [seq, index, term, version, wallMs, caller, requestId, action, object, outcome, detail, hash]
      properties:
        seq: {type: integer, format: int64, description: "Sequence number, from 1."}
        index: {type: integer, format: int64, description: Raft index of the entry that made the change.}
        term: {type: integer, format: int64, description: Raft term of the entry.}
        version: {type: integer, format: int64, description: Version of the hash definition.}
        wallMs: {type: integer, format: int64, description: "Wall clock of the leader in Unix milliseconds, for information only."}
        caller:
          type: object
          description: "The caller: name, role, remote and further known fields. A controller of the cluster has the role duty, and the node as remote."
          additionalProperties: {type: string}
        requestId: {type: string, description: "ID of the HTTP request; empty for controllers."}
        action: {type: string}
        object: {type: string}
        outcome: {type: string, description: "`done`, or `refused: ` and a code; empty in version 0."}
        detail: {type: string}
        hash: {type: string, description: "SHA-256 of the previous hash and all fields of this record."}
    DepositState:
      description: "`mined` means included in a block, and `final` that the block is finalized."
      type: string
      enum: [planned, signed, sent, mined, final]
    Deposit:
      type: object
      additionalProperties: false
      required: [pubkey, state, attempts]
      properties:
        pool: {type: string, description: "Absent for the pool `default`."}
        pubkey: {type: string}
        state: {$ref: "#/components/schemas/DepositState"}
        amountGwei: {type: integer, format: int64}
        withdrawalCredentials: {type: string}
        signature: {type: string, description: "Signature of the deposit message by the key."}
        chainId: {type: integer, format: int64}
        account: {type: string}
        nonce: {type: integer, format: int64}
        txHash: {type: string, description: "Hash of the included transaction, else of the last attempt."}
        blockNumber: {type: integer, format: int64}
        blockHash: {type: string}
        attempts:
          type: array
          items: {$ref: "#/components/schemas/Attempt"}
        losses:
          type: array
          description: "Attempts that can no longer be included, as finalized blocks prove."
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
        network: {type: string, description: "The network of the servers' deposits, such as mainnet, hoodi or custom."}
        forkVersion: {type: string, description: "Its genesis fork version."}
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
          description: "All funding accounts ever used, on each page."
          items: {$ref: "#/components/schemas/FundingAccount"}
        nextCursor: {type: string}
    FundingAccount:
      type: object
      additionalProperties: false
      required: [chainId, genesisHash, address, firstNonce, nextNonce]
      description: |
        Each nonce from firstNonce up to, but not including, nextNonce belongs to an attempt
        or loss of a deposit, or is in givenUp.
      properties:
        chainId: {type: integer, format: int64}
        genesisHash: {type: string, description: Hash of the genesis block.}
        address: {type: string}
        firstNonce: {type: integer, format: int64, description: Next nonce of the account before its first deposit.}
        nextNonce: {type: integer, format: int64, description: Nonce of the next deposit.}
        givenUp:
          type: array
          description: Nonces used by other transactions.
          items: {$ref: "#/components/schemas/NonceRange"}
        stop: {$ref: "#/components/schemas/Stop"}
    Stop:
      type: object
      additionalProperties: false
      required: [reason, nonce]
      description: Why the account makes no deposits until an operator resumes them.
      properties:
        reason: {type: string}
        nonce: {type: integer, format: int64, description: Next nonce of the account on the chain.}
        since: {type: string, format: date-time}
    SeenStop:
      type: object
      additionalProperties: false
      required: [chainId, account, nonce]
      properties:
        chainId: {type: integer, format: int64, minimum: 1}
        account: {type: string}
        nonce: {type: integer, format: int64, minimum: 0, description: "Nonce of the confirmed `stop`."}
        reason: {type: string, description: "Reason of the confirmed `stop`. Without it, reasons that were added since can end unseen."}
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
      description: |
        The funding account as last seen by the leader. Amounts are decimal numbers in
        wei. They can be 30 seconds old, or ten minutes if only the gas price has changed.
      properties:
        chainId: {type: integer, format: int64}
        account: {type: string}
        balanceWei: {type: string}
        gasPriceWei: {type: string, description: "Base fee and tip per gas."}
        inFlightWei: {type: string, description: Maximum cost of pending deposits.}
        waiting: {type: integer, format: int64, description: Planned deposits that are not signed.}
        waitingWei: {type: string, description: "Cost of the planned deposits: stake, and gas at the present fee cap."}
        missingWei: {type: string, description: Amount that the balance lacks for all of these.}
        block: {type: integer, format: int64}
        at: {type: string, format: date-time, description: "Time of these values, by the leader's wall clock."}
    Pace:
      type: object
      additionalProperties: false
      required: [off, signedToday, maxPerDay]
      description: The leader's limits on new deposits.
      properties:
        off: {type: boolean, description: No new deposits are made; requests get only keys of the pool.}
        signedToday: {type: integer, format: int64, description: Deposits signed within the last 24 hours of cluster time.}
        maxPerDay: {type: integer, format: int64, description: Maximum within 24 hours; 0 is no limit.}
    Spares:
      type: object
      additionalProperties: false
      required: [wanted, free, onTheirWay, planned]
      description: "Spare keys: those that no request reserves."
      properties:
        wanted: {type: integer, description: Number that the leader keeps ready.}
        free: {type: integer}
        onTheirWay: {type: integer, description: Spare keys with a pending deposit.}
        planned: {type: integer, description: Spare keys whose deposit is not signed.}
    SeedStatus:
      type: object
      additionalProperties: false
      required: [clusterId, installed, recipient]
      properties:
        clusterId: {type: string}
        installed: {type: boolean}
        fingerprint: {type: string, description: First validator public key derived from the seed.}
        acceptsGenerated: {type: boolean, description: "The cluster is at feature level 15, so a seed can have `generated`."}
        depositsUnseen: {type: boolean, description: "The server has no execution client, so it cannot find the seed's validators that were deposited after genesis."}
        genesisUnseen: {type: boolean, description: "The server has no beacon node and is not on mainnet, so it cannot find the seed's genesis validators."}
        recipient: {$ref: "#/components/schemas/Recipient"}
    SealedKeys:
      type: object
      additionalProperties: false
      required: [recipient, sealed]
      properties:
        pool: {type: string, description: "The pool for the keys. If it is absent, new keys go to `default`, and retired ones return to their former pool."}
        recipient: {$ref: "#/components/schemas/Recipient"}
        sealed: {$ref: "#/components/schemas/Sealed"}
    ImportedKeys:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys:
          type: array
          description: In the order of the request.
          items: {$ref: "#/components/schemas/ImportedKey"}
    ImportedKey:
      type: object
      additionalProperties: false
      required: [pubkey, result]
      properties:
        pubkey: {type: string}
        result: {$ref: "#/components/schemas/ImportResult"}
        noDeposit: {type: boolean, description: "The chain has no final deposit for this imported key. It is not allocated until there is one, or an operator allows it."}
    ImportResult:
      type: string
      description: "`known` keys are not changed."
      enum: [imported, known]
    SlashingProtectionFile:
      type: object
      description: "EIP-3076. Unknown fields are ignored; slots and epochs can also be numbers."
      required: [metadata, data]
      properties:
        metadata:
          type: object
          required: [interchange_format_version, genesis_validators_root]
          properties:
            interchange_format_version: {type: string, description: "\"5\""}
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
          description: In the order of the file, each key once.
          items: {$ref: "#/components/schemas/ImportedHistory"}
    ImportedHistory:
      type: object
      additionalProperties: false
      required: [pubkey, result]
      properties:
        pubkey: {type: string}
        result: {$ref: "#/components/schemas/HistoryResult"}
        reason: {type: string, description: "Why the key was rejected or, for an unknown key, why it would be rejected."}
    HistoryResult:
      type: string
      description: "`unknown`: the cluster does not have the key."
      enum: [imported, unknown, rejected]
    HistoryExport:
      type: object
      additionalProperties: false
      required: [pubkeys]
      properties:
        pubkeys:
          type: array
          description: 1 to 1,000 public keys.
          items: {type: string}
        force: {type: boolean, description: Export keys whose holders may still sign.}
        exportId: {type: string, description: "ID of the export that has just retired the keys. Send it only before their new signer has signed. Without it, the history of a retired key reaches to the end of the present epoch."}
    ExitPreview:
      type: object
      additionalProperties: false
      required: [pubkey, validatorIndex, status, balanceGwei, withdrawalCredentials]
      properties:
        pubkey: {type: string}
        validatorIndex: {type: integer, format: int64}
        status: {type: string, description: "Validator status on the beacon chain, such as active_ongoing."}
        balanceGwei: {type: integer, format: int64}
        withdrawalCredentials: {type: string}
        exitsAt: {type: string, format: date-time, description: "Earliest time at which the validator can stop attesting. If others exit too, it is later."}
        syncDutyEndsAt: {type: string, format: date-time, description: "Until when a sync committee can still need the validator, if it exits at `exitsAt`."}
        withdrawableAt: {type: string, format: date-time, description: Earliest time at which the stake can be withdrawn.}
        obstacle: {type: string, description: Why the validator cannot exit now.}
        warnings: {type: array, items: {type: string}, description: "In a batch, only the warnings that `/v1/key-checks` does not report."}
    ExitRequest:
      type: object
      additionalProperties: false
      properties:
        submit: {type: boolean, description: Submit the exit through the beacon node.}
        validatorIndex: {type: integer, format: int64, minimum: 0, x-go-type-skip-optional-pointer: false, description: "Required to sign while the servers have no beacon node, or none that answers."}
        capellaForkVersion: {type: string, description: "0x and 8 hex digits: for custom networks, if no beacon node answers."}
    SignedExit:
      type: object
      additionalProperties: false
      required: [pubkey, validatorIndex, epoch, signature, submitted]
      properties:
        obstacle: {type: string, description: "For an exit that was only signed: why the beacon chain would not accept it now."}
        warning: {type: string, description: "For a submitted exit: why no beacon node has accepted it yet. The cluster keeps sending it."}
        pubkey: {type: string}
        validatorIndex: {type: integer, format: int64}
        epoch: {type: integer, format: int64}
        signature: {type: string}
        submitted: {type: boolean}
    KeySelection:
      type: object
      additionalProperties: false
      description: The lists have 1 to 10,000 entries together.
      properties:
        pubkeys: {type: array, items: {type: string}}
        prefixes: {type: array, items: {type: string}, description: "The first 4 to 12 hex digits of public keys, in lower case and without 0x."}
        validatorIndexes: {type: array, items: {type: integer, format: int64, minimum: 0}}
        seedRanges: {type: array, items: {$ref: "#/components/schemas/SeedRange"}}
    SeedRange:
      type: object
      additionalProperties: false
      description: A range of derivation indexes that includes both ends. Imported keys have no such index.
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
        nextCursor: {type: string, description: Absent on the last page.}
    FencedKey:
      type: object
      additionalProperties: false
      required: [pubkey, fence]
      properties:
        pubkey: {type: string}
        fence: {type: integer, format: int64, minimum: 0, description: Fencing token of the key.}
    StoppedKeys:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/FencedKey"}, description: "1 to 1,000 keys."}
        withoutDeposit: {type: boolean, description: As in `StoppedKey`.}
        withoutChainCheck: {type: boolean, description: As in `StoppedKey`.}
        named: {type: boolean, description: As in `StoppedKey`.}
    Retirements:
      type: object
      additionalProperties: false
      required: [pubkeys, reason]
      properties:
        pubkeys: {type: array, items: {type: string}, description: "1 to 1,000 public keys."}
        reason: {type: string, minLength: 1, maxLength: 256, description: As in `Retirement`.}
        force: {type: boolean, description: As in `Retirement`.}
    RetiredKeys:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/FencedKey"}, description: "1 to 1,000 keys."}
    KeyResults:
      type: object
      additionalProperties: false
      description: |
        A batch is not all or nothing. Each key has its own access check and audit record. The batch
        ends at the first key that fails, or after two seconds. Up to 15 keys after a failed one can
        have results too, if the state did not foretell the failure. Keys without a result are
        unchanged. Send them again, with those whose problem has the status 429 or 503. If the first
        key has such a problem or an invalid field, the request itself fails with it.
      required: [results]
      properties:
        results: {type: array, items: {$ref: "#/components/schemas/KeyResult"}, description: "The results of the first keys, in the order of the request."}
    KeyResult:
      type: object
      additionalProperties: false
      description: The change is done unless there is a problem. The key is shown as it is afterward, unless the caller has no access to it.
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
        fence: {type: integer, format: int64, minimum: 1, description: Fencing token of the key.}
        withoutDeposit: {type: boolean, description: Allocate an imported key even if no deposit is found for it.}
        withoutChainCheck: {type: boolean, description: Do not wait until the chain shows two epochs without activity.}
        named:
          type: boolean
          description: |
            The operator named this key, instead of selecting all adopted keys. Only then does an adopted key skip the check
            for activity before genesis, as an imported one does: the others can belong to teams that share the mnemonic.
    PauseTargets:
      type: object
      additionalProperties: false
      description: "At least one, and at most 1,000."
      properties:
        all: {type: boolean}
        pools: {type: array, items: {type: string}}
        pods: {type: array, items: {type: string}, description: "NAMESPACE/POD, with any UID."}
        pubkeys: {type: array, items: {type: string}}
    PauseRequest:
      type: object
      additionalProperties: false
      required: [targets, reason]
      properties:
        targets: {$ref: "#/components/schemas/PauseTargets"}
        reason: {type: string, minLength: 1, maxLength: 256, description: "Stored with the pause and in the audit log."}
    ResumeRequest:
      type: object
      additionalProperties: false
      required: [targets]
      properties:
        targets: {$ref: "#/components/schemas/PauseTargets"}
        confirmStopped: {type: boolean, description: "Keys that ran elsewhere are permanently stopped there."}
    Pause:
      type: object
      additionalProperties: false
      required: [scope, cause, reason, by, since]
      properties:
        scope: {type: string, description: "all, pool, pod or key."}
        name: {type: string, description: "The pool, NAMESPACE/POD or the public key."}
        pool: {type: string, description: "Set if a caller that is limited to pools has paused a pod: only its keys of this pool are paused."}
        cause: {type: string, description: "operator, runs-elsewhere or slashing."}
        reason: {type: string}
        by: {type: string}
        since: {type: string, format: date-time}
    Pauses:
      type: object
      additionalProperties: false
      required: [pauses]
      properties:
        pauses: {type: array, items: {$ref: "#/components/schemas/Pause"}, description: "Up to 1,000, the widest scope first."}
        more: {type: integer, description: "Pauses that are not listed."}
        keystoreKeys: {type: integer, description: "After a pause: keys of its targets that are not stopped, because pods have their keystores."}
        keystorePods: {type: array, items: {type: string}, description: "Up to 20 of these pods."}
        podsWithKeystores:
          type: array
          items: {$ref: "#/components/schemas/PodWithPausedKeys"}
          description: "Up to 20 of these pods with their UIDs, which a release needs."
    StakeOperation:
      type: object
      additionalProperties: false
      required: [kind, pubkey]
      properties:
        kind: {type: string, enum: [top-up, withdrawal, exit, consolidation, pq-request], description: "Only `/v1/pq/requests` makes a `pq-request`. With a target it is a consolidation at Izar, and otherwise it registers a key."}
        pubkey: {type: string}
        amountGwei: {type: integer, format: int64, description: Of a top-up or withdrawal.}
        target: {type: string, description: "Key that gets the stake in a consolidation. If it is `pubkey`, that validator becomes compounding."}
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
          description: "`final`: the transaction succeeded in a finalized block; see `beaconChain`. `failed`: not signed, reverted, or ignored by the beacon chain. `unknown`: it may have been executed."
        beaconChain:
          type: string
          description: "What the beacon chain did with a finalized withdrawal, exit or consolidation: `awaited`, `accepted`, `ignored` or `unknown`. Absent if it is not checked, as without a beacon node."
        reason: {type: string, description: "Why it failed, why its outcome is unknown, or why a planned `pq-request` waits."}
        chainId: {type: integer, format: int64}
        account: {type: string}
        plannedAt: {type: string, format: date-time}
        attempts: {type: array, items: {$ref: "#/components/schemas/Attempt"}}
        txHash: {type: string, description: "The finalized transaction, else the newest attempt."}
        blockNumber: {type: integer, format: int64}
    PQRegistration:
      type: object
      additionalProperties: false
      required: [plan]
      properties:
        plan: {$ref: "#/components/schemas/PQPlan"}
        send: {type: boolean, description: "The funding account sends the requests. Otherwise the answer has their calldata."}
        replace: {type: boolean, description: "A request may replace another that counts or is in a file."}
    PQRequests:
      type: object
      additionalProperties: false
      required: [requests]
      properties:
        contract: {type: string, description: "The address of the registration contract. Absent if the cluster cannot confirm it."}
        warnings: {type: array, items: {type: string}}
        requests: {type: array, items: {$ref: "#/components/schemas/PQRequestResult"}}
    PQRequestResult:
      type: object
      additionalProperties: false
      required: [pubkey, outcome]
      properties:
        pubkey: {type: string}
        target: {type: string}
        owner: {type: string, description: "The withdrawal address, which alone can send the request."}
        outcome: {$ref: "#/components/schemas/PQOutcome"}
        reason: {type: string, description: Why it is refused.}
        calldata: {type: string, description: "Of an issued request, without `send` and `dryRun`."}
        prunedLeaves: {type: integer, format: int64, description: The number of leaves of a pruned key.}
        stakeChange: {type: string, description: The ID of the stake change that sends it.}
    PQOutcome:
      type: string
      enum: [issued, sending, on-chain, refused]
      description: "`issued`: the request was needed, and this call makes it. `sending`: the funding account has it already. `on-chain`: it was sent before."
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
        status: {type: string, description: "The validator's status, if the beacon chain was asked and knows the validator."}
        balanceGwei: {type: integer, format: int64, description: With status.}
        warnings: {type: array, items: {type: string}}
        requestFeeWei: {type: integer, format: int64, description: "The contract's present fee for a request. The transaction offers more. Absent for a top-up."}
        byCluster: {type: boolean, description: The funding account can send the transaction.}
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
      description: Has either a preview or a refusal.
      required: [pubkey]
      properties:
        pubkey: {type: string}
        preview: {$ref: "#/components/schemas/StakePreview"}
        refusal: {type: string, description: Why the validator cannot be converted.}
    PQPlan:
      type: object
      additionalProperties: false
      description: Says for each validator whether it gets a post-quantum key or is consolidated at Izar.
      required: [chainId, entries]
      properties:
        chainId: {type: integer, format: int64, minimum: 1}
        entries: {type: array, items: {$ref: "#/components/schemas/PQPlanEntry"}}
    PQPlanRequest:
      type: object
      additionalProperties: false
      description: Needs a pool or public keys. With both, the keys must be in the pool.
      properties:
        pool: {type: string, description: "`(none)` selects the keys that have no pool yet."}
        pubkeys: {type: array, items: {type: string}, description: "1 to 150,000 public keys."}
        consolidate: {type: boolean}
        targetEth: {type: integer, minimum: 0, maximum: 8192, description: "The most that a target holds with its unswept rewards, from 32. The default is 8,192."}
        allowContracts: {type: boolean, description: Confirms that withdrawal addresses that are contracts can send consolidations.}
        startOver: {type: boolean, description: "Plans without the earlier consolidations, even those on the chain."}
    PQPlanResult:
      type: object
      additionalProperties: false
      required: [plan, separate, consolidated, leftOut, needsSeed]
      properties:
        plan: {$ref: "#/components/schemas/PQPlan"}
        separate: {$ref: "#/components/schemas/PQPlanCost"}
        consolidated: {$ref: "#/components/schemas/PQPlanCost"}
        leftOut: {type: array, items: {$ref: "#/components/schemas/PQLeftOut"}}
        needsSeed: {type: boolean, description: "Keys are to be built, and the cluster has no seed."}
        warnings: {type: array, items: {type: string}}
    PQPlanCost:
      type: object
      additionalProperties: false
      description: What remains to do for a plan without, or with, `consolidate`.
      required: [keys, keysToBuild, cacheBytes, registrations, consolidations, replacements, gas, laterGas]
      properties:
        keys: {type: integer, format: int64}
        keysToBuild: {type: integer, format: int64}
        cacheBytes: {type: integer, format: int64, description: "The caches of the keys to build, on each member."}
        registrations: {type: integer, format: int64, description: Requests for a key that are still to be sent.}
        consolidations: {type: integer, format: int64, description: Requests for a consolidation that are still to be sent.}
        replacements: {type: integer, format: int64, description: How many of all these replace another request.}
        gas: {type: integer, format: int64, description: The most gas that these requests need.}
        laterGas: {type: integer, format: int64, description: The same once the contract's initial queue has drained.}
    PQLeftOut:
      type: object
      additionalProperties: false
      description: The keys that cannot take part for one reason.
      required: [code, text, action, keys]
      properties:
        code: {type: string, description: "bls-credentials, deposit-queue, not-seen, exported, retired, exiting, slashed, foreign, exited or no-deposit."}
        text: {type: string}
        action: {type: string}
        keys: {type: array, items: {$ref: "#/components/schemas/PQLeftOutKey"}}
    PQLeftOutKey:
      type: object
      additionalProperties: false
      required: [pubkey]
      properties:
        pubkey: {type: string}
        validatorIndex: {type: integer, format: int64, x-go-type-skip-optional-pointer: false}
    PQPlanEntry:
      type: object
      additionalProperties: false
      description: A validator with a target is consolidated into it. Any other gets the key of its account.
      required: [pubkey]
      properties:
        pubkey: {type: string}
        account: {type: integer, format: int64, minimum: 0, maximum: 2147483647, description: "The key's account (ERC-8517). The default is 0."}
        sweepThreshold: {type: integer, minimum: 0, maximum: 8192, description: "In ETH, from 32. Absent for the chain's default."}
        target: {type: string, description: The BLS public key of the validator that gets the stake.}
        effectiveBalance: {type: integer, minimum: 0, maximum: 2048, description: In ETH. It is only informative.}
    WalletTransaction:
      type: object
      description: Parameter of eth_sendTransaction. Numbers are hexadecimal.
      additionalProperties: false
      required: [chainId, to, value, data, gas]
      properties:
        chainId: {type: string}
        from: {type: string, description: "The beacon chain ignores the request of any other sender. Absent for a top-up."}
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
          description: 1 to 1,000 public keys.
          items: {type: string}
        exportId: {type: string, description: "A new UUID. Store it before the request, so that you can repeat it."}
        recipient: {$ref: "#/components/schemas/Recipient"}
        force: {type: boolean, description: Take keys from pods that use the remote signer.}
        again: {type: boolean, description: "Confirms that the copy of an earlier export is destroyed. If it still signs, the key is slashed."}
        postQuantumKeys:
          type: array
          description: The public keys that `/v1/pq/export-previews` lists. Without them, no post-quantum key is exported, and no imported account seed can be erased afterwards.
          items: {type: string}
        clock: {type: string, format: date-time, description: "The caller's time. With `postQuantumKeys`, it or a beacon node must agree with the leader's clock within a slot."}
    ExportedKeys:
      type: object
      additionalProperties: false
      required: [secrets]
      properties:
        secrets: {$ref: "#/components/schemas/Sealed"}
        pauses: {type: array, items: {$ref: "#/components/schemas/Pause"}, description: "The pauses that cover exported keys. They cannot stop the exported copies."}
        postQuantumKeys: {type: array, items: {$ref: "#/components/schemas/PQKeyFiles"}}
        accountSeeds: {$ref: "#/components/schemas/Sealed"}
    PodPQKey:
      type: object
      description: A post-quantum key of a pod's validator. `accountSeeds` has 32 bytes for each one without an obstacle, in order.
      additionalProperties: false
      required: [pubkey, files]
      properties:
        pubkey: {type: string, description: The BLS public key of the validator.}
        files: {$ref: "#/components/schemas/PQKeyFiles"}
        xmssCacheSha256: {type: string}
        vrfCacheSha256: {type: string}
        obstacle: {type: string, description: "Why the pod does not get this key, and what to do."}
    PQKeyFiles:
      type: object
      description: The public content of a post-quantum key's files, without its caches.
      additionalProperties: false
      required: [chainId, publicKey, vrfRoot, logLeaves, logSlots]
      properties:
        chainId: {type: integer, format: int64}
        publicKey: {type: string, description: 40 bytes in hexadecimal.}
        vrfRoot: {type: string, description: 40 bytes in hexadecimal.}
        logLeaves: {type: integer, description: "The key has 2^logLeaves leaves. Only a custom network allows less than 32."}
        logSlots: {type: integer, description: "The key covers 2^logSlots slots."}
        path: {type: string, description: "The ERC-8517 path of a key from the cluster's seed. An import ignores it."}
        history: {type: string, description: "The text of a file of EIP-8559 that has this key. An import needs it."}
        registration: {type: string, description: "The calldata of EIP-8483 that registers this key, in hexadecimal. It names the validator, and has the proof of possession."}
    PQImport:
      type: object
      additionalProperties: false
      required: [recipient, sealed, keys]
      properties:
        recipient: {$ref: "#/components/schemas/Recipient"}
        sealed: {$ref: "#/components/schemas/Sealed"}
        keys: {type: array, items: {$ref: "#/components/schemas/PQKeyFiles"}}
    PQImportResults:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/PQImportResult"}}
    PQImportResult:
      type: object
      additionalProperties: false
      properties:
        pubkey: {type: string, description: "The BLS public key of its validator, if that is known."}
        refusal: {type: string, description: "Why the key cannot be imported, and what to do."}
        lacksValidator: {type: boolean, description: "The refusal ends once the validator's BLS key is imported."}
        known: {type: boolean, description: "The cluster already had the seed, and has checked the caches."}
        replaces: {type: boolean, description: "The validator had another post-quantum key, which the chain does not need."}
    PQExportPreview:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/PQKeyFiles"}}
    PQSeedRequest:
      type: object
      additionalProperties: false
      description: Only a dry run needs no recipient.
      required: [chainId, validators]
      properties:
        chainId: {type: integer, format: int64, minimum: 1}
        validators: {type: array, description: 1 to 256 validators., items: {$ref: "#/components/schemas/PQAccount"}}
        logLeaves: {type: integer, minimum: 0, maximum: 32, description: "On a custom network, new keys get 2^logLeaves leaves and slots. Absent or 0 means the full size."}
        recipient: {$ref: "#/components/schemas/Recipient"}
    PQAccount:
      type: object
      additionalProperties: false
      required: [pubkey, account]
      properties:
        pubkey: {type: string, description: The BLS public key of the validator.}
        account: {type: integer, format: int64, minimum: 0, description: "Its account (ERC-8517), as in the plan."}
    PQSeeds:
      type: object
      additionalProperties: false
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/PQKeyChoice"}}
        secrets: {$ref: "#/components/schemas/Sealed"}
    PQKeyChoice:
      type: object
      additionalProperties: false
      description: The post-quantum key that a validator has or gets, or the obstacle.
      required: [pubkey]
      properties:
        pubkey: {type: string, description: The BLS public key of the validator.}
        obstacle: {type: string, description: "Why no key can be built, and what to do."}
        parameter: {type: string, description: The first 20 bytes of the post-quantum public key.}
        generation: {type: integer, format: int64}
        imported: {type: boolean}
        logLeaves: {type: integer}
        logSlots: {type: integer}
        publicKey: {type: string, description: Present if the key is built.}
        vrfRoot: {type: string, description: Present if the key is built.}
        otherOnChain: {type: boolean, description: The validator has sent or registered another key.}
        endsAt: {type: string, format: date-time, description: "For a pruned key: from then on, no pod can get it."}
    PQTrees:
      type: object
      additionalProperties: false
      required: [publicKey, vrfRoot]
      properties:
        publicKey: {type: string, description: 40 bytes in hexadecimal.}
        vrfRoot: {type: string, description: 40 bytes in hexadecimal.}
        proof: {type: string, format: byte, description: "The proof of possession of an imported key, at the leaf that its import has reserved."}
    KeyErasure:
      type: object
      additionalProperties: false
      required: [pubkeys]
      properties:
        pubkeys:
          type: array
          description: 1 to 1,000 public keys.
          items: {type: string}
        openedExports:
          type: array
          description: Confirms that the keystores of these exports were opened with their passwords. An exported key has its export's ID in `retiredDetail`. If no keystore of a key exists, nobody can sign for its stake again.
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
        generated: {type: boolean, description: "The mnemonic was generated for this cluster. Without this, no key is offered until earlier deposit data is registered. Send it only if the status has `acceptsGenerated`."}
    Backups:
      type: object
      additionalProperties: false
      required: [scheduled, node]
      description: Status of scheduled backups on the leader.
      properties:
        scheduled: {type: boolean, description: Whether the leader is configured to make backups.}
        node: {type: string, description: The leader.}
        to: {type: string, description: "Folder on the leader, or s3://bucket/prefix."}
        everySeconds: {type: integer, format: int64}
        keep: {type: integer, format: int64, description: Number of backups to keep; 0 keeps all.}
        next: {type: string, format: date-time, description: Time of the next backup.}
        last: {$ref: "#/components/schemas/ScheduledBackup"}
        failures: {type: integer, format: int64, description: Consecutive failed attempts.}
        ahead: {type: string, description: "Name of a backup of this history that was ahead of the leader's state: the data was rolled back."}
        reason: {$ref: "#/components/schemas/Reason"}
        files:
          type: array
          x-go-type-skip-optional-pointer: false # Backups stays comparable in Go
          description: With `?files=true` or `?allClusters=true`, newest first.
          items: {$ref: "#/components/schemas/BackupFile"}
        filesError: {type: string, description: "Why `files` is missing or incomplete."}
    BackupFile:
      type: object
      additionalProperties: false
      required: [name, madeAt]
      properties:
        name: {type: string}
        madeAt: {type: string, format: date-time}
        keys: {type: array, items: {type: string}, description: IDs of key-encryption keys. A restore needs one of them.}
        bytes: {type: integer, format: int64}
        clusterId: {type: string, description: The cluster that made the backup.}
        index: {type: integer, format: int64, description: Raft index of the backup.}
        validatorKeys: {type: integer, format: int64, description: Number of validator keys in it.}
        clouds: {type: integer, format: int64, description: Number of logical clouds in it.}
        error: {type: string, description: Why the file cannot be read.}
    PQTree:
      type: string
      enum: [xmss, vrf]
    PQCache:
      type: object
      additionalProperties: false
      required: [pubkey, publicKey, tree, root, sha256, bytes]
      properties:
        pubkey: {type: string, description: The BLS public key of the validator.}
        publicKey: {type: string, description: The post-quantum public key.}
        tree: {$ref: "#/components/schemas/PQTree"}
        root: {type: string, description: "The public key for `xmss`, and the VRF's root for `vrf`. It names the file."}
        sha256: {type: string}
        bytes: {type: integer, format: int64}
        unused: {type: boolean, description: "The key is replaced, erased or retired, so the cache is not needed."}
        copies: {type: integer, format: int64, description: "Only in a list of missing caches: how many members have it."}
    PQCacheList:
      type: object
      additionalProperties: false
      required: [caches]
      properties:
        caches: {type: array, items: {$ref: "#/components/schemas/PQCache"}}
    PQCacheSelection:
      type: object
      additionalProperties: false
      properties:
        pubkeys:
          type: array
          description: Up to 1,000 BLS public keys. Without any, all validators of the caller's pools.
          items: {type: string}
    RestoredBackup:
      type: object
      additionalProperties: false
      required: [number, clusterId, index, madeAt, replacedCluster, replacedIndex]
      properties:
        number: {type: integer, format: int64, description: "Number of the restore, from 1; 0 for a dry run."}
        clusterId: {type: string, description: "Cluster ID of the backup, now that of this cluster."}
        index: {type: integer, format: int64, description: Raft index of the backup.}
        madeAt: {type: string, format: date-time, description: Time of the backup.}
        replacedCluster: {type: string, description: ID of the cluster whose state was replaced.}
        replacedIndex: {type: integer, format: int64, description: Raft index of the replaced state.}
        discardedImports:
          type: array
          x-go-type-skip-optional-pointer: false # RestoredBackup stays comparable in Go
          description: The keys whose import is undone. The backup lacks their secrets, or has them retired.
          items: {type: string}
        discardedAccountSeeds:
          type: array
          x-go-type-skip-optional-pointer: false # RestoredBackup stays comparable in Go
          description: The validators whose imported post-quantum key the backup lacks.
          items: {type: string}
        retiredAgain:
          type: array
          x-go-type-skip-optional-pointer: false # RestoredBackup stays comparable in Go
          description: Those of `discardedImports` that need no keystore to return, because an admin can undo their retirement.
          items: {type: string}
        erasedKeys:
          type: array
          x-go-type-skip-optional-pointer: false # RestoredBackup stays comparable in Go
          description: The keys that stay erased, although the backup has their secrets.
          items: {type: string}
        changes:
          type: array
          x-go-type-skip-optional-pointer: false # RestoredBackup stays comparable in Go
          description: What the restore changes in pools, clouds, registered clusters, tokens and key-encryption keys.
          items: {$ref: "#/components/schemas/RestoreChange"}
        hasCaches: {type: boolean, description: "The restored state has post-quantum keys, whose caches are not in the backup."}
        discardedSeed: {type: string, description: "Fingerprint of the discarded seed, if the backup has another one or none."}
        submittedExits:
          type: array
          x-go-type-skip-optional-pointer: false # RestoredBackup stays comparable in Go
          description: The keys whose submitted exits the restored cluster sends until the chain shows them.
          items: {type: string}
    ScheduledBackup:
      type: object
      additionalProperties: false
      required: [name, madeAt]
      description: The newest existing backup of this cluster.
      properties:
        name: {type: string}
        madeAt: {type: string, format: date-time}
        bytes: {type: integer, format: int64}
    Seal:
      type: object
      additionalProperties: false
      required: [node, sealed, revision, currentTerm, keys, terms]
      properties:
        node: {type: string, description: Node ID of the answering node.}
        sealed: {type: boolean, description: Whether the node has no usable key-encryption key.}
        reason: {type: string, description: Why the node is sealed.}
        revision: {type: integer, format: int64, description: "Grows with every change of the keyring; 0 if there is none."}
        currentTerm: {type: integer, format: int64, description: Current data key version.}
        since: {type: string, format: date-time, description: Creation time of the current version.}
        keys:
          type: array
          items: {$ref: "#/components/schemas/SealKey"}
        terms:
          type: array
          items: {$ref: "#/components/schemas/SealTerm"}
    SealKey:
      type: object
      description: "A key-encryption key that wraps the root key, or that a member is configured with."
      additionalProperties: false
      required: [id, kind, wraps, nodes]
      properties:
        id: {type: string}
        kind: {type: string, description: "file, passphrase, tpm or kms."}
        wraps: {type: boolean, description: "Whether it wraps the root key. If not, an admin must add it."}
        removed: {type: boolean, description: The key was removed. Remove it from the flags of the listed nodes.}
        nodes: {type: array, items: {type: string}, description: Members configured with the key.}
        version: {type: string, description: Key version reported by a key management service.}
        added: {type: string, format: date-time, description: "When the key began to wrap the root key. It can be absent if version 0.10.0 or older added the key."}
    SealTerm:
      type: object
      additionalProperties: false
      required: [term, records, seed, importedKeys, uses]
      properties:
        term: {type: integer, format: int64}
        records: {type: integer, format: int64, description: Secrets encrypted with this data key version.}
        seed: {type: boolean, description: Whether the seed is one of these secrets.}
        importedKeys: {type: integer, format: int64, description: Number of imported keys among these secrets.}
        uses: {type: integer, format: int64, description: Number of encryptions.}
    SealKeyID:
      type: object
      additionalProperties: false
      required: [id]
      properties:
        id: {type: string}
        force: {type: boolean, description: Add the key even if it was removed before.}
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
        id: {type: string, description: Empty if the key cannot be identified.}
        ok: {type: boolean}
        detail: {type: string, description: Why the key cannot be used.}
    Cluster:
      type: object
      additionalProperties: false
      required: [clusterId, leader, term, nodes, failureTolerance, featureLevel]
      properties:
        clusterId: {type: string, description: Empty before the cluster is bootstrapped.}
        leader: {type: string, description: "Node ID; empty if there is no leader, or if it has no leadership session."}
        term: {type: integer, format: int64}
        failureTolerance:
          type: integer
          description: |
            Number of voters that can fail, whichever they are, while an unsealed voter still
            reaches a majority. Only the leader knows which voters are unreachable or sealed.
        brokenLinks:
          type: array
          description: Running voters that cannot reach each other.
          items: {$ref: "#/components/schemas/BrokenLink"}
        removed: {type: boolean, description: "The answering node was removed from the cluster, so its answer is outdated."}
        statefulSet: {type: boolean, description: "The answering node runs with `--statefulset`."}
        featureLevel:
          type: integer
          description: |
            What all members support. It rises automatically after all members are
            upgraded; older versions cannot join then.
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
        from: {type: string, description: Node ID of the voter that gets no answers.}
        to: {type: string, description: Node ID of the voter that it asks.}
    Node:
      type: object
      additionalProperties: false
      required: [id, api, raft, voter, role, lag]
      properties:
        id: {type: string}
        api: {type: string, description: URL of the node's API; empty until the node has announced it.}
        raft: {type: string}
        voter: {type: boolean}
        role:
          type: string
          enum: [voter, nonvoter]
          description: "An added node is a `nonvoter` until it has caught up."
        waiting: {type: string, description: "Why a `nonvoter` does not vote yet; absent for voters."}
        silent: {type: boolean, description: "The node did not answer the leader's last check. Only the leader reports this."}
        sealed: {type: boolean, description: "The node has no usable key-encryption key and cannot lead. Only the leader reports this."}
        lag: {type: integer, format: int64, description: Missing log entries; -1 if unknown.}
        terms:
          type: string
          description: |
            The node's deposit settings: network, contract, amount and withdrawals. Absent
            if it makes no deposits or has not announced them.
        depositEvents: {$ref: "#/components/schemas/DepositEvents"}
        lowDisk: {type: boolean, description: "The node's free disk space is below `--min-free-disk`. Only the leader reports this."}
        ageMs: {type: integer, format: int64, description: "Time since the answering node last heard from this one, at least 1: the age of `lag`, `sealed` and `lowDisk`. A follower reports it only for itself and the leader. Absent if unknown."}
    MemberAddress:
      type: object
      additionalProperties: false
      required: [raft]
      properties:
        raft: {type: string, description: "HOST:PORT at which other members reach the node.", example: "n4.example:8300"}
    Member:
      type: object
      additionalProperties: false
      required: [id, raft, voter]
      properties:
        id: {type: string}
        raft: {type: string}
        voter: {type: boolean, description: Whether the member votes.}
    Network:
      type: object
      description: The Ethereum network to which the data belongs. What is unknown is absent.
      additionalProperties: false
      properties:
        chainId: {type: integer, format: int64, description: Known from the funding accounts.}
        genesisValidatorsRoot: {type: string, description: "0x and 64 hex digits. Known from the first signed block or attestation."}
        genesisTime: {type: integer, format: int64, description: "Unix seconds. Known from a beacon node, on a custom network only."}
    Transfer:
      type: object
      additionalProperties: false
      properties:
        to: {type: string, description: Node ID; any suitable member if empty.}
    Transferred:
      type: object
      additionalProperties: false
      required: [leader]
      properties:
        leader: {type: string, description: Node ID of the new leader; empty if there was none after five seconds.}
    DepositEvents:
      type: object
      description: |
        Progress of the answering node's deposit index. Absent for other nodes, and
        without an execution client.
      additionalProperties: false
      required: [nextBlock, head, events, complete]
      properties:
        nextBlock: {type: integer, format: int64, description: First block that is not indexed.}
        head: {type: integer, format: int64, description: Newest known block of the chain.}
        events: {type: integer, format: int64, description: DepositEvents in the index.}
        complete: {type: boolean, description: "Whether the index has every event up to the head, as the contract's own count proves."}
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
      description: Present if the clusters are reached through EMCO's rsync.
      properties:
        rsync: {type: string, description: Address of rsync.}
        etcdEndpoints: {type: array, items: {type: string}}
    RsyncConnection:
      type: object
      additionalProperties: false
      x-go-type-skip-optional-pointer: false
      required: [address, etcdEndpoints]
      description: |
        The rsync of EMCO through which the clusters are reached. Stored encrypted and never
        returned. A PUT replaces all of it; a PUT without it keeps it.
      properties:
        address: {type: string, description: Host and port of rsync's gRPC server.}
        tls: {$ref: "#/components/schemas/ConnectionTLS"}
        etcdEndpoints: {type: array, items: {type: string}, description: "Hosts and ports of rsync's etcd, at most 9."}
        etcdTls: {$ref: "#/components/schemas/ConnectionTLS"}
        etcdUser: {type: string}
        etcdPassword: {type: string}
    ConnectionTLS:
      type: object
      additionalProperties: false
      x-go-type-skip-optional-pointer: false
      description: Turns TLS on. Each text is PEM of at most 64 KiB.
      properties:
        ca: {type: string, x-go-name: CA, description: The system's CAs by default.}
        certificate: {type: string, description: Client certificate.}
        key: {type: string, description: Its private key.}
    KubernetesClusterForm:
      type: object
      additionalProperties: false
      required: [metadata, file]
      properties:
        metadata: {$ref: "#/components/schemas/ClusterDescription"}
        file: {type: string, format: binary, x-go-type: "[]byte", description: "A kubeconfig, plain or in base64, at most 256 KiB. Its current context is used."}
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
          description: "Source of the status of CSRs: `watch` (the default), or `monitor` for EMCO's ResourceBundleStates. A PUT without it keeps it."
        userEndpoint:
          type: string
          x-go-type-skip-optional-pointer: false
          description: "URL of the API server in users' kubeconfigs; empty for the registered one. A PUT without it keeps it."
    KubernetesCluster:
      type: object
      additionalProperties: false
      required: [metadata]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
        spec: {$ref: "#/components/schemas/KubernetesClusterSpec"}
        status: {$ref: "#/components/schemas/KubernetesClusterStatus"}
        labels: {type: array, x-go-type-skip-optional-pointer: false, description: "Only with `withLabels`.", items: {$ref: "#/components/schemas/ClusterLabel"}}
    KubernetesClusterStatus:
      type: object
      additionalProperties: false
      required: [server, authority]
      description: Public parts of the kubeconfig, and what the leader saw with it.
      properties:
        server: {type: string, description: URL of the API server.}
        authority: {type: boolean, description: Whether the kubeconfig has its own CA; otherwise public CAs are used.}
        tlsServerName: {type: string, description: "Name in the server's certificate, if it differs from the URL."}
        created: {type: string, format: date-time}
        state: {type: string, description: "`ready`, `unknown` before the leader's first attempt, or the code of `reason`."}
        reason: {$ref: "#/components/schemas/WaitReason"}
        version: {type: string, description: Version of the API server.}
        credentialExpires: {type: string, format: date-time, description: Expiry of the registered certificate or token; absent if it has none.}
        userCredential: {type: string, description: "What users get, by the last check: `certificate` or `token`."}
    ClusterCheck:
      type: object
      additionalProperties: false
      required: [usable, problems, notes]
      properties:
        usable: {type: boolean, description: Whether there are no problems.}
        version: {type: string, description: Version of the API server.}
        userCredential: {type: string, description: "`certificate`, or `token` if the cluster does not sign client certificates; absent if that is unknown."}
        problems:
          type: array
          description: "What keeps logical clouds from working, such as each missing permission."
          items: {$ref: "#/components/schemas/WaitReason"}
        notes: {type: array, items: {type: string}}
        movedClouds: {type: array, items: {type: string}, description: "The clouds that `move-clouds` has moved, as PROJECT/CLOUD."}
    TerminationPreview:
      type: object
      additionalProperties: false
      required: [project, cloud, namespace, users, clusters]
      properties:
        project: {type: string}
        cloud: {type: string}
        namespace: {type: string}
        users: {type: array, items: {type: string}, description: The users whose keys and certificates are deleted.}
        clusters:
          type: array
          description: The clusters from which the cloud has yet to be removed.
          items: {$ref: "#/components/schemas/ClusterTermination"}
    ClusterTermination:
      type: object
      additionalProperties: false
      required: [reference, clusterProvider, cluster, objects, deletesNamespace]
      properties:
        reference: {type: string}
        clusterProvider: {type: string}
        cluster: {type: string}
        objects: {type: array, items: {type: string}, description: "The roles, bindings, quotas and accounts that are deleted, as KIND/NAME."}
        deletesNamespace: {type: boolean, description: "Whether the namespace is deleted with its content; also true if that cannot be ruled out."}
        reason: {type: string, description: "Why the namespace stays, or what could not be read."}
        volumeClaims: {type: array, items: {type: string}, description: The PersistentVolumeClaims that are deleted with the namespace.}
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
        namespace: {type: string, maxLength: 63, description: "The cloud's primary namespace in each cluster: an RFC 1123 label without the prefix `kube-`."}
        level: {type: string, description: "The default is \"1\". A cloud of level \"0\" only names clusters: it changes nothing in them, and has no user, quotas or kubeconfig. The level cannot be changed."}
        labels:
          type: object
          description: |
            Kubernetes labels of the namespace, not in `kubernetes.io` or `keysteward.io`, except those of `pod-security.kubernetes.io`.
            A request without `pod-security.kubernetes.io/enforce` keeps the stored level, and the value `none` removes it.
            If a caller with limits creates a cloud without a level, the server adds `keysteward.io/default-pod-security: restricted`:
            a namespace that Keysteward creates then starts at `restricted`, and one that exists keeps its level.
          additionalProperties: {type: string}
        annotations:
          type: object
          description: "Annotations of the namespace: at most 64, of 64 KiB together, and not in `keysteward.io`. A limited caller cannot change them."
          additionalProperties: {type: string}
        keepNamespace: {type: boolean, x-go-type-skip-optional-pointer: false, description: "With `true`, no removal of the cloud deletes its namespace. With `false`, a removal deletes it even if it has volume claims. Without a value, a namespace with volume claims is kept. It holds at once, without `update`. A request without this field leaves a stored `true`, and clears a stored `false`."}
        user: {$ref: "#/components/schemas/CloudUser"}
        users: {type: array, maxItems: 64, items: {type: string}, description: "Names of further users. Each has its own key and certificates."}
        identities:
          type: object
          description: "Ties users, by name, to people who sign in to get their kubeconfigs. Such a user gets tokens of at most an hour, and no certificate or access token. An update without this field keeps the identities of the remaining users, and `{}` removes all."
          x-omitempty: false
          x-omitzero: true
          additionalProperties: {$ref: "#/components/schemas/CloudIdentity"}
        groups: {type: array, maxItems: 64, items: {type: string}, description: "Groups that the clusters authenticate themselves, for example by OIDC. They get permissions, but no kubeconfig."}
        clusterRoles:
          type: array
          maxItems: 64
          items: {$ref: "#/components/schemas/CloudClusterRole"}
        defaultRequests:
          type: object
          description: "Requests of containers that state none, by `cpu`, `memory` or `ephemeral-storage`; without one, the default limit."
          additionalProperties: {type: string}
        defaultLimits:
          type: object
          description: "Limits of containers that state none, by the same names. Both become a LimitRange in the namespace."
          additionalProperties: {type: string}
        keyAlgorithm: {$ref: "#/components/schemas/KeyAlgorithm"}
        expirationSeconds:
          type: integer
          format: int64
          description: "Lifetime of the certificates, 600 to 315360000 (ten years); the signer decides if absent or 0."
    KeyAlgorithm:
      type: string
      enum: [ECDSA-P256, RSA-4096, Ed25519]
      description: "Algorithm of the private key, which all clusters of the cloud share. The default is ECDSA-P256."
    CloudClusterRole:
      type: object
      additionalProperties: false
      required: [name]
      description: "An existing ClusterRole, such as `view` or `edit`, granted in the cloud's namespace."
      properties:
        name: {type: string}
        users: {type: array, maxItems: 64, items: {type: string}, description: "Users of the cloud who get it. Without `users` and `groups`, all users and groups do."}
        groups: {type: array, maxItems: 64, items: {type: string}, description: Groups of the cloud that get it.}
    CloudUser:
      type: object
      additionalProperties: false
      required: [userName]
      properties:
        userName: {type: string, maxLength: 128, description: "No control characters, and not the prefix `system:`, which Kubernetes reserves."}
        type: {type: string, description: "`certificate` only, which is the default."}
    CloudState:
      type: string
      enum: [Created, Instantiating, Instantiated, InstantiateFailed, Terminating, Terminated, TerminateFailed]
    LogicalCloudSummary:
      type: object
      additionalProperties: false
      required: [state, generation]
      description: Read only; ignored in requests.
      properties:
        state: {$ref: "#/components/schemas/CloudState"}
        generation: {type: integer, format: int64, description: "Grows with `instantiate` and `rotate-key`; 0 before the first."}
    LogicalCloudStatus:
      type: object
      additionalProperties: false
      required: [project, cloud, state, generation, revision, actions, clusters]
      properties:
        project: {type: string}
        cloud: {type: string}
        state: {$ref: "#/components/schemas/CloudState"}
        generation: {type: integer, format: int64, description: "Grows with `instantiate` and `rotate-key`; 0 before the first."}
        revision: {type: integer, format: int64, description: "Revision of the wanted state; grows with every action; 0 before the first."}
        commonName: {type: string, description: "Common name of the user's certificates; absent before there is a key."}
        actions:
          type: array
          description: "The last 32 actions, oldest first."
          items: {$ref: "#/components/schemas/CloudAction"}
        clusters:
          type: array
          description: "Cluster references, sorted by name."
          items: {$ref: "#/components/schemas/CloudClusterStatus"}
        pendingChanges:
          type: array
          description: "What was changed in a live cloud and reaches its clusters only with `update`."
          items: {$ref: "#/components/schemas/CloudChange"}
        name: {type: string, description: "The same as `cloud`. This and the following fields are EMCO's, and absent in the answers to actions."}
        states: {$ref: "#/components/schemas/CloudStates"}
        deployedStatus: {$ref: "#/components/schemas/CloudState"}
        readyStatus: {type: string, description: "Ready, NotReady or NotPresent."}
        readyCounts: {type: object, additionalProperties: {type: integer}, description: "Number of resources by `readyStatus`."}
        deployedCounts: {type: object, additionalProperties: {type: integer}, description: "Number of resources by `deployedStatus`."}
        clustersByApp: {type: array, items: {$ref: "#/components/schemas/AppClusters"}}
        resourcesByApp: {type: array, items: {$ref: "#/components/schemas/AppResources"}}
    CloudStates:
      type: object
      additionalProperties: false
      required: [statusctxid, actions]
      properties:
        statusctxid: {type: string, description: "The present instance."}
        actions: {type: array, items: {$ref: "#/components/schemas/CloudStateChange"}}
    CloudStateChange:
      type: object
      additionalProperties: false
      required: [state, instance, time, revision]
      properties:
        state: {type: string, description: "What was requested: Created, Instantiated, Updated, Terminated, InstantiateStopped or TerminateStopped."}
        instance: {type: string, description: "The generation."}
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
        readyStatus: {type: string, description: "Ready, NotReady or NotPresent."}
        deployedStatus: {type: string, description: "Pending, Retrying, Failed, Applied or Deleted."}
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
        kind: {type: string, description: "`reference`, `permission`, `quota`, `user`, `identity`, `group`, `cluster-role`, `label`, `annotation`, `default-request`, `default-limit`, `expiration`, `default-user`, or `restore` while a restore has left the cloud disputed."}
        name: {type: string}
        change: {type: string, description: "`added`, `changed` or `removed`."}
    CloudAction:
      type: object
      additionalProperties: false
      required: [action, time, revision, generation, by]
      properties:
        action: {type: string, description: "instantiate, update, terminate, rotate-key, stop, restore or move."}
        time: {type: string, format: date-time}
        revision: {type: integer, format: int64}
        generation: {type: integer, format: int64}
        by: {type: string, description: The caller's name.}
    CloudStep:
      type: string
      description: |
        The next step in one cluster. An operator must `instantiate` or `update` the cloud.
        The leader then generates the `key`, creates the `request`, approves it
        (`approval`), waits for the `certificate`, and applies (`apply`) namespace, quotas,
        roles and bindings until the cluster is `ready`. `denied` and `failed` are final
        until an `update`. A terminated cloud is at `remove`, then `removed`.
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
        ready: {type: boolean, description: "Whether all users have a valid credential, everything is applied, and the API server answers."}
        step: {$ref: "#/components/schemas/CloudStep"}
        reason: {$ref: "#/components/schemas/WaitReason"}
        certificate: {$ref: "#/components/schemas/CertificateStatus"}
        users:
          type: array
          x-go-type-skip-optional-pointer: false
          description: "All users, the default user first. `certificate` is that of the default user."
          items: {$ref: "#/components/schemas/CloudUserStatus"}
        remarks:
          type: array
          x-go-type-skip-optional-pointer: false
          description: "Problems that do not block any step: permissions that match no resource, labels that cannot be set, quotas without the defaults that they need, kubeconfigs that no longer log in, a namespace that a removal kept."
          items: {type: string}
        namespaceOutcome: {type: string, description: "After a removal: `deleted`, or `not-owned` if the namespace stays because Keysteward did not create it for the project. Absent if `remarks` says why it was kept, and for removals before feature level 15."}
        connectivity: {type: string, description: "Available, Retrying or Unknown."}
        resources: {type: array, x-go-type-skip-optional-pointer: false, items: {$ref: "#/components/schemas/CloudResource"}}
    CloudUserStatus:
      type: object
      additionalProperties: false
      required: [userName, credential, ready, step]
      properties:
        userName: {type: string}
        credential: {type: string, description: "`certificate` or `token`."}
        ready: {type: boolean, description: Whether the user can get a kubeconfig.}
        members:
          type: integer
          x-go-type-skip-optional-pointer: false
          description: For a team, how many members have a service account in the cluster. Only the leader's answer to `status` has it.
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
        action: {type: string, enum: [instantiate, update], description: What follows the changes.}
    DryRunChange:
      type: object
      additionalProperties: false
      required: [method, kind, name]
      properties:
        method: {type: string, enum: [POST, PUT, DELETE]}
        kind: {type: string, enum: [cloud, cluster, permission, quota, key-values], description: "`cluster` is a cluster reference."}
        name: {type: string}
        body: {type: object, description: The body of the real request., x-go-type: json.RawMessage, x-go-type-skip-optional-pointer: true}
    DryRunResult:
      type: object
      additionalProperties: false
      required: [refusals]
      properties:
        refusals: {type: array, items: {type: string}, description: "Messages that begin with `PROJECT/CLOUD:`. Empty if all is accepted."}
    WaitReason:
      type: object
      additionalProperties: false
      required: [code, message]
      description: Why the cluster waits or failed.
      properties:
        code:
          type: string
          description: |
            `cluster-unreachable`, `cluster-authority`, `cluster-unauthorized`,
            `forbidden`, `sealed`, `csr-pending-approval`, `signer-silent`, `foreign-csr`,
            `csr-gone`, `certificate-refused`, `clock`, `namespace-terminating`,
            `namespace-missing`, `apply-failed`, `stuck`, `kubeconfig-invalid`, `denied`,
            `failed`, `expired`, `other-cluster`, `label-taken`, `internal`,
            `certificate-rejected`, `rsync-unavailable`, `monitor-silent`, `login-refused`,
            `login-failed`, `namespace-not-owned`.
        message: {type: string, description: Description of the reason.}
        since: {type: string, format: date-time}
    CertificateStatus:
      type: object
      additionalProperties: false
      required: [state]
      description: "State of the present generation. `serial` and times belong to the newest stored certificate."
      properties:
        state: {$ref: "#/components/schemas/CertificateState"}
        requestName: {type: string, description: Name of the CertificateSigningRequest.}
        serial: {type: string}
        notBefore: {type: string, format: date-time}
        notAfter: {type: string, format: date-time}
        renewAt: {type: string, format: date-time, description: Time of the next renewal.}
    PendingKubeconfig:
      type: object
      additionalProperties: false
      required: [reference, step, reason, message, waiting]
      properties:
        reference: {type: string, description: The first pending cluster reference. Others can have other reasons.}
        step: {$ref: "#/components/schemas/CloudStep"}
        reason: {type: string, description: "Reason code as in the status; the step if there is none."}
        message: {type: string, description: "Description of the reason."}
        since: {type: string, format: date-time}
        waiting:
          type: array
          description: All pending cluster references.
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
        loadBalancerIP: {type: string, description: "An IP address; stored without other effect."}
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
      description: "A rule of a Role, or of a ClusterRole if the namespace is empty."
      properties:
        namespace: {type: string, description: "Empty means cluster-wide. Without this field, the answer is 400."}
        apiGroups: {type: array, maxItems: 64, items: {type: string}, description: "\"\" is the core group, which is also the default."}
        resources: {type: array, minItems: 1, maxItems: 64, items: {type: string}}
        verbs: {type: array, minItems: 1, maxItems: 64, items: {type: string}}
        resourceNames: {type: array, maxItems: 64, items: {type: string}, description: Limits the rule to objects with these names.}
        users: {type: array, maxItems: 64, items: {type: string}, description: "Users of the cloud who get it. Without `users` and `groups`, all users and groups do."}
        groups: {type: array, maxItems: 64, items: {type: string}, description: Groups of the cloud that get it.}
    ClusterQuota:
      type: object
      additionalProperties: false
      required: [metadata, spec]
      properties:
        metadata: {$ref: "#/components/schemas/ObjectMetadata"}
        spec:
          type: object
          description: "The hard limits of a ResourceQuota, such as `\"limits.cpu\": \"4\"`; at least one."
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
        value: {description: "Any JSON value, including null.", x-go-type: json.RawMessage, x-go-type-skip-optional-pointer: true}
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
      description: The state of the disk with the node's data folder.
      x-go-type-skip-optional-pointer: false
      additionalProperties: false
      required: [low, hangs]
      properties:
        low: {type: boolean, description: "Its free space is below `--min-free-disk`."}
        hangs: {type: boolean, description: It has not answered for so long that the node serves no client.}
    Severity:
      type: string
      enum: [critical, warning]
    Area:
      type: string
      enum: [keys, deposits, clouds, cluster]
    HealthState:
      type: string
      enum: [working, degraded, failing, paused, waiting, idle, unknown]
      description: |
        Expect further values, and show them as `unknown`.

        | state | meaning |
        | --- | --- |
        | `working` | its duties are known to be done |
        | `degraded` | some of its duties are not done, or an item concerns it |
        | `failing` | its duties are not done, or a critical item concerns it |
        | `paused` | signing is paused for all its keys |
        | `waiting` | it has no duties yet, such as before genesis or activation, or while it waits for keys |
        | `idle` | it is not in use, such as a free, quarantined or retired key |
        | `unknown` | the cluster cannot see its duties, such as those of keystores without a beacon node |
    Health:
      type: object
      additionalProperties: false
      required: [state, reason]
      description: Whether a pool, pod or key works.
      properties:
        state: {$ref: "#/components/schemas/HealthState"}
        since: {type: string, format: date-time, description: "When this state began. Absent if the answering node does not know that."}
        reason: {type: string, description: "One or two sentences that explain the state, such as who paused it and why."}
        items: {type: array, items: {$ref: "#/components/schemas/AttentionItem"}, description: "The items that concern it."}
        missingKeys: {type: array, items: {type: string}, description: "The first three public keys of a pod or pool that miss their attestations."}
    ObjectKind:
      type: string
      enum: [pool, pod, key]
    ObjectHealth:
      type: object
      additionalProperties: false
      required: [kind, name, keys, health]
      properties:
        kind: {$ref: "#/components/schemas/ObjectKind"}
        name: {type: string, description: "The name of a pool or pod, or a public key."}
        namespace: {type: string, description: Of a pod.}
        pool: {type: string, description: "The pool of a pod or key. Absent for the pool `default`."}
        shared: {type: boolean, description: "It is a shared pool, or belongs to one."}
        keys: {type: integer, description: The number of its keys.}
        lastSigned: {type: string, format: date-time, description: "When its latest attestation was signed. For an old one, this can be the start of its epoch. Absent if it is not known."}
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
      description: |
        Expect further values, and show them as `unknown`.

        | state | meaning |
        | --- | --- |
        | `done` | the keys that had to attest did, apart from normal losses on the chain: a minority of at most one key and 2 %, while no key is failing |
        | `partly` | fewer did |
        | `missed` | none did |
        | `paused` | none did, and they were paused |
        | `running` | the epoch can still get its votes |
        | `unknown` | anything else |
    EpochSource:
      type: string
      enum: [signed, chain]
      description: Whether the numbers count what the cluster has signed, or what has reached the chain.
    EpochCell:
      type: object
      additionalProperties: false
      required: [state]
      properties:
        state: {$ref: "#/components/schemas/EpochState"}
        source: {$ref: "#/components/schemas/EpochSource"}
        attested: {type: integer, description: Keys that attested.}
        expected: {type: integer, description: Keys that are known to have had to attest.}
        blocks: {type: integer, description: Blocks that were signed or reached the chain.}
        lostBlocks: {type: integer, description: Blocks that the chain lacks.}
        lostPayloads: {type: integer, description: "Those of `blocks` that earned no fees, because the chain lacks their payload."}
        forgotten: {type: boolean, description: "The state is `unknown` because the answering node has started or restarted since."}
    ValidatorCounts:
      type: object
      additionalProperties: false
      description: "Sums up the newest finished cell of all rows of the grid that the caller sees, including omitted rows."
      properties:
        attested: {type: integer, description: Validators that attested.}
        expected: {type: integer, description: Validators that are known to have had to attest.}
        unknown: {type: integer, description: "Other validators in pods, apart from those that are known to have no duties."}
        awaited: {type: integer, description: "Validators whose attestations are awaited after a start or a resume. Absent if they are no more than a healthy chain loses."}
        concern: {type: string, description: "A headline if the caller's pods or shared pools are failing, degraded or paused. A single lost attestation causes none."}
    EpochRow:
      type: object
      additionalProperties: false
      required: [object, summary, cells]
      properties:
        object: {$ref: "#/components/schemas/ObjectHealth"}
        source: {$ref: "#/components/schemas/EpochSource"}
        summary: {type: string, description: A sentence that sums up the cells.}
        cells: {type: array, items: {$ref: "#/components/schemas/EpochCell"}, description: "One for each epoch, the oldest first."}
    LeaderSpan:
      type: object
      additionalProperties: false
      required: [name, since]
      properties:
        name: {type: string, description: "The leader's name. It is empty for a time without one."}
        since: {type: string, format: date-time}
    EpochGrid:
      type: object
      additionalProperties: false
      description: "The duties of the latest 64 epochs, or of all since genesis. It has no rows if the caller sees no validators, or the chain's clock is unknown."
      properties:
        firstEpoch: {type: integer, format: int64, description: The epoch of the first cell of each row.}
        start: {type: string, format: date-time, description: The start of that epoch.}
        epochSeconds: {type: integer, format: int64}
        leaders: {type: array, items: {$ref: "#/components/schemas/LeaderSpan"}, description: "The known leaders of that time, the oldest first."}
        rows: {type: array, items: {$ref: "#/components/schemas/EpochRow"}, description: "The worst first. The overview has at most 12."}
        totalRows: {type: integer, description: "Number of rows, including omitted ones."}
    Attention:
      type: object
      additionalProperties: false
      required: [items, total]
      properties:
        items: {type: array, items: {$ref: "#/components/schemas/AttentionItem"}, description: "Critical ones first, then those about lost duties, then the oldest. At most 20 of each code."}
        total: {type: integer, description: "Number of items, including omitted ones."}
    AttentionItem:
      type: object
      additionalProperties: false
      required: [code, severity, area, title, text, since, action]
      description: "Something that needs a person."
      properties:
        code: {type: string, description: "Stable. docs/reference/items.md lists the codes."}
        severity: {$ref: "#/components/schemas/Severity"}
        area: {$ref: "#/components/schemas/Area"}
        title: {type: string, description: "A few words."}
        text: {type: string, description: "What is wrong and what it means."}
        since: {type: string, format: date-time, description: "When the problem began, unless `sinceUnknown` is set."}
        sinceUnknown: {type: boolean, description: "The problem may be much older than `since`, which is only when the answering node first saw it."}
        object: {type: string, description: "NAMESPACE/POD, PROJECT/CLOUD, PROVIDER/CLUSTER, a node ID or an account; absent for the whole cluster."}
        action: {type: string, description: "What to do."}
        command: {type: string, description: "A shell command for the action."}
    Overview:
      type: object
      additionalProperties: false
      required: [at, node, ageMs, seeded, attention, keys, deposits, clouds, cluster]
      properties:
        at: {type: string, format: date-time, description: "Time of the figures."}
        node: {type: string, description: "ID of the answering node."}
        ageMs: {type: integer, format: int64, description: "Time since its last contact with a leader; -1 if there was none."}
        network: {type: string, description: "The server's --network."}
        seeded: {type: boolean, description: "Whether the cluster has a seed."}
        unused: {$ref: "#/components/schemas/Unused"}
        outage: {type: string, description: "A headline that says why the cluster cannot work, and what has stopped. Absent while it works."}
        attention: {$ref: "#/components/schemas/Attention"}
        notes: {type: array, items: {type: string}, description: "Sentences on settings that can cost fees, and on what is not checked. They raise no alert."}
        failingPods: {type: array, items: {$ref: "#/components/schemas/ObjectHealth"}, description: "The first 20 failing pods of shared pools that have no item of their own. They raise no alert."}
        grid: {$ref: "#/components/schemas/EpochGrid"}
        validators: {$ref: "#/components/schemas/ValidatorCounts"}
        keys: {$ref: "#/components/schemas/KeyFigures"}
        postQuantum: {type: array, items: {$ref: "#/components/schemas/PQPoolCounts"}, description: "The caller's pools before the Izar fork. Absent until Heze is scheduled or the cluster uses post-quantum keys."}
        deposits: {$ref: "#/components/schemas/DepositFigures"}
        money: {$ref: "#/components/schemas/Money"}
        duties: {$ref: "#/components/schemas/Duties"}
        chain: {$ref: "#/components/schemas/ChainFigures"}
        chainDuties: {$ref: "#/components/schemas/ChainDuties"}
        confirmations: {type: array, items: {$ref: "#/components/schemas/Confirmation"}, description: "One for each reachable member with --confirm-attestations. Absent for limited callers."}
        signingRefusals: {type: array, items: {$ref: "#/components/schemas/SigningRefusals"}, description: "Most frequent first."}
        clouds: {$ref: "#/components/schemas/CloudFigures"}
        cluster: {$ref: "#/components/schemas/ClusterFigures"}
    Unused:
      type: object
      additionalProperties: false
      description: "The products that the cluster does not use. Absent if it uses both."
      properties:
        validators: {type: boolean, description: "The cluster has no network, seed, key or pool, and no pod asks for keys."}
        clouds: {type: boolean, description: "The answering node has `--logical-clouds off`."}
    KeyFigures:
      type: object
      additionalProperties: false
      required: [counts, pods, waitingPods, namespaces]
      properties:
        pools: {type: array, items: {$ref: "#/components/schemas/Pool"}, description: "Absent if there is only the pool `default`."}
        counts: {type: object, additionalProperties: {type: integer, format: int64}, description: "Keys by state."}
        pods: {type: integer, description: "Pods that hold keys or are in a shared pool."}
        brokenPods: {type: integer, description: "Those of them whose health is failing."}
        waitingPods: {type: integer, description: "Pods with a pending request."}
        namespaces: {type: array, items: {$ref: "#/components/schemas/NamespaceFigures"}, description: "The 100 with the most keys, in that order."}
        quarantine: {$ref: "#/components/schemas/QuarantineFigures"}
    QuarantineFigures:
      type: object
      additionalProperties: false
      required: [keys]
      description: "Keys in quarantine that belong to no pod, such as imported ones. Absent if there are none. Limited callers get those of their pools."
      properties:
        keys: {type: integer}
        unconfirmed: {type: integer, description: "Quarantined keys that wait for an operator's confirmation."}
        delayed: {type: integer, description: "Confirmed keys without an expected end. The key's `restsUntil` says what it waits for."}
        endsAt: {type: string, format: date-time, description: "Estimate of when the last of the other keys leaves the quarantine."}
    NamespaceFigures:
      type: object
      additionalProperties: false
      required: [name, pods, keys]
      properties:
        name: {type: string}
        pods: {type: integer}
        keys: {type: integer, description: "Distinct keys that its pods serve."}
    DepositFigures:
      type: object
      additionalProperties: false
      required: [counts, pending]
      properties:
        counts: {type: object, additionalProperties: {type: integer, format: int64}, description: "Deposits that are not final, by state."}
        pending: {type: integer, format: int64, description: "Their sum."}
        waiting: {$ref: "#/components/schemas/Reason"}
        queue: {$ref: "#/components/schemas/QueueFigures"}
    QueueFigures:
      type: object
      additionalProperties: false
      required: [keys, length]
      description: "Keys without a validator whose deposit waits in the beacon chain's queue. Absent if there are none. Limited callers get those of their pools."
      properties:
        keys: {type: integer}
        length: {type: integer, description: "Queued deposits of all parties."}
        lastExpected: {type: string, format: date-time, description: "Estimate of when the last of the keys leaves the queue."}
    KeyExit:
      type: object
      additionalProperties: false
      required: [state, submittedAt]
      description: "A voluntary exit that the cluster has submitted. Absent once the validator has exited."
      properties:
        state: {type: string, description: "`submitted` while the chain lacks it, `overdue` if that has lasted four epochs, and `included` once the chain shows it."}
        submittedAt: {type: string, format: date-time}
    CredentialCounts:
      type: object
      additionalProperties: false
      required: [kinds, addresses]
      description: "The keys of a pool that are paid for and not retired, by their `currentCredentials`. Only in the answer about one pool."
      properties:
        kinds: {type: object, additionalProperties: {type: integer, format: int64}, description: "Keys by the first byte of their credentials, such as `0x01`, or `unknown`."}
        addresses: {type: array, items: {$ref: "#/components/schemas/AddressCount"}, description: "The 20 withdrawal addresses with the most keys."}
        otherAddresses: {type: integer, description: "Withdrawal addresses that are not listed."}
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
      description: "Where the deposit of a key without a validator waits in the beacon chain's queue. Only in answers of the leader."
      properties:
        place: {type: integer, description: "1 is next."}
        length: {type: integer, description: "Queued deposits of all parties."}
        expected: {type: string, format: date-time, description: "Estimate of when the chain creates the validator."}
    ChainFigures:
      type: object
      additionalProperties: false
      description: "The beacon chain, as the leader last read it. Absent without a beacon node."
      properties:
        fork: {$ref: "#/components/schemas/Fork"}
        scheduledForks: {type: array, items: {$ref: "#/components/schemas/Fork"}, description: "Those of the next 14 days."}
        finalizedEpoch: {type: integer, format: int64, description: "Absent if it was not read within four epochs."}
        notFinalizing: {type: boolean, description: "The chain is in an inactivity leak."}
        startsAt: {type: string, format: date-time, description: "The genesis time, while it is still to come. It needs no beacon node."}
    Fork:
      type: object
      additionalProperties: false
      required: [name, epoch, at, known]
      properties:
        name: {type: string}
        epoch: {type: integer, format: int64}
        at: {type: string, format: date-time}
        known: {type: boolean, description: "Whether the version of the answering node knows the fork."}
    Money:
      type: object
      additionalProperties: false
      required: [account, balanceWei, inFlightWei, waitingWei, missingWei, leftWei, keysLeft, gasPriceWei, at]
      description: "The funding account, in wei. Absent for limited callers, and before the leader has seen the account."
      properties:
        account: {type: string}
        balanceWei: {type: string}
        inFlightWei: {type: string, description: "Maximum cost of signed deposits."}
        waitingWei: {type: string, description: "Cost of planned deposits."}
        missingWei: {type: string, description: "Amount that the balance lacks for both."}
        leftWei: {type: string, description: "Balance minus inFlightWei, at least 0."}
        keysLeft: {type: integer, format: int64, description: "Further deposits that the balance pays after the signed and planned ones, at the present gas price."}
        gasPriceWei: {type: string}
        maxFeeWei: {type: string, description: "The answering node's --max-fee-gwei."}
        at: {type: string, format: date-time}
    Duties:
      type: object
      additionalProperties: false
      required: [signed, missed, hours]
      description: "Requests to the remote signer for blocks, payloads and attestations within 24 hours, summed over the members. Duties that no validator client requested are unknown. Absent for limited callers and without a remote signer."
      properties:
        signed: {type: integer, format: int64}
        missed: {type: integer, format: int64, description: "Requests without a signature."}
        since: {type: string, format: date-time, description: "Start of the counts, if all members have restarted together within 24 hours."}
        silentKeys: {type: integer, description: "Keys of the remote signer without an attestation in two epochs. Counted while the chain's duties are unknown."}
        hours: {type: array, items: {$ref: "#/components/schemas/DutyHour"}, description: "24 hours, oldest first."}
    SigningRefusals:
      type: object
      additionalProperties: false
      required: [reason, detail, count, first, last]
      description: "Requests of one pod that the remote signer did not answer with 200, for one reason, summed over the members. Listed until 15 minutes after the last one. What is unknown of the pod is absent."
      properties:
        namespace: {type: string}
        pod: {type: string}
        podUid: {type: string}
        reason: {type: string, description: "As in the metric keysteward_signatures_refused_total."}
        detail: {type: string, description: "The last answer."}
        corrected: {type: boolean, description: "Only for `fee-recipient`: the pod has since named the pool's address for each refused key."}
        unverified: {type: integer, format: int64, description: "How many of them were votes that failed only because a member's beacon nodes were silent or lacked the block."}
        count: {type: integer, format: int64}
        first: {type: string, format: date-time}
        last: {type: string, format: date-time}
    DutyCounts:
      type: object
      additionalProperties: false
      required: [attested, missedAttestations, proposed, missedProposals]
      properties:
        attested: {type: integer, format: int64, description: "Attestations that a canonical block includes."}
        missedAttestations: {type: integer, format: int64}
        proposed: {type: integer, format: int64}
        missedProposals: {type: integer, format: int64}
        lostPayloads: {type: integer, format: int64, description: "Proposed blocks that earned no fees, because the chain lacks their payload."}
        syncMessages: {type: integer, format: int64, description: "Included sync committee messages, one for each seat and block."}
        missedSyncMessages: {type: integer, format: int64}
        paidElsewhere: {type: integer, format: int64, description: "Proposed blocks that paid another address than their pool's fee recipient."}
        paymentUnknown: {type: integer, format: int64, description: "Proposed blocks of which it is unknown whether they paid their pool."}
    MissReason:
      type: string
      enum: [unassigned, paused, not-asked, refused, not-signed, late, outage, restore, starting, chain, builder, unknown]
      description: "Why a duty was missed, judged by the state in its slot. If that is not known, as for keystores, it is unknown for a proposal and absent for attestations. starting: the key had just left its quarantine or changed its pool. chain: the votes of all other validators are missing too. builder: a builder withheld the payload. outage: the cluster had no leader. not-signed is not-asked or refused. late: signed, but not included."
    ChainDuties:
      type: object
      additionalProperties: false
      required: [epoch, ended]
      description: "Duties as the beacon chain recorded them. Absent without a beacon node. Limited callers get their pods and proposals."
      properties:
        epoch: {type: integer, format: int64, description: "The last epoch that was read."}
        ended: {type: string, format: date-time, description: "Its end."}
        day: {$ref: "#/components/schemas/DutyCounts"}
        since: {type: string, format: date-time, description: "Start of the first epoch that day includes."}
        unreadEpochs: {type: integer, description: "Epochs after `since` that are missing from `day`, because no beacon node served them."}
        hours: {type: array, items: {$ref: "#/components/schemas/ChainHour"}, description: "The 24 hours that day sums up, oldest first."}
        pools: {type: array, items: {$ref: "#/components/schemas/DutyGroup"}, description: "Duties of each pool in `epoch`; absent if that epoch ended more than four epochs ago."}
        pods: {type: array, items: {$ref: "#/components/schemas/DutyGroup"}, description: "Duties of each pod in `epoch`, absent like `pools`; up to 200, the worst first. An entry without a pod has shared keys, or keys that no pod held for the whole epoch."}
        poolDays: {type: array, items: {$ref: "#/components/schemas/PoolDay"}, description: "By name. Each hour counts up to 32 pools."}
        upcoming: {type: array, items: {$ref: "#/components/schemas/Proposal"}, description: "In this epoch and the next."}
        missedProposals: {type: array, items: {$ref: "#/components/schemas/Proposal"}, description: "The last 64 within 24 hours."}
        lostPayloads: {type: array, items: {$ref: "#/components/schemas/Proposal"}, description: "The last 64 blocks within 24 hours that earned no fees, because the chain lacks their payload."}
        paidElsewhere: {type: array, items: {$ref: "#/components/schemas/Proposal"}, description: "The last 64 blocks within 24 hours that paid another address than their pool's fee recipient."}
    PoolDay:
      type: object
      additionalProperties: false
      required: [pool, done, missed, missedByHour]
      description: Attestations and proposals of a pool within 24 hours.
      properties:
        pool: {type: string}
        done: {type: integer, format: int64}
        missed: {type: integer, format: int64}
        missedByHour: {type: array, items: {type: integer, format: int64}, description: "24 hours, up to the present one."}
    Confirmation:
      type: object
      additionalProperties: false
      required: [member, needed, mode, beaconNodes]
      description: "How a member confirms attestations."
      properties:
        member: {type: string, description: "Its name."}
        needed: {type: integer, description: "Its --confirm-attestations."}
        mode: {type: string, description: "Its --confirm-mode."}
        beaconNodes: {type: array, items: {$ref: "#/components/schemas/BeaconNodeView"}}
    BeaconNodeView:
      type: object
      additionalProperties: false
      required: [host, state]
      description: "What a beacon node last told a member about the chain."
      properties:
        host: {type: string}
        state: {type: string, description: "agrees, differs, syncing, silent, or not-asked (in the first epoch after a start)."}
        source: {type: string, description: "The epoch, a slash, and the first four bytes of the root."}
        target: {type: string, description: "Like source."}
        detail: {type: string, description: "Why it is syncing or silent."}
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
        failing: {type: integer, format: int64, description: "Keys that also missed the epoch before, or all keys of a pod that stopped. Pauses, restores and outages of the cluster do not count."}
        failingSync: {type: integer, format: int64, description: "Keys that missed most of their sync committee messages."}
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
        refusal: {type: string, description: "The signer's reason, if why is refused."}
        paidTo: {type: string, description: "Only in paidElsewhere: who got the fees."}
        paidBy: {type: string, description: "Only in paidElsewhere, before Gloas: the builder that paid the fees to the other address."}
        owedTo: {type: string, description: "Only in paidElsewhere: the pool's fee recipient. Absent if it has none, and the block paid the zero address."}
    KeyDuties:
      type: object
      additionalProperties: false
      required: [epoch, counts, missedInRow]
      description: "What the chain recorded of a validator during the present leadership. Like pause, only in the answer about one key."
      properties:
        epoch: {type: integer, format: int64, description: "The last epoch that was read."}
        counts: {$ref: "#/components/schemas/DutyCounts"}
        missedInRow: {type: integer, format: int64, description: "Attestations missed in a row with the present holder, up to that epoch."}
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
        counts: {type: object, additionalProperties: {type: integer, format: int64}, description: "Logical clouds by CloudState."}
        kubeconfigs: {type: integer, description: "One for each user of an instantiated cloud in each of its Kubernetes clusters."}
        ready: {type: integer, description: "Those that work: the user has a credential, the cloud is applied, and the API server answers."}
    ClusterFigures:
      type: object
      additionalProperties: false
      required: [leader, term, failureTolerance, members]
      properties:
        leader: {type: string, description: "Node ID; empty without a leader."}
        term: {type: integer, format: int64}
        failureTolerance: {type: integer, description: "Voters that can fail while an unsealed voter still reaches a majority."}
        removed: {type: boolean, description: "The answering node was removed from the cluster, so its figures are outdated."}
        heldFeatureLevel: {type: integer, description: "The feature level, if the leader's --max-feature-level keeps it from being raised."}
        members: {type: array, items: {$ref: "#/components/schemas/MemberFigures"}}
        leaders: {type: array, items: {$ref: "#/components/schemas/Leadership"}, description: "The last 10 in the audit records, newest first."}
        commits: {type: array, items: {$ref: "#/components/schemas/CommitMinute"}, description: "Minutes of the last hour that had commits, oldest first. Absent for limited callers."}
        backups: {$ref: "#/components/schemas/Backups"}
    MemberState:
      type: string
      enum: [leader, in-sync, lagging, joining, sealed, no-leader, unreachable, unknown]
    MemberFigures:
      type: object
      additionalProperties: false
      required: [id, name, voter, state, lag]
      description: "A member as it last described itself to the answering node. Limited callers get the required fields only."
      properties:
        id: {type: string}
        name: {type: string}
        voter: {type: boolean}
        state: {$ref: "#/components/schemas/MemberState"}
        lag: {type: integer, format: int64, description: "Missing log entries; -1 if unknown."}
        heard: {type: string, format: date-time, description: "Time of its last answer."}
        version: {type: string}
        diskFreeBytes: {type: integer, format: int64}
        diskTotalBytes: {type: integer, format: int64}
        snapshotAt: {type: string, format: date-time}
        certificateExpires: {type: string, format: date-time, description: "The first expiry among its TLS certificates."}
    Leadership:
      type: object
      additionalProperties: false
      required: [node, name, term, since]
      properties:
        node: {type: string, description: "Node ID."}
        name: {type: string}
        term: {type: integer, format: int64}
        since: {type: string, format: date-time}
    CommitMinute:
      type: object
      additionalProperties: false
      required: [start, entries, medianMs, p99Ms]
      description: "Time from writing a log entry to its commit, within 10 %."
      properties:
        start: {type: string, format: date-time}
        entries: {type: integer, format: int64}
        medianMs: {type: number, format: double}
        p99Ms: {type: number, format: double}
    Event:
      type: object
      additionalProperties: false
      required: [id, seq, at, area, action, title, object]
      description: "An audit record, without hash and addresses."
      properties:
        id: {type: string, description: "For Last-Event-ID."}
        seq: {type: integer, format: int64, description: "Sequence number of the audit record."}
        at: {type: string, format: date-time}
        area: {$ref: "#/components/schemas/Area"}
        action: {type: string}
        title: {type: string, description: "The action in words."}
        summary: {type: string, description: "What happened, and to what, such as `staking/shared-2 began to attest`. The words can change."}
        note: {type: string, description: "The parts of `detail` that the summary omits, in readable form."}
        object: {type: string}
        detail: {type: string}
        by: {type: string, description: "Name of the caller or controller, or `leader` and the name of that member."}
        credential: {type: string, description: "How the caller authenticated, such as `token 1f0c35a2b4d68e97`, because several credentials can have one name. Only callers who may read audit records get the IDs of other credentials than stored tokens. Absent for pods and controllers, and before 0.11.0."}
        refused: {type: string, description: "Code of the refusal; absent if the request was accepted."}
        unchanged: {type: boolean, description: "The event changed nothing: it records a refusal, a download or a backup. A controller need not reconcile after it. Absent for a change."}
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
        events: {type: array, items: {$ref: "#/components/schemas/Event"}, description: "The newest 1,000, oldest first. Consecutive equal records are one event."}
        notes: {type: array, items: {type: string}, description: "Sentences that say where the records begin, and what they cannot show."}
    Heartbeat:
      type: object
      additionalProperties: false
      required: [at, node, leader, ageMs, attention]
      properties:
        at: {type: string, format: date-time}
        node: {type: string}
        leader: {type: string, description: "Node ID; empty without a leader."}
        ageMs: {type: integer, format: int64, description: "Time since the last contact with a leader; -1 if there was none."}
        attention: {type: integer, description: "Number of items that need the caller's attention."}
    Session:
      type: object
      additionalProperties: false
      required: [name, role, method]
      properties:
        name: {type: string}
        role: {type: string}
        method: {type: string, description: "token, token-file, certificate or oidc."}
        namespaces: {type: array, items: {type: string}}
        projects: {type: array, items: {type: string}}
        pools: {type: array, items: {type: string}}
        expires: {type: string, format: date-time, description: "End of the session of a browser or a command line; absent without one."}

    SignInPage:
      type: object
      additionalProperties: false
      required: [url]
      properties:
        url: {type: string, description: "The address of the web page, without a path."}

    SignInCode:
      type: object
      additionalProperties: false
      required: [code, verifier]
      properties:
        code: {type: string}
        verifier: {type: string, description: The code verifier of RFC 7636.}

    SessionToken:
      type: object
      additionalProperties: false
      required: [token]
      properties:
        token: {type: string, description: A secret bearer token.}

    OwnClouds:
      type: object
      additionalProperties: false
      required: [clouds, subject, contact]
      properties:
        clouds:
          type: array
          items: {$ref: "#/components/schemas/OwnCloud"}
        email: {type: string, description: "The person's address; absent unless the provider has verified it."}
        subject: {type: string}
        contact: {type: string, description: Whom to ask for access.}
        incomplete: {type: boolean, description: "The provider did not return the person's groups or address, so clouds may be missing from the list. `omittedGroups` is then at least 1."}
        omittedGroups: {type: integer, description: "How many of the person's groups did not fit into the session, although clouds name them. See the parameter `cloud` of `/v1/session/oidc`."}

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
        group: {type: string, description: "The group through which the person has the user, if that is a team."}
        unavailable: {type: array, items: {type: string}, description: "The references in whose clusters users cannot log in at present."}
        inactive: {type: boolean, description: "The identity gets no kubeconfig, because it is suspended, or the cloud was not updated since it was set."}

    CloudIdentity:
      type: object
      description: A person at the OIDC provider, named by `email` or `subject`, or a team, named by `group`.
      additionalProperties: false
      properties:
        email: {type: string, description: "It counts only if the provider has verified it. Letter case is ignored."}
        subject: {type: string, description: "The claim `sub`."}
        group: {type: string, description: "A group of the provider, exactly as its claim has it. Each member gets the user's rights under her own name."}
        suspended: {type: boolean, description: "The person gets nothing. A restore sets this, and it stays until the identity is sent without it."}

    Person:
      type: object
      description: A person at the OIDC provider, named by either `email` or `subject`.
      additionalProperties: false
      properties:
        email: {type: string, description: "Letter case is ignored. It also matches an address that the provider has not verified."}
        subject: {type: string, description: "The claim `sub`."}
        reason: {type: string, description: "Why the person is suspended; at most 200 bytes. Only admins, operators, auditors and viewers see it."}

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
        subjects: {type: array, items: {type: string}, description: "The subjects that have used the address. They get no kubeconfigs of their own, but keep their roles."}
        sessionsEnded: {type: boolean, description: "Only for a lifted suspension: the person's earlier sessions stay invalid."}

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
        deletedAccounts: {type: integer, description: How many service accounts this request has deleted.}
        subjects: {type: array, items: {type: string}, description: The subjects that have used the suspended address.}
        renamed: {type: array, items: {type: string}, description: "The subjects that also use another address, under which they keep any role."}
        gaps: {type: array, items: {type: string}, description: "Ways in which the person may still have access, each with its remedy."}
        tokens:
          type: array
          description: The access tokens that have the person's name, or were created by the person or by such a token. They stay valid.
          items: {$ref: "#/components/schemas/PersonToken"}
        downloads:
          type: array
          description: The filters for `/v1/audit` that show which secrets the person has requested.
          items: {$ref: "#/components/schemas/PersonDownloads"}
        pending:
          type: array
          description: The Kubernetes clusters in which a token of a suspended person may still work. The leader keeps trying.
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
