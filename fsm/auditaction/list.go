package auditaction

import "github.com/keysteward/keysteward/fsm/audit"

// Where package audit exports the name of an action, the declaration uses that constant.

// KeyExitName is the name of [KeyExit]. Package fsm exports it as a constant.
const KeyExitName = "key.exit"

// These actions concern the members of the cluster and its settings.
var (
	SessionBegin = declare("session.begin", Plain, "Leader elected")

	LeadershipTransfer = declare("leadership.transfer", Plain, "Leadership transfer started")

	MemberPromote = declare("member.promote", Plain, "Member promoted")
	MemberRemove  = declare("member.remove", Plain, "Member removed")
	MemberSet     = declare("member.set", Plain, "Member announced")

	FeatureLevelRaise = declare("feature-level.raise", Plain, "Feature level raised")

	NetworkObserve = declare("network.observe", Plain, "Genesis time recorded")
	NetworkSet     = declare("network.set", Plain, "Network corrected")

	KeystoresConfirmChain = declare("network.confirm-chain", Plain, "Chain of pods with keystores confirmed")
)

// These actions concern encryption and access.
var (
	KeyringAdd     = declare("keyring.add", Plain, "Key-encryption key added")
	KeyringInstall = declare("keyring.install", Plain, "Keyring created")
	KeyringPrune   = declare("keyring.prune", Plain, "Old data keys deleted")
	KeyringRemove  = declare("keyring.remove", Plain, "Key-encryption key removed")
	KeyringReseal  = declare("keyring.reseal", Plain, "Secrets re-encrypted")
	KeyringRewrap  = declare("keyring.rewrap", Plain, "Root key re-encrypted")
	KeyringRotate  = declare("keyring.rotate", Plain, "Data key rotated")

	SeedInstall = declare("seed.install", Plain, "Seed set")
	SeedSearch  = declare("seed.search", Plain, "Seed checked for deposits")

	TokenBind    = declare("token.bind", Plain, untitled)
	TokenConfirm = declare("token.confirm", Progress, "Access token reactivated")
	TokenCreate  = declare("token.create", Plain, "Access token created")
	TokenExtend  = declare("token.extend", Plain, "Access token extended")
	TokenRevoke  = declare("token.revoke", Plain, "Access token revoked")

	PersonLink    = declare("person.link", Plain, "Suspension extended to a subject")
	PersonResume  = declare("person.resume", Plain, "Suspension lifted")
	PersonSuspend = declare("person.suspend", Plain, "Person suspended")
)

// These actions concern backups and restores.
var (
	BackupMake = declare("backup.make", Plain, "Backup created")

	RestoreAbandon           = declare("restore.abandon", Plain, "Restore abandoned")
	RestoreAllowReplacements = declare("restore.allow-replacements", Plain, "Confirmation of a restore requested")
	RestoreConfirm           = declare("restore.confirm", Plain, "Restore confirmed")
	RestoreFinish            = declare(audit.ActionRestore, Plain, "Backup restored")
	RestoreHold              = declare("restore.hold", Plain, "Payments held after a restore")
	RestoreStage             = declare("restore.stage", Plain, "Backup upload started")
)

// These actions concern the keys of one pod.
var (
	AllocationClearLost = declare("allocation.clear-lost", Plain, "Count of lost keys lowered")
	AllocationDrop      = declare(audit.ActionDrop, KeyList, "Retired keys left a pod")
	AllocationFree      = declare(audit.ActionFree, KeyList, "Keys freed")
	AllocationGrant     = declare(audit.ActionGrant, KeyList, "Keys assigned")
	AllocationHolder    = declare("allocation.holder", Plain, "Pod status changed")
	AllocationNode      = declare("allocation.node", Plain, "Kubernetes node recorded")
	AllocationProof     = declare("allocation.proof", Quarantine, "Termination proven")
	AllocationRelease   = declare("allocation.release", Plain, untitled)
	AllocationRequest   = declare("allocation.request", Plain, "Keys requested")
	AllocationRest      = declare("allocation.rest", Quarantine, "Keys quarantined")
	AllocationWake      = declare("allocation.wake", Quarantine, "Keys assigned again")
	AllocationWithdraw  = declare("allocation.withdraw", Plain, "Request withdrawn")

	LeaseBegin = declare("lease.begin", Plain, "Lease started")
)

