//go:build integration

package scenarios

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const poolRecipient = "0x00000000000000000000000000000000000000fe"

// call repeats a request of the admin at every node until one answers with the status.
func (p *signingPod) call(method, path string, body any, status int) (answer []byte) {
	p.t.Helper()
	require.EventuallyWithT(p.t, func(c *assert.CollectT) {
		var got int
		for _, node := range p.file.Nodes {
			got, answer = ask(p.t, method, node.API+path, p.file.AdminTokenFile, asJSON, body)
			if got != http.StatusTemporaryRedirect {
				break
			}
		}
		require.Equal(c, status, got, "%s %s: %s", method, path, answer)
	}, patience, 50*time.Millisecond)
	return answer
}

// named is another pod with the same token.
func (p *signingPod) named(name string) *signingPod {
	other := *p
	other.name = name
	other.user = defaultNamespace + "/" + name + "/uid-" + name
	return &other
}

func (p *signingPod) report(node int, r wire.PoolPodReport) (status int, share wire.PoolShare, text string) {
	target, err := url.Parse(p.file.Nodes[node].Signer + "/keysteward/v1/share")
	require.NoError(p.t, err)
	target.User = url.UserPassword(p.user, p.token)
	status, body := ask(p.t, http.MethodPost, target.String(), "", asJSON, r)
	_ = json.Unmarshal(body, &share) // else it is an error
	return status, share, string(body)
}

func TestSignerServesPools(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3, withTLS)
	l.Flags = func(int) []string { return []string{"--signer-operations", "--max-exits-per-day=1"} }
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	admin := newSigningPod(t, l.Path(), "fixed")
	admin.requireShares()
	admin.requireWebhookAtEveryNode()
	admin.requireOperations(l)
}

// requireWebhookAtEveryNode expects the leader's own refusal, because this cluster has no beacon
// node.
func (p *signingPod) requireWebhookAtEveryNode() {
	request := map[string]any{"validatorIndex": "9", "validatorPubkey": p.keys[0], "nodeOperatorId": 12}
	for _, node := range p.file.Nodes {
		status, answer := ask(p.t, http.MethodPost, node.API+"/v1/exit-requests",
			p.file.AdminTokenFile, asJSON, request)
		require.Equal(p.t, http.StatusConflict, status, "%s", answer)
		require.Contains(p.t, string(answer), "no-beacon-node")
	}
	require.Eventually(p.t, func() bool {
		return strings.Contains(string(p.call(http.MethodGet, "/v1/attention", nil, http.StatusOK)),
			"refused the exit of key "+p.keys[0])
	}, patience, 100*time.Millisecond)
}

