package beacon

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/hezesim"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const izarEpoch = 3

var dialects = map[string]beacontest.Dialect{
	"Lighthouse": beacontest.Lighthouse, "Teku": beacontest.Teku, "Lodestar": beacontest.Lodestar,
}

// acrossIzar returns a chain whose head has the fork. Validator 0 has registered a key, the next ones
// are consolidated into it, and the others have done nothing. The cluster has seen all before.
func acrossIzar(t *testing.T, d beacontest.Dialect, n, sources int) (*cluster, [][]byte, *server, *Controller) {
	t.Helper()
	c, keys := newCluster(t, n)
	c.RaiseFeatureLevel()
	s := newServer(t)
	for _, key := range keys {
		s.Stake(key, "active_ongoing").Credentials = validator.AddressCredentials([20]byte{})
	}
	controller, _ := newController(t, s)
	require.NoError(t, controller.scanKeys(t.Context(), c))
	registrations := []hezesim.Registration{{Data: [80]byte(bytes.Repeat([]byte{9}, 80)), SweepThreshold: 8192}}
	for i := range sources {
		registrations = append(registrations, hezesim.Registration{Index: uint64(i + 1)})
	}
	s.Set(func(s *server) {
		s.ScheduleIzar(izarEpoch, d)
		s.UpgradeToIzar(registrations)
	})
	c.proposals()
	return c, keys, s, controller
}

func (c *cluster) beginIzar() {
	c.do(fsmpb.NewCommand(&fsmpb.ObserveIzar{Izar: &fsmpb.Izar{Epoch: izarEpoch}}))
}

func TestValidatorsAreFollowedAcrossIzar(t *testing.T) {
	t.Parallel()
	for name, dialect := range dialects {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, keys, s, controller := acrossIzar(t, dialect, 3, 1)
			require.NoError(t, controller.scanKeys(t.Context(), c), "the cluster does not know the fork yet")
			for i, key := range keys {
				require.NotEmpty(t, c.status(key))
				require.EqualValues(t, i, c.View().Key(key).GetValidatorIndex())
				require.Empty(t, c.reason(key), "the fork is not final")
			}

			c.beginIzar()
			s.Set(func(s *server) { s.FinalizedEpoch = izarEpoch })
			require.NoError(t, controller.scanKeys(t.Context(), c))
			require.Equal(t, []string{"", fsm.RetiredConsolidated, fsm.RetiredUnregistered},
				[]string{c.reason(keys[0]), c.reason(keys[1]), c.reason(keys[2])})
			require.Equal(t, uint64(64e9), c.View().Key(keys[0]).GetEffectiveBalanceGwei())
			require.Equal(t, bytes.Repeat([]byte{9}, 40), c.View().PQValidator(keys[0]).GetIzarKey().GetPublicKey())

			c.proposals()
			s.Set(replying("/validators", `{"execution_optimistic":false,"finalized":true,"data":[]}`))
			require.NoError(t, controller.scanKeys(t.Context(), c))
			require.Empty(t, c.proposals(), "a missing answer is no fact")
		})
	}
}

func TestThousandsOfValidatorsEndInFewEntries(t *testing.T) {
	t.Parallel()
	c, keys, s, controller := acrossIzar(t, beacontest.Lighthouse, 1000, 255)
	c.beginIzar()
	s.Set(func(s *server) { s.FinalizedEpoch = izarEpoch })
	records := c.View().Meta().GetNextAudit()
	require.NoError(t, controller.scanKeys(t.Context(), c))
	require.Equal(t, keys[:1], c.View().Allocation("ns", "stock").GetKeys())
	require.LessOrEqual(t, len(c.proposals()), 6)
	require.Less(t, c.View().Meta().GetNextAudit()-records, uint64(30))
}

func TestStakeIsFoundByItsBLSKeyAfterIzar(t *testing.T) {
	t.Parallel()
	for name, dialect := range dialects {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, keys, s, _ := acrossIzar(t, dialect, 2, 1)
			c.beginIzar()
			exits, err := NewExits(beaconapi.Config{URL: s.URL, Network: testNetwork, HTTP: s.Client()})
			require.NoError(t, err)
			exits.FollowState(c.View)
			v, err := exits.Validator(t.Context(), validator.PublicKey(keys[0]))
			require.NoError(t, err)
			require.Equal(t, bytes.Repeat([]byte{9}, 40), v.Izar.Key)
			require.Equal(t, validator.MaxIzarGwei, v.Izar.MaxEffectiveGwei)
		})
	}
}
