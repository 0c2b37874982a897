package refusaltext

// messages has the message for each reason. The names of arguments are in braces.
var messages = map[string]string{ //nolint:gosec // no credentials
	"account-incomplete": "a funding account needs a chain ID, a genesis hash, an address and a nonce below 2^63",
	"account-settled":    "the next nonce of funding account {account} on chain {chain} is already known",
	"account-stopped":    "deposits from funding account {account} on chain {chain} are stopped: {reason}",
	"account-unknown":    "funding account {account} on chain {chain} is unknown",
	"account-unsettled": "the cluster has not yet determined which deposits were made from funding account " +
		"{account} on chain {chain} after the restored backup was taken",
	"address-invalid":     "invalid address of {bytes} bytes",
	"advance-invalid":     "cannot skip nonces from {from} to {to}",
	"advance-outdated":    "cannot skip nonces from {from}: the next nonce is {next}",
	"advance-signed":      "cannot skip nonces from {from}: the deposit for key {key} uses one of them",
	"advance-unconfirmed": "cannot skip nonces below {to}: an operator confirmed only those below {confirmed}",
	"amount-invalid":      "invalid amount {amount}",
	"amount-too-long":     "invalid amount of {digits} digits",
	"attestation-below-watermark": "another validator may have signed with key {key} until epoch {low-target}: " +
		"an attestation needs a later target and a source of at least {low-source}, " +
		"but this one has source {source} and target {target}",
	"attestation-epochs-invalid": "invalid attestation of key {key}: " +
		"source epoch {source} is after target epoch {target}",
	"attestation-slot-differs": "invalid attestation: slot {slot} is not in its target epoch {target}",
	"attestation-source-assumed": "another validator may have signed with key {key} and source epoch {assumed}, " +
		"so an attestation needs a source of at least {assumed}, but this one has {source}: " +
		"check that the pod's beacon node is synced. If the chain is not justifying epochs, see keysteward status, " +
		"which needs --beacon-api on the servers to detect that",
	"attestation-source-low": "key {key} signed an attestation with source epoch {last}: " +
		"one with source epoch {source} could surround it or be surrounded",
	"attestation-target-used": "key {key} signed an attestation with target epoch {last}: " +
		"another one with target epoch {target} could be slashed",
	"backup-checksum-differs": "the SHA-256 checksum of the uploaded backup does not match",
	"backup-cluster-missing":  "a restore needs the backup's cluster ID",
	"backup-differs":          "the backup's cluster ID or Raft index differs from the one specified",
	"backup-level-high": "the backup has feature level {backup}, but the cluster has {level}: upgrade all members " +
		"(a new cluster raises its level within seconds)",
	"backup-part-invalid":  "invalid backup part of {bytes} bytes: expected 1 to {most}",
	"backup-part-outdated": "the next part of the backup is {next}, not {part}",
	"backup-too-large":     "the backup is too large: expected at most {most-bytes} bytes in {most-parts} parts",
	"backup-unreadable":    "the backup is unreadable",
	"backup-upload-lost":   "no backup is being uploaded for restore {restore}: start again with part 0",
	"block-below-watermark": "another validator may have signed with key {key} until slot {low}, " +
		"so the block for slot {slot} is refused",
	"block-slot-used": "key {key} signed a block at slot {last}: " +
		"another one at slot {slot} could be slashed",
	"certificate-code-invalid": "a report of a stuck certificate must have the code {code}",
	"certificate-in-removal":   "certificate {certificate} is being removed",
	"certificate-invalid": "invalid certificate of {bytes} bytes " +
		"with serial number {serial}, valid from {from} to {to}",
	"certificate-missing": "{object} has no certificate " +
		"for cluster reference {reference} in generation {generation}",
	"certificate-outdated": "certificate {project}/{cloud}/{reference} " +
		"is in generation {current}, not {generation}",
	"certificate-request-count-invalid": "{requests} certificate requests: expected 1 to {most}",
	"certificate-request-outdated": "outdated report about request {request} of round {round}: certificate " +
		"{certificate} has request {current} of round {current-round} (waiting: {waiting})",
	"certificate-requests-outdated":  "all certificate requests are outdated",
	"chain-differs":                  "chain {chain} has genesis {genesis}, not {given}",
	"ciphertext-count-invalid":       "{ciphertexts} secrets to re-encrypt: expected 1 to {most}",
	"ciphertext-invalid":             "invalid encrypted key of {bytes} bytes",
	"ciphertext-version-not-current": "data encrypted with data key version {version}: expected {current}",
	"ciphertext-version-outdated":    "data encrypted with data key version {version}: expected {oldest} to {current}",
	"chain-disproved": "nothing was confirmed: key {key} has source epoch {source} in its history, but the beacon " +
		"nodes' chain has justified only epoch {justified}. Either its signer followed another chain, or the " +
		"source was assumed by another cluster or by a version before 0.9.0. This key must wait until the chain " +
		"justifies that epoch. If the signers of the other keys followed this chain, " +
		"repeat the command with only those keys: keysteward keys show lists an assumed source for them",
	"chain-head-early": "the former signer of key {key} may have voted until epoch {epoch}, " +
		"but the beacon nodes' head is in epoch {head}: nothing was confirmed; " +
		"repeat the command once the chain has a block in epoch {epoch} or later",
	"keystores-head-early": "pods with keystores may have voted until epoch {epoch}, " +
		"but the beacon nodes' head is in epoch {head}: " +
		"nothing was confirmed; repeat the command once the chain has a block in the present epoch",
	"cloud-action-not-possible": "cannot {action} {object}, which is {state}: it must be {states}",
	"cloud-action-unknown":      "unknown action {action} of a logical cloud",
	"cloud-field-fixed":         "{object} is {state}: to change its namespace or key algorithm, " + TerminateFirst,
	"cloud-full":                "logical cloud {project}/{cloud} has reached the limit of {most} objects of this kind",
	"cloud-incomplete":          "{object} needs a namespace and a user",
	"cloud-key-exists":          "{object} already has its key of generation {generation}",
	"cloud-key-incomplete": "a cloud's key needs a ciphertext, a public key and a request, " +
		"of 1 to {most} bytes each",
	"cloud-key-name-invalid": "a cloud's key needs a common name of 1 to {most} bytes",
	"cloud-key-outdated": "the key for {object} is from generation {generation}, " +
		"but the cloud is {state} in generation {current}",
	"cloud-level-0": "logical cloud {project}/{cloud} has level 0, so it has no {what}: " +
		"use a cloud of level 1",
	"cloud-level-fixed": "the level of {object} cannot be changed: delete it and create it again",
	"cloud-live": "{object} is {state}: to change more than its metadata, upgrade all members, or " +
		TerminateFirst,
	"cloud-not-terminated":        "{object} is {state}: " + TerminateFirst,
	"cloud-request-count-invalid": "{requests} certificate requests: expected at most {most}",
	"cloud-stopped":               "logical cloud {project}/{cloud} is already stopped",
	"cloud-terminating":           "{object} is {state}: wait until it is Terminated or TerminateFailed",
	"cloud-unknown":               "logical cloud {project}/{cloud} does not exist",
	"cloud-without-permission": "logical cloud {project}/{cloud} " +
		"needs a user permission on its primary namespace {namespace}",
	"cloud-without-reference": "logical cloud {project}/{cloud} needs a cluster reference",
	"cluster-differs": "{object} is not the Kubernetes cluster that its logical clouds were applied to: " +
		"its UID is {given}, expected {uid}",
	"cluster-has-work": "logical cloud {project}/{cloud} has pending changes in {object}: see keysteward clouds status",
	"cluster-unknown":  "Kubernetes cluster {provider}/{cluster} does not exist",
	"command-empty":    "the command is empty",
	"command-too-long": "command of {bytes} bytes: expected at most {most}",
	"custody-was-remote": "pod {pod} with UID {uid} has used the remote signer, so it cannot get keystores: " +
		"start a new pod, or use another --pod-uid",
	"custody-differs": "pod {pod} cannot use both keystores and the remote signer: it already has or has requested " +
		"keys of the other kind (remote signer: {remote})",
	"data-key-in-use": "data key version {version} is still in use",
	"deposit-data-invalid": "invalid deposit for key {key}: withdrawal credentials of {credentials-bytes} bytes, " +
		"signature of {signature-bytes} bytes",
	"deposit-not-pending": "the deposit for key {key} is not pending",
	"deposit-not-planned": "no deposit is planned for key {key}",
	"deposit-transaction-invalid": "invalid deposit transaction for key {key}: " +
		"{bytes} bytes, hash of {hash-bytes} bytes",
	"erasure-after-undone-import": "key {key} counts as exported only because a restore has undone its import, so " +
		"the keystore of the earlier export may no longer exist: import the key, and export it again",
	"erasure-count-invalid": "cannot erase {keys} keys: expected 1 to {most}",
	"erasure-during-exit": "the exit of key {key} is not on the chain yet, " +
		"and the cluster may have to send it again: wait until the chain shows it",
	"erasure-of-derived": "key {key} is derived from the seed, so it has no secret of its own to erase: " +
		"only imported keys have one",
	"erasure-of-retired": "key {key} was retired without an export, and its stake is not withdrawn, so the cluster " +
		"may have the only copy of its secret: erase the secret after the withdrawal, but do not exit a " +
		"validator that its owner still runs",
	"erasure-of-staked": "the cluster may have the only copy of the secret of key {key}, because the key is " +
		"neither exported nor retired with its stake withdrawn: export the key, or exit it and wait for the " +
		"withdrawal",
	"erasure-unconfirmed": "key {key} counts as exported ({export}), but its keystore may never have been " +
		"received: open the keystore of that export with its password, then confirm with --keystores-opened",
	"export-id-invalid": "an export needs an ID of 1 to {most} bytes",
	"feature-level-low": "this operation needs feature level {needed}, but the cluster has {level}: " +
		"upgrade all members",
	"fence-outdated":         "the allocation of pod {pod} has fence {current}, not {fence}",
	"final-block-incomplete": "a finalized block needs a chain ID, a genesis hash and its own hash",
	"found-key-duplicate":    "key {position} in the search results is a duplicate",
	"found-key-invalid": "key {position} in the search results is invalid: public key of {pubkey-bytes} bytes, " +
		"seed index {index}, transaction hash of {hash-bytes} bytes",
	"generation-outdated": "{object} is {state} in generation {current}, not {generation}",
	"identity-behind-rsync": "{object} cannot have both identities and the cluster {provider}/{cluster}, " +
		"because rsync cannot request tokens: " +
		"register the cluster directly, or give it a cloud without identities",
	"identity-excludes-tokens": "user {user} of {object} has an identity, so it cannot get an access token: " +
		"the person must sign in with keysteward login --sso",
	"identity-invalid": "the identity of {user} in {object} needs a user of that name, and exactly one of the " +
		"fields email, subject and group",
	"imported-history-invalid": "invalid slashing protection history of key {key}",
	"imported-key-invalid": "key {position} is invalid: public key of {pubkey-bytes} bytes, " +
		"encrypted secret of {secret-bytes} bytes",
	"index-key-differs":   "seed index {index} has key {key}, not {given}",
	"index-outdated":      "the next seed index is {next}, not {from}",
	"key-allocated":       "key {key} is allocated to pod {pod}, so it has no import quarantine to end",
	"key-count-invalid":   "cannot allocate {keys} keys: expected 1 to {most}",
	"key-deposit-pending": "key {key} has a pending deposit, which cannot be stopped",
	"key-erased":          "the secret of key {key} was erased: only the holder of its keystore can sign with it",
	"key-exported": "key {key} was already exported ({export}): " +
		"repeat that export with the same folder, or use --again if the exported copy was destroyed",
	"key-fence-outdated": "key {key} has fence {current}, not {fence}",
	"key-held":           "key {key} is held by pod {pod}, which may be signing with it",
	"key-in-quarantine":  "key {key} is in quarantine: its last holder may still sign with it",
	"key-index-differs":  "key {key} has seed index {index}, not {given}",
	"key-known":          "key {key} already exists",
	"key-not-deposited":  "key {key} has no final deposit yet",
	"key-not-imported":   "key {key} was neither imported nor adopted",
	"key-proof-invalid":  "only an operator can confirm that no other validator uses an imported key",
	"key-restored": "key {key} is in quarantine because of a restore: " +
		"confirm it with keysteward restore confirm",
	"key-retired": "key {key} is retired ({reason})",
	"key-unknown": "key {key} does not exist",
	"key-with-signer": "pod {pod} signs with key {key} through the remote signer: " +
		"release its keys first, or use --force",
	"keyring-change-invalid": "invalid change {change} of the keyring, which has {bytes} bytes",
	"keyring-exists":         "the cluster already has a keyring",
	"keyring-invalid":        "invalid keyring of {bytes} bytes",
	"keyring-missing":        "the cluster has no keyring yet",
	"keyring-outdated":       "the keyring has revision {current}, not {revision}",
	"keyring-restored": "the keyring is outdated: it is from restore {restore}, " +
		"but the cluster is at restore {current}",
	"keyring-too-new": "the cluster has secrets that this keyring cannot decrypt",
	"keyring-versions-invalid": "the range of data key versions cannot change from " +
		"{was-oldest}-{was-newest} to {oldest}-{newest}",
	"keys-in-quarantine":           "the keys of pod {pod} are in quarantine: stop its validator",
	"kubeconfig-missing":           "a Kubernetes cluster needs a kubeconfig",
	"kubeconfig-without-reference": "a kubeconfig needs a cluster reference",
	"kubernetes-missing":           "an observation of pods needs the Kubernetes cluster's UID",
	"lease-invalid":                "invalid lease duration of {ms} ms",
	"member-incomplete":            "a member needs a node ID and a Raft address",
	"namespace-in-use": "another project uses namespace {namespace} " +
		"of Kubernetes cluster {provider}/{cluster}",
	"suspension-invalid": "a suspension needs either an email or a subject, of at most {max} bytes",
	"suspensions-too-many": "the limit of {max} suspended people is reached: " +
		"resume people whose accounts were deleted at the identity provider",
	"network-differs": "the data belongs to " +
		"the chain with genesis validators root {recorded}, not {given}",
	"network-has-history": "cannot change the genesis: the cluster was asked to sign with keys that may have had " +
		"an outside signer ({keys} in all, such as {key}). Their signing histories contain epochs of the " +
		"wrong network, so the keys could be slashed. Stop the pods and this cluster, and move the keys from " +
		"their former signer into a new cluster",
	"network-invalid": "a network needs a chain ID " +
		"or a genesis validators root of 32 bytes; this root has {bytes}",
	"nonce-invalid":             "invalid nonce {nonce}",
	"nonce-outdated":            "the next nonce is {next}, not {nonce}",
	"nothing-to-release":        "pod {pod} has no keys and no request: nothing to release",
	"object-exists":             "{object} already exists",
	"object-in-use":             "{object} is in use by {user}",
	"object-kind-missing":       "the object has no kind",
	"object-list-full":          "cannot create {object}: there are already {most} of this kind; delete one first",
	"object-name-invalid":       "invalid {kind}: names need 1 to {most} bytes without slashes",
	"object-not-empty":          "{object} still has {child}",
	"object-too-long":           "{object} has {bytes} bytes: expected at most {most}",
	"object-unknown":            "{object} does not exist",
	"observation-count-invalid": "{observations} observations: expected 1 to {most}",
	"observation-kind-unknown":  "unknown observation {kind}",
	"only-requested":            "pod {pod} has only a pending request: withdraw it with fence 0, not {fence}",
	"operation-unnamed":         "an operation needs a name",
	"parent-unknown":            "{kind} {name} does not exist",
	"pod-invalid":               "a pod needs a namespace, a name and a UID of 1 to {most} bytes without slashes",
	"pod-proof-invalid":         "invalid proof of termination {kind} from Kubernetes",
	"lost-keys-changed":         "the lost keys of pod {pod} have changed: check them, and repeat the command",
	"no-keys-left": "pod {pod} asks for {asked}, but has lost as many in pool {pool}, and lost keys are not " +
		"replaced: remove the pod, or order new keys with keysteward keys clear-lost {pod} --pool {pool}",
	"izar-deposit": "the Izar fork has ended deposits and top-ups through this deposit contract: " +
		"the chain would at best refund one",
	"izar-exit": "the Izar fork has ended signed exits: exit the validator through its withdrawal address, " +
		"with keysteward deposits withdraw PUBLICKEY --exit",
	"pq-key-ended": "the post-quantum key of key {key} has too few leaves or slots for a pod from slot {slot} on: " +
		"before Izar, build and register a larger one",
	"pq-leaves-ahead": "the post-quantum key of key {key} has no unused leaves until slot {slot}, but it is " +
		"slot {present}: correct the leader's clock, or if that was ahead earlier, restart the pod in that slot",
	"pq-leaves-unknown": "the post-quantum key of key {key} was exported, and may have used leaves since: " +
		"import its files with the newest history",
	"pq-account-taken": "key {key} cannot have generation {generation} of post-quantum account {account}, " +
		"which is already used: repeat the command",
	"pq-account-wrong": "the plan gives key {key} the post-quantum account {account}, but its account is " +
		"{expected}: write the plan again with keysteward pq plan",
	"pq-count-invalid": "{count} validators in one command: expected 1 to {most}",
	"pq-invalid":       "the post-quantum key or request of key {key} is malformed",
	"pq-key-in-use": "key {key} already has a post-quantum key that was requested or registered, " +
		"and it cannot be replaced: see keysteward pq list",
	"pq-key-missing": "the cluster cannot sign with the post-quantum key that key {key} would register: " +
		"run keysteward pq build, or import that key",
	"pq-key-of-other": "this post-quantum key belongs to key {other}, and must never also serve key {key}",
	"pq-key-unassigned": "no validator has the post-quantum key {public-key}: " +
		"repeat keysteward pq build or keysteward keys import",
	"pq-leaves-used": "the history of the post-quantum key of key {key} leaves no leaf for its proof of " +
		"possession: import its registration file too",
	"pq-logs-unread": "the leader has not read the logs of this registration contract yet, so a request could be " +
		"sent twice: repeat the command",
	"pq-not-owner": "the funding account {account} is not the withdrawal address of key {key}: " +
		"write the requests for its owner with --out",
	"pq-owner-differs": "key {key} cannot be consolidated into {target}, which has another withdrawal address",
	"pq-owner-missing": "key {key} has no known withdrawal address, so no request for it can count",
	"pq-pool-differs":  "key {key} cannot be consolidated into {target}, which is not in the same pool",
	"pq-replaces": "key {key} has another request that counts or is on its way: plan again to keep it, " +
		"or replace it with --replace",
	"pq-seed-unexported": "the export of key {key} did not include its post-quantum key, so the cluster " +
		"may have the only copy: repeat the export with keysteward 0.13.0 or later, and without --bls-only",
	"pq-sent-already": "the request of key {key} is already on the chain",
	"pq-target-has-no-key": "key {key} cannot be consolidated into {target}, which has not requested a " +
		"post-quantum key: register the target first",
	"pq-trees-differ": "the post-quantum key of key {key} was built before with another result, so one of two " +
		"machines is faulty: build it a third time",
	"pool-short": "not enough free keys: pod {pod} lacks {missing}, {free} are free, and deposits are disabled: no " +
		"key was assigned",
	"proof-invalid": "unknown proof of termination {kind}",
	"provider-has-clusters": "cluster provider {provider} has clusters that are reached directly: " +
		"delete them before you connect it to rsync",
	"pubkey-invalid":            "public key {position} has {bytes} bytes",
	"quarantine-reason-missing": "a quarantine of the keys of pod {pod} needs a reason",
	"references-in-use": "logical cloud {project}/{cloud} is {state}: its cluster references cannot change until it " +
		"is Terminated; terminating it can delete its namespace, unless you use --keep-namespace",
	"replaced-too-often": "the deposit transaction for key {key} was already replaced {times} times",
	"replacement-fee-low": "the replacement transaction for key {key} must pay more than the current fee cap of " +
		"{cap} and tip of {tip} wei per gas",
	"replacement-invalid":       "invalid replacement transaction for key {key}: {bytes} bytes, hash {hash}",
	"replacement-nonce-differs": "the deposit for key {key} has nonce {expected}, but its replacement has {nonce}",
	"restore-discards-changes": "cluster {cluster} has keys, deposits or clouds: " +
		"the restore would discard all changes made after the backup",
	"restore-incomplete": "the restore cannot be confirmed yet (missing {missing}): " +
		"see keysteward restore status",
	"restore-name-invalid":  "a restore needs a name of 1 to {most} bytes",
	"restore-not-uploaded":  "no backup was uploaded for restore {restore}",
	"restore-outdated":      "the last restore is {last}, not {restore}",
	"restore-proof-invalid": "only an operator can confirm a restore",
	"restore-replaces-cluster": "cluster {cluster} has keys, deposits or clouds, which the restore would replace " +
		"with a backup of another cluster, {backup}",
	"restore-unconfirmed": "restore {restore} is not confirmed: see keysteward restore status",
	"resume-outdated": "funding account {account} has transactions that you have not confirmed " +
		"(its next nonce is at least {stopped}, not {confirmed}): check them, then resume again; " +
		"deposits stopped because: {reason}",
	"retire-reason-invalid": "invalid reason to retire a key: {reason}",
	"revision-invalid":      "revision {revision} cannot have been applied: the newest revision is {wanted}",
	"search-finished":       "the search for deposits is finished",
	"search-incomplete":     "a search for deposits needs a chain ID, a genesis hash and a contract",
	"search-outdated":       "the search for deposits continues at seed index {next}, not {from}",
	"search-range-invalid":  "cannot record a search from seed index {from} to {next}",
	"seed-differs":          "the cluster already has a different seed, with fingerprint {fingerprint}",
	"seed-exhausted":        "no seed indexes are left for another restore: the next one is {next}",
	"seed-invalid":          "the seed or its fingerprint is empty",
	"seed-missing":          "the cluster has no seed: set it with keysteward init",
	"session-ended":         "leadership session {session} has ended: the current one is {current}",
	"key-runs-elsewhere": "key {key} has signed outside the cluster, or a copy of its keystore still exists " +
		"elsewhere (see keysteward keys show): stop the other validator client permanently, then repeat with " +
		"--confirm-stopped",
	"pause-invalid": "invalid request with {targets} targets: expected 1 to {max} targets, " +
		"and a pause also needs a reason",
	"pause-target-unknown": "{target} does not exist or has no keys: nothing was paused",
	"signing-paused":       "key {key} is paused (pause of {target}): keysteward status shows why",

	"signer-has-keystore":   "pod {pod} has the keystore of key {key}: the remote signer does not sign for it",
	"signer-not-holder":     "pod {pod} (UID {uid}) does not hold key {key}",
	"signing-clock-invalid": "invalid present slot {slot} or epoch length {slots-per-epoch}",
	"signing-clocks-differ": "the message is for slot {slot}, but the leader's clock is at slot {present}: " +
		"correct the clocks",
	"signing-history-raised": "another validator may have signed with key {key}: signing starts after epoch {epoch}",
	"signing-history-unknown": "another validator may have signed with key {key}: block proposals are refused " +
		"until the key's first attestation request has been refused and the epoch of that request has ended",
	"signing-request-invalid": "invalid signing request: signing root of {root-bytes} bytes, slot {slot}",
	"spare-keys-invalid":      "cannot keep {keys} spare keys: expected at most {most}",
	"stake-change-differs":    "the ID {id} belongs to another stake change: choose a new one",
	"stake-change-invalid":    "stake change {id} is incomplete or contradictory",
	"stake-change-open":       "key {key} has the unfinished stake change {id}: wait until it is final",
	"stake-change-outdated":   "stake change {id} is in state {state}",
	"stop-invalid":            "stopping deposits needs a reason and a nonce below 2^63",
	"stop-known": "third-party transactions below nonce {known} are already known, " +
		"and this report covers only those below {nonce}",
	"token-exists":          "token {token} already exists: {name}, role {role}",
	"token-expiry-invalid":  "a token cannot expire before 1970",
	"token-hash-invalid":    "invalid SHA-256 hash of a token: expected {expected} bytes, got {bytes}",
	"token-limit-invalid":   "invalid or duplicate namespace or project {limit}",
	"token-limits-too-many": "a token for {limits} namespaces or projects: expected at most {most}",
	"token-name-invalid":    "a token needs a name of 1 to {most} bytes",
	"token-role-invalid":    "invalid role {role}: must be one of {roles}",
	"token-suspended":       "token {token} already exists and is suspended by a restore: confirm or revoke it",
	"token-unknown":         "token {token} does not exist",
	"too-many-tokens": "the cluster has reached the limit of {most} tokens: " +
		"revoke those that are no longer needed",
	"uid-holds-nothing":        "pod {pod} with UID {uid} holds no keys",
	"uid-invalid":              "invalid UID of {bytes} bytes",
	"uid-taken":                "pod {pod} already uses the remote signer with UID {uid}: give each pod its own UID",
	"uid-nothing-to-release":   "pod {pod} with UID {uid} has no keys and no request: nothing to release",
	"validator-status-invalid": "invalid validator status of {bytes} bytes",

	// Exits and keystores
	"exit-limit": "pool {pool} has had {counted} exits in 24 hours, and {asked} more would exceed the servers' " +
		"--max-exits-per-day of {most}: exit fewer keys, wait, or raise that limit",
	"exit-limit-of-others": "callers other than admins have had {counted} exits in pool {pool} in 24 hours, and " +
		"{asked} more would exceed the default limit of {most}: ask an admin, wait, or set the servers' " +
		"--max-exits-per-day",
	"exits-invalid": "{exits} exits: expected 1 to {most}",
	"key-moved": "key {key} was moved to pool {pool} after the restored backup was made: stop and release the pod; " +
		"its replacement gets another key",
	"keystores-elsewhere": "key {key} runs elsewhere, so no pod gets its keystore: " +
		"stop the other validator client, then run keysteward resume --confirm-stopped with this key",
	"keystores-paused": "no pod gets a keystore while signing is paused for {target}: " +
		"keysteward status shows why, and how to resume",
	"keystore-waits": "key {key} ran elsewhere, or may have run elsewhere before a restore: its keystore is " +
		"withheld until the time set by the servers' --rest-after-proof has passed",
	"keystore-not-held":    "pod {pod} no longer holds key {key}: repeat the request",
	"keystore-with-signer": "key {key} is in use by the remote signer",
	"export-blocked": "the validator client that used key {key} before a restore or the key's retirement may still " +
		"be running (see keysteward keys show): stop that client, then run keysteward resume " +
		"--confirm-stopped with this key",
	"export-waits": "cannot export key {key} yet: another validator client may have signed with it recently " +
		"(the servers' --rest-after-proof sets the wait): see keysteward keys show for the end of the wait",
	"move-allows-keystores": "key {key} is in pool {from}, " +
		"which has spec.keystores false, and pool {to} allows keystores: " +
		"an admin of the whole cluster must change one of the pools first",
	"pool-no-keystores": "pool {pool} has spec.keystores false, so its secrets stay in the cluster: " +
		"use the remote signer (keysteward allocate --remote-signer), " +
		"or have an admin of the whole cluster change the pool",

	// Undoing a retirement
	"unretire-deleted-pool": "key {key} is in pool {pool}, which was deleted: move the key with keysteward keys " +
		"move, or apply that pool again",
	"unretire-ended": "the validator of key {key} has the status {status}, so the key stays retired",
	"unretire-exported": "key {key} was exported, and may sign elsewhere: stop that validator, and import its " +
		"keystore with keysteward keys import",
	"unretire-front-run": "the validator of key {key} belongs to another owner, who also has the key's secret: " +
		"the key returns only if you import its keystore",
	"unretire-other-reason": "key {key} was retired by the cluster ({reason}): " +
		"only an operator's retirement can be undone",
	"unretire-unpaid": "key {key} has no final deposit, so it has no validator to run: " +
		"if its deposit is pending, repeat the command once that is final",

	// Pools
	"former-pool-deleted": "key {key} was in pool {pool}, which was deleted: name its new pool with --pool, " +
		"or apply the deleted pool again; --pool default needs keysteward 0.8.0 or later",
	"imported-pays-other": "a deposit for key {key} with the withdrawal credentials {credentials} " +
		"would not pay the owner of its pool {pool}: " +
		"use the pool's credentials, or move the key with keysteward keys move",
	"offered-to-other": "key {key} is offered with the withdrawal credentials {credentials}, " +
		"which are not those of pool {pool}, so its deposit would pay another owner: " +
		"generate new keys with keysteward keys generate",
	"too-many-pool-terms": "pool {pool} has reached the limit of {most} combinations of withdrawal credentials and " +
		"amount: use an existing one",
	"credentials-differ": "key {key} is recorded with the withdrawal credentials {recorded}, not {asked}: " +
		"use another key for these credentials",
	"deposit-terms-differ": "the withdrawal credentials or the amount of the deposit " +
		"for key {key} differ from those recorded for the key",
	"owner-disputed": "the withdrawal address of pool {pool} is disputed after a restore: see keysteward restore " +
		"status, and apply the pool again",
	"key-not-offered": "key {key} is neither an offered key nor an imported key without a deposit: create an " +
		"offered key with keysteward keys generate",
	"key-offered": "key {key} is offered: until its first deposit is final, its secret stays in the cluster, and " +
		"the cluster pays nothing for it",
	"key-requested": "pod {pod} has a pending request that involves key {key}: " +
		"wait until the request completes, or withdraw it with keysteward release",
	"key-shared": "the pods of a shared pool sign with key {key}: first move the key to a pool that is not shared " +
		"(only an export can be forced without that step)",
	// Released proxies recognize this refusal by its first two words.
	"lost-race": "lost race: the cluster has already signed a different message for this duty of key {key}, " +
		"for another pod of the pool",
	"offer-differs": "batch {batch} already exists with {count} keys of {gwei} gwei: repeat the command with these " +
		"values, or use another batch name",
	"offer-invalid": "invalid batch {batch}",
	"offers-unknown": "this cluster may have no record of some deposit data, because a backup was restored or the " +
		"seed is not new: register all files that you have distributed with keysteward keys generate " +
		"--earlier, or use --no-earlier-files to confirm that there are no such files",
	"pool-differs": "pod {pod} uses pool {pool}, and a pod's keys must all come from one pool: " +
		"name that pool, or release the pod first",
	"pool-in-use": "pool {pool} still has {keys} keys and {pods} pods: " +
		"stop the pods, and move or retire the keys first",
	"pool-invalid":   "invalid name or settings of pool {pool}",
	"pool-namespace": "pool {pool} does not allow namespace {namespace}: add it to the pool's spec.namespaces",
	"pool-not-external": "the cluster pays for the keys of pool {pool}: " +
		"deposit data is only for pools with spec.payer external",
	"pool-not-shared":     "pool {pool} is not shared: set its spec.shared, or request keys with keysteward allocate",
	"pool-pod-name-taken": "pod {pod} is still in pool {pool} with UID {uid}: stop it, or use another name",
	"pool-shared":         "pool {pool} is shared and allocates no keys: join it with keysteward signer-proxy --pool",
	"pool-unknown":        "pool {pool} does not exist: create it with keysteward apply, or see keysteward pools list",
	"too-many-pool-pods":  "pool {pool} has reached the limit of {most} pods",
	"too-many-pools": "the cluster has reached the limit of {most} pools, including deleted ones: " +
		"reuse the name of a deleted pool",
	"too-many-terms": "the cluster has reached the limit of {most} combinations of withdrawal credentials and " +
		"amount: use an existing one",
}

// TerminateFirst is the advice to terminate a logical cloud. Every message with that advice uses
// this text, because it says what a termination can delete.
const TerminateFirst = "terminate it first, which can delete its namespace unless you give --keep-namespace"
