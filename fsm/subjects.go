package fsm

// The state is divided into subjects, such as keys, pools and restores, and each subject has its
// own type of transaction. A subject's methods are in the files whose names begin with the
// subject's name. They call each other and the methods of [entryTxn] directly. They call another
// subject through an accessor, as in w.keys().free(…). Each type's comment lists all of its methods
// that other subjects call, so an unlisted method can change without affecting other subjects. A
// test keeps these comments complete.
//
// The subjects are not packages, because keys, pools, deposits and signing call each other. Logical
// clouds never refer to those four subjects, nor the reverse. Only restores and the seal
// (encryption) use both sides.
type subjectTxn interface{ ~struct{ *entryTxn } }

func (w *entryTxn) cluster() clusterTxn  { return clusterTxn{w} }
func (w *entryTxn) keys() keyTxn         { return keyTxn{w} }
func (w *entryTxn) pools() poolTxn       { return poolTxn{w} }
func (w *entryTxn) deposits() depositTxn { return depositTxn{w} }
func (w *entryTxn) signing() signingTxn  { return signingTxn{w} }
func (w *entryTxn) clouds() cloudTxn     { return cloudTxn{w} }
func (w *entryTxn) restores() restoreTxn { return restoreTxn{w} }
func (w *entryTxn) seal() sealTxn        { return sealTxn{w} }
func (w *entryTxn) tokens() tokenTxn     { return tokenTxn{w} }
func (w *entryTxn) pq() pqTxn            { return pqTxn{w} }

// clusterTxn has the leadership sessions, cluster time, the members, the feature level and the
// network. Its files are session.go, feature.go and network.go. To the signing subject, it offers
// the check of the chain (checkSignedRoot, noteSignedRoot).
type clusterTxn struct{ *entryTxn }

// keyTxn takes validator keys through their states, and assigns them to pods. It offers:
//
//   - Entry and exit of a key: adopt, firstDepositCheck, free, retire, retireExported, erase,
//     detachRetiredKeys and refuseInUse.
//   - Assignment: assignKeys, and the notes that say when it is due (markKeyChanged,
//     markPoolChanged, markPoolsWithImports, reassignAfterCommand), and replanAllDeposits.
//   - Requests: allocateKeys, grantIfReady, trimReservations, withdrawRequest,
//     withdrawKeystoreRequests, leaveRequest, takeFromRequest and dropPlannedDeposit.
//   - Allocations: resumeHolding, removeFromAllocation, recordRemoval and holderText.
//   - The keys that pods have lost: countLostKeys, lossesWithoutHolder, countLosses,
//     takeLostKeysAlong, mergeLostKeys, deleteLostKeys and trackKey.
//   - The keys that pods had last: endReturnWindows, endPredecessorWaits and upgradeFormerKeys.
//   - Quarantines: quarantineAfterOtherSigner, confirmStoppedElsewhere, prolongWait, endLeases,
//     endQuarantine and endQuarantinesWithoutPod.
//   - The gate, which says whether a key may be used: gate.
//   - Validators' exits: countExits and expireCountedExits, and for restores keepCountedExits and
//     keepSubmittedExits.
//   - For the invariants, the key that a request would get next: firstAvailable and firstPaidKey.
type keyTxn struct{ *entryTxn }

// poolTxn has the pools' settings and counts, moves between pools, offered keys and shared pools.
// It offers:
//
//   - To requests: requirePool, checkPoolOfRequest and shrink.
//   - To the supply of keys: addToPoolCount, planShared, updateSharedKeys, adoptOffered, enterPool
//     and poolsThatCount.
//   - To the seed's installation: mutableOffers.
//   - To restores, which repeat later changes: storePool, markDeleted, termsID, addOffered,
//     lastMove, move and takeKeysFromPod.
type poolTxn struct{ *entryTxn }

// depositTxn has the funding accounts, their deposits and their stake changes. Only its own
// commands sign a transaction. It offers:
//
//   - Planning: planDeposit, firstUnpaidDeposit, maySign and retireCanceledDeposits.
//   - Accounts: account, checkGenesis, moveNonce, and their stops (recordStop, addStop).
//   - Progress: depositStatus and recordStepTime.
//   - To post-quantum requests: pqAccount, planPQChange and finishStakeChange.
//   - To restores: rewindStakeChanges.
type depositTxn struct{ *entryTxn }

// signingTxn decides the remote signer's signatures, and has the signing histories and the pauses.
// It offers:
//
//   - Custody, which keeps a pod to either keystores or the signer: checkCustody, beginCustody and
//     rememberRemote.
//   - The former record of justified epochs: noteOutsideSigner.
//   - Pauses: pause, pauseOnSlashing, pauseForPod, forgetPod, and a key's mark of its own pause
//     (hasOwnPause, markPausedKey, markPausedKeys).
//   - Histories: signingHistory, dropSourceBound and endConfirmations.
//   - To a change of the network: historiesInDoubt, checkNewGenesis and requireNewWatermarks.
//   - To restores: rewindHistories and resumeRemote.
type signingTxn struct{ *entryTxn }

// cloudTxn has the logical clouds, their objects, their Kubernetes clusters and their certificates.
// It offers:
//
//   - Objects: object, cloud and putObject, and for the seal storeReencryptedProvider.
//   - To restores, the steps of a cloud's life: nextGeneration, beginGeneration, terminate,
//     appendAction, updateCloudState, certificateRowsOf, removeRow, keepNamespace,
//     dropDeletionOrders and suspendIdentities.
type cloudTxn struct{ *entryTxn }

// restoreTxn uploads, applies and confirms the restore of a backup. It calls most other subjects,
// and offers them the methods with which later commands consult or update the results of a restore:
//
//   - Keys: blockAdopted, endCarriedPause, explainNonce, quarantineWithoutPod and samePool.
//   - The restore's record: mutableRestore, holdAfterUpgrade and settleRemovedKEK.
//   - Disputes: refuseDisputedOwner, markDisputeAgesUnknown and storeEarlierChoice.
//   - The end of an upload: dropStaged.
type restoreTxn struct{ *entryTxn }

// sealTxn has the keyring, the seed and the count of ciphertexts for each data key. It offers the
// stored secrets (secret), and what every writer of a ciphertext must call (checkCiphertext,
// countCiphertext).
type sealTxn struct{ *entryTxn }

// tokenTxn has the access tokens and the suspensions of people. To restores, it offers
// keepSuspensions. The commands of clouds reach revokeFormerUsers through [revokingFormerUsers].
type tokenTxn struct{ *entryTxn }

// pqTxn has the post-quantum keys and the requests that register them. To restores, it offers
// putPQKey and makePresent. To keys, it offers markExported, eraseSeeds, discloseKeys,
// observeIzarKey, markEmpty and endEmptiness. To all, it offers isAfterIzar and refuseAfterIzar.
type pqTxn struct{ *entryTxn }
