package fsm

// These are the reasons for which commands are refused. Each has a code, a name for
// [Refusal.Detail], and the names of its arguments. An argument named _ is not recorded. The last
// string is a legacy message, which audit records store while the cluster's feature level is below
// [RefusalCodeLevel]. It is empty for newer reasons.
//
// None of these strings may ever change, because they enter a hash on which all members must agree.
// Package refusaltext has the messages that users read.
var (
	refuseAccountIncomplete = reason0(Invalid, "account-incomplete", "",
		"an account needs a chain ID, a genesis hash, an address and a nonce below 2^63")
	refuseAccountSettled = reason2(WrongState, "account-settled", "account chain", "account %x on chain %d is settled")
	refuseAccountStopped = reason3(AccountStopped, "account-stopped", "account chain reason",
		"account %x on chain %d is stopped: %s")
	refuseAccountUnknown   = reason2(NotFound, "account-unknown", "account chain", "account %x on chain %d is not open")
	refuseAccountUnsettled = reason2(RestoreUnconfirmed, "account-unsettled", "account chain",
		"what account %x on chain %d paid for after the backup that was restored is not known")
	refuseAddressInvalid  = reason1(Invalid, "address-invalid", "bytes", "an account with an address of %d bytes")
	refuseAdvanceInvalid  = reason2(Invalid, "advance-invalid", "from to", "advance from nonce %d to %d")
	refuseAdvanceOutdated = reason2(StaleNonce, "advance-outdated", "from next",
		"advance from nonce %d: the next one is %d")
	refuseAdvanceSigned = reason2(StaleNonce, "advance-signed", "from key",
		"advance from nonce %d: the deposit for %x was signed with it or a later one")
	refuseAdvanceUnconfirmed = reason2(AccountStopped, "advance-unconfirmed", "to confirmed",
		"advance to nonce %d: no operator resumed knowing of more than those below %d")
	refuseAmountInvalid             = reason1(Invalid, "amount-invalid", "amount", "the amount %q is no number")
	refuseAmountTooLong             = reason1(Invalid, "amount-too-long", "digits", "an amount of %d digits")
	refuseAttestationBelowWatermark = reason5(LowWatermark, "attestation-below-watermark",
		"key source target low-source low-target", "")
	refuseAttestationEpochsInvalid = reason3(Slashable, "attestation-epochs-invalid", "key source target", "")
	refuseAttestationSlotDiffers   = reason2(Invalid, "attestation-slot-differs", "slot target", "")
	refuseAttestationSourceAssumed = reason3(LowWatermark, "attestation-source-assumed", "key source assumed", "")
	refuseAttestationSourceLow     = reason3(Slashable, "attestation-source-low", "key source last", "")
	refuseAttestationTargetUsed    = reason3(Slashable, "attestation-target-used", "key target last", "")
	refuseBackupChecksumDiffers    = reason0(DamagedBackup, "backup-checksum-differs", "",
		"what is staged has another SHA-256")
	refuseBackupClusterMissing = reason0(Invalid, "backup-cluster-missing", "", "a backup of no cluster")
	refuseBackupDiffers        = reason0(DamagedBackup, "backup-differs", "",
		"the backup is of another cluster, or of another Raft index, than was said")
	refuseBackupLevelHigh = reason2(FeatureRefused, "backup-level-high", "backup level",
		"the state in the backup is of feature level %d, "+
			"and the cluster is at %d until the programs of all members know more")
	refuseBackupPartInvalid  = reason2(Invalid, "backup-part-invalid", "bytes most", "a part of %d bytes, want 1 to %d")
	refuseBackupPartOutdated = reason2(Invalid, "backup-part-outdated", "part next", "part %d, the next one is %d")
	refuseBackupTooLarge     = reason2(TooMany, "backup-too-large", "most-bytes most-parts",
		"a backup of over %d bytes, or of over %d parts")
	refuseBackupUnreadable = reason0(DamagedBackup, "backup-unreadable", "", "")
	refuseBackupUploadLost = reason1(NotFound, "backup-upload-lost", "restore",
		"nothing is staged as %q: begin anew with part 0")
	refuseBlockBelowWatermark    = reason3(LowWatermark, "block-below-watermark", "key slot low", "")
	refuseBlockSlotUsed          = reason3(Slashable, "block-slot-used", "key slot last", "")
	refuseCertificateCodeInvalid = reason1(Invalid, "certificate-code-invalid", "code", "what is stuck has the code %s")
	refuseCertificateInRemoval   = reason1(StaleGeneration, "certificate-in-removal", "certificate",
		"%s is being removed")
	refuseCertificateInvalid = reason4(Invalid, "certificate-invalid", "bytes serial from to",
		"a certificate of %d bytes with serial number %q from %d to %d")
	refuseCertificateMissing = reason3(StaleGeneration, "certificate-missing", "object reference generation",
		"%s has no certificate for %q in generation %d")
	refuseCertificateOutdated = reason5(StaleGeneration, "certificate-outdated",
		"project cloud reference generation current",
		"%s/%s/%s was seen in generation %d, it is in %d")
	refuseCertificateRequestCountInvalid = reason2(Invalid, "certificate-request-count-invalid", "requests most",
		"%d requests, want 1 to %d")
	refuseCertificateRequestOutdated = reason6(StaleGeneration,
		"certificate-request-outdated", "request round certificate current current-round waiting",
		"request %s of round %d of %s was seen, it waits for %s of round %d: %t")
	refuseCertificateRequestsOutdated = reason0(StaleGeneration, "certificate-requests-outdated", "",
		"none of the requests is for the present generation and the next round")
	refuseChainDiffers = reason3(ForeignChain, "chain-differs", "chain genesis given",
		"chain %d was recorded with genesis %x, not %x")
	refuseCiphertextCountInvalid = reason2(Invalid, "ciphertext-count-invalid",
		"ciphertexts most", "%d ciphertexts, want 1 to %d")
	refuseCiphertextInvalid           = reason1(Invalid, "ciphertext-invalid", "bytes", "a sealed key of %d bytes")
	refuseCiphertextVersionNotCurrent = reason2(StaleSeal, "ciphertext-version-not-current", "version current",
		"a ciphertext of term %d, the keyring seals under %d")
	refuseCiphertextVersionOutdated = reason3(StaleSeal, "ciphertext-version-outdated", "version oldest current",
		"a ciphertext of term %d, taken are %d to %d")
	refuseChainDisproved         = reason3(WrongState, "chain-disproved", "key source justified", "")
	refuseChainHeadEarly         = reason3(WrongState, "chain-head-early", "key epoch head", "")
	refuseCloudActionNotPossible = reason4(WrongState, "cloud-action-not-possible", "object state action states",
		"%s is %s: %s is possible when it is %s")
	refuseCloudActionUnknown = reason1(Invalid, "cloud-action-unknown", "action", "action %d of a logical cloud")
	refuseCloudFieldFixed    = reason2(WrongState, "cloud-field-fixed", "object state", "")
	refuseCloudFull          = reason3(TooMany, "cloud-full", "project cloud most",
		"logical cloud %s/%s has %d of this kind, the most that it can have")
	refuseCloudIncomplete = reason1(Invalid, "cloud-incomplete", "object", "%s needs a namespace and a user")
	refuseCloudKeyExists  = reason2(Exists, "cloud-key-exists", "object generation",
		"%s has its key of generation %d")
	refuseCloudKeyIncomplete = reason1(Invalid, "cloud-key-incomplete", "most",
		"a key needs its ciphertext, its public key and its request, of 1 to %d bytes each")
	refuseCloudKeyNameInvalid = reason1(Invalid, "cloud-key-name-invalid", "most",
		"a key needs a common name of 1 to %d bytes")
	refuseCloudKeyOutdated = reason4(StaleGeneration, "cloud-key-outdated", "generation object state current",
		"a key of generation %d for %s, which is %s in generation %d")
	refuseCloudLevel0           = reason3(Invalid, "cloud-level-0", "project cloud what", "")
	refuseCloudLevel0WrongState = reason3(WrongState, "cloud-level-0", "project cloud what", "")
	refuseCloudLevelFixed       = reason1(WrongState, "cloud-level-fixed", "object", "")
	refuseCloudLive             = reason2(WrongState, "cloud-live", "object state",
		"%s is %s: only its metadata can be changed before it is terminated")
	refuseCloudNotTerminated = reason2(WrongState, "cloud-not-terminated", "object state",
		"%s is %s: terminate it first")
	refuseCloudRequestCountInvalid = reason2(Invalid, "cloud-request-count-invalid",
		"requests most", "%d requests, at most %d")
	refuseCloudStopped     = reason2(WrongState, "cloud-stopped", "project cloud", "")
	refuseCloudTerminating = reason2(WrongState, "cloud-terminating", "object state",
		"%s is %s: wait until it is Terminated or TerminateFailed")
	refuseCloudUnknown = reason2(NotFound, "cloud-unknown", "project cloud",
		"there is no logical cloud %s/%s")
	refuseCloudWithoutPermission = reason3(Incomplete, "cloud-without-permission", "project cloud namespace",
		"logical cloud %s/%s has no user permission on its primary namespace %s")
	refuseCloudWithoutReference = reason2(Incomplete, "cloud-without-reference", "project cloud",
		"logical cloud %s/%s has no cluster reference")
	refuseClusterDiffers = reason3(WrongState, "cluster-differs", "object uid given",
		"%s was the Kubernetes %s when clouds were brought into it, and this is %s")
	refuseClusterHasWork = reason3(InUse, "cluster-has-work", "project cloud object",
		"something of logical cloud %s/%s is to be done in %s")
	refuseClusterUnknown = reason2(NotFound, "cluster-unknown", "provider cluster",
		"there is no Kubernetes cluster %s/%s")
	refuseCommandEmpty   = reason0(Invalid, "command-empty", "", "the command has no body")
	refuseCommandTooLong = reason2(Invalid, "command-too-long", "bytes most",
		"a command of %d bytes, the longest has %d")
	refuseCustodyDiffers   = reason2(CustodyFixed, "custody-differs", "pod remote", "")
	refuseCustodyWasRemote = reason2(CustodyFixed, "custody-was-remote", "pod uid", "")
	refuseDataKeyInUse     = reason1(StaleKeyring, "data-key-in-use", "version",
		"something is still sealed under term %d")
	refuseDepositDataInvalid = reason3(Invalid, "deposit-data-invalid", "key credentials-bytes signature-bytes",
		"the deposit for %x has withdrawal credentials of %d bytes and a signature of %d")
	refuseDepositNotPending = reason1(NotPending, "deposit-not-pending", "key",
		"the deposit for %x is not on its way to a block")
	refuseDepositNotPlanned = reason1(NotPlanned, "deposit-not-planned", "key",
		"the deposit for %x is not planned")
	refuseDepositTransactionInvalid = reason3(Invalid, "deposit-transaction-invalid", "key bytes hash-bytes",
		"the transaction for %x has %d bytes, its hash %d")
	refuseErasureAfterUndoneImport = reason1(WrongState, "erasure-after-undone-import", "key", "")
	refuseErasureCountInvalid      = reason2(Invalid, "erasure-count-invalid", "keys most", "")
	refuseErasureDuringExit        = reason1(WrongState, "erasure-during-exit", "key", "")
	refuseErasureOfDerived         = reason1(WrongState, "erasure-of-derived", "key", "")
	refuseErasureOfRetired         = reason1(WrongState, "erasure-of-retired", "key", "")
	refuseErasureOfStaked          = reason1(WrongState, "erasure-of-staked", "key", "")
	refuseErasureUnconfirmed       = reason2(WrongState, "erasure-unconfirmed", "key export", "")
	refuseExportIDInvalid          = reason1(Invalid, "export-id-invalid", "most", "")
	refuseFeatureLevelLow          = reason2(FeatureRefused, "feature-level-low", "needed level",
		"this needs feature level %d, and the cluster is at %d until the programs of all members know more")
	refuseFenceOutdated = reason3(StaleFence, "fence-outdated", "fence pod current",
		"fence %d: the allocation of pod %s is at fence %d")
	refuseFinalBlockIncomplete = reason0(Invalid, "final-block-incomplete", "",
		"a final block needs a chain ID, a genesis hash and its own")
	refuseFoundKeyDuplicate = reason1(Invalid, "found-key-duplicate", "position",
		"key %d has the public key of another")
	refuseFoundKeyInvalid = reason4(Invalid, "found-key-invalid", "position pubkey-bytes index hash-bytes",
		"key %d has a public key of %d bytes, index %d, and a transaction of %d bytes")
	refuseGenerationOutdated = reason4(StaleGeneration, "generation-outdated", "object state current generation",
		"%s is %s in generation %d, not %d")
	refuseIdentityBehindRsync    = reason3(WrongState, "identity-behind-rsync", "object provider cluster", "")
	refuseIdentityExcludesTokens = reason2(WrongState, "identity-excludes-tokens", "user object", "")
	refuseIdentityInvalid        = reason2(Invalid, "identity-invalid", "user object", "")
	refuseImportedHistoryInvalid = reason1(Invalid, "imported-history-invalid", "key", "")
	refuseImportedKeyInvalid     = reason3(Invalid, "imported-key-invalid", "position pubkey-bytes secret-bytes",
		"key %d has a public key of %d bytes and a sealed secret of %d")
	refuseIndexKeyDiffers = reason3(StaleIndex, "index-key-differs", "index key given",
		"index %d has the public key %x, not %x")
	refuseIndexOutdated = reason2(StaleIndex, "index-outdated", "from next", "keys from index %d: the next index is %d")
	refuseKeyAllocated  = reason2(NotFound, "key-allocated", "key pod",
		"the key %s is with pod %s: its rest does not come from the import")
	refuseKeyCountInvalid   = reason2(Invalid, "key-count-invalid", "keys most", "%d keys: want 1 to %d")
	refuseKeyDepositPending = reason1(KeyInUse, "key-deposit-pending", "key",
		"key %s has a deposit on its way, which can not be stopped")
	refuseKeyErased        = reason1(WrongState, "key-erased", "key", "")
	refuseKeyExported      = reason2(WrongState, "key-exported", "key export", "")
	refuseKeyFenceOutdated = reason3(StaleFence, "key-fence-outdated", "fence key current",
		"fence %d: the key %s is at fence %d")
	refuseKeyHeld = reason2(KeyInUse, "key-held", "key pod",
		"key %s is held by pod %s, which may be signing with it")
	refuseKeyInQuarantine = reason1(KeyInUse, "key-in-quarantine", "key",
		"key %s rests: it is not proven yet that nobody signs with it")
	refuseKeyIndexDiffers = reason3(StaleIndex, "key-index-differs", "key index given",
		"public key %x is known with index %d, not %d")
	refuseKeyKnown        = reason1(StaleIndex, "key-known", "key", "public key %x is known")
	refuseKeyNotDeposited = reason1(WrongState, "key-not-deposited", "key", "")
	refuseKeyNotImported  = reason1(NotFound, "key-not-imported", "key", "no key %s was imported or adopted")
	refuseKeyProofInvalid = reason1(Invalid, "key-proof-invalid", "kind",
		"a proof of kind %d ends no rest since an import: that takes an operator's word")
	refuseKeyRestored = reason1(RestoreUnconfirmed, "key-restored", "key",
		"the key %s rests since a restore: what ends that is keysteward restore confirm")
	refuseKeyRetired           = reason2(WrongState, "key-retired", "key reason", "")
	refuseKeyUnknown           = reason1(NotFound, "key-unknown", "key", "the cluster has no key %s")
	refuseKeyWithSigner        = reason2(KeyInUse, "key-with-signer", "key pod", "")
	refuseKeyringChangeInvalid = reason2(Invalid, "keyring-change-invalid", "bytes change",
		"a keyring of %d bytes, change %d")
	refuseKeyringExists   = reason0(KeyringExists, "keyring-exists", "", "the cluster has a keyring")
	refuseKeyringInvalid  = reason1(Invalid, "keyring-invalid", "bytes", "a keyring of %d bytes")
	refuseKeyringMissing  = reason0(NotFound, "keyring-missing", "", "there is no keyring yet")
	refuseKeyringOutdated = reason2(StaleKeyring, "keyring-outdated", "revision current",
		"made from revision %d, the keyring has %d")
	refuseKeyringRestored = reason2(StaleKeyring, "keyring-restored", "restore current",
		"made with the keyring of restore %d, the cluster is at restore %d")
	refuseKeyringTooNew = reason0(KeyringExists, "keyring-too-new", "",
		"something is sealed that this keyring could not open")
	refuseKeyringVersionsInvalid = reason4(Invalid, "keyring-versions-invalid", "oldest newest was-oldest was-newest",
		"terms %d to %d after %d to %d")
	refuseKeysInQuarantine = reason1(StaleFence, "keys-in-quarantine", "pod",
		"the keys of pod %s rest: its validator has to be stopped")
	refuseKubeconfigMissing = reason0(Invalid, "kubeconfig-missing", "",
		"a Kubernetes cluster needs its sealed kubeconfig")
	refuseKubeconfigWithoutReference = reason0(Invalid, "kubeconfig-without-reference", "",
		"a kubeconfig of no cluster reference")
	refuseKubernetesMissing  = reason0(Invalid, "kubernetes-missing", "", "which Kubernetes showed it?")
	refuseKeystoresHeadEarly = reason2(WrongState, "keystores-head-early", "epoch head", "")
	refuseLeaseInvalid       = reason1(Invalid, "lease-invalid", "ms", "a lease of %d ms")
	refuseMemberIncomplete   = reason0(Invalid, "member-incomplete", "",
		"a member needs a node ID and a Raft address")
	refuseNamespaceInUse = reason3(InUse, "namespace-in-use", "namespace provider cluster",
		"namespace %s of Kubernetes cluster %s/%s is in use by another project")
	refuseSuspensionInvalid  = reason1(Invalid, "suspension-invalid", "max", "")
	refuseSuspensionsTooMany = reason1(TooMany, "suspensions-too-many", "max", "")
	refuseNetworkDiffers     = reason2(ForeignChain, "network-differs", "recorded given", "")
	refuseNetworkHasHistory  = reason2(WrongState, "network-has-history", "key keys", "")
	refuseNetworkInvalid     = reason1(Invalid, "network-invalid", "bytes", "")
	refuseNonceInvalid       = reason1(Invalid, "nonce-invalid", "nonce", "nonce %d")
	refuseNonceOutdated      = reason2(StaleNonce, "nonce-outdated", "nonce next", "nonce %d: the next one is %d")
	refuseNothingToRelease   = reason1(NotFound, "nothing-to-release", "pod", "pod %s holds no keys and waits for none")
	refuseObjectExists       = reason1(Exists, "object-exists", "object", "there is a %s already")
	refuseObjectInUse        = reason2(InUse, "object-in-use", "object user", "%s is in use by %s")
	refuseObjectKindMissing  = reason0(Invalid, "object-kind-missing", "", "an object of no kind")
	refuseObjectListFull     = reason2(TooMany, "object-list-full", "object most", "")
	refuseObjectNameInvalid  = reason2(Invalid, "object-name-invalid", "kind most",
		"a %s needs names of 1 to %d bytes without slashes")
	refuseObjectNotEmpty = reason2(InUse, "object-not-empty", "object child", "%s has %s")
	refuseObjectTooLong  = reason3(Invalid, "object-too-long", "object bytes most",
		"%s of %d bytes, the longest has %d")
	refuseObjectUnknown           = reason1(NotFound, "object-unknown", "object", "there is no %s")
	refuseObservationCountInvalid = reason2(Invalid, "observation-count-invalid", "observations most",
		"%d observations, want 1 to %d")
	refuseObservationKindUnknown = reason1(Invalid, "observation-kind-unknown", "kind", "an observation of kind %d")
	refuseOnlyRequested          = reason2(StaleFence, "only-requested", "fence pod",
		"fence %d: pod %s holds no keys, it waits for some (fence 0 withdraws the request)")
	refuseOperationUnnamed = reason0(Invalid, "operation-unnamed", "", "an act without a name")
	refuseParentUnknown    = reason2(NotFound, "parent-unknown", "kind name", "there is no %s %s")
	refusePodInvalid       = reason1(Invalid, "pod-invalid", "most",
		"a pod needs a namespace, a name and a UID of 1 to %d bytes without slashes")
	refusePodProofInvalid = reason1(Invalid, "pod-proof-invalid", "kind",
		"a proof of kind %d is none that a Kubernetes shows")
	refuseLostKeysChanged = reason1(StaleFence, "lost-keys-changed", "pod", "")
	refuseNoKeysLeft      = reason3(NoKeysLeft, "no-keys-left", "pod asked pool", "")
	refusePoolShort       = reason3(PoolShort, "pool-short", "pod missing free",
		"pod %s lacks %s, the pool has %d, and no deposits are made: nothing was assigned")
	refuseProofInvalid            = reason1(Invalid, "proof-invalid", "kind", "a proof of kind %d proves nothing")
	refuseProviderHasClusters     = reason1(InUse, "provider-has-clusters", "provider", "")
	refusePubkeyInvalid           = reason2(Invalid, "pubkey-invalid", "position bytes", "public key %d has %d bytes")
	refuseQuarantineReasonMissing = reason1(Invalid, "quarantine-reason-missing", "pod",
		"the keys of pod %s rest, and nobody says why")
	refuseReferencesInUse = reason4(WrongState, "references-in-use", "project cloud state _",
		"logical cloud %s/%s is %s: terminate it before its cluster references are %s")
	refuseReplacedTooOften = reason2(Invalid, "replaced-too-often", "key times",
		"the deposit for %x was replaced %d times")
	refuseReplacementFeeLow = reason3(Invalid, "replacement-fee-low", "key cap tip",
		"the deposit for %x offers a cap of %d and a tip of %d wei per gas already")
	refuseReplacementInvalid = reason3(Invalid, "replacement-invalid", "key bytes hash",
		"the transaction for %x has %d bytes and the hash %x")
	refuseReplacementNonceDiffers = reason3(StaleNonce, "replacement-nonce-differs", "nonce key expected",
		"nonce %d: the deposit for %x has nonce %d")
	refuseRestoreDiscardsChanges = reason1(InUse, "restore-discards-changes", "cluster",
		"cluster %s has keys, deposits or clouds, and what came after the backup would be lost")
	refuseRestoreIncomplete  = reason2(RestoreIncomplete, "restore-incomplete", "_ missing", "%s%.0s")
	refuseRestoreNameInvalid = reason1(Invalid, "restore-name-invalid", "most",
		"a restore needs a name of 1 to %d bytes")
	refuseRestoreNotUploaded  = reason1(NotFound, "restore-not-uploaded", "restore", "nothing is staged as %q")
	refuseRestoreOutdated     = reason2(NotFound, "restore-outdated", "restore last", "restore %d: the last one is %d")
	refuseRestoreProofInvalid = reason1(Invalid, "restore-proof-invalid", "kind",
		"a proof of kind %d confirms no restore: that takes an operator's word")
	refuseRestoreReplacesCluster = reason2(InUse, "restore-replaces-cluster", "cluster backup",
		"cluster %s has keys, deposits or clouds, and the backup is of cluster %s")
	refuseRestoreUnconfirmed = reason1(RestoreUnconfirmed, "restore-unconfirmed", "restore",
		"a backup was restored (restore %d), and no operator has confirmed it: see keysteward restore status")
	refuseResumeOutdated = reason4(StaleNonce, "resume-outdated", "account stopped confirmed reason",
		"the stop of account %x tells of nonces below %d, the word to resume of those below %d: %s")
	refuseRetireReasonInvalid = reason1(Invalid, "retire-reason-invalid", "reason", "%q is no reason to retire a key")
	refuseRevisionInvalid     = reason2(Invalid, "revision-invalid", "revision wanted",
		"revision %d was applied, wanted is %d")
	refuseSearchFinished   = reason0(StaleIndex, "search-finished", "", "the search has come to its end")
	refuseSearchIncomplete = reason0(Invalid, "search-incomplete", "",
		"a search needs a chain ID, a genesis hash and a contract")
	refuseSearchOutdated = reason2(StaleIndex, "search-outdated", "from next",
		"searched from index %d: the search has come to %d")
	refuseSearchRangeInvalid = reason2(Invalid, "search-range-invalid", "from next",
		"indexes from %d to before %d were searched")
	refuseSeedDiffers   = reason1(SeedExists, "seed-differs", "fingerprint", "the cluster has the seed of %s")
	refuseSeedExhausted = reason1(Invalid, "seed-exhausted", "next",
		"after index %d the seed has no room for another restore")
	refuseSeedInvalid  = reason0(Invalid, "seed-invalid", "", "the seed or its fingerprint is empty")
	refuseSeedMissing  = reason0(SeedMissing, "seed-missing", "", "the cluster has no seed")
	refuseSessionEnded = reason2(StaleSession, "session-ended", "session current",
		"decided in session %d, the session is %d")
	refuseSignerHasKeystore     = reason2(NotHolder, "signer-has-keystore", "key pod", "")
	refuseSignerNotHolder       = reason3(NotHolder, "signer-not-holder", "key pod uid", "")
	refuseSigningClockInvalid   = reason2(Invalid, "signing-clock-invalid", "slot slots-per-epoch", "")
	refuseSigningClocksDiffer   = reason2(ClockDiffers, "signing-clocks-differ", "slot present", "")
	refuseSigningHistoryRaised  = reason2(HistoryUnknown, "signing-history-raised", "key epoch", "")
	refuseSigningHistoryUnknown = reason1(HistoryUnknown, "signing-history-unknown", "key", "")
	refuseSigningRequestInvalid = reason2(Invalid, "signing-request-invalid", "root-bytes slot", "")
	refuseSpareKeysInvalid      = reason2(Invalid, "spare-keys-invalid", "keys most", "%d spare keys: want at most %d")
	refuseStakeChangeDiffers    = reason1(Exists, "stake-change-differs", "id", "")
	refuseStakeChangeInvalid    = reason1(Invalid, "stake-change-invalid", "id", "")
	refuseStakeChangeOpen       = reason2(InUse, "stake-change-open", "key id", "")
	refuseStakeChangeOutdated   = reason2(WrongState, "stake-change-outdated", "id state", "")
	refuseStopInvalid           = reason0(Invalid, "stop-invalid", "", "a stop needs a reason and a nonce below 2^63")
	refuseStopKnown             = reason2(StaleNonce, "stop-known", "nonce known",
		"a transaction of somebody else below nonce %d: that was known up to %d")
	refuseTokenExists = reason3(TokenExists, "token-exists", "token name role",
		"token %s is there already, as %s with the role %s")
	refuseTokenExpiryInvalid = reason0(Invalid, "token-expiry-invalid", "", "a token can not expire before 1970")
	refuseTokenHashInvalid   = reason2(Invalid, "token-hash-invalid", "expected bytes",
		"a token needs its SHA-256, %d bytes, got %d")
	refuseTokenLimitInvalid = reason1(Invalid, "token-limit-invalid", "limit",
		"%q is no namespace or project, or is there twice")
	refuseTokenLimitsTooMany = reason2(Invalid, "token-limits-too-many", "limits most",
		"a token for %d namespaces or projects: at most %d")
	refuseTokenNameInvalid = reason1(Invalid, "token-name-invalid", "most", "a token needs a name of 1 to %d bytes")
	refuseTokenRoleInvalid = reason2(Invalid, "token-role-invalid", "role roles",
		"%q is no role of a token: want one of %s")
	refuseTokenSuspended = reason1(TokenExists, "token-suspended", "token",
		"token %s is there already and suspended since a restore: confirm it, or revoke it")
	refuseTokenUnknown  = reason1(NotFound, "token-unknown", "token", "the cluster has no token %q")
	refuseTooManyTokens = reason1(TooManyTokens, "too-many-tokens", "most",
		"there are %d tokens, the most that are kept: revoke those that have expired")
	refuseUIDHoldsNothing     = reason2(NotFound, "uid-holds-nothing", "uid pod", "UID %s of pod %s holds no keys")
	refuseUIDInvalid          = reason1(Invalid, "uid-invalid", "bytes", "a UID of %d bytes")
	refuseUIDTaken            = reason2(Exists, "uid-taken", "uid pod", "")
	refuseUIDNothingToRelease = reason2(NotFound, "uid-nothing-to-release", "uid pod",
		"UID %s of pod %s holds nothing and waits for nothing: nothing to do")
	refuseValidatorStatusInvalid = reason1(Invalid, "validator-status-invalid", "bytes",
		"a validator's status of %d bytes")
)

// These are the reasons for which a retirement cannot be undone.
var (
	refuseUnretireDeletedPool = reason2(WrongState, "unretire-deleted-pool", "key pool", "")
	refuseUnretireEnded       = reason2(WrongState, "unretire-ended", "key status", "")
	refuseUnretireExported    = reason1(WrongState, "unretire-exported", "key", "")
	refuseUnretireFrontRun    = reason1(WrongState, "unretire-front-run", "key", "")
	refuseUnretireOtherReason = reason2(WrongState, "unretire-other-reason", "key reason", "")
	refuseUnretireUnpaid      = reason1(WrongState, "unretire-unpaid", "key", "")
)

// These are the reasons for refusals related to pauses.
var (
	refuseKeyRunsElsewhere   = reason1(WrongState, "key-runs-elsewhere", "key", "")
	refusePauseInvalid       = reason2(Invalid, "pause-invalid", "targets max", "")
	refusePauseTargetUnknown = reason1(NotFound, "pause-target-unknown", "target", "")
	refuseSigningPaused      = reason2(Paused, "signing-paused", "key target", "")
)
