package beacon

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// refusing rejects requests with any of the bad keys.
func refusing(status int, bad ...[]byte) func(*server) {
	return func(s *server) {
		s.Intercept = func(q beacontest.Request) beacontest.Answer {
			isRequested := func(b []byte) bool {
				return slices.Contains(q.Keys, validator.PublicKey(b))
			}
			if slices.ContainsFunc(bad, isRequested) {
				return beacontest.Refusal(status)
			}
			return beacontest.Answer{}
		}
	}
}

func TestRejectedKeyDoesNotAffectOthers(t *testing.T) {
	t.Parallel()
	for _, status := range []int{
		http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusInternalServerError,
	} {
		c, keys := newCluster(t, 100)
		s := newServer(t)
		for _, key := range keys {
			s.Stake(key, "exited_unslashed")
		}
		s.Set(refusing(status, keys[7], keys[80]))
		d, j := newController(t, s)
		require.NoError(t, d.scanKeys(t.Context(), c))
		for i, key := range keys {
			want := fsm.RetiredExited
			if i == 7 || i == 80 {
				want = ""
			}
			require.Equal(t, want, c.reason(key), "key %d", i)
		}
		require.LessOrEqual(t, len(s.Take("/head/validators")), 30)
		require.Equal(t, 1, strings.Count(j.String(),
			"beacon node rejected key: skipped\" beacon="+d.client.Host+" reason=\""+hexOf(keys[7])), j)
	}
}

func TestTooLargeBatchesAreHalved(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 100)
	s := newServer(t)
	for _, key := range keys {
		s.Stake(key, "active_ongoing")
	}
	s.Set(func(s *server) {
		s.Intercept = func(q beacontest.Request) beacontest.Answer {
			if len(q.Keys) > 30 {
				return beacontest.Refusal(http.StatusRequestEntityTooLarge)
			}
			return beacontest.Answer{}
		}
	})
	d, j := newController(t, s)
	require.NoError(t, d.scanKeys(t.Context(), c))
	for _, key := range keys {
		require.Equal(t, "active_ongoing", c.status(key))
	}
	require.Empty(t, j.String())
}

func TestRequestsAreLimitedIfAllAreRejected(t *testing.T) {
	t.Parallel()
	for status, most := range map[int]int{
		http.StatusBadRequest:       maxRequests,
		http.StatusNotFound:         1,
		http.StatusMethodNotAllowed: 1,
		http.StatusTooManyRequests:  1,
	} {
		c, keys := newCluster(t, 200)
		s := newServer(t)
		s.Set(refusing(status, keys...))
		d, j := newController(t, s)
		require.Error(t, d.scanKeys(t.Context(), c))
		require.Len(t, s.Take("/validators"), most, status)
		require.LessOrEqual(t, strings.Count(j.String(), "\n"), maxInvalidLogged+1)
	}
}

func TestFailedBatchDoesNotAffectOthers(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 50)
	sorted := slices.SortedFunc(slices.Values(keys), slices.Compare[[]byte])
	s := newServer(t)
	for _, key := range keys {
		s.Stake(key, "exited_unslashed")
	}
	s.Set(refusing(http.StatusServiceUnavailable, sorted[11], sorted[22], sorted[45]))
	d, _ := newController(t, s, func(cfg *beaconapi.Config) { cfg.Batch = 10 })
	require.ErrorContains(t, d.scanKeys(t.Context(), c), "503")
	for i, key := range sorted {
		require.Equal(t, i < 10 || (i >= 30 && i < 40), c.reason(key) == fsm.RetiredExited, "key %d", i)
	}
	require.Nil(t, d.scanCursor, "a sweep does not end after two consecutive failures")
}

func TestNextScanContinuesAfterFailedBatches(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 60)
	sorted := slices.SortedFunc(slices.Values(keys), slices.Compare[[]byte])
	s := newServer(t)
	for _, key := range keys {
		s.Stake(key, "active_ongoing")
	}
	s.Set(refusing(http.StatusServiceUnavailable, sorted[10:40]...))
	d, _ := newController(t, s, func(cfg *beaconapi.Config) { cfg.Batch = 10 })
	require.ErrorContains(t, d.scanKeys(t.Context(), c), "stopped after 3 consecutive failed batches")
	require.Len(t, s.Take("/validators"), 4)
	require.Empty(t, c.status(sorted[40]))
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Len(t, s.Take("/validators"), 2, "from where the last one ended")
	require.Equal(t, "active_ongoing", c.status(sorted[59]))
	s.Set(func(s *server) { s.Intercept = nil })
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Len(t, s.Take("/validators"), 6, "the next sweep starts at the first key")
	require.Equal(t, "active_ongoing", c.status(sorted[10]))
}