// These actions concern validator keys.
var (
	KeyActive         = declare("key.active", Plain, "Key active after its confirmation")
	KeyAdopt          = declare("key.adopt", Arrival, "Key adopted")
	KeyConfirmChain   = declare(audit.ActionConfirmChain, KeyList, "Chain of former signers confirmed")
	KeyCredentials    = declare("key.credentials", Plain, "Withdrawal address set on the chain")
	KeyDepositFound   = declare("key.deposit-found", Plain, "Deposit found")
	KeyDepositMissing = declare("key.deposit-missing", Plain, "Deposit missing")
	KeyDisclose       = declare("key.disclose", Disclosure, "Keystores downloaded")
	KeyErase          = declare("key.erase", Plain, "Secret erased")
	KeyExit           = declare(KeyExitName, Plain, "Exit signed")
	KeyExport         = declare("key.export", Disclosure, "Key exported")
	KeyFree           = declare("key.free", Plain, "Key freed")
	KeyHistory        = declare(audit.ActionImportHistory, KeyList, "Signing history imported")
	KeyImport         = declare("key.import", Arrival, "Key imported")
	KeyInactive       = declare("key.inactive", Plain, "Key inactive on the chain")
	KeyMove           = declare(audit.ActionMove, Plain, "Key moved to another pool")
	KeyProof          = declare("key.proof", Plain, "Stop confirmed")
	KeyRegister       = declare("key.register", Arrival, "Offered key registered")
	KeyRetire         = declare(audit.ActionRetire, Plain, "Key retired")
	KeySign           = declare("key.sign", Plain, "Signature refused")
	KeySignDeposit    = declare("key.sign-deposit", Plain, "Deposit data signed")
	KeySkip           = declare("key.skip", Plain, "Seed index skipped")
	KeyUnretire       = declare("key.unretire", Plain, "Retirement undone")
	KeyWaiveDeposit   = declare("key.waive-deposit", Plain, "Key accepted without a deposit")

	KeysGenerate   = declare("keys.generate", Arrival, "Keys generated")
	KeysOffer      = declare("keys.offer", Arrival, "Keys offered")
	KeysRegistered = declare("keys.registered", Plain, "Earlier deposit data confirmed")

	SpareKeysSet = declare("spare-keys.set", Plain, "Spare keys set")

	SigningPause  = declare("signing.pause", Plain, "Signing paused")
	SigningResume = declare("signing.resume", Plain, "Signing resumed")
)

// These actions concern pools.
var (
	PoolBuilders         = declare("pool.builders", Plain, "Builders of a pool changed")
	PoolDelete           = declare("pool.delete", Plain, "Pool deleted")
	PoolKeepFeeRecipient = declare("pool.keep-fee-recipient", Plain, "Fee recipient kept after a restore")
	PoolLeave            = declare("pool.leave", Progress, "Pod left a shared pool")
	PoolPod              = declare("pool.pod", Progress, "Pod of a shared pool changed")
	PoolPut              = declare(audit.ActionPutPool, Plain, "Pool applied")
	PoolRevert           = declare("pool.revert", Progress, "Addresses of a pool changed by a restore")
)

// These actions concern deposits and stakes.
var (
	AccountAdvance = declare("account.advance", Plain, "Nonces used by another party")
	AccountOpen    = declare("account.open", Plain, "Funding account added")
	AccountSettle  = declare("account.settle", Plain, "Next nonce found")
	AccountStop    = declare("account.stop", Plain, "Deposits stopped")

	DepositFinal   = declare("deposit.final", Plain, "Deposit final")
	DepositLost    = declare("deposit.lost", Plain, "Deposit transaction lost")
	DepositReplace = declare("deposit.replace", Plain, "Deposit fee raised")
	DepositSign    = declare("deposit.sign", Plain, "Deposit signed")
	DepositUnmined = declare("deposit.unmined", Plain, "Deposit removed by a reorg")

	DepositsMined  = declare("deposits.mined", Plain, "Deposits included")
	DepositsResume = declare("deposits.resume", Plain, "Deposits resumed")
	DepositsSent   = declare("deposits.sent", Plain, "Deposits sent")

	StakeAccepted   = declare("stake.accepted", Plain, "Beacon chain accepted a request")
	StakeFinish     = declare(audit.ActionFinishStake, Plain, "Stake change finished")
	StakeIgnored    = declare("stake.ignored", Plain, "Beacon chain ignored a request")
	StakePlan       = declare(audit.ActionPlanStake, Plain, "Stake change planned")
	StakeSign       = declare("stake.sign", Plain, "Stake change signed")
	StakeUnverified = declare("stake.unverified", Plain, "Effect of a request is unknown")
)

