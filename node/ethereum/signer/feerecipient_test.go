package signer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestZeroAddressIsNotRegisteredOnMainnet(t *testing.T) {
	t.Parallel()
	for name, refusal := range map[string]string{"mainnet": string(WrongRecipient), "hoodi": ""} {
		network, err := validator.NetworkByName(name)
		require.NoError(t, err)
		c := newCluster(t, func(cfg *Config) { cfg.Chain.GenesisValidatorsRoot = network.GenesisValidatorsRoot })
		by := requester("pod", "1")
		key := c.allocate(by)
		sign := func(kind message.Type, recipient [20]byte) string {
			if _, err := c.Sign(
				t.Context(),
				by,
				key,
				&message.Message{Type: kind, FeeRecipient: &recipient},
			); err != nil {
				return ReasonOf(err)
			}
			return ""
		}
		for _, kind := range []message.Type{message.TypeValidatorRegistration, message.TypeProposerPreferences} {
			require.Equal(t, refusal, sign(kind, [20]byte{}), name)
			require.Empty(t, sign(kind, [20]byte{19: 1}), name)
		}
		require.Empty(t, sign(message.TypeExecutionPayloadEnvelope, [20]byte{}), name)
	}
}

func TestPayloadMayPayAFormerRecipientForTwoEpochs(t *testing.T) {
	t.Parallel()
	const epoch = 384 * time.Second
	chain := Chain{SecondsPerSlot: 12, SlotsPerEpoch: 32}
	now := time.Unix(1_800_000_000, 0)
	state := fsmtest.New("c")
	state.Clock = func() int64 { return now.Unix() * 1000 }
	state.RaiseFeatureLevel()
	state.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("keyring")}))
	put := func(pool string, recipient byte) {
		settings := &fsmpb.PoolSettings{External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 1}
		if recipient != 0 {
			settings.FeeRecipient = (&[20]byte{recipient})[:]
		}
		state.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: pool, Settings: settings}))
	}
	keys := []validator.PublicKey{keyNumber(0), keyNumber(1), keyNumber(2)}
	move := func(pool string, keys ...validator.PublicKey) {
		cmd := &fsmpb.MoveKeys{Pool: pool}
		for _, key := range keys {
			cmd.Pubkeys = append(cmd.Pubkeys, key[:])
		}
		state.Must(fsmpb.NewCommand(cmd))
	}
	signed := func(kind message.Type, key validator.PublicKey) (recipients []int) {
		for recipient := range byte(10) {
			m := &message.Message{Type: kind, FeeRecipient: &[20]byte{recipient}}
			if chain.refuseFeeRecipient(state.View(), key, m, now) == nil {
				recipients = append(recipients, int(recipient))
			}
		}
		return recipients
	}
	const payload = message.TypeExecutionPayloadEnvelope
	for _, key := range keys {
		state.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: key[:], Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
	}
	put("a", 0)
	put("b", 7)
	move("a", keys[:2]...)
	now = now.Add(10 * epoch)
	put("a", 1)
	move("a", keys[2])
	require.Len(t, signed(payload, keys[0]), 10, "its client chose the address")
	require.Len(t, signed(payload, keys[2]), 10, "as in the default pool")
	require.Equal(t, []int{1}, signed(message.TypeProposerPreferences, keys[0]))

	now = now.Add(10 * epoch)
	put("a", 2)
	put("a", 3)
	put("b", 8)
	now = now.Add(epoch)
	move("b", keys[1:]...)
	put("a", 4)
	require.Equal(t, []int{1, 2, 3, 4}, signed(payload, keys[0]))
	require.Equal(t, []int{1, 2, 3, 8}, signed(payload, keys[1]), "only the addresses of its time in each pool")
	for _, announcement := range []message.Type{message.TypeProposerPreferences, message.TypeValidatorRegistration} {
		require.Equal(t, []int{4}, signed(announcement, keys[0]))
		require.Equal(t, []int{8}, signed(announcement, keys[1]))
	}

	now = now.Add(epoch)
	require.Equal(t, []int{1, 2, 3, 4}, signed(payload, keys[0]))
	now = now.Add(time.Second)
	require.Equal(t, []int{3, 4}, signed(payload, keys[0]))
	require.Equal(t, []int{3, 8}, signed(payload, keys[2]))
	now = now.Add(epoch)
	require.Equal(t, []int{4}, signed(payload, keys[0]))
	require.Equal(t, []int{8}, signed(payload, keys[2]))
}

func TestAnnouncedPayloadIsSignedAfterThePoolHasChanged(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	put := func(recipient [20]byte) {
		c.must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "own", Settings: &fsmpb.PoolSettings{
			Namespaces: []string{"ns"}, External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 1,
			FeeRecipient: recipient[:],
		}}))
	}
	put([20]byte{1})
	key, by := keyNumber(2), requester("pod", "1")
	c.must(fsmpb.NewCommand(&fsmpb.ImportKeys{
		Pool: "own", Keys: []*fsmpb.ImportedKey{{Pubkey: key[:], Sealed: []byte{0, 0, 0, 1, 1}}},
	}))
	c.must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: key[:],
		Fence:  c.node.View().Key(key[:]).GetFence(),
		Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	c.must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: by.Pod, Keys: 1, Pool: "own"}))
	sign := func(kind message.Type, recipient [20]byte) error {
		_, err := c.Sign(t.Context(), by, key, &message.Message{Type: kind, FeeRecipient: &recipient})
		return err
	}
	require.NoError(t, sign(message.TypeProposerPreferences, [20]byte{1}))
	put([20]byte{2})
	require.NoError(t, sign(message.TypeExecutionPayloadEnvelope, [20]byte{1}))
	require.ErrorIs(t, sign(message.TypeExecutionPayloadEnvelope, [20]byte{3}), ErrRefused)
	require.ErrorIs(t, sign(message.TypeProposerPreferences, [20]byte{1}), ErrRefused)
}
