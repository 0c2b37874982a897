package auditaction

import "github.com/keysteward/keysteward/fsm/audit"

// Each row has the name, the class, the area, the audience, the title and the sentence of an
// action. Where package audit exports the name, the row uses that constant.

// KeyExitName is the name of [KeyExit]. Package fsm exports it as a constant.
const KeyExitName = "key.exit"

// These actions concern the members of the cluster and its settings.
var (
	SessionBegin = declare("session.begin", Plain, Cluster, AllCallers,
		"Leader elected", "{member} became the leader")

	LeadershipTransfer = declare("leadership.transfer", Plain, Cluster, UnlimitedCallers,
		"Leadership transfer started", "{member} began to transfer leadership")

	MemberPromote = declare("member.promote", Plain, Cluster, UnlimitedCallers,
		"Member promoted", "{member} became a voter")
	MemberRemove = declare("member.remove", Plain, Cluster, UnlimitedCallers,
		"Member removed", "{member} was removed from the cluster")
	MemberSet = declare("member.set", Plain, Cluster, UnlimitedCallers,
		"Member announced", "{member} announced its address and settings").
		forRow("%d members announced their addresses and settings")

	FeatureLevelRaise = declare("feature-level.raise", Plain, Cluster, UnlimitedCallers,
		"Feature level raised", "The cluster reached feature level {object}")

	NetworkObserve = declare("network.observe", Plain, Cluster, AuditReaders,
		"Genesis time recorded", "The genesis time of the network was recorded")
	NetworkSet = declare("network.set", Plain, Cluster, AuditReaders,
		"Network corrected", "The network was corrected")

	KeystoresConfirmChain = declare("network.confirm-chain", Plain, Cluster, AuditReaders,
		"Chain of pods with keystores confirmed", titleAndObject)
)

// These actions concern encryption and access.
var (
	KeyringAdd = declare("keyring.add", Plain, Cluster, AuditReaders,
		"Key-encryption key added", "A key-encryption key was added")
	KeyringInstall = declare("keyring.install", Plain, Cluster, AuditReaders,
		"Keyring created", "The keyring that encrypts all secrets was created")
	KeyringPrune = declare("keyring.prune", Plain, Cluster, AuditReaders,
		"Old data keys deleted", "Old data keys were deleted")
	KeyringRemove = declare("keyring.remove", Plain, Cluster, AuditReaders,
		"Key-encryption key removed", "A key-encryption key was removed")
	KeyringReseal = declare("keyring.reseal", Plain, Cluster, AuditReaders,
		"Secrets re-encrypted", "Secrets were re-encrypted")
	KeyringRewrap = declare("keyring.rewrap", Plain, Cluster, AuditReaders,
		"Root key re-encrypted", "The root key was re-encrypted")
	KeyringRotate = declare("keyring.rotate", Plain, Cluster, AuditReaders,
		"Data key rotated", "The data key was rotated")

	SeedInstall = declare("seed.install", Plain, Cluster, AuditReaders,
		"Seed set", "The seed was set")
	SeedSearch = declare("seed.search", Plain, Cluster, AuditReaders,
		"Seed checked for deposits", "The chain was searched for earlier deposits of the seed")

	TokenBind = declare("token.bind", Plain, Cluster, AuditReaders,
		untitled, "Access token {object} was bound to its pod")
	TokenConfirm = declare("token.confirm", Progress, Cluster, AuditReaders,
		"Access token reactivated", "Access token {object} was reactivated")
	TokenCreate = declare("token.create", Plain, Cluster, AuditReaders,
		"Access token created", "Access token {object} was created").
		forRow("%d access tokens were created")
	TokenExtend = declare("token.extend", Plain, Cluster, AuditReaders,
		"Access token extended", "Access token {object} was extended")
	TokenRevoke = declare("token.revoke", Plain, Cluster, AuditReaders,
		"Access token revoked", "Access token {object} was revoked").
		forRow("%d access tokens were revoked")

	PersonLink = declare("person.link", Plain, Cluster, AuditReaders,
		"Suspension extended to a subject", titleAndObject)
	PersonResume = declare("person.resume", Plain, Cluster, AuditReaders,
		"Suspension lifted", "The suspension of {object} was lifted")
	PersonSuspend = declare("person.suspend", Plain, Cluster, AuditReaders,
		"Person suspended", "{object} was suspended")
)

