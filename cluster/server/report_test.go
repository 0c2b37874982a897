package server

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/node/logqueue"
)

func TestMemberReportsWhetherItCanSearchForDeposits(t *testing.T) {
	t.Parallel()
	for more, withoutExecution := range map[string]bool{
		"--network hoodi": true,
		"--network hoodi --deposits off --execution-rpc http://127.0.0.1:1": false,
	} {
		args, _ := flagsOf(t, strings.Fields(more)...)
		var o options
		flags := pflag.NewFlagSet("server", pflag.ContinueOnError)
		o.bind(flags)
		require.NoError(t, flags.Parse(args[1:]))
		require.NoError(t, o.check())
		c, err := o.assemble(t.Context(), logqueue.New(io.Discard, logqueue.Text(slog.LevelError)))
		require.NoError(t, err)
		t.Cleanup(c.closeUnstarted)

		answer := httptest.NewRecorder()
		c.overview.Reports.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, "/", nil))
		var report facts.Report
		require.NoError(t, json.Unmarshal(answer.Body.Bytes(), &report))
		require.Equal(t, withoutExecution, report.WithoutExecution, more)
	}
}
