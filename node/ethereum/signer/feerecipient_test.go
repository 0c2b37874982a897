package signer

import (
	"testing"

	"github.com/stretchr/testify/require"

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
