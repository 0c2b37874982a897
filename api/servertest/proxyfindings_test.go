package servertest

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/signer"
)

func (h *harness) reportClients(notes ...signer.ClientNote) {
	_, exchange := h.withReports(facts.Report{Clients: notes}, http.NotFound)
	exchange()
}

func TestKeystoresInAClientAreCritical(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.RaiseFeatureLevel()
		h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
		h.admin(http.MethodPut, "/v1/pools/b", external+"}", http.StatusOK)
		note := signer.ClientNote{Namespace: "default", Pod: "spare", Keystores: []signer.KeystoreNote{
			{Pool: "a", Count: 3, First: "0xaa"},
			{Pool: "b", Count: 1, First: "0xbb", OfOtherPool: true},
		}}
		h.reportClients(note, note)
		items := h.requireAttention("keystore-in-client")
		require.Len(h, items, 2)
		require.Equal(h, wire.SeverityCritical, items[0].Severity)
		require.Contains(h, h.requireAttention("keystore-in-client", h.ofPool("a"))[0].Text, "default/spare")
		ofOther := h.requireAttention("keystore-in-client", h.ofPool("b"))
		require.Len(h, ofOther, 1)
		require.NotContains(h, ofOther[0].Object+ofOther[0].Title+ofOther[0].Text, "spare")

		h.reportClients()
		h.requireAttention("")
	})
}

func TestProxyThatKnowsOneOfThreeNodesIsNamed(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		withSigners := func(pod string, signers int) signer.ClientNote {
			return signer.ClientNote{Namespace: "default", Pod: pod, Signers: signers}
		}
		h.reportClients(withSigners("one", 1), withSigners("one", 1), withSigners("two", 2), withSigners("old", 0))
		items := h.requireAttention("proxy-lacks-nodes")
		require.Len(h, items, 1)
		require.Equal(h, "default/one", items[0].Object)
	})
}