// These actions concern backups and restores.
var (
	BackupMake = declare("backup.make", Plain, Cluster, UnlimitedCallers,
		"Backup created", "Backup {object} was created")

	RestoreAbandon = declare("restore.abandon", Plain, Cluster, UnlimitedCallers,
		"Restore abandoned", "The upload of a backup was abandoned")
	RestoreAllowReplacements = declare("restore.allow-replacements", Plain, Cluster, UnlimitedCallers,
		"Confirmation of a restore requested", titleAndObject)
	RestoreConfirm = declare("restore.confirm", Plain, Cluster, UnlimitedCallers,
		"Restore confirmed", "The restore was confirmed")
	RestoreFinish = declare(audit.ActionRestore, Plain, Cluster, UnlimitedCallers,
		"Backup restored", "A backup was restored")
	RestoreHold = declare("restore.hold", Plain, Cluster, UnlimitedCallers,
		"Payments held after a restore", "Payments were held after a restore")
	RestoreStage = declare("restore.stage", Plain, Cluster, UnlimitedCallers,
		"Backup upload started", "The upload of a backup began")
)

// These actions concern the keys of one pod.
var (
	AllocationClearLost = declare("allocation.clear-lost", Plain, Keys, PodViewers,
		"Count of lost keys lowered", "The count of lost keys of {object} fell by {keys}")
	// Its keys are retired, and no longer those of the pod.
	AllocationDrop = declare(audit.ActionDrop, KeyList, Keys, UnlimitedCallers,
		"Retired keys left a pod", "Retirement removed {keys} from {object}")
	AllocationFree = declare(audit.ActionFree, KeyList, Keys, PodViewers,
		"Keys freed", "{keys} of {object} became free")
	AllocationGrant = declare(audit.ActionGrant, KeyList, Keys, PodViewers,
		"Keys assigned", "{object} got {keys}").
		forRow("%d pods got keys")
	AllocationHolder = declare("allocation.holder", Plain, Keys, PodViewers,
		"Pod status changed", "The status of {object}, which has {keys}, changed")
	AllocationNode = declare("allocation.node", Plain, Keys, PodViewers,
		"Kubernetes node recorded", "The Kubernetes node of {object} was recorded")
	AllocationProof = declare("allocation.proof", Quarantine, Keys, PodViewers,
		"Termination proven", "{object} is considered stopped")
	AllocationRelease = declare("allocation.release", Plain, Keys, PodViewers,
		untitled, titleAndObject)
	AllocationRequest = declare("allocation.request", Plain, Keys, PodViewers,
		"Keys requested", "{object} asked for {keys}").
		forRow("%d pods asked for keys")
	AllocationRest = declare("allocation.rest", Quarantine, Keys, PodViewers,
		"Keys quarantined", "{keys} of {object} went into quarantine")
	AllocationWake = declare("allocation.wake", Quarantine, Keys, PodViewers,
		"Keys assigned again", "{object} got {keys} back from quarantine")
	AllocationWithdraw = declare("allocation.withdraw", Plain, Keys, PodViewers,
		"Request withdrawn", "The request of {object} for {keys} was withdrawn")

	LeaseBegin = declare("lease.begin", Plain, Keys, PodViewers,
		"Lease started", "{object} began a lease on {keys}")
)

