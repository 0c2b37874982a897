package signerproxy

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

//nolint:paralleltest // Its many requests would wait for the simulations, which use all processors.
func TestClientFollowsItsShare(t *testing.T) {
	var many []string
	for i := range 2*maxKeysPerRound + 1 {
		many = append(many, fmt.Sprintf("0x%04x", i))
	}
	p := newPod(t, many...)
	p.client.keys["0xearlier"] = ""
	p.client.others = []remoteKey{{"0xother", "http://127.0.0.1:9001"}}
	p.start().awaitKeys(many...)
	p.awaitReadiness("200 ready")
	p.change(func() {
		p.leader.keys = []string{"0x0001", "0xb"}
		p.leader.recipient = "0xnew"
	})
	p.awaitKeys("0x0001", "0xb")
	p.settle()
	p.change(func() {
		assert.Equal(t, maxKeysPerRound, p.client.largestAdd)
		assert.Equal(t, []string{"up"}, p.leader.states)
		p.leader.last = wire.PoolPodReport{} // a new leader
	})
	p.awaitKeys("0x0001", "0xb")
	p.change(func() { p.leader.keys = nil })
	p.awaitKeys()
	p.change(func() { assert.Len(t, p.client.others, 1) })
}

func TestOutageRemovesNothingAndRestoresKeys(t *testing.T) {
	t.Parallel()
	p := newPod(t, "0xa").start()
	p.awaitKeys("0xa")
	p.change(func() { p.client.starting = true })
	p.await("down", func() bool { return p.leader.last.State == "down" })
	p.change(func() { p.leader.failure = status(http.StatusInternalServerError, `{"message":"no leader"}`) })
	p.awaitReadiness("503 .*unavailable: no leader")
	p.change(func() {
		p.client.starting = false
		p.client.keys = map[string]string{"0xb": ""}
	})
	p.settle()
	p.change(func() {
		assert.Equal(t, map[string]string{"0xa": "0xfee", "0xb": ""}, p.client.keys)
		p.leader.failure = nil
	})
	p.awaitKeys("0xa")
}

func TestClientFaultsAreReportedInReadiness(t *testing.T) {
	t.Parallel()
	for reason, spoil := range map[string]func(*pod){
		"403: .*value is invalid .*--keymanager-token-file": func(p *pod) { p.client.token = "other" },
		"read the keymanager token": func(p *pod) {
			p.config.Share.KeymanagerTokenFile += "-missing"
		},
		"key 0xa was not imported.*cannot": func(p *pod) { p.client.refuse = true },
		"uses the signer http://web3signer:9000": func(p *pod) {
			p.client.signer = "http://web3signer:9000"
		},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			p := newPod(t, "0xa")
			spoil(p)
			p.start().awaitReadiness("503 .*" + reason)
			p.await("reports", func() bool { return p.leader.reports > 50 && p.leader.last.State == "down" })
			p.change(func() { assert.LessOrEqual(t, len(p.leader.states), 2, "it stays down") })
		})
	}
}

func TestRefusedPodSaysWhyAndStopsAtOnce(t *testing.T) {
	t.Parallel()
	p := newPod(t)
	p.leader.failure = status(http.StatusNotFound,
		`{"code":404,"message":"unknown pool lido","error":"unknown pool lido"}`)
	p.client.keys["0xa"] = ""
	p.start().awaitReadiness("503 .*status 404: unknown pool lido")
	p.settle()
	p.stop()
	<-p.stopped
	require.Len(t, p.client.keys, 1)
}

func TestLostRaceIsNoFailure(t *testing.T) {
	t.Parallel()
	p := newPod(t, "0xa", "0xb", "0xc", "0xd").start()
	p.awaitKeys("0xa", "0xb", "0xc", "0xd")
	const attestation = `{"type":"ATTESTATION","attestation":{}}`
	sign := func(key, body string, code int, answer string) {
		p.change(func() { p.leader.signature = status(code, answer) })
		p.request(p.Proxy, http.MethodPost, "/api/v1/eth2/sign/"+key, body)
	}
	sign("0xa", `{"type":"RANDAO_REVEAL"}`, http.StatusOK, "0x51")
	sign("0xb", attestation, http.StatusPreconditionFailed, "another chain")
	sign("C", attestation, http.StatusOK, "0x51")
	sign("0xd", attestation, http.StatusPreconditionFailed, `{"code":412,"reason":"lost-race"}`)
	require.EqualValues(t, 1, p.failures.byStatus[http.StatusPreconditionFailed].total)
}

func TestStoppedPodSignsUntilItIsCovered(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*pod){
		"covered":        func(p *pod) { p.leader.covered = true },
		"client stopped": func(p *pod) { p.client.starting = true },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPod(t, "0xa").start()
			p.awaitKeys("0xa")
			p.stop()
			p.settle()
			p.change(func() { assert.Equal(t, []string{"up", "leaving"}, p.leader.states); end(p) })
			<-p.stopped
			require.EqualValues(t, "left", p.leader.last.State)
		})
	}
}

func TestHooksWaitUntilThePodIsCovered(t *testing.T) {
	t.Parallel()
	p := newPod(t, "0xa").start()
	p.awaitKeys("0xa")
	require.Contains(t, p.request(p.Health(), http.MethodPost, LeavePath, ""), "404",
		"other pods can reach this handler")
	answers := make(chan string, 2)
	go func() { answers <- p.request(p.Health(), http.MethodGet, "/covered", "") }()
	p.settle()
	p.change(func() { assert.Equal(t, []string{"up"}, p.leader.states) })
	go func() { answers <- p.request(p.Proxy, http.MethodPost, LeavePath, "") }()
	p.awaitReadiness("503 the pod is leaving")
	p.settle()
	require.Empty(t, answers)
	p.change(func() { p.leader.covered = true })
	require.Equal(t, []string{"200 the validator client may stop", "200 the validator client may stop"},
		[]string{<-answers, <-answers})
}

func TestClientWithoutKeymanagerPollsItsShare(t *testing.T) {
	t.Parallel()
	p := newPod(t, "0xa")
	p.config.Share.KeymanagerURL = ""
	p.start().await("down", func() bool { return p.leader.last.State == "down" })
	poll := func() string { return p.request(p.Proxy, http.MethodGet, "/api/v1/eth2/publicKeys", "") }
	require.Equal(t, `200 ["0xa"]`, poll())
	p.await("loaded", func() bool { return len(p.leader.last.Loaded) == 1 })
	p.change(func() { p.leader.failure = status(http.StatusInternalServerError, "no leader") })
	p.awaitReadiness("503 .*no leader")
	require.Equal(t, `200 ["0xa"]`, poll())
}
