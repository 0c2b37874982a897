package beacon

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestOnlyChangesAreProposed(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 4)
	s := newServer(t)
	s.Stake(keys[0], "active_ongoing")
	v := s.Stake(keys[1], "pending_queued")
	s.Stake(keys[2], "pending_lookahead") // a status of 2026
	registry := prometheus.NewRegistry()
	d, _ := newController(t, s, func(cfg *beaconapi.Config) { cfg.Metrics = registry })
	require.NoError(t, d.scanKeys(t.Context(), c))
	d.metrics.recordScan(nil, 0, true)

	k := c.View().Key(keys[1])
	require.Equal(t, "pending_queued", k.GetValidatorStatus())
	require.EqualValues(t, 1, k.GetValidatorIndex())
	require.Equal(t, uint64(32e9), k.GetEffectiveBalanceGwei())
	require.Equal(t, "pending_lookahead", c.status(keys[2]))
	require.Empty(t, c.status(keys[3]), "the chain does not know it yet")
	require.Len(t, c.proposals(), 1, "one command for one batch")
	require.Len(t, s.Take("/validators"), 1, "no validator has ended, so the finalized state is not requested")
	require.InDelta(t, 1, testutil.ToFloat64(d.metrics.validators.WithLabelValues("active_ongoing")), 0)

	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Empty(t, c.proposals(), "nothing is new")
	s.Set(func(*server) {
		v.Status = "active_ongoing"
		v.EffectiveGwei = 31e9
	})
	require.NoError(t, d.scanKeys(t.Context(), c))
	list := c.proposals()
	require.Len(t, list, 1)
	require.Len(t, list[0].GetObserveValidators().GetValidators(), 1)
	require.Equal(t, "duty", list[0].GetCaller().GetRole())

	s.Set(func(*server) { v.Status = "" }) // its block was reorganized
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Empty(t, c.status(keys[1]))
}

func TestExitedOrSlashedKeysAreRetired(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		head, finalized string
		slashed         bool
		reason          string
	}{
		"active":                        {"active_ongoing", "active_ongoing", false, ""},
		"leaving":                       {"active_exiting", "active_exiting", false, ""},
		"exited":                        {"exited_unslashed", "exited_unslashed", false, fsm.RetiredExited},
		"exited, not yet final":         {"exited_unslashed", "active_exiting", false, ""},
		"exited, then withdrawable":     {"withdrawal_possible", "exited_unslashed", false, fsm.RetiredExited},
		"unknown to the final state":    {"exited_unslashed", "", false, ""},
		"slashed while active":          {"active_slashed", "active_slashed", true, fsm.RetiredSlashed},
		"slashed, not yet final":        {"active_slashed", "active_ongoing", true, ""},
		"slashed and out":               {"exited_slashed", "exited_slashed", true, fsm.RetiredSlashed},
		"withdrawable":                  {"withdrawal_possible", "withdrawal_possible", false, fsm.RetiredExited},
		"withdrawn":                     {"withdrawal_done", "withdrawal_done", false, fsm.RetiredWithdrawn},
		"withdrawn after being slashed": {"withdrawal_done", "withdrawal_done", true, fsm.RetiredSlashed},
		// the head is behind
		"over in the final state only": {"active_ongoing", "exited_unslashed", false, ""},
		"a status to come":             {"active_consolidating", "active_consolidating", false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, keys := newCluster(t, 2)
			s := newServer(t)
			v := s.Stake(keys[0], x.head)
			s.Stake(keys[1], "active_ongoing")
			s.Set(func(s *server) {
				v.FinalStatus = x.finalized
				v.Slashed = x.slashed
				// allow statuses that the interface does not define
				s.Spoil = func(_, body string) string { return body }
			})
			d, j := newController(t, s)
			for range 2 { // repeating it changes nothing
				require.NoError(t, d.scanKeys(t.Context(), c))
				require.Equal(t, x.head, c.status(keys[0]))
				require.Equal(t, x.reason, c.reason(keys[0]))
				require.Empty(t, c.reason(keys[1]))
			}
			if x.reason == "" {
				require.Equal(t, fsmpb.KeyState_KEY_STATE_HELD, c.View().Key(keys[0]).GetState())
				return
			}
			require.Equal(t, keys[1:], c.View().Allocation("ns", "stock").GetKeys())
			require.Equal(t, 1, strings.Count(j.String(), hexOf(keys[0])), "logged once: %s", j)
			require.NotContains(t, c.ask("stock", 2).GetKeys(), keys[0], "allocated again")
		})
	}
}