// These actions concern validator keys.
var (
	KeyActive = declare("key.active", Plain, Keys, KeyViewers,
		"Key active after its confirmation",
		"Key {object} was active on the chain after it was confirmed as stopped")
	KeyAdopt = declare("key.adopt", Arrival, Keys, KeyViewers,
		"Key adopted", "Key {object} was adopted").
		forRow("%d keys were adopted")
	KeyConfirmChain = declare(audit.ActionConfirmChain, KeyList, Keys, KeyViewers,
		"Chain of former signers confirmed",
		"The former signers of {keys} were confirmed to have followed this chain")
	KeyCredentials = declare("key.credentials", Plain, Keys, KeyViewers,
		"Withdrawal address set on the chain", "Key {object} got a withdrawal address on the chain")
	KeyDepositFound = declare("key.deposit-found", Plain, Keys, KeyViewers,
		"Deposit found", "A deposit for key {object} was found on the chain")
	KeyDepositMissing = declare("key.deposit-missing", Plain, Keys, KeyViewers,
		"Deposit missing", titleAndObject)
	KeyDisclose = declare("key.disclose", Disclosure, Keys, PodViewers,
		"Keystores downloaded", "The keystores of {keys} were downloaded for {object}")
	KeyErase = declare("key.erase", Plain, Keys, KeyViewers,
		"Secret erased", "The secret of key {object} was erased").
		forRow("The secrets of %d keys were erased")
	KeyExit = declare(KeyExitName, Plain, Keys, KeyViewers,
		"Exit signed", "An exit was signed for key {object}").
		forRow("Exits were signed for %d keys").
		forGroup("Exits were signed for {keys}")
	KeyExport = declare("key.export", Disclosure, Keys, KeyViewers,
		"Key exported", "Key {object} was exported").
		forRow("%d keys were exported")
	KeyFree = declare("key.free", Plain, Keys, KeyViewers,
		"Key freed", "Key {object} became free").
		forRow("%d keys became free")
	KeyHistory = declare(audit.ActionImportHistory, KeyList, Keys, KeyViewers,
		"Signing history imported", "The signing history of {keys} was imported")
	KeyImport = declare("key.import", Arrival, Keys, KeyViewers,
		"Key imported", "Key {object} was imported").
		forRow("%d keys were imported")
	KeyInactive = declare("key.inactive", Plain, Keys, KeyViewers,
		"Key inactive on the chain", "Key {object} was inactive on the chain")
	KeyUnchecked = declare("key.unchecked", Plain, Keys, KeyViewers,
		"Key not seen on the chain",
		"Key {object} was not seen on the chain, which from Izar on does not show that it has stopped")
	KeyUnorderedExit = declare("key.unordered-exit", Plain, Keys, KeyViewers,
		"Exit without an order", "The validator of key {object} ends without an order of the cluster").
		forRow("%d validators end without an order of the cluster")
	KeyMove = declare(audit.ActionMove, Plain, Keys, KeyViewers,
		"Key moved to another pool", "Key {object} moved to another pool").
		forRow("%d keys moved to another pool")
	KeyProof = declare("key.proof", Plain, Keys, KeyViewers,
		"Stop confirmed", "The former signer of key {object} is considered stopped")
	KeyRegister = declare("key.register", Arrival, Keys, KeyViewers,
		"Offered key registered", "Offered key {object} was registered")
	KeyRetire = declare(audit.ActionRetire, Plain, Keys, KeyViewers,
		"Key retired", "Key {object} was retired").
		forRow("%d keys were retired")
	KeySign = declare("key.sign", Plain, Keys, KeyViewers,
		"Signature refused", titleAndObject)
	KeySignDeposit = declare("key.sign-deposit", Plain, Keys, KeyViewers,
		"Deposit data signed", "Deposit data was signed for key {object}")
	KeySkip = declare("key.skip", Plain, Keys, KeyViewers,
		"Seed index skipped", titleAndObject)
	KeyUnretire = declare("key.unretire", Plain, Keys, KeyViewers,
		"Retirement undone", "The retirement of key {object} was undone").
		forRow("The retirement of %d keys was undone")
	KeyWaiveDeposit = declare("key.waive-deposit", Plain, Keys, KeyViewers,
		"Key accepted without a deposit", titleAndObject)

	KeysGenerate = declare("keys.generate", Arrival, Keys, UnlimitedCallers,
		"Keys generated", "The cluster generated {keys}")
	KeysOffer = declare("keys.offer", Arrival, Keys, PoolViewers,
		"Keys offered", "Pool {object} offered {keys} for deposits")
	KeysRegistered = declare("keys.registered", Plain, Keys, UnlimitedCallers,
		"Earlier deposit data confirmed", titleAndObject)

	SpareKeysSet = declare("spare-keys.set", Plain, Deposits, UnlimitedCallers,
		"Spare keys set", "The spare key target was set to {keys}")

	SigningPause = declare("signing.pause", Plain, Cluster, PauseViewers,
		"Signing paused", "Signing was paused for {object}").
		forGroup("Signing was paused for {keys}")
	SigningResume = declare("signing.resume", Plain, Cluster, PauseViewers,
		"Signing resumed", "The pause was lifted for {object}").
		forGroup("The pause was lifted for {keys}")
)

