package deposits

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"
	"go.opentelemetry.io/otel/trace"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// This file sends the funding account's signed transactions to the execution clients. It signs
// nothing. These invariants keep a change of leader from paying twice:
//
//   - A transaction is sent only from the applied state. So every later leader knows each
//     transaction that may be on the chain.
//   - The stored bytes are sent unchanged, with their nonce. So a former leader that still sends
//     can only repeat what is committed.
//   - A rejection is only reported. It does not free the nonce, because another client may have
//     accepted the transaction.

// outgoing is a signed transaction from the replicated state that the execution client does not
// have yet.
type outgoing struct {
	tx      transaction
	attempt *fsmpb.Attempt
}

// send submits the signed transactions that the execution client does not have, ordered by nonce.
// It takes them only from the applied state. Sending them late or repeatedly is therefore harmless,
// because the chain executes only one transaction per nonce.
func (it *depositIteration) send(ctx context.Context) error {
	out := it.outgoingTransactions()
	calls := make([]rpc.BatchElem, len(out))
	raw := make([][]byte, len(out))
	for i, o := range out {
		raw[i] = o.attempt.GetRaw()
		calls[i] = chain.SendTransaction(raw[i])
	}
	began := time.Now()
	if err := it.client.Batch(ctx, calls); err != nil {
		return err
	}

	it.clients.SendToOthers(ctx, raw)
	var found []*fsmpb.Observation
	var accepted []handledDeposit
	for i, o := range out {
		// A rejected transaction is not sent again before the next iteration.
		it.skipSend[common.Hash(o.attempt.GetTxHash())] = true
		switch err := calls[i].Error; {
		case err == nil || isKnownTxError(err):
			if d, ok := o.tx.(*fsmpb.Deposit); ok {
				found = append(found, sentObservation(d.GetPubkey(), o.attempt))
				accepted = append(accepted, handledDeposit{pubkey: d.GetPubkey(), attempt: o.attempt})
			}
		case !isUsedNonceError(err):
			it.addReason(waiting.For(waiting.SendRefused,
				"execution client %s rejected %s (nonce %d): %v",
				it.client.URL, describeTransaction(o.tx), o.attempt.GetNonce(), err))
		}
	}
	it.logRequests(ctx, "deposit sent", trace.SpanKindClient, began, accepted)
	reachSent(found)
	return it.observe(ctx, found)
}

// outgoingTransactions returns the newest attempt of every pending transaction, except those in
// skipSend.
func (it *depositIteration) outgoingTransactions() []outgoing {
	var out []outgoing
	for _, d := range pendingTransactions(it.session.View()) {
		attempt := d.GetAttempts()[len(d.GetAttempts())-1]
		if it.isForThisChain(d) && !it.skipSend[common.Hash(attempt.GetTxHash())] {
			out = append(out, outgoing{tx: d, attempt: attempt})
		}
	}
	slices.SortFunc(out, func(a, b outgoing) int {
		return cmp.Compare(a.attempt.GetNonce(), b.attempt.GetNonce())
	})
	return out
}

// Execution clients word their errors differently. These lists affect only the reported status,
// never what is signed or sent.
var (
	knownTxMessages = []string{
		"already known",
		"alreadyknown",
		"known transaction",
		"already imported",
	}
	usedNonceMessages = []string{
		"nonce too low",
		"nonce is too low",
		"oldnonce",
		"nonce has already been used",
	}
)

func isKnownTxError(err error) bool { return containsAny(err, knownTxMessages) }

func isUsedNonceError(err error) bool { return containsAny(err, usedNonceMessages) }

func containsAny(err error, words []string) bool {
	text := strings.ToLower(err.Error())
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) })
}