func TestKeyIsRetiredWhenItsExitIsFinal(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 1)
	s := newServer(t)
	v := s.Stake(keys[0], "active_exiting")
	d, _ := newController(t, s)
	for _, step := range []struct{ head, finalized, reason string }{
		{"active_exiting", "active_ongoing", ""},
		{"exited_unslashed", "active_exiting", ""},
		{"active_exiting", "active_exiting", ""}, // after a reorg
		{"exited_unslashed", "active_exiting", ""},
		{"exited_unslashed", "exited_unslashed", fsm.RetiredExited},
		{"withdrawal_possible", "exited_unslashed", fsm.RetiredExited},
		{"withdrawal_done", "withdrawal_done", fsm.RetiredExited},
	} {
		s.Set(func(*server) {
			v.Status = step.head
			v.FinalStatus = step.finalized
		})
		require.NoError(t, d.scanKeys(t.Context(), c))
		require.Equal(t, step.head, c.status(keys[0]))
		require.Equal(t, step.reason, c.reason(keys[0]), "%v", step)
	}
	require.Nil(t, c.View().Allocation("ns", "stock"))
	s.Take("")
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Empty(t, s.Take("/validators"), "there is nothing left to learn of it")
}

func TestUnreliableAnswersRetireNoKey(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		change func(*server)
		err    error
		status string
	}{
		"a node that syncs":         {func(s *server) { s.Syncing = true }, beaconapi.ErrSyncing, ""},
		"a node that is optimistic": {func(s *server) { s.Optimistic = true }, beaconapi.ErrOptimistic, ""},
		"a node without execution":  {func(s *server) { s.ExecutionOffline = true }, beaconapi.ErrSyncing, ""},
		"a node that does not tell": {replying("/syncing", `{"data":{}}`), beaconapi.ErrSyncing, ""},
		"an optimistic answer": {
			func(s *server) { s.OptimisticAnswers = true }, beaconapi.ErrOptimistic, "",
		},
		"a state that is not final": {func(s *server) { s.NeverFinal = true }, errNotFinal, "exited_unslashed"},
		"another chain":             {func(s *server) { s.Network.ChainID = 1 }, beaconapi.ErrForeign, ""},
		"no chain":                  {replying("/deposit_contract", `{"data":{}}`), beaconapi.ErrForeign, ""},
		"another contract": {
			func(s *server) { s.Network.DepositContract[0] = 1 }, beaconapi.ErrForeign, "",
		},
		"another fork version": {func(s *server) { s.Network.ForkVersion[0] = 1 }, beaconapi.ErrForeign, ""},
		"another genesis": {
			func(s *server) { s.Network.GenesisValidatorsRoot[0] = 1 }, beaconapi.ErrForeign, "",
		},
		"an answer without optimistic": {
			replying("/validators", `{"finalized":true,"data":[]}`), beaconapi.ErrOptimistic, "",
		},
		"an answer that is no JSON":  {replying("/validators", `<html>`), nil, ""},
		"an answer that is an array": {replying("/validators", `[]`), nil, ""},
		"an answer that is too long": {
			replying("/validators", strings.Repeat(" ", beaconapi.MaxResponse)+`{}`), nil, "",
		},
		"a node that knows nothing": {replying("/genesis", `null`), beaconapi.ErrForeign, ""},
		"a contract that is not in hex": {
			replying("_contract", `{"data":{"chain_id":"1337","address":"0xzz"}}`), beaconapi.ErrForeign, "",
		},
		"a chain ID that is no number": {
			replying("/deposit_contract", `{"data":{"chain_id":"-1","address":"0x"}}`), nil, "",
		},
		"answers of an interface to come": {replying("/validators", `{"version":"v9"}`), beaconapi.ErrOptimistic, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, keys := newCluster(t, 1)
			s := newServer(t)
			s.Stake(keys[0], "exited_unslashed")
			s.Set(x.change)
			d, _ := newController(t, s)
			err := d.scanKeys(t.Context(), c)
			require.Error(t, err)
			if x.err != nil {
				require.ErrorIs(t, err, x.err)
				require.Equal(t, map[error]string{
					beaconapi.ErrSyncing:    "syncing",
					beaconapi.ErrOptimistic: "optimistic",
					beaconapi.ErrForeign:    "foreign",
					errNotFinal:             "not-final",
				}[x.err], errorCode(err))
			}
			require.Empty(t, c.reason(keys[0]))
			require.Equal(t, x.status, c.status(keys[0]))
			s.Set(func(s *server) {
				s.Faults = beacontest.Faults{}
				s.Network = testNetwork
			})
			require.NoError(t, d.scanKeys(t.Context(), c))
			require.Equal(t, fsm.RetiredExited, c.reason(keys[0]), "after the node has recovered")
		})
	}
}