// These actions concern pools.
var (
	PoolBuilders = declare("pool.builders", Plain, Keys, PoolViewers,
		"Builders of a pool changed", "The builders of pool {object} changed")
	PoolDelete = declare("pool.delete", Plain, Keys, PoolViewers,
		"Pool deleted", "Pool {object} was deleted")
	PoolKeepFeeRecipient = declare("pool.keep-fee-recipient", Plain, Keys, PoolViewers,
		"Fee recipient kept after a restore", titleAndObject)
	PoolLeave = declare("pool.leave", Progress, Keys, PodViewers,
		"Pod left a shared pool", "{object} left {pool}")
	PoolPod = declare("pool.pod", Progress, Keys, PodViewers,
		"Pod of a shared pool changed", "The state of {object} in {pool} changed").
		forState(PodReady, "{object} became ready in {pool}").
		forState(PodAttests, "{object} began to attest for {pool}").
		forState("failed", "{object} does not attest for {pool}").
		forState("silent", "{object} stopped answering, and lost its share of {pool}").
		forState("leaving", "{object} began to leave {pool}")
	PoolPut = declare(audit.ActionPutPool, Plain, Keys, PoolViewers,
		"Pool applied", "The settings of pool {object} were applied")
	PoolRevert = declare("pool.revert", Progress, Keys, PoolViewers,
		"Addresses of a pool changed by a restore", "A restore changed the addresses of pool {object}")
	PoolRevertFeeRecipient = declare("pool.revert-fee-recipient", Plain, Keys, PoolViewers,
		"Fee recipient of the backup chosen after a restore", titleAndObject)
)

// These actions concern deposits and stakes.
var (
	AccountAdvance = declare("account.advance", Plain, Deposits, UnlimitedCallers,
		"Nonces used by another party", "Another party sent transactions from {object}")
	AccountOpen = declare("account.open", Plain, Deposits, UnlimitedCallers,
		"Funding account added", "{object} became a funding account")
	AccountSettle = declare("account.settle", Plain, Deposits, UnlimitedCallers,
		"Next nonce found", titleAndObject)
	AccountStop = declare("account.stop", Plain, Deposits, UnlimitedCallers,
		"Deposits stopped", "Deposits from {object} stopped")

	DepositFinal = declare("deposit.final", Plain, Deposits, KeyViewers,
		"Deposit final", "The deposit for key {object} was finalized")
	DepositLost = declare("deposit.lost", Plain, Deposits, KeyViewers,
		"Deposit transaction lost", "The deposit transaction for key {object} was lost")
	DepositReplace = declare("deposit.replace", Plain, Deposits, KeyViewers,
		"Deposit fee raised", "The fee of the deposit for key {object} was raised")
	DepositSign = declare("deposit.sign", Plain, Deposits, KeyViewers,
		"Deposit signed", "The deposit for key {object} was signed")
	DepositUnmined = declare("deposit.unmined", Plain, Deposits, KeyViewers,
		"Deposit removed by a reorg", "A reorg removed the deposit for key {object}")

	DepositsMined = declare("deposits.mined", Plain, Deposits, UnlimitedCallers,
		"Deposits included", "The chain included {keys}")
	DepositsResume = declare("deposits.resume", Plain, Deposits, UnlimitedCallers,
		"Deposits resumed", "Deposits from {object} were resumed")
	DepositsSent = declare("deposits.sent", Plain, Deposits, UnlimitedCallers,
		"Deposits sent", "The cluster sent {keys}")

	StakeAccepted = declare("stake.accepted", Plain, Deposits, KeyViewers,
		"Beacon chain accepted a request", "The beacon chain accepted a request for key {object}")
	StakeFinish = declare(audit.ActionFinishStake, Plain, Deposits, KeyViewers,
		"Stake change finished", "A stake change finished for key {object}")
	StakeIgnored = declare("stake.ignored", Plain, Deposits, KeyViewers,
		"Beacon chain ignored a request", "The beacon chain ignored a request for key {object}")
	StakePlan = declare(audit.ActionPlanStake, Plain, Deposits, KeyViewers,
		"Stake change planned", "A stake change was planned for key {object}")
	StakeSign = declare("stake.sign", Plain, Deposits, KeyViewers,
		"Stake change signed", "A stake change was signed for key {object}")
	StakeUnverified = declare("stake.unverified", Plain, Deposits, KeyViewers,
		"Effect of a request is unknown", titleAndObject)
)

