package slashing

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/test/chaos/history"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var chain = duties.Chain{
	SecondsPerSlot:        1,
	SlotsPerEpoch:         2,
	GenesisValidatorsRoot: "0x0101010101010101010101010101010101010101010101010101010101010101",
}

func TestDoubleProposalDoubleVoteAndSurroundVoteAreFound(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		a, b      []byte
		slashable string
	}{
		"a repeat":              {chain.Attestation(20, 1), chain.Attestation(20, 1), ""},
		"two epochs":            {chain.Attestation(20, 1), chain.Attestation(22, 2), ""},
		"two votes in a slot":   {chain.Attestation(20, 1), chain.Attestation(20, 2), "one target"},
		"two votes in an epoch": {chain.Attestation(20, 1), chain.Attestation(21, 1), "one target"},
		"the second surrounds": {
			chain.AttestationSince(8, 20, 1), chain.AttestationSince(7, 22, 1), "surrounds",
		},
		"the first surrounds": {
			chain.AttestationSince(7, 22, 1), chain.AttestationSince(8, 20, 1), "surrounds",
		},
		"one source":                   {chain.AttestationSince(7, 22, 1), chain.AttestationSince(7, 20, 1), ""},
		"two blocks in a slot":         {chain.Block(20, 1), chain.Block(20, 2), "one slot"},
		"blocks of two slots":          {chain.Block(20, 1), chain.Block(21, 2), ""},
		"a block and an attestation":   {chain.Block(20, 1), chain.Attestation(20, 2), ""},
		"a repeat of the same block":   {chain.Block(20, 1), chain.Block(20, 1), ""},
		"attestations of distant time": {chain.Attestation(20, 1), chain.Attestation(200, 2), ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := New()
			s.Add(Signature{Pubkey: "0xaa", Message: c.a, Pod: "a", Node: 1})
			s.Add(Signature{Pubkey: "0xbb", Message: c.b, Pod: "other"})
			require.Empty(t, s.Slashable(), "different keys")
			s.Add(Signature{Pubkey: "0xaa", Message: c.b, Pod: "b", Node: 2})
			if c.slashable == "" {
				require.Empty(t, s.Slashable())
				return
			}
			require.Len(t, s.Slashable(), 1)
			require.Regexp(t, c.slashable+".* for a, .* by n2 .* for b, .* by n3", s.Slashable()[0])
		})
	}
}

func TestSignaturesAreVerified(t *testing.T) {
	t.Parallel()
	secret, err := validator.SecretKeyFromBytes(append(make([]byte, 31), 7))
	require.NoError(t, err)
	body := chain.Block(20, 1)
	m, err := message.Parse(body, message.Network{SlotsPerEpoch: 32})
	require.NoError(t, err)
	s := New()
	valid := Signature{Pubkey: secret.PublicKey().String(), Message: body, Value: secret.Sign(m.Root).String()}
	require.True(t, s.Add(valid))
	require.False(t, s.Add(valid), "a repeat")
	require.Empty(t, s.Invalid())
	other := valid
	other.Message = chain.Block(21, 1)
	s.Add(other)
	require.Len(t, s.Invalid(), 1)
	other.Value = "0x12"
	s.Add(other)
	other.Message = chain.SyncMessage(3)
	s.Add(other)
	require.Len(t, s.Invalid(), 3)
}

func TestSignaturesForEarlierHolders(t *testing.T) {
	t.Parallel()
	const second = time.Second
	holders := func(string) []history.Period {
		return []history.Period{
			{Pod: "a", UID: "1", Since: 1 * second, Until: 4 * second},
			{Pod: "b", UID: "2", Since: 5 * second, Until: 9 * second},
		}
	}
	for name, c := range map[string]struct {
		uid               string
		first, begin, end time.Duration
		foreign           bool
	}{
		"the holder":                        {"2", 6 * second, 6 * second, 7 * second, false},
		"an earlier holder":                 {"1", 6 * second, 6 * second, 7 * second, true},
		"a pod that never had it":           {"3", 2 * second, 2 * second, 3 * second, true},
		"requested before the key moved":    {"1", 4 * second, 4 * second, 7 * second, false},
		"a repeat of a request before that": {"1", 3 * second, 6 * second, 7 * second, false},
		"answered after it moved again":     {"1", 8 * second, 8 * second, 10 * second, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := New()
			body := chain.Block(20, 1)
			s.Ask("0xaa", body, c.first)
			s.Ask("0xaa", body, c.begin)
			s.Add(Signature{Pubkey: "0xaa", Message: body, UID: c.uid, Begin: c.begin, End: c.end})
			require.Equal(t, c.foreign, len(s.Foreign(holders)) == 1)
		})
	}
}