func TestResponseWithoutFinalizedFieldIsNotFinal(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 1)
	s := newServer(t)
	v := s.Stake(keys[0], "exited_unslashed")
	body := fmt.Sprintf(`{"execution_optimistic":false,"data":[%s]}`, v.JSON(validator.PublicKey(keys[0])))
	s.Set(replying("/validators", body))
	d, _ := newController(t, s)
	require.ErrorIs(t, d.scanKeys(t.Context(), c), errNotFinal)
	require.Empty(t, c.reason(keys[0]))
	// A finalized head needs no second request.
	s.Set(replying("/validators", strings.Replace(body, `"data"`, `"finalized":true,"data"`, 1)))
	s.Take("")
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Equal(t, fsm.RetiredExited, c.reason(keys[0]))
	require.Len(t, s.Take("/validators"), 1)
}

// Validators of imported keys can exit while the keys are quarantined.
func TestImportedKeysAreChecked(t *testing.T) {
	t.Parallel()
	c, _ := newCluster(t, 0)
	key := bytes.Repeat([]byte{0xa7}, fsm.PubkeyLength)
	c.do(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{{Pubkey: key, Sealed: []byte{1}}}}))
	s := newServer(t)
	d, _ := newController(t, s)
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Empty(t, c.status(key), "the chain does not know it yet")
	s.Stake(key, "active_ongoing")
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Equal(t, "active_ongoing", c.status(key))
	require.True(t, fsm.IsQuarantinedSinceImport(c.View().Key(key)))
	s.Stake(key, "exited_slashed")
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Equal(t, fsm.RetiredSlashed, c.reason(key))
}

func TestOneCommandPerReason(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 30)
	s := newServer(t)
	for i, key := range keys {
		s.Stake(key, []string{"exited_unslashed", "exited_slashed", "withdrawal_done"}[i%3])
	}
	d, _ := newController(t, s, func(cfg *beaconapi.Config) { cfg.Batch = 100 })
	require.NoError(t, d.scanKeys(t.Context(), c))
	retirements := slices.DeleteFunc(c.proposals(), func(cmd *fsmpb.Command) bool { return cmd.GetRetireKeys() == nil })
	require.Len(t, retirements, 3, "one command for each way to end")
	require.Contains(t, retirements[0].GetRetireKeys().GetDetail(), "in the finalized state")
	require.EqualValues(t, 30, c.View().Meta().GetKeyCounts()[fsmpb.KeyState_KEY_STATE_RETIRED])
	require.Nil(t, c.View().Allocation("ns", "stock"))
}

