package signerproxy

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

const poolBuilders = `{"min_bid":"0","builder_boost_factor":"100","builders":[` +
	`{"url":"https://b.example","auth_data":"0xab","max_execution_payment":"0"},` +
	`{"url":"https://a.example","auth_data":"0xcd","max_execution_payment":"5"}]}`

func TestBuildersAsClientsReturnThem(t *testing.T) {
	t.Parallel()
	filledIn := `{"min_bid":"0","builder_boost_factor":"100","builders":[` +
		`{"url":"https://a.example/",` +
		`"auth_data":"0xCD","max_execution_payment":"5","builder_pubkeys":[],"min_bid":"0"},` +
		`{"url":"https://b.example","auth_data":"0xab","max_execution_payment":"0","builder_boost_factor":"100"}]}`
	require.True(t, builders.equal(filledIn, poolBuilders))
	for from, to := range map[string]string{
		`"5"`:       `"6"`,
		`"0xab"`:    `"0xac"`,
		`"100"}`:    `"90"}`,
		`"100",`:    `"90",`,
		`[],`:       `["0x01"],`,
		"a.example": "c.example",
		`{"min`:     "",
	} {
		require.False(t, builders.equal(strings.Replace(filledIn, from, to, 1), poolBuilders), to)
	}
}

func TestBuildersAreWrittenAndDeleted(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, "0xa")
	l.client.defaults[builders] = `{"builders":[]}`
	l.steps(1)
	require.Equal(t, wire.ClientFindings{Checked: true}, l.nextReport().Client)
	l.share.BuilderConfig = poolBuilders
	require.Equal(t, []string{"set 0xa builders"}, l.steps(100))
	require.Equal(t, wire.ClientFindings{Checked: true, HasBuilders: true}, l.nextReport().Client)
	l.share.BuilderConfig = ""
	require.Equal(t, []string{"delete 0xa builders"}, l.steps(100))
	l.recordRequest(clientRequest{key: "0xa", kind: registrationType, served: true})
	require.Equal(t, wire.ClientFindings{Checked: true, Registers: true}, l.nextReport().Client)
}

func TestRefusedBuildersAreOnlyReported(t *testing.T) {
	t.Parallel()
	for status, lacksConfig := range map[int]bool{
		http.StatusBadRequest:          false,
		http.StatusInternalServerError: false,
		http.StatusNotFound:            true,
		http.StatusNotImplemented:      true,
	} {
		l := newConfiguredLoader(t, "0xa")
		l.share.BuilderConfig = poolBuilders
		l.client.failCalls(&statusError{status, "not here"}, "builders")
		l.steps(10)
		l.requireSettings("0xfee", "60", "hello")
		report := l.nextReport()
		require.Equal(t, wire.PoolPodReportStateClientUp, report.State)
		require.Contains(t, report.Client.BuildersError, "not here")
		require.Equal(t, lacksConfig, report.Client.LacksBuilderConfig, status)

		l.client.failCalls(errClientSilent, "") // The client is updated.
		l.steps(1)
		l.client.fail = nil
		l.steps(2)
		require.Equal(t, wire.ClientFindings{Checked: true, HasBuilders: true}, l.nextReport().Client)
	}
}

func TestBuilderSupportIsNotInferredFromSuccess(t *testing.T) {
	t.Parallel()
	l := newSteppedLoader(t, "0xa", "0xb", "0xc")
	old := newPrysm(newClientRules(t.Errorf))
	l.keymanager = openKeymanager(t, start(t, old.ServeHTTP).URL, "")
	l.steps(2)
	require.Equal(t, wire.ClientFindings{Checked: true, LacksBuilderConfig: true}, l.nextReport().Client)
	l.share.BuilderConfig = poolBuilders
	l.steps(1)
	report := l.nextReport()
	require.Equal(t, wire.PoolPodReportStateClientUp, report.State)
	require.Contains(t, report.Client.BuildersError, "does not return them")
}

func TestOwnBuildersAreNeitherSetNorChecked(t *testing.T) {
	t.Parallel()
	l := newConfiguredLoader(t, "0xa")
	l.steps(1)
	own, err := newShareReporter(l.proxy, ShareConfig{OwnBuilders: true})
	require.NoError(t, err)
	l.OwnBuilders = true
	l.findings = own.findings
	l.share.BuilderConfig = poolBuilders
	l.client.failCalls(&statusError{http.StatusNotFound, "not here"}, "builders")
	require.Empty(t, l.steps(probeEvery+1))
	require.Equal(t, wire.ClientFindings{Checked: true, HasBuilders: true, OwnBuilders: true}, l.nextReport().Client)
}
