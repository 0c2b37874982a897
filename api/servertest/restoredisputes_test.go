package servertest

import (
	"bytes"
	"net/http"
	"slices"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/restoreadvice"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
)

func TestRestoreNamesItsDisputes(t *testing.T) {
	t.Parallel()
	h, v, _ := restorable(t)
	h.node.RaiseFeatureLevel()
	put := func(name string, recipient byte, namespaces ...string) string {
		address := bytes.Repeat([]byte{recipient}, common.AddressLength)
		h.propose(fsmpb.NewCommand(&fsmpb.PutPool{Name: name, Settings: &fsmpb.PoolSettings{
			WithdrawalAddress: common.HexToAddress(poolOwner).Bytes(),
			AmountGwei:        32e9,
			FeeRecipient:      address,
			Namespaces:        namespaces,
		}}))
		return common.BytesToAddress(address).Hex()
	}
	former := put("acme", 0x11, "a", "b")
	put("same", 0x33, "a")
	_, created := newToken(t, nil)
	token := read[wire.Token](t, h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens", created)).ID
	_, file := h.verifiedBackup(v, "/v1/snapshot")
	present := put("acme", 0x22, "a")
	h.admin(http.MethodDelete, "/v1/tokens/"+token, "", http.StatusNoContent)

	disputes := []wire.RestoreChange{
		{Operation: "dispute", Kind: "pool", Name: "acme", Details: []string{
			"feeRecipient: " + former + " in the backup, " + present + " before the restore; now " + former,
			`namespaces: ["a", "b"] in the backup, ["a"] before the restore; now ["a"]`,
		}},
		{
			Operation: "dispute",
			Kind:      "token",
			Name:      token,
			Details:   []string{"was revoked after the backup, and stays suspended"},
		},
	}
	change := wire.RestoreChange{
		Operation: "change",
		Kind:      "pool",
		Name:      "acme",
		Details:   []string{"feeRecipient: " + present + " -> " + former},
	}
	would := read[wire.RestoredBackup](t, h.restore(file, "?forceOlder=true&dryRun=true"))
	require.Equal(t, append([]wire.RestoreChange{change}, disputes...), *would.Changes)
	require.False(t, h.node.View().RestoreOpen())

	require.Equal(t, http.StatusOK, h.restore(file, "?forceOlder=true").Code)
	h.node.Must(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "node-a"}))
	status := read[wire.Restore](t, h.get("/v1/restore"))
	require.Equal(t, disputes, status.Disputes)
	require.True(t, status.FeeRecipientsDiffer)
	require.Zero(t, status.SuspendedTokens)

	h.admin(http.MethodPost, "/v1/restore/confirm",
		`{"number":1,"validatorsStopped":true,"noDeposits":true,"keepFeeRecipients":true}`,
		http.StatusNoContent)
	pool := read[wire.Pool](t, h.get("/v1/pools/acme"))
	require.Equal(t, present, pool.Spec.FeeRecipient)
	require.Equal(t, former, pool.BackupSpec.FeeRecipient)
	require.Contains(t, h.get("/v1/overview").Body.String(), "restore-redirects")
	put("acme", 0x22, "a")
	require.Equal(t, disputes[1:], read[wire.Restore](t, h.get("/v1/restore")).Disputes)
}

func TestRestoreIsNotConfirmedWhileAFeeRecipientIsDisputed(t *testing.T) {
	t.Parallel()
	former := common.Address{1}
	present := common.Address{2}
	for name, c := range map[string]struct {
		field   string
		applied bool
		want    common.Address
	}{
		"keep":   {field: `,"keepFeeRecipients":true`, want: present},
		"revert": {field: `,"revertFeeRecipients":true`, want: former},
		"apply":  {applied: true, want: common.Address{3}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h, v, _ := restorable(t)
			h.node.RaiseFeatureLevel()
			pools := []string{"acme", "beta"}
			put := func(recipient common.Address, names ...string) {
				for _, name := range names {
					h.propose(fsmpb.NewCommand(&fsmpb.PutPool{Name: name, Settings: &fsmpb.PoolSettings{
						WithdrawalAddress: poolAddress[:], AmountGwei: 32e9, FeeRecipient: recipient.Bytes(),
					}}))
				}
			}
			confirm := func(fields string, status int) string {
				answer := h.do(access.RoleAdmin, http.MethodPost, "/v1/restore/confirm",
					`{"number":1,"validatorsStopped":true,"noDeposits":true`+fields+"}")
				require.Equal(t, status, answer.Code, answer.Body.String())
				return answer.Body.String()
			}
			put(former, pools...)
			_, file := h.verifiedBackup(v, "/v1/snapshot")
			put(present, pools...)
			require.Equal(t, http.StatusOK, h.restore(file, "?forceOlder=true").Code)
			h.node.Must(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "node-a"}))

			page := h.do(access.RoleAdmin, http.MethodGet, "/actions/restore", "", header("Accept", browser))
			for _, refusal := range []string{confirm("", http.StatusConflict), page.Body.String()} {
				require.Regexp(t, "pool acme, beta .* --keep-fee-recipients.* --revert-fee-recipients", refusal)
			}
			confirm(`,"keepFeeRecipients":true,"revertFeeRecipients":true`, http.StatusBadRequest)
			require.True(t, h.node.View().RestoreOpen())
			require.False(t, h.node.View().MayReplace(), "a refused confirmation changes nothing")
			if c.applied {
				put(c.want, "acme")
				require.Contains(t, confirm("", http.StatusConflict), "pool beta ")
				put(c.want, "beta")
			}
			confirm(c.field, http.StatusNoContent)
			confirm("", http.StatusNoContent)
			for _, name := range pools {
				require.Equal(t, c.want.Bytes(), h.node.View().Pool(name).GetSettings().GetFeeRecipient())
			}

			require.Equal(t, http.StatusOK, h.restore(file, "?forceOlder=true").Code)
			h.node.Must(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "node-a"}))
			require.Equal(t, c.want != former, read[wire.Restore](t, h.get("/v1/restore")).FeeRecipientsDiffer,
				"a second restore compares the backup with the chosen address")
		})
	}
}