func (p *signingPod) requireShares() {
	t := p.t
	chain := p.file.Beacon
	up := wire.PoolPodReport{Pool: "ours", State: wire.PoolPodReportStateClientUp}
	first := p.named("first")
	second := p.named("second")
	status, _, text := first.report(1, up)
	require.Equal(t, http.StatusNotFound, status, text)
	p.call(http.MethodPut, "/v1/pools/ours", wire.PoolSpec{
		Namespaces:        []string{defaultNamespace},
		Payer:             wire.PoolSpecPayerPayerCluster,
		WithdrawalAddress: local.WithdrawalAddress,
		FeeRecipient:      poolRecipient,
		Shared:            wire.PoolSharing{Copies: 1, Keys: 16},
	}, http.StatusOK)
	var all wire.PoolShare
	require.Eventually(t, func() bool {
		_, all, _ = first.report(0, up)
		return len(all.Keys) == 16
	}, patience, 100*time.Millisecond)
	require.True(t, strings.EqualFold(poolRecipient, all.FeeRecipient))
	for node := range 3 {
		first.signs(node, all.Keys[0], chain.SyncMessage(chain.Slot(time.Now())))
	}
	first.report(1, up)
	_, half, text := second.report(2, up)
	require.NotEmpty(t, half.Keys, text)
	stays := all.Keys[slices.IndexFunc(all.Keys, func(key string) bool { return !slices.Contains(half.Keys, key) })]
	moved := half.Keys[0]
	slot := chain.Slot(time.Now())
	for node := range 3 {
		first.report(node, up)
		second.report(node, up)
		second.signs(node, moved, chain.Attestation(slot, 0))
		first.signs(node, moved, chain.SyncMessage(slot))
		require.Contains(t,
			first.refused(node, moved, chain.Attestation(slot, 1), http.StatusPreconditionFailed), "lost race")
		require.Contains(t, second.refused(node, moved, chain.Attestation(slot, 1), http.StatusPreconditionFailed),
			"two different messages")
		require.Contains(t, second.refused(node, stays, chain.Attestation(slot, 0), http.StatusPreconditionFailed),
			"assigned to other pods")
		p.refused(node, moved, chain.Attestation(slot, 0), http.StatusPreconditionFailed)
		second.refused(node, p.keys[0], chain.Attestation(slot, 0), http.StatusNotFound)
	}
	require.Contains(t,
		second.refused(0, moved, duties.Registration(moved, local.WithdrawalAddress), http.StatusPreconditionFailed),
		"fee recipient")
	// too early
	second.refused(0, moved, chain.Block(chain.Slot(time.Now())+chain.SlotsPerEpoch, 0), http.StatusPreconditionFailed)
	client := second.client(1)
	defer client.Close()
	_, err := client.Sign(t.Context(), moved, duties.Registration(moved, poolRecipient))
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		return strings.Contains(string(p.call(http.MethodGet, "/v1/overview", nil, http.StatusOK)), `"corrected":true`)
	}, patience, 100*time.Millisecond, "a registration at another node corrects the refused one")
	second.report(0, wire.PoolPodReport{Pool: "ours", State: wire.PoolPodReportStatePodLeft})
	second.refused(0, moved, chain.Block(chain.Slot(time.Now()), 0), http.StatusPreconditionFailed)
	p.requireRepeatsCount(first, up)
}

// requireRepeatsCount lets a new pod at each node ask only for attestations that the first pod had
// signed. A follower answers those alone, and the leader must still learn that the pod works. The
// pod is then released.
func (p *signingPod) requireRepeatsCount(first *signingPod, up wire.PoolPodReport) {
	chain := p.file.Beacon
	for node := range 3 {
		next := p.named(fmt.Sprint("next-", node))
		nextClient := next.client(node)
		firstClient := first.client(node)
		require.EventuallyWithT(p.t, func(c *assert.CollectT) {
			first.report(node, up)
			_, share, text := next.report(node, up)
			require.NotEmpty(c, share.Keys, text)
			attestation := chain.Attestation(chain.Slot(time.Now()), 0)
			if _, err := firstClient.Sign(p.t.Context(), share.Keys[0], attestation); err == nil {
				_, err = nextClient.Sign(p.t.Context(), share.Keys[0], attestation)
				require.NoError(c, err)
			}
			require.True(c, share.Ready, share.Reason)
		}, patience, 300*time.Millisecond)
		nextClient.Close()
		firstClient.Close()
		path := "/v1/allocations/" + defaultNamespace + "/" + next.name + "?fence=0"
		p.call(http.MethodDelete, path, nil, http.StatusNoContent)
		p.call(http.MethodDelete, path, nil, http.StatusNotFound)
	}
}

