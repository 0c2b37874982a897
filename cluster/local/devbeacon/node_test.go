package devbeacon

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/porttest"
)

const owner = 1

func deposit(t *testing.T, c *chaintest.Chain) validator.PublicKey {
	t.Helper()
	seed, err := validator.SeedFromBytes(slices.Repeat([]byte{1}, 64))
	require.NoError(t, err)
	key, err := seed.SigningKey(0)
	require.NoError(t, err)
	credentials := validator.AddressCredentials(crypto.PubkeyToAddress(chaintest.AccountKey(owner).PublicKey))
	data, err := validator.NewDepositData(key, credentials, validator.ActivationGwei, c.Network().ForkVersion)
	require.NoError(t, err)
	input, wei, err := chain.DepositCall(data)
	require.NoError(t, err)
	c.Pay(chaintest.AccountKey(owner), chaintest.ContractAddress, wei, input)
	c.Backend.Commit()
	return data.PublicKey
}

func register(t *testing.T, c *chaintest.Chain, sender int, pubkey validator.PublicKey, threshold uint32) {
	t.Helper()
	seed, err := leanxmss.AccountSeedFromBytes(slices.Repeat([]byte{2}, 32))
	require.NoError(t, err)
	built, err := leanxmss.Build(t.Context(), seed, leanxmss.Size{XMSS: 1, VRF: 1}, leanxmss.Options{})
	require.NoError(t, err)
	signer, err := leanxmss.NewSigner(seed, built.Key, built.XMSS)
	require.NoError(t, err)
	proof, err := signer.ProvePossession(chaintest.SimulatedChainID, pubkey, 0)
	require.NoError(t, err)
	r := &fsmpb.PQRequest{PublicKey: built.Key.PublicKey[:], VrfRoot: built.Key.VRFRoot[:], SweepThreshold: threshold}
	c.SendPQRequest(chaintest.AccountKey(sender), chaintest.PQContract, pq.Calldata(pubkey[:], r, proof[:]))
	c.Backend.Commit()
}

func TestOwnersRequestIsRegisteredInTheNextEpoch(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t, chaintest.WithPQContracts)
	var now atomic.Int64
	now.Store(1001)
	server := porttest.NewServer(t, New(Config{
		Execution: c.Client, Network: c.Network(), PQContract: chaintest.PQContract,
		Now: func() time.Time { return time.Unix(now.Load(), 0) },
		Clock: duties.Chain{
			GenesisTime: 1, SecondsPerSlot: 2, SlotsPerEpoch: 4, GenesisValidatorsRoot: c.Head().Hash().Hex(),
		},
	}).Handler())
	t.Cleanup(server.Close)
	client, err := beaconapi.NewClient(beaconapi.Config{URL: server.URL, Network: c.Network(), HTTP: server.Client()})
	require.NoError(t, err)
	rules, err := client.Schedule(t.Context())
	require.NoError(t, err)
	registrations := func() (list []beaconapi.PQRegistration) {
		_, err := client.ReadFinalizedRegistrations(t.Context(), rules, func(r beaconapi.PQRegistration) error {
			list = append(list, r)
			return nil
		})
		require.NoError(t, err)
		return list
	}

	pubkey := deposit(t, c)
	register(t, c, owner, pubkey, 64)
	register(t, c, chaintest.Stranger, pubkey, 128)
	require.Empty(t, registrations())
	now.Add(8)
	list := registrations()
	require.Len(t, list, 1)
	require.EqualValues(t, 64, list[0].SweepThreshold)

	answer, err := client.Validators(t.Context(), beaconapi.StateHead, []string{text(list[0].Index)})
	require.NoError(t, err)
	require.Len(t, answer.Data, 1)
	found, _, err := beaconapi.ParseValidator(answer.Data[0])
	require.NoError(t, err)
	require.Equal(t, pubkey, found)
}
