package servertest

import (
	"bytes"
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/pqwire"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// pqImportOf returns the body that imports a key for a validator, and sends the seed of that
// letter.
func (h *harness) pqImportOf(pubkey validator.PublicKey, sentLetter byte) string {
	h.Helper()
	seed, err := leanxmss.AccountSeedFromBytes(bytes.Repeat([]byte{'a'}, leanxmss.SeedLength))
	require.NoError(h, err)
	built, err := leanxmss.Build(h.Context(), seed, leanxmss.Size{XMSS: 1, VRF: 1}, leanxmss.Options{})
	require.NoError(h, err)
	signer, err := leanxmss.NewSigner(seed, built.Key, built.XMSS)
	require.NoError(h, err)
	proof, err := signer.ProvePossession(1337, pubkey, 1)
	require.NoError(h, err)
	files := pqfile.KeyFiles{
		ChainID: 1337, Key: built.Key, GenesisValidatorsRoot: [32]byte{1},
		Registration: &pqfile.Request{
			Pubkey: pubkey, PublicKey: built.Key.PublicKey, VRFRoot: built.Key.VRFRoot, Proof: proof,
		},
	}
	files.History.PublicKey = built.Key.PublicKey
	body := wire.PQImport{Recipient: h.seedStatus().Recipient, Keys: make([]wire.PQKeyFiles, 1)}
	body.Keys[0], err = pqwire.KeyFiles(&files)
	require.NoError(h, err)
	body.Sealed, err = body.Recipient.Seal(wire.SeedImportInfo("cluster-1"),
		bytes.Repeat([]byte{sentLetter}, leanxmss.SeedLength))
	require.NoError(h, err)
	text, err := json.Marshal(body)
	require.NoError(h, err)
	return string(text)
}

// The cluster has no funding account, so only its flags have the chain ID.
func TestPQImportNeedsTheSeedAndThePool(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	h.change(func(c *api.Config) { c.Validators.PQ.ChainID = 1337 })
	pubkey := testPublicKey(1000)
	for _, pool := range []string{"a", "b"} {
		h.admin(http.MethodPut, "/v1/pools/"+pool, external+"}", http.StatusOK)
	}
	h.propose(fsmpb.NewCommand(&fsmpb.ImportKeys{
		Pool: "a", Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey[:], Sealed: []byte("secret")}},
	}))
	require.Zero(t, h.node.View().Network().GetChainId())
	post := func(pool string, letter byte) *responseRecorder {
		return h.do(access.RoleAdmin, http.MethodPost, "/v1/pq/imports", h.pqImportOf(pubkey, letter), h.ofPool(pool))
	}
	requireProblem(t, post("a", 'x'), http.StatusBadRequest, problem.InvalidField, "sealed")
	require.Equal(t, []wire.PQImportResult{{Refusal: "the key belongs to a validator that is not in your pools"}},
		read[wire.PQImportResults](t, post("b", 'a')).Keys)
	require.Nil(t, h.node.View().PQKeyOf(pubkey[:]))

	h.admin(http.MethodPut, "/v1/pools/a", external+`,"keystores":false}`, http.StatusOK)
	require.Contains(t, read[wire.PQImportResults](t, post("a", 'a')).Keys[0].Refusal, "keystores: false")
	h.admin(http.MethodPut, "/v1/pools/a", external+`,"keystores":true}`, http.StatusOK)
	require.Equal(t, []wire.PQImportResult{{Pubkey: pubkey.String()}},
		read[wire.PQImportResults](t, post("a", 'a')).Keys)
	require.EqualValues(t, 1, h.node.View().PQKeyOf(pubkey[:]).GetProofLeaf())
}

func TestRestoreNamesTheAccountSeedsThatItDiscards(t *testing.T) {
	t.Parallel()
	h, v, _ := restorable(t)
	h.propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	pubkey, sealed := make([]byte, fsm.PubkeyLength), []byte("\x00\x00\x00\x01secret")
	h.propose(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey, Sealed: sealed}}}))
	_, file := h.verifiedBackup(v, "/v1/snapshot")
	h.propose(fsmpb.NewCommand(&fsmpb.ImportPQKey{Key: &fsmpb.PQKey{
		Parameter: make([]byte, len(leanxmss.Parameter{})), Pubkey: pubkey, Scheme: fsm.PQScheme, ChainId: 1,
		LogLeaves: leanxmss.Height, Sealed: sealed,
	}}))
	require.EqualValues(t, 2, read[wire.Seal](t, h.get("/v1/seal")).Terms[0].ImportedKeys)

	discarded := []string{httpserver.Hex(pubkey)}
	for _, query := range []string{"?forceOlder=true&dryRun=true", "?forceOlder=true"} {
		require.Equal(t, &discarded, read[wire.RestoredBackup](t, h.restore(file, query)).DiscardedAccountSeeds)
	}
	require.Equal(t, discarded, read[wire.Restore](t, h.get("/v1/restore")).DiscardedAccountSeeds)

	request := wire.PQSeedRequest{ChainID: 1, Validators: []wire.PQAccount{{Pubkey: discarded[0]}}}
	var err error
	_, request.Recipient, err = wire.NewRecipient(wire.KEMX25519)
	require.NoError(t, err)
	w := (&buildBench{harness: h, request: request}).askSeed("")
	require.Contains(t, w.Body.String(), "restore status")
	requireProblem(t, w, http.StatusServiceUnavailable, problem.NotReady, "")
}
