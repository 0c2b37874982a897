package sidecars

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestUnboughtKeysAreNotCalledLost(t *testing.T) {
	t.Parallel()
	report := func(a wire.Allocation) string {
		var text strings.Builder
		cmd := &cobra.Command{}
		cmd.SetErr(&text)
		new(allocateFlags).reportLostKeys(cmd, a)
		return text.String()
	}
	require.Regexp(t, `(?s)1 lost key subtracted.*2 keys subtracted.*Izar`,
		report(wire.Allocation{LostKeys: 3, UnboughtKeys: 2}))
	require.NotContains(t, report(wire.Allocation{LostKeys: 2, UnboughtKeys: 2}), "lost")
}

func TestWaitForIzarIsNotReportedAsAPayment(t *testing.T) {
	t.Parallel()
	var f allocateFlags
	f.noteDeposits(&wire.PendingAllocation{Missing: 2, Reason: wire.Reason{Code: "generating"}})
	require.Equal(t, 2, f.missingKeys)
	f.noteDeposits(&wire.PendingAllocation{Depositing: 2, Reason: wire.Reason{Code: "before-izar"}})
	require.Zero(t, f.missingKeys)
}