// These actions concern Kubernetes clusters.
var (
	ProviderChange = declare("provider.change", Plain, "Cluster provider changed")
	ProviderCreate = declare("provider.create", Plain, "Cluster provider created")
	ProviderDelete = declare("provider.delete", Plain, "Cluster provider deleted")

	ClusterChange   = declare("cluster.change", Plain, "Kubernetes cluster changed")
	ClusterCheck    = declare("cluster.check", Progress, untitled)
	ClusterCreate   = declare("cluster.create", Plain, "Kubernetes cluster created")
	ClusterDelete   = declare("cluster.delete", Plain, "Kubernetes cluster deleted")
	ClusterIdentify = declare("cluster.identify", Progress, "Kubernetes cluster identified")
	ClusterMove     = declare("cluster.move", Plain, "Clouds moved to a rebuilt cluster")
	ClusterState    = declare("cluster.state", Progress, untitled)

	ClusterLabelChange = declare("cluster-label.change", Plain, untitled)
	ClusterLabelCreate = declare("cluster-label.create", Plain, untitled)
	ClusterLabelDelete = declare("cluster-label.delete", Plain, untitled)

	ClusterKeyValuesChange = declare("cluster-key-values.change", Plain, untitled)
	ClusterKeyValuesCreate = declare("cluster-key-values.create", Plain, untitled)
	ClusterKeyValuesDelete = declare("cluster-key-values.delete", Plain, untitled)

	ControllerChange = declare("controller.change", Plain, untitled)
	ControllerCreate = declare("controller.create", Plain, untitled)
	ControllerDelete = declare("controller.delete", Plain, untitled)
)

// These actions concern logical clouds.
var (
	ProjectChange = declare("project.change", Plain, "Project changed")
	ProjectCreate = declare("project.create", Plain, "Project created")
	ProjectDelete = declare("project.delete", Plain, "Project deleted")

	CloudAdoptNamespace = declare("cloud.adopt-namespace", Plain, "Namespace adopted for a cloud")
	CloudDeleteNamespace = declare("cloud.delete-namespace", Plain, "Deletion of a namespace with its volumes ordered")

	CloudApply         = declare("cloud.apply", Progress, "Cloud applied")
	CloudChange        = declare("cloud.change", Plain, "Cloud changed")
	CloudCreate        = declare("cloud.create", Plain, "Cloud created")
	CloudDelete        = declare("cloud.delete", Plain, "Cloud deleted")
	CloudIdentity      = declare("cloud.identity", Plain, "Identity of a cloud user changed")
	CloudInstantiate   = declare("cloud.instantiate", Plain, "Cloud instantiation started")
	CloudKeepNamespace = declare("cloud.keep-namespace", Progress, "Namespace of a cloud kept")
	CloudKey           = declare("cloud.key", Progress, "Cloud key created")
	CloudRemove        = declare("cloud.remove", Progress, "Cloud removed from a cluster")
	CloudRotateKey     = declare("cloud.rotate-key", Progress, "Cloud key rotated")
	CloudState         = declare("cloud.state", Progress, "Cloud state changed")
	CloudStop          = declare("cloud.stop", Plain, untitled)
	CloudTerminate     = declare("cloud.terminate", Plain, "Cloud termination started")
	CloudUpdate        = declare("cloud.update", Plain, "Cloud updated")

	ReferenceChange = declare("reference.change", Plain, "Cluster reference changed")
	ReferenceCreate = declare("reference.create", Plain, "Cluster reference created")
	ReferenceDelete = declare("reference.delete", Plain, "Cluster reference deleted")

	PermissionChange = declare("permission.change", Plain, "Permission changed")
	PermissionCreate = declare("permission.create", Plain, "Permission created")
	PermissionDelete = declare("permission.delete", Plain, "Permission deleted")

	QuotaChange = declare("quota.change", Plain, "Quota changed")
	QuotaCreate = declare("quota.create", Plain, "Quota created")
	QuotaDelete = declare("quota.delete", Plain, "Quota deleted")

	KeyValuesChange = declare("key-values.change", Plain, "Key-value pairs changed")
	KeyValuesCreate = declare("key-values.create", Plain, "Key-value pairs created")
	KeyValuesDelete = declare("key-values.delete", Plain, "Key-value pairs deleted")

	CertificateApprove   = declare("certificate.approve", Plain, "CSR approved")
	CertificateDenied    = declare("certificate.denied", Plain, "CSR denied")
	CertificateFailed    = declare("certificate.failed", Plain, "Certificate failed")
	CertificateIssue     = declare("certificate.issue", Plain, "Certificate issued")
	CertificateLost      = declare("certificate.lost", Plain, "CSR lost")
	CertificateRejected  = declare("certificate.rejected", Plain, untitled)
	CertificateRequest   = declare("certificate.request", Plain, "CSR planned")
	CertificateRequested = declare("certificate.requested", Plain, "CSR created")

	KubeconfigDisclose = declare("kubeconfig.disclose", Disclosure, "Kubeconfig downloaded")
)
