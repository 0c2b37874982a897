package cli

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAuditorListsTokensAndRecords(t *testing.T) {
	t.Parallel()
	_, sh := withPool(t)
	token := filepath.Join(t.TempDir(), "token")
	sh.prints(t, "tokens create eve --role auditor --out "+token)
	require.Regexp(t, `LAST USED\n.* auditor .* unknown\n`, sh.prints(t, "tokens list"))

	asAuditor := " --token-file " + token
	require.NotContains(t, sh.prints(t, "tokens list"+asAuditor), "unknown")
	require.Contains(t, sh.prints(t, "audit list"+asAuditor), "auditor eve")
	require.Contains(t, sh.run(t, "tokens", "revoke", "eve", "--token-file", token).err, "has the role auditor")
}
