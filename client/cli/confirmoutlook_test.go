package cli

import (
	"cmp"
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestConfirmStoppedSaysWhenTheQuarantineEnds(t *testing.T) {
	t.Parallel()
	key := foreignKey(t, 0).PublicKey().String()
	end := time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC)
	listing := func(key wire.Key) http.HandlerFunc {
		key.State = cmp.Or(key.State, wire.KeyStateResting)
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(wire.FoundKeys{Keys: []wire.Key{key}})
		}
	}
	for want, answer := range map[string]http.HandlerFunc{
		"in quarantine until about 2099-01-01T00:00:00Z": listing(wire.Key{Pubkey: key, QuarantineEndsAt: end}),
		"in quarantine until it ends":                    listing(wire.Key{Pubkey: key, RestsUntil: "until it ends"}),
		"the quarantine has ended":                       listing(wire.Key{Pubkey: key, State: wire.KeyStateFree}),
		"cannot determine when the quarantine ends":      http.NotFound,
	} {
		cluster := clienttest.Start(t, 1)
		cluster.ImportKeys(foreignKey(t, 0))
		var confirmed atomic.Bool
		cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/v1/keys/confirm-stopped" {
				confirmed.Store(true)
			}
			if !confirmed.Load() || r.URL.Path != "/v1/keys/lookup" {
				return false
			}
			answer(w, r)
			return true
		}
		got := at(cluster).run(t, "keys", "confirm-stopped", key)
		require.Zero(t, got.code, got.err)
		require.Contains(t, got.out, "1 key confirmed; "+want)
	}
}
