// Package deposits is the leader's deposit controller. It derives validator keys and makes exactly
// one deposit for each key.
//
// [Controller.Run] is a level-triggered loop. Each iteration reads the replicated state and the
// chain, acts, and proposes what it has observed. No later iteration depends on the memory of an
// earlier one. So the leader can crash at any instruction, or be paused and continue much later. In
// this package, a transaction is "logged" when its signed bytes are committed to the Raft log, and
// the "index" is the local copy of all DepositEvents (package depositindex).
//
// # States
//
// A deposit is in one of five states, which package fsm stores:
//
//   - PLANNED: The key needs a deposit. No transaction that can still be included exists for it.
//   - SIGNED: A nonce and a signed transaction are logged. The transaction may already have been
//     sent.
//   - SENT: An execution client has accepted one of the deposit's transactions.
//   - MINED: One of the transactions is included in a block, and its receipt has the expected
//     DepositEvent.
//   - FINAL: That block is final. The key is free for pods, unless it was retired.
//
// A deposit is "in flight" while it is SIGNED or SENT, and "open" while it is in flight or MINED.
// Each of its signed transactions is an "attempt".
//
// # Transitions
//
// The names that begin with KIND_ are observations in an ObserveDeposits command. The state machine
// skips an observation that does not match the deposit's current state.
//
//	From       To         Command         Step           Condition
//	PLANNED    SIGNED     SignDeposits    sign           All checks pass, and the key has no
//	                                                     deposit on the chain.
//	SIGNED     SENT       KIND_SENT       send, watch    The execution client has an attempt.
//	in flight  unchanged  ReplaceDeposit  replaceStuck   The newest attempt is stuck. One with
//	                                                     higher fees is added.
//	open       MINED      KIND_MINED      watch          An attempt has a receipt in a block that
//	                                                     is not recorded yet.
//	MINED      SENT       KIND_UNMINED    watch          A reorg has removed the receipt.
//	MINED      FINAL      KIND_FINAL      watch          The block is final, and the key was
//	                                                     checked for front-running.
//	in flight  PLANNED    KIND_LOST       watch          No attempt can succeed anymore
//	                                                     (invariant 5).
//	PLANNED    (retired)  KIND_FOREIGN    retireForeign  A third party's deposit for the key is
//	                                                     final.
//
// The state machine itself plans deposits when it needs keys for a request or as spare keys. Before
// the first deposit, the controller searches the chain for existing deposits of the seed's keys. A
// planned key may still turn out to have a deposit that is older than that search. Such a key is
// not retired but adopted: the cluster takes it over with that deposit.
//
// # Invariants
//
// The deposit contract accepts the same public key any number of times. These invariants prevent a
// second deposit:
//
//  1. A public key has at most one deposit in the state, and all current attempts of a deposit have
//     the same nonce. The chain executes only one transaction per nonce.
//  2. A nonce is allocated only by a command that contains the exact signed bytes: SignDeposits, or
//     SignStakeChange for a change to an existing validator. The state machine accepts it only from
//     the current leadership session, and only for the account's next nonce.
//  3. Only bytes that were read from the applied state are sent. So a leader that was paused can
//     send only transactions that every later leader tracks too.
//  4. A deposit is signed only if the index includes the head that the iteration has read, and
//     neither the index nor the beacon state has a deposit for the key. An event is ignored only
//     after a final block has replaced its block. A genesis validator has no event, so a failed
//     lookup in the beacon state holds the deposit back.
//  5. A deposit gets another nonce only after a final block proves that it is lost. Either an
//     attempt reverted in that block, or another transaction used the nonce and no attempt has a
//     receipt or a DepositEvent. In the second case the account also stops until an operator
//     resumes it. Timeouts, missing responses and "unknown transaction" prove nothing.
//  6. While a restore is open (not confirmed yet), no deposit gets a nonce, is declared lost or is
//     attributed to a third party.
//
// # Order of reads
//
// The invariants depend on the order in which an iteration reads:
//
//   - The state is read before the chain. Only this session signs, so a nonce that the chain has
//     used and the state has not allocated belongs to another program.
//   - The latest nonces are read first, then the receipts, and then the nonce in the final block.
//     So if a nonce is used and there is no receipt, the cause is not a transaction that was
//     included between two requests.
//   - Before a deposit counts as lost to another transaction, the index is updated up to the head.
//   - After a restore, the nonces of the funding accounts are recovered first. The search for
//     deposits of the seed runs in a later iteration. In the opposite order, the search would miss
//     deposits that are included between the two steps.
//
// DESIGN.md in the parent folder explains the design decisions.
package deposits