func TestBatchesCoverEveryKey(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 103)
	s := newServer(t)
	for _, key := range keys {
		s.Stake(key, "active_ongoing")
	}
	d, _ := newController(t, s, func(cfg *beaconapi.Config) { cfg.Batch = 10 })
	require.NoError(t, d.scanKeys(t.Context(), c))
	requests := s.Take("/validators")
	require.Len(t, requests, 11)
	asked := make(map[string]int)
	for _, q := range requests {
		for _, key := range q.Keys {
			asked[key.String()]++
		}
	}
	require.Len(t, asked, 103, "and the key without a stake is not asked for")
	for _, key := range keys {
		require.Equal(t, 1, asked[hexOf(key)])
		require.Equal(t, "active_ongoing", c.status(key))
	}
	empty, _ := newCluster(t, 0)
	require.NoError(t, d.scanKeys(t.Context(), empty))
	require.Empty(t, s.Take("/validators"))
}

func TestScanEndsOnlyAfterAnUncertainProposal(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		err   error
		asked int
		from  bool
	}{
		"refused":         {fsm.Refused(fsm.Invalid), 4, false},
		"another session": {fsm.Refused(fsm.StaleSession), 1, true},
		"unknown outcome": {errOutcomeUnknown, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, keys := newCluster(t, 4)
			s := newServer(t)
			for _, key := range keys {
				s.Stake(key, "active_ongoing")
			}
			d, _ := newController(t, s, func(cfg *beaconapi.Config) { cfg.Batch = 1 })
			first := true
			c.fail = func(*fsmpb.Command) error {
				if first {
					first = false
					return x.err
				}
				return nil
			}
			require.ErrorIs(t, d.scanKeys(t.Context(), c), x.err)
			require.Len(t, s.Take("/validators"), x.asked)
			require.Equal(t, x.from, d.scanCursor != nil)
		})
	}
}

func TestRedirectsAreNotFollowedAndSecretsNotLogged(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 1)
	s := newServer(t)
	s.Stake(keys[0], "exited_unslashed")
	front := httptest.NewServer(http.RedirectHandler(s.URL+"/eth/v1/node/syncing", http.StatusTemporaryRedirect))
	t.Cleanup(front.Close)
	d, _ := newController(t, s, func(cfg *beaconapi.Config) { cfg.URL = front.URL })
	require.ErrorContains(t, d.scanKeys(t.Context(), c), "HTTP status 307")
	require.Empty(t, s.Take(""), "a redirect was followed")

	const secret = "my-access-key"
	unreachable := "http://user:" + secret + "@127.0.0.1:1/" + secret
	d, j := newController(t, s, func(cfg *beaconapi.Config) { cfg.URL = unreachable })
	err := d.scanKeys(t.Context(), c)
	require.ErrorContains(t, err, "127.0.0.1:1")
	d.logChange(err)
	require.NotContains(t, err.Error()+j.String(), secret)
	require.Empty(t, c.reason(keys[0]))
}

func TestValidatorOfAnotherOwnerIsRetired(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 3) // with BLS credentials of zeros
	c.do(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	s := newServer(t)
	s.Stake(keys[0], "pending_queued")
	s.Stake(keys[1], "pending_queued").Credentials = validator.BLSCredentials(validator.PublicKey{1})
	// its owner can have changed them
	s.Stake(keys[2], "active_ongoing").Credentials = validator.AddressCredentials([20]byte{1})
	d, _ := newController(t, s)
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Equal(t, []string{"", fsm.RetiredForeign, ""},
		[]string{c.reason(keys[0]), c.reason(keys[1]), c.reason(keys[2])})
	require.True(t, validator.AddressCredentials([20]byte{1}).CanBecome(validator.CompoundingCredentials([20]byte{1})))
	require.False(t, validator.AddressCredentials([20]byte{1}).CanBecome(validator.AddressCredentials([20]byte{2})))
}
