package events

import (
	"github.com/keysteward/keysteward/fsm/auditaction"
)

// In a sentence, these marks stand for parts of the record.
const (
	markObject = "{object}"
	markMember = "{member}" // The object is a member's ID, which is replaced by its name.
	markKeys   = "{keys}"   // The detail begins with a number of keys or deposits.
	markPool   = "{pool}"   // The detail begins with the name of a pool.
)

// sentences says what each action means. An action that is missing here and in [objectKinds] is
// described by its title and object.
var sentences = map[auditaction.Action]string{
	auditaction.SessionBegin:       "{member} became the leader",
	auditaction.LeadershipTransfer: "{member} began to transfer leadership",
	auditaction.MemberPromote:      "{member} became a voter",
	auditaction.MemberRemove:       "{member} was removed from the cluster",
	auditaction.MemberSet:          "{member} announced its address and settings",
	auditaction.FeatureLevelRaise:  "The cluster reached feature level {object}",
	auditaction.NetworkObserve:     "The genesis time of the network was recorded",
	auditaction.NetworkSet:         "The network was corrected",

	auditaction.KeyringInstall: "The keyring that encrypts all secrets was created",
	auditaction.KeyringAdd:     "A key-encryption key was added",
	auditaction.KeyringRemove:  "A key-encryption key was removed",
	auditaction.KeyringRotate:  "The data key was rotated",
	auditaction.KeyringReseal:  "Secrets were re-encrypted",
	auditaction.KeyringRewrap:  "The root key was re-encrypted",
	auditaction.KeyringPrune:   "Old data keys were deleted",
	auditaction.SeedInstall:    "The seed was set",
	auditaction.SeedSearch:     "The chain was searched for earlier deposits of the seed",

	auditaction.TokenCreate:   "Access token {object} was created",
	auditaction.TokenBind:     "Access token {object} was bound to its pod",
	auditaction.TokenConfirm:  "Access token {object} was reactivated",
	auditaction.TokenExtend:   "Access token {object} was extended",
	auditaction.TokenRevoke:   "Access token {object} was revoked",
	auditaction.PersonSuspend: "{object} was suspended",
	auditaction.PersonResume:  "The suspension of {object} was lifted",

	auditaction.BackupMake:     "Backup {object} was created",
	auditaction.RestoreStage:   "The upload of a backup began",
	auditaction.RestoreAbandon: "The upload of a backup was abandoned",
	auditaction.RestoreFinish:  "A backup was restored",
	auditaction.RestoreConfirm: "The restore was confirmed",
	auditaction.RestoreHold:    "Payments were held after a restore",

	auditaction.AllocationRequest:   "{object} asked for {keys}",
	auditaction.AllocationGrant:     "{object} got {keys}",
	auditaction.AllocationWithdraw:  "The request of {object} for {keys} was withdrawn",
	auditaction.AllocationRest:      "{keys} of {object} went into quarantine",
	auditaction.AllocationWake:      "{object} got {keys} back from quarantine",
	auditaction.AllocationProof:     "{object} is considered stopped",
	auditaction.AllocationFree:      "{keys} of {object} became free",
	auditaction.AllocationDrop:      "Retirement removed {keys} from {object}",
	auditaction.AllocationClearLost: "The count of lost keys of {object} fell by {keys}",
	auditaction.AllocationHolder:    "The status of {object}, which has {keys}, changed",
	auditaction.AllocationNode:      "The Kubernetes node of {object} was recorded",
	auditaction.LeaseBegin:          "{object} began a lease on {keys}",
	auditaction.KeyDisclose:         "The keystores of {keys} were downloaded for {object}",

	auditaction.KeysGenerate:    "The cluster generated {keys}",
	auditaction.KeysOffer:       "Pool {object} offered {keys} for deposits",
	auditaction.KeyActive:       "Key {object} was active on the chain after it was confirmed as stopped",
	auditaction.KeyAdopt:        "Key {object} was adopted",
	auditaction.KeyCredentials:  "Key {object} got a withdrawal address on the chain",
	auditaction.KeyDepositFound: "A deposit for key {object} was found on the chain",
	auditaction.KeyErase:        "The secret of key {object} was erased",
	auditaction.KeyExit:         "An exit was signed for key {object}",
	auditaction.KeyExport:       "Key {object} was exported",
	auditaction.KeyFree:         "Key {object} became free",
	auditaction.KeyHistory:      "The signing history of {keys} was imported",
	auditaction.KeyConfirmChain: "The former signers of {keys} were confirmed to have followed this chain",
	auditaction.KeyImport:       "Key {object} was imported",
	auditaction.KeyInactive:     "Key {object} was inactive on the chain",
	auditaction.KeyMove:         "Key {object} moved to another pool",
	auditaction.KeyProof:        "The former signer of key {object} is considered stopped",
	auditaction.KeyRegister:     "Offered key {object} was registered",
	auditaction.KeyRetire:       "Key {object} was retired",
	auditaction.KeyUnretire:     "The retirement of key {object} was undone",
	auditaction.KeySignDeposit:  "Deposit data was signed for key {object}",
	auditaction.SpareKeysSet:    "The spare key target was set to {keys}",
	auditaction.SigningPause:    "Signing was paused for {object}",
	auditaction.SigningResume:   "The pause was lifted for {object}",

	auditaction.PoolPut:      "The settings of pool {object} were applied",
	auditaction.PoolBuilders: "The builders of pool {object} changed",
	auditaction.PoolRevert:   "A restore changed the addresses of pool {object}",
	auditaction.PoolLeave:    "{object} left {pool}",
	auditaction.PoolPod:      "The state of {object} in {pool} changed",

	auditaction.AccountOpen:    "{object} became a funding account",
	auditaction.AccountStop:    "Deposits from {object} stopped",
	auditaction.AccountAdvance: "Another party sent transactions from {object}",
	auditaction.DepositsResume: "Deposits from {object} were resumed",
	auditaction.DepositSign:    "The deposit for key {object} was signed",
	auditaction.DepositReplace: "The fee of the deposit for key {object} was raised",
	auditaction.DepositsSent:   "The cluster sent {keys}",
	auditaction.DepositsMined:  "The chain included {keys}",
	auditaction.DepositFinal:   "The deposit for key {object} was finalized",
	auditaction.DepositLost:    "The deposit transaction for key {object} was lost",
	auditaction.DepositUnmined: "A reorg removed the deposit for key {object}",
	auditaction.StakePlan:      "A stake change was planned for key {object}",
	auditaction.StakeSign:      "A stake change was signed for key {object}",
	auditaction.StakeFinish:    "A stake change finished for key {object}",
	auditaction.StakeAccepted:  "The beacon chain accepted a request for key {object}",
	auditaction.StakeIgnored:   "The beacon chain ignored a request for key {object}",

	auditaction.ClusterIdentify:      "Kubernetes cluster {object} was identified",
	auditaction.ClusterCheck:         "Kubernetes cluster {object} was checked",
	auditaction.ClusterState:         "The state of Kubernetes cluster {object} changed",
	auditaction.CloudInstantiate:     "The instantiation of cloud {object} began",
	auditaction.CloudTerminate:       "The termination of cloud {object} began",
	auditaction.CloudUpdate:          "An update of cloud {object} began",
	auditaction.CloudStop:            "Work on cloud {object} was stopped",
	auditaction.CloudState:           "The state of cloud {object} changed",
	auditaction.CloudKey:             "A private key was created for cloud {object}",
	auditaction.CloudRotateKey:       "The private key of cloud {object} was rotated",
	auditaction.CloudApply:           "A cloud was applied to its cluster {object}",
	auditaction.CloudRemove:          "A cloud was removed from its cluster {object}",
	auditaction.CertificateRequest:   "A CSR was planned for {object}",
	auditaction.CertificateRequested: "A CSR was created for {object}",
	auditaction.CertificateApprove:   "The CSR for {object} was approved",
	auditaction.CertificateDenied:    "The CSR for {object} was denied",
	auditaction.CertificateLost:      "The CSR for {object} was lost",
	auditaction.CertificateFailed:    "Certificate issuance failed for {object}",
	auditaction.CertificateIssue:     "A certificate was issued for {object}",
	auditaction.CertificateRejected:  "The certificate for {object} was rejected",
	auditaction.KubeconfigDisclose:   "A kubeconfig of {object} was downloaded",
}

// These sentences replace the sentence for [auditaction.PoolPod] if the pod's state is known.
const (
	podIsReady = "{object} became ready in {pool}"
	podAttests = "{object} began to attest for {pool}"
)

var poolPodSentences = map[string]string{
	"ready":               podIsReady,
	"ready and attesting": podAttests,
	"failed":              "{object} does not attest for {pool}",
	"silent":              "{object} stopped answering, and lost its share of {pool}",
	"leaving":             "{object} began to leave {pool}",
}

// objectKinds names the objects whose actions are NOUN.create, NOUN.change and NOUN.delete.
var objectKinds = map[string]string{
	"provider": "Cluster provider", "cluster": "Kubernetes cluster", "cluster-label": "Cluster label",
	"cluster-key-values": "Key-value set", "key-values": "Key-value set", "controller": "Controller",
	"project": "Project", "cloud": "Cloud", "reference": "Cluster reference", "permission": "Permission",
	"quota": "Quota", "pool": "Pool",
}

var objectVerbs = map[string]string{"create": "created", "change": "changed", "delete": "deleted"}
