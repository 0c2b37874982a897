package cli

import (
	"bytes"
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestDepositsResume(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		waiting  wire.Reason
		stop     wire.Stop
		wantText string
	}{
		"stopped": {
			wire.Reason{Code: "stopped", Detail: "something else"},
			wire.Stop{Reason: "something else", Nonce: 7},
			"deposits resumed; they were stopped because: something else\n",
		},
		"flowing": {wire.Reason{}, wire.Stop{}, "deposits were not stopped\n"},
		"before Izar": {
			wire.Reason{Code: "before-izar", Detail: "set a flag"},
			wire.Stop{},
			"deposits are waiting for another reason (before-izar), which resuming does not end: set a flag\n",
		},
		"waiting": {
			wire.Reason{Code: "insufficient-funds", Detail: "1 ETH"},
			wire.Stop{},
			"deposits are waiting for another reason (insufficient-funds), and will continue automatically: 1 ETH\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := clienttest.Start(t, 1)
			resumed := 0
			accounts := []wire.FundingAccount{
				{ChainID: 1, Address: "0x1"},
				{ChainID: 1, Address: "0x2", Stop: test.stop},
			}
			cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
				switch r.Method + " " + r.URL.Path {
				case "POST /v1/deposits/resume":
					resumed++
					w.WriteHeader(http.StatusNoContent)
				case "GET /v1/deposits":
					_ = json.NewEncoder(w).Encode(wire.DepositPage{
						Deposits: []wire.Deposit{},
						Waiting:  test.waiting,
						Accounts: accounts,
					})
				default:
					return false
				}
				return true
			}
			sh := at(cluster)
			got := sh.run(t, "deposits", "resume")
			require.Zero(t, got.code, got.err)
			require.Equal(t, test.wantText, got.out)
			stops := 0
			if test.stop.Reason != "" {
				stops = 1
			}
			require.Equal(t, stops, resumed)

			got = sh.run(t, "deposits", "resume", "--quiet")
			require.Zero(t, got.code, got.err)
			require.Empty(t, got.out)
			require.NotZero(t, sh.run(t, "deposits", "resume", "all").code)
			require.Equal(t, 2*stops, resumed)

			require.Zero(t, sh.run(t, "deposits", "resume", "--account",
				"0x00000000219ab540356cBB839Cbe05303d7705Fa").code)
			require.Equal(t, 2*stops, resumed, "another account")
			require.Equal(t, ExitUsage, sh.run(t, "deposits", "resume", "--account", "0x1").code)
		})
	}
}

func TestDepositsResumeAsksAboutSeveralStops(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	var resumed atomic.Int32
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		var seen wire.SeenStop
		_ = json.NewDecoder(r.Body).Decode(&seen)
		switch {
		case r.URL.Path == "/v1/deposits":
			page := wire.DepositPage{Accounts: []wire.FundingAccount{{Stop: wire.Stop{Reason: "wallet; also: fork"}}}}
			require.NoError(t, json.NewEncoder(w).Encode(page))
		case r.Method != http.MethodPost:
			return false
		default:
			require.Equal(t, "wallet; also: fork", seen.Reason)
			resumed.Add(1)
			w.WriteHeader(http.StatusNoContent)
		}
		return true
	}
	sh := at(cluster)
	sh.prints(t, "deposits resume")
	sh.terminal = true
	sh.stdin = bytes.NewBufferString("no\n")
	sh.rejects(t, "deposits resume", ExitFailure, "stopped: wallet\nstopped: fork\n")
	require.EqualValues(t, 1, resumed.Load())
	sh.stdin = bytes.NewBufferString("resume\n")
	sh.prints(t, "deposits resume")
	require.EqualValues(t, 2, resumed.Load())
}
