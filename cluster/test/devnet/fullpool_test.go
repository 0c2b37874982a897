//go:build devnet

package devnet

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/apitest"
)

// TestEveryPoolField lets Prysm propose as the chart starts it, over REST, for a pool that sets
// every field. The pool has only one of its two copies, because a second would hide the failures of
// the first.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestEveryPoolField(t *testing.T) {
	s, keys := newPoolWithoutReleases(t, 1, func(o *Options) {
		// Prysm takes builders only if Gloas is scheduled. The test ends long before it.
		o.Gloas, o.Heze = 1_000_000, 0
	})
	s.add(keys)
	spec := apitest.FullPool(s.Nodes.FundedAddress().Hex(), poolRecipient)
	_, err := s.client.Pool(poolName).Put(t.Context(), spec)
	require.NoError(t, err)
	s.alarms.May("keys-lack-copies")
	// The first block can have been prepared for the beacon node's default address.
	s.alarms.May("block-paid-elsewhere")
	p := s.startWith("a", podOptions{group: "east", flags: []string{"--enable-builder"}})
	s.settle(p)
	s.from = s.Now() + 2
	begin := s.EpochOf(s.from)

	ours := (&pod{devnetTest: s.devnetTest, keys: keys}).indexes(t)
	s.awaitSlot(t, s.from)
	for range 3 {
		s.awaitProposer(t, func(index uint64) bool { return slices.Contains(ours, index) })
		slot := s.Now()
		s.awaitSlot(t, slot+1)
		graffiti, recipient := s.blockOf(t, slot)
		s.logf(t, "the block of slot %d has the graffiti %q and pays %s", slot, graffiti, recipient)
		assert.Contains(t, graffiti, spec.Graffiti, "the beacon node can add its version")
		assert.Equal(t, poolRecipient, recipient)
	}
	s.noneMissed("every field")
	s.assertDuties(t, begin, s.EpochOf(s.Now()))
	builders := p.get(p.keymanager + "/eth/v1/validator/" + keys[0] + "/builder_config")
	for _, builder := range *spec.Builders {
		assert.Contains(t, builders, builder.URL)
	}
	assert.True(t, p.isReady())
	s.logStatus(t)
}

// blockOf returns the graffiti of a slot's block and its fee recipient.
func (w *devnetTest) blockOf(t *testing.T, slot uint64) (graffiti, recipient string) {
	t.Helper()
	block, err := Ask[struct {
		Message struct {
			Body struct {
				Graffiti hexutil.Bytes `json:"graffiti"`
				Payload  struct {
					FeeRecipient string `json:"fee_recipient"`
				} `json:"execution_payload"`
			} `json:"body"`
		} `json:"message"`
	}](t.Context(), w.Devnet, fmt.Sprint("/eth/v2/beacon/blocks/", slot), "")
	require.NoError(t, err, "the block of slot %d", slot)
	body := block.Message.Body
	return strings.TrimRight(string(body.Graffiti), "\x00"), strings.ToLower(body.Payload.FeeRecipient)
}