func (p *signingPod) requireOperations(l *launcher) {
	t := p.t
	owner := [20]byte{19: 7}
	p.call(http.MethodPut, "/v1/pools/theirs", wire.PoolSpec{
		Namespaces:        []string{"*"},
		Payer:             wire.PoolSpecPayerPayerExternal,
		WithdrawalAddress: validator.FormatAddress(owner),
	}, http.StatusOK)
	var offer wire.DepositDataPage
	require.NoError(t, json.Unmarshal(p.call(http.MethodPost, "/v1/pools/theirs/offers",
		wire.OfferRequest{ID: "a", Count: 2}, http.StatusOK),
		&offer))
	d := offer.Deposits[0]
	deposit := func(credentials string) json.RawMessage {
		return fmt.Appendf(nil,
			`{"type":"DEPOSIT","deposit":{"pubkey":%q,`+
				`"withdrawal_credentials":%q,"amount":32000000000,"genesis_fork_version":%q}}`,
			d.Pubkey, credentials, offer.ForkVersion)
	}
	genesis := p.file.Beacon.GenesisValidatorsRoot
	exit := fmt.Appendf(nil,
		`{"type":"VOLUNTARY_EXIT","fork_info":{"fork":{"current_version":"0x03000000"},"genesis_validators_root":%q},`+
			`"voluntary_exit":{"epoch":1,"validator_index":"9"}}`, genesis)
	for i, node := range p.file.Nodes {
		sign := func(body json.RawMessage) (int, string) {
			status, answer := ask(t, http.MethodPost, node.Signer+"/api/v1/eth2/sign/"+d.Pubkey,
				p.file.AdminTokenFile, "text/plain", body)
			return status, string(answer)
		}
		_, signature := sign(deposit(d.WithdrawalCredentials))
		require.Equal(t, d.Signature, signature)
		status, text := sign(deposit(validator.AddressCredentials([20]byte{1}).String()))
		require.Equal(t, http.StatusPreconditionFailed, status, text)
		status, signature = sign(exit)
		require.Equal(t, http.StatusOK, status, signature)
		require.True(t, validator.Signature(hexutil.MustDecode(signature)).
			Verify(validator.PublicKey(hexutil.MustDecode(d.Pubkey)),
				validator.ExitSigningRoot(1, 9, [4]byte{3}, [32]byte(hexutil.MustDecode(genesis)))))
		status, answer := ask(t, http.MethodPost,
			node.Signer+"/api/v1/eth2/sign/"+offer.Deposits[1].Pubkey, p.file.AdminTokenFile,
			"text/plain", json.RawMessage(exit))
		require.Equal(t, http.StatusPreconditionFailed, status, "%s", answer)
		require.Contains(t, string(answer), "--max-exits-per-day")
		status, _ = sign(p.file.Beacon.SyncMessage(1))
		require.Equal(t, http.StatusUnauthorized, status, "a tool does no duties")
		p.refused(i, p.keys[0], exit, http.StatusBadRequest)
		_, list := ask(t, http.MethodGet, node.Signer+"/api/v1/eth2/publicKeys", p.file.AdminTokenFile, asJSON, nil)
		require.Contains(t, string(list), d.Pubkey)
	}
	// One of the three is the leader. Whatever was signed has its record, although the node that
	// signed it is killed next.
	for i := range p.file.Nodes {
		l.stopNode(t, i, syscall.SIGKILL)
		target := p.file.Nodes[(i+1)%3].Signer + "/api/v1/eth2/sign/" + d.Pubkey
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			_, signature := ask(t, http.MethodPost, target, p.file.AdminTokenFile,
				"text/plain", deposit(d.WithdrawalCredentials))
			require.Equal(c, d.Signature, string(signature))
			another := json.RawMessage(strings.Replace(string(exit), `"9"`, fmt.Sprintf(`"1%d"`, i), 1))
			status, answer := ask(t, http.MethodPost, target, p.file.AdminTokenFile, "text/plain", another)
			require.Equal(c, http.StatusOK, status, "%s", answer)
		}, patience, 50*time.Millisecond)
		l.startNode(t, i)
		p.awaitHealth(i, "UP")
	}
	audit := string(p.call(http.MethodGet, "/v1/audit", nil, http.StatusOK))
	for i := range p.file.Nodes {
		require.Contains(t, audit, fmt.Sprintf("validator 1%d from epoch 1", i))
	}
	require.Contains(t, audit, "validator 9 from epoch 1")
	require.Contains(t, audit, "key.sign-deposit")
}