// These actions concern Kubernetes clusters.
var (
	ProviderChange = declare("provider.change", Plain, Clouds, UnlimitedCallers,
		"Cluster provider changed", "Cluster provider {object} was changed")
	ProviderCreate = declare("provider.create", Plain, Clouds, UnlimitedCallers,
		"Cluster provider created", "Cluster provider {object} was created")
	ProviderDelete = declare("provider.delete", Plain, Clouds, UnlimitedCallers,
		"Cluster provider deleted", "Cluster provider {object} was deleted")

	ClusterChange = declare("cluster.change", Plain, Clouds, UnlimitedCallers,
		"Kubernetes cluster changed", "Kubernetes cluster {object} was changed")
	ClusterCheck = declare("cluster.check", Progress, Clouds, UnlimitedCallers,
		untitled, "Kubernetes cluster {object} was checked")
	ClusterCreate = declare("cluster.create", Plain, Clouds, UnlimitedCallers,
		"Kubernetes cluster created", "Kubernetes cluster {object} was created")
	ClusterDelete = declare("cluster.delete", Plain, Clouds, UnlimitedCallers,
		"Kubernetes cluster deleted", "Kubernetes cluster {object} was deleted")
	ClusterIdentify = declare("cluster.identify", Progress, Clouds, UnlimitedCallers,
		"Kubernetes cluster identified", "Kubernetes cluster {object} was identified")
	ClusterMove = declare("cluster.move", Plain, Clouds, UnlimitedCallers,
		"Clouds moved to a rebuilt cluster", titleAndObject)
	ClusterState = declare("cluster.state", Progress, Clouds, UnlimitedCallers,
		untitled, "The state of Kubernetes cluster {object} changed")

	ClusterLabelChange = declare("cluster-label.change", Plain, Cluster, AuditReaders,
		untitled, "Cluster label {object} was changed")
	ClusterLabelCreate = declare("cluster-label.create", Plain, Cluster, AuditReaders,
		untitled, "Cluster label {object} was created")
	ClusterLabelDelete = declare("cluster-label.delete", Plain, Cluster, AuditReaders,
		untitled, "Cluster label {object} was deleted")

	ClusterKeyValuesChange = declare("cluster-key-values.change", Plain, Cluster, AuditReaders,
		untitled, "Key-value set {object} was changed")
	ClusterKeyValuesCreate = declare("cluster-key-values.create", Plain, Cluster, AuditReaders,
		untitled, "Key-value set {object} was created")
	ClusterKeyValuesDelete = declare("cluster-key-values.delete", Plain, Cluster, AuditReaders,
		untitled, "Key-value set {object} was deleted")

	ControllerChange = declare("controller.change", Plain, Cluster, AuditReaders,
		untitled, "Controller {object} was changed")
	ControllerCreate = declare("controller.create", Plain, Cluster, AuditReaders,
		untitled, "Controller {object} was created")
	ControllerDelete = declare("controller.delete", Plain, Cluster, AuditReaders,
		untitled, "Controller {object} was deleted")
)

