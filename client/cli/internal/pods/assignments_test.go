package pods

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

func TestAssignmentsShowRemoteKeys(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	list := wire.Assignments{Assignments: []wire.Allocation{
		{Keys: []string{"0xaa"}},
		{Keys: []string{"0xbb"}, RemoteSigner: true},
	}}
	require.NoError(t, new(kit.Output).Print(&out, nil, func(g *kit.Grid) { assignmentsTable(g, list, false) }))
	require.Regexp(t, `PUBLIC KEY +SIGNER\n.*0xaa +keystore\n.*0xbb +remote\n`, out.String())
}
