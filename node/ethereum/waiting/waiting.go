// Package waiting defines the reasons why deposits wait.
package waiting

import "fmt"

// Code is a stable identifier of a reason. The API and the metrics show it.
type Code string

// These are the reasons why deposits wait. All except Stopped end automatically when their cause
// ends.
const (
	// Unconfigured means that no execution client is configured.
	Unconfigured Code = "deposits-unconfigured"
	// SeedMissing means that the cluster has no seed to derive keys from.
	SeedMissing Code = "seed-missing"
	// Sealed means that the leader cannot decrypt the seed.
	Sealed Code = "sealed"
	// SeedMismatch means that the keys derived from the seed differ from the keys in the state.
	SeedMismatch Code = "seed-mismatch"
	// ChainUnreachable means that requests to the execution client fail.
	ChainUnreachable Code = "chain-unreachable"
	// ChainSyncing means that the execution client is syncing.
	ChainSyncing Code = "chain-syncing"
	// ChainStalled means that the execution client gets no new blocks.
	ChainStalled Code = "chain-stalled"
	// BeaconUnreachable means that the beacon node cannot be queried for existing deposits.
	BeaconUnreachable Code = "beacon-unreachable"
	// BeaconSyncing means that the beacon node is syncing, or has not finalized a necessary block.
	BeaconSyncing Code = "beacon-syncing"
	// BeaconOptimistic means that the beacon node's execution client has not verified its blocks.
	BeaconOptimistic Code = "beacon-optimistic"
	// BeaconDisagrees means that the beacon node and the execution client are on different chains.
	BeaconDisagrees Code = "beacon-disagrees"
	// AccountDelegated means that the funding account has code (EIP-7702).
	AccountDelegated Code = "account-delegated"
	// WrongChainID means that the execution client is not on the configured chain.
	WrongChainID Code = "wrong-chain-id"
	// ClientsDisagree means that the execution clients are on different chains.
	ClientsDisagree Code = "clients-disagree"
	// ForeignGenesis means that the chain has the configured chain ID, but not the expected genesis
	// block.
	ForeignGenesis Code = "foreign-genesis"
	// ContractMissing means that there is no deposit contract at the configured address.
	ContractMissing Code = "contract-missing"
	// PendingTransactions means that the funding account has pending transactions, so its next
	// nonce is unknown.
	PendingTransactions Code = "pending-transactions"
	// DepositsOff means that new deposits are disabled on the leader.
	DepositsOff Code = "deposits-off"
	// DailyLimit means that the limit of deposits within 24 hours is reached.
	DailyLimit Code = "daily-limit"
	// AboveDailyLimit means that one deposit of a pool exceeds that whole limit, so waiting does
	// not help. Other pools continue.
	AboveDailyLimit Code = "above-daily-limit"
	// OwnerNotAllowed means that a pool's withdrawal address is disputed, or not allowed by the
	// leader's flags. Other pools continue.
	OwnerNotAllowed Code = "owner-not-allowed"
	// BLSCredentials means that a scheduled fork can burn deposits with BLS withdrawal credentials.
	// Other deposits continue.
	BLSCredentials Code = "bls-credentials"
	// BeforeIzar means that a new validator may not be ready for the Izar fork. Signed deposits
	// continue.
	BeforeIzar Code = "before-izar"
	// AdoptedKeys means that an operator has yet to decide about adopted keys. Signed deposits
	// continue.
	AdoptedKeys Code = "adopted-keys"
	// PQRequests means that post-quantum requests wait. Deposits continue.
	PQRequests Code = "pq-requests"
	// InsufficientFunds means that the balance of the funding account is too low for the next
	// deposit.
	InsufficientFunds Code = "insufficient-funds"
	// FeeCapReached means that the chain requires a higher fee than configured.
	FeeCapReached Code = "fee-cap-reached"
	// ContractReverts means that the deposit contract reverts a deposit, in a simulation or on
	// chain.
	ContractReverts Code = "contract-reverts"
	// EventMissing means that a deposit transaction succeeded without a DepositEvent.
	EventMissing Code = "event-missing"
	// ReceiptsMissing means that a deposit is on the chain, but the execution client has no receipt
	// for it.
	ReceiptsMissing Code = "receipts-missing"
	// ForeignTransaction means that another program used the funding account.
	ForeignTransaction Code = "foreign-transaction"
	// ForeignDeposit means that a planned deposit is not made because a third party deposited for
	// the key.
	ForeignDeposit Code = "foreign-deposit"
	// SeedUsedElsewhere means that a third-party deposit was signed with the secret key of one of
	// the cluster's validators. New deposits wait until that deposit is final.
	SeedUsedElsewhere Code = "seed-used-elsewhere"
	// ChainReset means that a finalized block or transaction is missing from the chain.
	ChainReset Code = "chain-reset"
	// ChainBehind means that the head of the execution client is behind the deposit index.
	ChainBehind Code = "chain-behind"
	// IndexingEvents means that the deposit index is not up to date.
	IndexingEvents Code = "indexing-events"
	// SearchingSeed means that the search for existing deposits of the seed's keys is not complete.
	SearchingSeed Code = "searching-seed"
	// EventsIncomplete means that the execution client does not return every DepositEvent.
	EventsIncomplete Code = "events-incomplete"
	// RestoreUnsettled means that a backup was restored, and the next nonce of the funding account
	// is not known yet.
	RestoreUnsettled Code = "restore-unsettled"
	// RestoreUnconfirmed means that a restored backup is not confirmed.
	RestoreUnconfirmed Code = "restore-unconfirmed"
	// EarlierUnknown means that the contract received deposits before the block at which the
	// deposit index starts. Some of them may be for keys of the cluster's seed.
	EarlierUnknown Code = "earlier-deposits-unknown"
	// FlagsDiffer means that the members' deposit settings differ.
	FlagsDiffer Code = "flags-differ"
	// IndexFailed means that the file of the deposit index cannot be read or written.
	IndexFailed Code = "event-index-failed"
	// SendRefused means that the execution client rejected a signed transaction.
	SendRefused Code = "send-refused"
	// SignerUnavailable means that requests to the funding account's external signer fail.
	SignerUnavailable Code = "signer-unavailable"
	// SignerRefused means that the external signer did not return the requested signature.
	SignerRefused Code = "signer-refused"
	// Failing means that the controller fails repeatedly with an error that has no code of its own.
	Failing Code = "failing"
	// UnknownFork means that the chain runs a fork that this version does not know, and the feature
	// level is too low to record a stop (see [Stopped]).
	UnknownFork Code = "unknown-fork"
	// Stopped means that another program used the funding account, or that the chain runs an
	// unknown fork. An operator must resume deposits.
	Stopped Code = "stopped"
)

// PQPrefix precedes the part of a reason's detail that is about post-quantum requests. That part
// can follow the detail of any code.
const PQPrefix = "post-quantum requests wait: "

// Reason says why deposits wait. When it is returned as an error, it ends an iteration of the
// deposit controller early.
type Reason struct {
	Code   Code
	Detail string
	// OtherAccount is set if the reason is about a former funding account. Such a reason does not
	// stop deposits from the current funding account.
	OtherAccount bool
	// Cause is the underlying error. It may be nil.
	Cause error
}

// Error implements error.
func (w *Reason) Error() string { return fmt.Sprintf("%s: %s", w.Code, w.Detail) }

// Unwrap returns the cause.
func (w *Reason) Unwrap() error { return w.Cause }

// For returns a reason with this code and a detail text that is formatted as by fmt.Sprintf.
func For(code Code, format string, args ...any) *Reason {
	return &Reason{Code: code, Detail: fmt.Sprintf(format, args...)}
}
