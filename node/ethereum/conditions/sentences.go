package conditions

// Imported is the code of the condition that the mnemonic cannot restore a key.
const Imported = "imported"

// sentence is the message for a condition. In text, {} stands for the details of all keys, such as
// their pods, and {ETH} for the sum of their incoming stake. In any part, {pool} stands for the
// destination of a move.
type sentence struct {
	// code is part of the API.
	code, text, advice string
	// adviceFor replaces the advice for some operations.
	adviceFor map[Operation]string
}

const (
	noMoreStake = "no more stake can be added to it, so choose a key that is in use"
	keepsStake  = "retiring the key does not exit the validator, " +
		"and an active validator loses stake while it is not signing"
	overThreshold = "what exceeds the target's sweep threshold is paid out at Izar, " +
		"so check keysteward pq list once the stake has arrived"
	pauseOfCopy = "a pause cannot stop exported keys, " +
		"so do not start a validator client until the cause of the pause is resolved"
)

var sentences = [conditionCount]sentence{
	restoreOpen: {
		code: "restore-open", text: "a restore is not confirmed", advice: "see keysteward restore status",
	},
	erased: {
		code: "erased", text: "the key's secret was erased", advice: "only the holder of its keystore can sign with it",
	},
	exported: {
		code: "exported", text: "the key is retired (exported)",
		advice: "its validator may run outside the cluster, so make sure that its present operator agrees",
		adviceFor: map[Operation]string{
			TopUp: noMoreStake, Target: noMoreStake, Export: "the validator is slashed if " +
				"keystores from two exports both sign",
		},
	},
	foreign: {
		code: "foreign", text: "the key is retired (foreign)",
		advice:    "a third party made its deposit, so the stake may belong to another owner",
		adviceFor: map[Operation]string{TopUp: noMoreStake, Target: noMoreStake},
	},
	retired: {
		code: "retired", text: "the key is retired ({})",
		adviceFor: map[Operation]string{TopUp: noMoreStake, Target: noMoreStake},
	},
	retiredAdopted: {
		code: "retired-adopted", text: "the key is adopted and retired",
		advice: "another team with the same mnemonic may be running its validator, " +
			"so make sure that the validator is yours",
	},
	ending: {
		code: "exiting", text: "the validator is already exiting, or has exited ({})",
		adviceFor: map[Operation]string{TopUp: "a top-up would earn nothing"},
	},
	slashed: {code: "slashed", text: "the validator is slashed ({})"},
	inactive: {
		code: "not-active", text: "the validator is not active yet ({})",
		adviceFor: map[Operation]string{Retire: keepsStake},
	},
	exitRequested: {code: "exit-requested", text: "the unfinished stake change {} will exit the validator"},
	recent:        {code: "recently-activated", text: "the validator was activated recently: {}"},
	withdrawing:   {code: "withdrawing", text: "a partial withdrawal {}"},
	active:        {code: "has-duties", text: "the validator still has duties", advice: keepsStake},
	exitSubmitted: {
		code:   "exit-submitted",
		text:   "an exit of the validator is submitted, and the cluster keeps sending it until the chain shows it",
		advice: "nothing can stop that exit, and it withdraws the whole stake",
	},
	incoming: {
		code: "incoming-stake", text: "up to {ETH} ETH will arrive from pending top-ups, deposits or consolidations",
		advice: "the exit withdraws that stake too",
		adviceFor: map[Operation]string{
			Source: "stake that arrives too late is withdrawn instead of moving to the target, " +
				"so wait until it has arrived",
		},
	},
	incomingUnknown: {
		code:   "incoming-not-checked",
		text:   "the beacon chain's queues of deposits and consolidations were not checked completely ({})",
		advice: "incoming stake may not be counted",
	},
	withdrawalsUnknown: {
		code: "withdrawals-not-checked", text: "the beacon chain's queue of partial withdrawals was not checked ({})",
		advice:    "the chain accepts no exit or consolidation while a partial withdrawal is pending",
		adviceFor: map[Operation]string{Withdrawal: "a pending withdrawal leaves less to withdraw"},
	},
	izarTarget: {
		code: "izar-target", text: "other validators are to be consolidated into this one at the Izar fork",
		advice: "if it exits, Izar exits them too, so first replace their requests before registration closes",
		adviceFor: map[Operation]string{
			TopUp: overThreshold, Target: overThreshold,
			Export: "whoever gets the key will run their stake too, so first replace their requests, " +
				"unless they leave with it",
			Retire: "the cluster would not sign for their stake either, so first replace their requests",
		},
	},
	izarSource: {
		code: "izar-source", text: "the validator is to be consolidated into another one at the Izar fork",
		advice: "its stake then goes to that target, wherever its own key is, unless its request is replaced",
		adviceFor: map[Operation]string{
			TopUp: overThreshold,
			Target: "if this consolidation is still pending then, Izar drops it and exits its source, " +
				"so consolidate into a validator that has a post-quantum key",
		},
	},
	izarSplit: {
		code: "izar-split", text: "the move separates the source and the target of a consolidation at the Izar fork",
		advice: "that hands stake to another pool, so move the target with all its sources, " +
			"or first replace their requests",
	},
	offered: {
		code: "offered", text: "the key is offered",
		adviceFor: map[Operation]string{Retire: "its deposit data stays valid, so tell the payer not to use it"},
	},
	depositing: {
		code: "depositing",
		text: "the key's deposit is not final",
		adviceFor: map[Operation]string{
			Retire: "if the deposit is already signed, it will still be paid, but no pod will get the key",
		},
	},
	imported: {
		code: Imported, text: "the key was imported",
		advice: "the mnemonic cannot restore its secret, so only an admin can bring it back",
	},
	inKeystore: {
		code: "keystore-in-pod", text: "pod {} has the keystore, and signs with it until it is stopped",
	},
	withSigner: {code: "remote-signer", text: "pod {} holds the key through the remote signer"},
	shared:     {code: "shared", text: "the pods of shared pool {} lose the key"},
	quarantined: {
		code: "quarantined", text: "the key is quarantined and may still be in use", advice: "do not run it elsewhere",
		adviceFor: map[Operation]string{
			Export: "the export is refused until the key's last user is known to have stopped and the waiting " +
				"period has ended",
		},
	},
	runsElsewhere: {
		code: "runs-elsewhere", text: "the cluster does not use the key, because the key is signing elsewhere",
		advice: "stop the other validator client first, because the slashing penalty grows with the balance",
		adviceFor: map[Operation]string{
			Export: pauseOfCopy,
			Retire: "retiring does not stop the other validator client, so exit the validator if the key has leaked",
		},
	},
	inFormerPod: {
		code: "keystore-in-former-pod", text: "the key is paused, because it {}",
		advice: "stop that pod, and delete its keystore; if the key is still paused after the pod's quarantine, " +
			"run keysteward resume --confirm-stopped for the key",
	},
	blockedByRestore: {
		code: "paused-by-restore", text: "a restore has paused the key ({})",
		advice: "it may be in use outside the cluster, so read keysteward restore status first",
	},
	paused: {
		code: "paused", text: "signing is paused ({})", advice: "the validator loses stake while it does not sign",
		adviceFor: map[Operation]string{Export: pauseOfCopy},
	},
	podFollows: {
		code: "pod-changes-pool", text: "pod {} moves to pool {pool} with its keys, " +
			"but its manifest still names the former pool",
		advice: "if the pod is recreated in the former pool, it gets no keys, " +
			"and the moved validators have no pod. Right after the move, and not before, set --pool {pool} " +
			"(KEYSTEWARD_POOL) in the manifest. Keep the pod names and --keys, " +
			"and use credentials that allow this pool. If the manifest has other pods, move all their keys first. " +
			"If those pods must stay in the former pool, keep the manifest, and cancel the move or move the keys back",
	},
	podFollowsIntoShared: {
		code: "pod-enters-shared-pool",
		text: "pod {} keeps its keys in the shared pool {pool} only until it is replaced",
		advice: "if the pod is recreated in the former pool, it gets no keys. " +
			"Right after the move, make sure that pool {pool} has pods of its own, " +
			"then stop this pod permanently and run keysteward release for it",
	},
	podLoses: {
		code:   "pod-loses-key",
		text:   "pod {} loses the key, and the validator misses duties until a pod of pool {pool} gets the key",
		advice: "stop the pod permanently if it has no key left",
	},
	leavesPause: {
		code: "leaves-pause", text: "the pause of {} no longer applies to the key after the move",
		advice: "if the key must not sign, run keysteward pause with its public key",
	},
	entersPause: {code: "enters-pause", text: "the pause of {} applies to the key after the move"},
	otherOwner: {
		code: "other-owner", text: "the validator has the withdrawal address of another pool ({})",
		advice: "its fees would not go to that pool's fee recipient, so move the key there with keysteward keys move",
		adviceFor: map[Operation]string{
			Move: "in pool {pool} its fees do not go to that pool's fee recipient, " +
				"which a staking protocol can fine as theft",
		},
	},
	ownerUnchecked: {
		code: "owner-unchecked", text: "the withdrawal address was not checked, because no beacon node has answered",
		advice: "once one does, check with keysteward keys show that the address is not another pool's",
	},
	derived: {
		code: "derived", text: "the key is derived from the seed",
		advice: "only an imported key has a secret of its own to erase",
	},
	onlyCopy: {
		code: "only-copy", text: "the key has not been exported, and it is either not retired or not fully withdrawn",
		advice: "the cluster may have the only copy of its secret, so export the key, " +
			"or exit the validator and wait for the withdrawal",
	},
	onlyCopyRetired: {
		code: "only-copy-retired", text: "the key is retired but was not exported, and its stake is not withdrawn",
		advice: "the cluster may have the only copy of the key's secret, so erase the secret only after the " +
			"withdrawal; do not exit a validator that its owner still runs",
	},
	seedUnexported: {
		code: "seed-unexported", text: "the key's export did not include its post-quantum key",
		advice: "the cluster may have the only copy, so repeat the export with keysteward 0.13.0 or later, " +
			"and without --bls-only",
	},
	postQuantum: {
		code: "post-quantum", text: "the validator also has a post-quantum key, and cannot sign without it after Izar",
		advice: "hand over its files too, which only keysteward 0.13.0 or later writes",
	},
	leavesUnknown: {
		code: "leaves-unknown", text: "the validator's post-quantum key was exported, and may have used leaves since",
		advice: "import that key too, with the history of its last signer",
	},
	copyUnconfirmed: {
		code: "copy-unconfirmed", text: "the key counts as exported, but its stake is not withdrawn",
		advice: "if the keystore from the key's latest export cannot be opened, nobody can sign for that stake again",
	},
	exitAwaited: {
		code: "exit-awaited", text: "the validator's exit is pending, and the cluster may have to send it again",
		advice: "wait until the exit is on the chain",
	},
}
