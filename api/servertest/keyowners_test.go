package servertest

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestKeyWithTheAddressOfAnotherPoolIsNamed(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.RaiseFeatureLevel()
		mine, protocol, ofNoPool := [20]byte{0x11}, [20]byte{0x22}, [20]byte{0x33}
		putPool := func(name string, address, recipient [20]byte) {
			h.propose(fsmpb.NewCommand(&fsmpb.PutPool{Name: name, Settings: &fsmpb.PoolSettings{
				Namespaces: []string{name}, External: true, AmountGwei: 32e9,
				WithdrawalAddress: address[:], FeeRecipient: recipient[:],
			}}))
		}
		putPool("a", mine, mine)
		putPool("b", protocol, protocol)
		pubkey := bytes.Repeat([]byte{7}, fsm.PubkeyLength)
		h.propose(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Pool: "a", Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey, Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		warns := func(operation, pool string) bool {
			body := fmt.Sprintf(`{"operation":%q,"pool":%q,"pubkeys":["0x%x"]}`, operation, pool, pubkey)
			answer := h.admin(http.MethodPost, "/v1/key-checks", body, http.StatusOK)
			findings := read[wire.KeyFindings](h.T, answer).Findings
			return len(findings) == 1 && findings[0].Condition == "other-owner"
		}
		observe := func(address [20]byte) {
			credentials := validator.AddressCredentials(address)
			h.propose(fsmpb.NewCommand(&fsmpb.ObserveValidators{
				Validators: []*fsmpb.Validator{{Pubkey: pubkey, Status: "active_ongoing", Credentials: credentials[:]}},
			}))
		}

		h.change(func(c *api.Config) { c.Validators.Beacon = &fakeBeacon{err: errors.New("down")} })
		body := fmt.Sprintf(`{"operation":"import","pool":"a","pubkeys":["0x%x"]}`, pubkey)
		unchecked := h.admin(http.MethodPost, "/v1/key-checks", body, http.StatusOK)
		require.Contains(h, unchecked.Body.String(), "not checked")

		onChain := activeValidator()
		onChain.WithdrawalCredentials = validator.CompoundingCredentials(protocol)
		h.change(func(c *api.Config) { c.Validators.Beacon = &fakeBeacon{validator: onChain} })
		require.True(h, warns("import", "a"), "the state does not have the credentials yet")

		h.propose(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey: pubkey, Fence: h.node.View().Key(pubkey).GetFence(),
			Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}))
		observe(ofNoPool)
		h.requireAttention("")
		require.False(h, warns("move", "b"))
		observe(mine)
		h.requireAttention("")
		require.True(h, warns("move", "b"))

		observe(protocol)
		require.False(h, warns("move", "b"))
		require.True(h, warns("move", "default"))
		require.Contains(h, h.requireAttention("keys-in-wrong-pool")[0].Text, "pool b")
		require.NotContains(h, h.requireAttention("keys-in-wrong-pool", h.ofPool("a"))[0].Text, "pool b")
		putPool("b", protocol, mine)
		h.requireAttention("")
		h.propose(fsmpb.NewCommand(&fsmpb.PutPool{Name: "b", Settings: &fsmpb.PoolSettings{
			Namespaces: []string{"b"}, External: true, AmountGwei: 32e9, WithdrawalAddress: protocol[:],
		}}))
		h.requireAttention("") // That pool has no fee recipient.
	})
}
