package chain

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// disagreement returns a reason to wait if the clients are on different chains. An unreachable
// client is compared by the last response that it gave.
func (s *Clients) disagreement() *waiting.Reason {
	for _, fact := range []struct {
		name string
		of   func(*chainFacts) string // of returns "" while the value is unknown.
	}{
		{"chain ID", func(f *chainFacts) string { return f.chainID }},
		{"genesis block", func(f *chainFacts) string { return f.genesis.Hex() }},
		{"code hash of the deposit contract", func(f *chainFacts) string {
			if f.code == (common.Hash{}) {
				return ""
			}
			return f.code.Hex()
		}},
	} {
		values := make(map[string]bool)
		var answers []string
		for _, e := range s.list {
			if e.facts != nil && fact.of(e.facts) != "" {
				values[fact.of(e.facts)] = true
				answers = append(answers, e.client.URL+" has "+fact.of(e.facts))
			}
		}
		if len(values) > 1 {
			return waiting.For(waiting.ClientsDisagree,
				"execution clients disagree on the %s: %s: remove the wrong one from --execution-rpc",
				fact.name, strings.Join(answers, ", "))
		}
	}
	return nil
}

// AgreeOnFinal returns an error if another client disagrees with the client in use about the newest
// final block. Each block contains the hash of its parent, so clients that agree on this block also
// agree on all earlier blocks. A client that does not have the block yet is ignored.
func (s *Clients) AgreeOnFinal(ctx context.Context, status Status) error {
	others := s.others()
	used := s.current.client
	if len(others) == 0 || !status.HasFinal {
		return nil
	}
	var ours *Block
	if err := used.All(ctx, GetBlock(status.Final, &ours)); err != nil {
		return err
	}
	if ours == nil {
		return waiting.For(waiting.ChainUnreachable,
			"execution client %s has no block %d, which it calls finalized", used.URL, status.Final)
	}
	theirs := make([]*Block, len(others))
	s.askEach(ctx, others, func(i int) []rpc.BatchElem { return []rpc.BatchElem{GetBlock(status.Final, &theirs[i])} })
	for i, b := range theirs {
		if b != nil && b.Hash != ours.Hash {
			return waiting.For(waiting.ClientsDisagree,
				"execution clients disagree on finalized block %d: %s has %s, %s has %s: "+
					"remove the wrong one from --execution-rpc; until then no deposit becomes final or lost",
				status.Final, used.URL, ours.Hash, others[i].client.URL, b.Hash)
		}
	}
	return nil
}

// FindReceipt asks every client except the one in use for the receipts of the transactions. It
// returns the URL of a client that has a receipt for which matches returns true, or "" if there is
// no such client.
func (s *Clients) FindReceipt(
	ctx context.Context, transactions []common.Hash, matches func(*Receipt) bool,
) (url string) {
	others := s.others()
	receipts := make([][]*Receipt, len(others))
	s.askEach(ctx, others, func(i int) []rpc.BatchElem {
		receipts[i] = make([]*Receipt, len(transactions))
		calls := make([]rpc.BatchElem, len(transactions))
		for j, tx := range transactions {
			calls[j] = GetReceipt(tx, &receipts[i][j])
		}
		return calls
	})
	for i, e := range others {
		if slices.ContainsFunc(receipts[i], func(r *Receipt) bool { return r != nil && matches(r) }) {
			return e.client.URL
		}
	}
	return ""
}

// SendToOthers submits signed transactions to the other clients too, because the one in use may
// have lost its peers. Their responses are ignored.
func (s *Clients) SendToOthers(ctx context.Context, transactions [][]byte) {
	if len(transactions) == 0 {
		return
	}
	s.askEach(ctx, s.others(), func(int) []rpc.BatchElem {
		calls := make([]rpc.BatchElem, len(transactions))
		for i, raw := range transactions {
			calls[i] = SendTransaction(raw)
		}
		return calls
	})
}

// askEach makes calls to several clients concurrently. If a client fails, the results of its calls
// stay unset, and the client is skipped until a later probe succeeds.
func (s *Clients) askEach(ctx context.Context, list []*endpoint, calls func(i int) []rpc.BatchElem) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	now := s.now()
	var group sync.WaitGroup
	for i, e := range list {
		group.Go(func() {
			if err := e.client.rpc.Batch(ctx, calls(i)); err != nil {
				e.fail("request failed: "+withAdvice(err), now)
			}
		})
	}
	group.Wait()
}