// These actions concern logical clouds.
var (
	ProjectChange = declare("project.change", Plain, Clouds, ProjectViewers,
		"Project changed", "Project {object} was changed")
	ProjectCreate = declare("project.create", Plain, Clouds, ProjectViewers,
		"Project created", "Project {object} was created")
	ProjectDelete = declare("project.delete", Plain, Clouds, ProjectViewers,
		"Project deleted", "Project {object} was deleted")

	CloudAdoptNamespace = declare("cloud.adopt-namespace", Plain, Clouds, ProjectViewers,
		"Namespace adopted for a cloud", titleAndObject)
	CloudApply = declare("cloud.apply", Progress, Clouds, ProjectViewers,
		"Cloud applied", "A cloud was applied to its cluster {object}")
	CloudChange = declare("cloud.change", Plain, Clouds, ProjectViewers,
		"Cloud changed", "Cloud {object} was changed")
	CloudCreate = declare("cloud.create", Plain, Clouds, ProjectViewers,
		"Cloud created", "Cloud {object} was created")
	CloudDelete = declare("cloud.delete", Plain, Clouds, ProjectViewers,
		"Cloud deleted", "Cloud {object} was deleted")
	CloudDeleteNamespace = declare("cloud.delete-namespace", Plain, Clouds, ProjectViewers,
		"Deletion of a namespace with its volumes ordered", titleAndObject)
	CloudIdentity = declare("cloud.identity", Plain, Clouds, ProjectViewers,
		"Identity of a cloud user changed", titleAndObject)
	CloudInstantiate = declare("cloud.instantiate", Plain, Clouds, ProjectViewers,
		"Cloud instantiation started", "The instantiation of cloud {object} began")
	CloudKeepNamespace = declare("cloud.keep-namespace", Progress, Clouds, ProjectViewers,
		"Namespace of a cloud kept", titleAndObject)
	CloudKey = declare("cloud.key", Progress, Clouds, ProjectViewers,
		"Cloud key created", "A private key was created for cloud {object}")
	CloudRemove = declare("cloud.remove", Progress, Clouds, ProjectViewers,
		"Cloud removed from a cluster", "A cloud was removed from its cluster {object}")
	CloudRotateKey = declare("cloud.rotate-key", Progress, Clouds, ProjectViewers,
		"Cloud key rotated", "The private key of cloud {object} was rotated")
	CloudState = declare("cloud.state", Progress, Clouds, ProjectViewers,
		"Cloud state changed", "The state of cloud {object} changed")
	CloudStop = declare("cloud.stop", Plain, Clouds, ProjectViewers,
		untitled, "Work on cloud {object} was stopped")
	CloudTerminate = declare("cloud.terminate", Plain, Clouds, ProjectViewers,
		"Cloud termination started", "The termination of cloud {object} began")
	CloudUpdate = declare("cloud.update", Plain, Clouds, ProjectViewers,
		"Cloud updated", "An update of cloud {object} began")

	ReferenceChange = declare("reference.change", Plain, Clouds, ProjectViewers,
		"Cluster reference changed", "Cluster reference {object} was changed")
	ReferenceCreate = declare("reference.create", Plain, Clouds, ProjectViewers,
		"Cluster reference created", "Cluster reference {object} was created")
	ReferenceDelete = declare("reference.delete", Plain, Clouds, ProjectViewers,
		"Cluster reference deleted", "Cluster reference {object} was deleted")

	PermissionChange = declare("permission.change", Plain, Clouds, ProjectViewers,
		"Permission changed", "Permission {object} was changed")
	PermissionCreate = declare("permission.create", Plain, Clouds, ProjectViewers,
		"Permission created", "Permission {object} was created")
	PermissionDelete = declare("permission.delete", Plain, Clouds, ProjectViewers,
		"Permission deleted", "Permission {object} was deleted")

	QuotaChange = declare("quota.change", Plain, Clouds, ProjectViewers,
		"Quota changed", "Quota {object} was changed")
	QuotaCreate = declare("quota.create", Plain, Clouds, ProjectViewers,
		"Quota created", "Quota {object} was created")
	QuotaDelete = declare("quota.delete", Plain, Clouds, ProjectViewers,
		"Quota deleted", "Quota {object} was deleted")

	KeyValuesChange = declare("key-values.change", Plain, Clouds, ProjectViewers,
		"Key-value pairs changed", "Key-value set {object} was changed")
	KeyValuesCreate = declare("key-values.create", Plain, Clouds, ProjectViewers,
		"Key-value pairs created", "Key-value set {object} was created")
	KeyValuesDelete = declare("key-values.delete", Plain, Clouds, ProjectViewers,
		"Key-value pairs deleted", "Key-value set {object} was deleted")

	CertificateApprove = declare("certificate.approve", Plain, Clouds, ProjectViewers,
		"CSR approved", "The CSR for {object} was approved")
	CertificateDenied = declare("certificate.denied", Plain, Clouds, ProjectViewers,
		"CSR denied", "The CSR for {object} was denied")
	CertificateFailed = declare("certificate.failed", Plain, Clouds, ProjectViewers,
		"Certificate failed", "Certificate issuance failed for {object}")
	CertificateIssue = declare("certificate.issue", Plain, Clouds, ProjectViewers,
		"Certificate issued", "A certificate was issued for {object}")
	CertificateLost = declare("certificate.lost", Plain, Clouds, ProjectViewers,
		"CSR lost", "The CSR for {object} was lost")
	CertificateRejected = declare("certificate.rejected", Plain, Clouds, ProjectViewers,
		untitled, "The certificate for {object} was rejected")
	CertificateRequest = declare("certificate.request", Plain, Clouds, ProjectViewers,
		"CSR planned", "A CSR was planned for {object}")
	CertificateRequested = declare("certificate.requested", Plain, Clouds, ProjectViewers,
		"CSR created", "A CSR was created for {object}")

	KubeconfigDisclose = declare("kubeconfig.disclose", Disclosure, Clouds, ProjectViewers,
		"Kubeconfig downloaded", "A kubeconfig of {object} was downloaded")
)
