// Package waiting defines the reasons why deposits wait.
package waiting

import "fmt"

// Code is a stable identifier of a reason. The API and the metrics show it.
type Code string

// Reasons why deposits wait. All but Stopped end automatically with their cause.
const (
	// Unconfigured: no execution client is configured.
	Unconfigured Code = "deposits-unconfigured"
	// SeedMissing: the cluster has no seed to derive keys from.
	SeedMissing Code = "seed-missing"
	// Sealed: the leader cannot decrypt the seed.
	Sealed Code = "sealed"
	// SeedMismatch: the seed does not derive the keys that the state holds.
	SeedMismatch Code = "seed-mismatch"
	// ChainUnreachable: requests to the execution client fail.
	ChainUnreachable Code = "chain-unreachable"
	// ChainSyncing: the execution client is syncing.
	ChainSyncing Code = "chain-syncing"
	// ChainStalled: the execution client gets no new blocks.
	ChainStalled Code = "chain-stalled"
	// BeaconUnreachable: requests for existing deposits to the beacon node fail.
	BeaconUnreachable Code = "beacon-unreachable"
	// BeaconSyncing: the beacon node is syncing, or has not finalized a necessary block.
	BeaconSyncing Code = "beacon-syncing"
	// BeaconOptimistic: the beacon node's execution client has not verified its blocks.
	BeaconOptimistic Code = "beacon-optimistic"
	// BeaconDisagrees: the beacon node is on another chain than the execution client.
	BeaconDisagrees Code = "beacon-disagrees"
	// AccountDelegated: the funding account has code (EIP-7702).
	AccountDelegated Code = "account-delegated"
	// WrongChainID: the execution client is on another chain than configured.
	WrongChainID Code = "wrong-chain-id"
	// ClientsDisagree: the execution clients are on different chains.
	ClientsDisagree Code = "clients-disagree"
	// ForeignGenesis: the chain has the configured ID and another genesis block.
	ForeignGenesis Code = "foreign-genesis"
	// ContractMissing: there is no deposit contract at the configured address.
	ContractMissing Code = "contract-missing"
	// PendingTransactions: the funding account has pending transactions, so its next
	// nonce is unknown.
	PendingTransactions Code = "pending-transactions"
	// DepositsOff: new deposits are disabled on the leader.
	DepositsOff Code = "deposits-off"
	// DailyLimit: the limit of deposits within 24 hours is reached.
	DailyLimit Code = "daily-limit"
	// OwnerNotAllowed: a pool's withdrawal address is not among the leader's flags. Deposits of other pools continue.
	OwnerNotAllowed Code = "owner-not-allowed"
	// InsufficientFunds: the balance of the funding account is too low for the next deposit.
	InsufficientFunds Code = "insufficient-funds"
	// FeeCapReached: the chain requires a higher fee than configured.
	FeeCapReached Code = "fee-cap-reached"
	// ContractReverts: the deposit contract reverts a deposit, in a simulation or on chain.
	ContractReverts Code = "contract-reverts"
	// EventMissing: a deposit transaction succeeded without a DepositEvent.
	EventMissing Code = "event-missing"
	// ReceiptsMissing: the execution client has no receipt of a deposit on the chain.
	ReceiptsMissing Code = "receipts-missing"
	// ForeignTransaction: another program used the funding account.
	ForeignTransaction Code = "foreign-transaction"
	// ForeignDeposit: a planned deposit is not made because a third party deposited for the key.
	ForeignDeposit Code = "foreign-deposit"
	// PaidByOthers: there are third-party deposits. Deposits for other keys continue.
	PaidByOthers Code = "paid-by-others"
	// SeedUsedElsewhere: a third-party deposit was signed with the key's secret. New deposits
	// wait until it is final.
	SeedUsedElsewhere Code = "seed-used-elsewhere"
	// ChainReset: a finalized block or transaction is missing from the chain.
	ChainReset Code = "chain-reset"
	// ChainBehind: the head of the execution client is behind the deposit index.
	ChainBehind Code = "chain-behind"
	// IndexingEvents: the deposit index is not up to date.
	IndexingEvents Code = "indexing-events"
	// SearchingSeed: the search for existing deposits of the seed's keys is not complete.
	SearchingSeed Code = "searching-seed"
	// EventsIncomplete: the execution client does not return every DepositEvent.
	EventsIncomplete Code = "events-incomplete"
	// RestoreUnsettled: a backup was restored, and the next nonce of the funding account is
	// not known yet.
	RestoreUnsettled Code = "restore-unsettled"
	// RestoreUnconfirmed: a restored backup is not confirmed.
	RestoreUnconfirmed Code = "restore-unconfirmed"
	// EarlierUnknown: there are deposits before the start block, which may be for keys of the
	// cluster's seed.
	EarlierUnknown Code = "earlier-deposits-unknown"
	// FlagsDiffer: another member has other deposit settings.
	FlagsDiffer Code = "flags-differ"
	// IndexFailed: the file of the deposit index cannot be read or written.
	IndexFailed Code = "event-index-failed"
	// SendRefused: the execution client rejected a signed transaction.
	SendRefused Code = "send-refused"
	// SignerUnavailable: requests to the funding account's external signer fail.
	SignerUnavailable Code = "signer-unavailable"
	// SignerRefused: the external signer did not return the requested signature.
	SignerRefused Code = "signer-refused"
	// Failing: the controller fails repeatedly with an error that has no code of its own.
	Failing Code = "failing"
	// Stopped: another program used the funding account. An operator must resume deposits.
	Stopped Code = "stopped"
)

// Reason says why deposits wait. As an error it ends a pass early.
type Reason struct {
	Code   Code
	Detail string
	// OtherAccount is set if the reason is about a former funding account. It does not stop
	// deposits from the present one.
	OtherAccount bool
	// Cause is optional.
	Cause error
}

// Error implements error.
func (w *Reason) Error() string { return fmt.Sprintf("%s: %s", w.Code, w.Detail) }

// Unwrap returns the cause.
func (w *Reason) Unwrap() error { return w.Cause }

// For returns the reason with this code.
func For(code Code, format string, args ...any) *Reason {
	return &Reason{Code: code, Detail: fmt.Sprintf(format, args...)}
}