func TestRestorePreviewNamesSubmittedExits(t *testing.T) {
	t.Parallel()
	h, v, _ := restorable(t)
	h.node.RaiseFeatureLevel()
	_, withoutKey := h.verifiedBackup(v, "/v1/snapshot")
	h.assignKeys("web", "u1", 1)
	_, withKey := h.verifiedBackup(v, "/v1/snapshot")
	key := slices.Collect(h.node.View().Allocations())[0].GetKeys()[0]
	h.propose(fsmpb.NewCommand(&fsmpb.AllowExits{
		Exits: []*fsmpb.AllowExits_Exit{{Pubkey: key, Submit: true}},
	}))
	for _, file := range [][]byte{withKey, withoutKey} {
		would := read[wire.RestoredBackup](t, h.restore(file, "?forceOlder=true&dryRun=true"))
		require.Equal(t, &[]string{"0x" + common.Bytes2Hex(key)}, would.SubmittedExits)
	}
}

func TestRestoreAdvisesNoFeeRecipientOfUnknownAge(t *testing.T) {
	t.Parallel()
	h, v, _ := restorable(t)
	h.propose(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.RevocationLevel}))
	var files [][]byte
	for recipient := range byte(3) {
		h.propose(fsmpb.NewCommand(&fsmpb.PutPool{Name: "acme", Settings: &fsmpb.PoolSettings{
			WithdrawalAddress: common.HexToAddress(poolOwner).Bytes(),
			AmountGwei:        32e9,
			FeeRecipient:      common.Address{recipient}.Bytes(),
		}}))
		_, file := h.verifiedBackup(v, "/v1/snapshot")
		files = append(files, file)
	}
	for _, file := range files[:2] {
		require.Equal(t, http.StatusOK, h.restore(file, "?forceOlder=true").Code)
		h.node.Must(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "node-a"}))
		h.node.RaiseFeatureLevel()
	}
	status := read[wire.Restore](t, h.get("/v1/restore"))
	require.False(t, status.FeeRecipientsDiffer)
	require.Equal(t, []string{"acme"}, status.UnorderedFeeRecipients)
	h.admin(http.MethodPost, "/v1/restore/confirm", `{"number":2,"validatorsStopped":true,"noDeposits":true}`,
		http.StatusConflict)
}

// withDisputedCloud restores a backup that was made before some of a cloud's rights were withdrawn.
func withDisputedCloud(t *testing.T, withdraw func(*harness)) *harness {
	t.Helper()
	h, v, _ := restorable(t)
	h.change(func(c *api.Config) { c.Clouds = clouds.NewSecrets(v, h.node) })
	h.withCloud()
	h.createAsAdmin(cloudUnderTest+"/user-permissions", permission("more", "other"))
	h.act("instantiate")
	_, file := h.verifiedBackup(v, "/v1/snapshot")
	withdraw(h)
	require.Equal(t, http.StatusOK, h.restore(file, "?forceOlder=true").Code)
	h.node.Must(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "node-a"}))
	h.admin(http.MethodPost, "/v1/restore/confirm", confirmWithHold, http.StatusNoContent)
	return h
}

func withdrawPermission(h *harness) {
	h.admin(http.MethodDelete, cloudUnderTest+"/user-permissions/more", "", http.StatusNoContent)
	h.act("update")
}

func (h *harness) observeRemovals() {
	for _, reference := range []string{"r1", "r2"} {
		h.observeCertificate(reference, fsmpb.CertificateObservation_KIND_REMOVED)
	}
}

func TestDisputedCloudIsAppliedOnlyAfterADecision(t *testing.T) {
	t.Parallel()
	for action, withdraw := range map[string]func(*harness){
		"update":      withdrawPermission,
		"instantiate": func(h *harness) { h.act("terminate") },
	} {
		h := withDisputedCloud(t, withdraw)
		if action == "instantiate" {
			h.observeRemovals()
		}
		refused := h.do(access.RoleAdmin, http.MethodPost, cloudUnderTest+"/"+action, "")
		require.Regexp(t, "keysteward apply .* keysteward restore accept p/c",
			requireProblem(t, refused, http.StatusConflict, problem.Disputed, "").Detail)
		page := h.pageText("/ui/clouds?open=p/c", withBearer(h.tokens[access.RoleAdmin]))
		require.NotContains(t, page, "/actions/update")
		h.act(action + "?endDispute=true")
		require.Nil(t, h.cloud().GetDisputed())
	}
}

func TestTerminationDecidesNothingAboutWithheldRights(t *testing.T) {
	t.Parallel()
	h := withDisputedCloud(t, withdrawPermission)
	h.act("terminate")
	h.act("terminate?keepNamespace=true")
	h.observeRemovals()
	refused := h.do(access.RoleAdmin, http.MethodPost, cloudUnderTest+"/instantiate", "")
	requireProblem(t, refused, http.StatusConflict, problem.Disputed, "")
	dispute := read[wire.Restore](t, h.get("/v1/restore")).Disputes[0]
	require.Equal(t, "instantiate", dispute.Action)
	require.Contains(t, dispute.Details, restoreadvice.TerminatedSince)
	h.act("instantiate?endDispute=true")
	require.Nil(t, h.cloud().GetDisputed())
}