func TestInvalidValidatorDoesNotAffectOthers(t *testing.T) {
	t.Parallel()
	field := func(name string, value any) func(map[string]any) {
		return func(v map[string]any) {
			where := v
			if _, inner := v["validator"].(map[string]any)[name]; inner {
				where = v["validator"].(map[string]any)
			}
			where[name] = value
			if value == nil {
				delete(where, name)
			}
		}
	}
	for name, spoil := range map[string]func(map[string]any){
		"no index":                 field("index", nil),
		"index of letters":         field("index", "x"),
		"negative index":           field("index", "-1"),
		"no status":                field("status", nil),
		"status of spaces":         field("status", "exited unslashed"),
		"long status":              field("status", "exited_"+strings.Repeat("x", 64)),
		"status of another kind":   field("status", 7),
		"no slashed":               field("slashed", nil),
		"no exit epoch":            field("exit_epoch", nil),
		"no withdrawable epoch":    field("withdrawable_epoch", nil),
		"no balance":               field("effective_balance", nil),
		"balance beyond 64 bits":   field("effective_balance", "18446744073709551616"),
		"exited, but never":        field("exit_epoch", "18446744073709551615"),
		"never withdrawable":       field("withdrawable_epoch", "18446744073709551615"),
		"unslashed, but slashed":   field("slashed", true),
		"slashed, but not slashed": field("status", "exited_slashed"),
		"active and slashed": func(v map[string]any) {
			field("status", "active_ongoing")(v)
			field("slashed", true)(v)
		},
		"public key of another validator": field("pubkey", "0x"+strings.Repeat("ee", 48)),
		"public key of too few digits":    field("pubkey", "0xee"),
		"validator of no fields at all":   field("validator", nil),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, keys := newCluster(t, 3)
			s := newServer(t)
			for _, key := range keys {
				s.Stake(key, "active_exiting")
			}
			d, j := newController(t, s)
			require.NoError(t, d.scanKeys(t.Context(), c))
			s.Set(func(s *server) {
				for _, v := range s.Validators {
					v.Status = "exited_unslashed"
					v.FinalStatus = "exited_unslashed"
				}
				s.Spoil = editValidators(t, func(list []any) []any {
					for _, item := range list {
						v, ok := item.(map[string]any)
						require.True(t, ok)
						if v["validator"].(map[string]any)["pubkey"] == hexOf(keys[1]) {
							spoil(v)
						}
					}
					return list
				})
			})
			require.NoError(t, d.scanKeys(t.Context(), c))
			require.Equal(t, fsm.RetiredExited, c.reason(keys[0]))
			require.Equal(t, fsm.RetiredExited, c.reason(keys[2]))
			require.Empty(t, c.reason(keys[1]))
			if !strings.Contains(name, "another validator") { // then it is missing, which is valid
				require.Equal(t, "active_exiting", c.status(keys[1]), "invalid data changed the status")
				require.Contains(t, j.String(), "invalid beacon node data ignored")
			}
		})
	}
}

func TestDuplicateValidators(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 2)
	s := newServer(t)
	s.Stake(keys[0], "exited_unslashed")
	s.Stake(keys[1], "exited_unslashed")
	for copies := 2; copies <= 3; copies++ {
		s.Set(func(s *server) {
			s.Spoil = editValidators(t, func(list []any) []any {
				for _, item := range slices.Clone(list) {
					v, ok := item.(map[string]any)
					require.True(t, ok)
					if v["validator"].(map[string]any)["pubkey"] == hexOf(keys[0]) {
						for range copies - 1 {
							list = append(list, item)
						}
					}
				}
				return append(list, "not even an object", nil)
			})
		})
		d, _ := newController(t, s)
		require.NoError(t, d.scanKeys(t.Context(), c))
		require.Empty(t, c.reason(keys[0]), "%d copies", copies)
		require.Equal(t, fsm.RetiredExited, c.reason(keys[1]))
	}
}
