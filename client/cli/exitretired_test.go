package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestPoolExitWarnsOfAdoptedRetiredValidators(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t)
	paid := paidKeys(t, cluster, 3)
	retired := func(key wire.Key, status string) wire.Key {
		key.State = wire.KeyStateRetired
		key.RetiredReason = "operator"
		key.ValidatorStatus = status
		key.Adopted = wire.Stake{AmountGwei: 32e9}
		return key
	}
	active := retired(wire.Key{Pubkey: paid[0], ValidatorIndex: new(int64(40))}, "active_ongoing")
	unseen := retired(wire.Key{Pubkey: paid[1]}, "")
	exiting := retired(keyWith("ff", 41), "active_exiting")
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/keys" {
			return false
		}
		clienttest.Answer(w, wire.KeyPage{
			Keys: []wire.Key{active, unseen, {Pubkey: paid[2], State: wire.KeyStateFree}, exiting},
		})
		return true
	}
	// The submission comes last, because the beacon node then reports that every validator exits.
	for _, c := range []struct{ flags, advised string }{
		{"--print", " --print"}, {"--count 1 --print", " --print"}, {"--out " + t.TempDir(), " --out FOLDER"}, {"", ""},
	} {
		got := sh.run(t, strings.Fields("keys exit --pool acme --yes --quiet "+c.flags)...)
		require.Zero(t, got.code, got.err)
		require.Contains(t, got.err, "warning: validator 40 is left out")
		require.Contains(t, got.err, "keysteward keys exit "+active.Pubkey+c.advised+"\n")
		require.Contains(t, got.err, "keysteward keys exit "+unseen.Pubkey+c.advised+"\n")
		require.NotContains(t, got.err, exiting.Pubkey)
	}
	require.Len(t, cluster.Beacon.Submitted(), 1)

	got := sh.run(t, "keys", "exit", "--pool", "acme", "--yes", "--quiet")
	require.Contains(t, got.err, "has no validator that can exit")
	require.Contains(t, got.err, "warning: validator 40 is left out")
}

func TestAdoptedAndRetiredValidatorExitsIfItIsNamed(t *testing.T) {
	t.Parallel()
	cluster, sh := withPool(t, 0)
	key := cluster.Key(0).PublicKey().String()
	cluster.Retire(key, "operator", "may have leaked")
	sh.prints(t, "keys exit --yes "+key)
	require.Len(t, cluster.Beacon.Submitted(), 1)
}
