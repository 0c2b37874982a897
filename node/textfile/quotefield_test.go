package textfile

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFieldsAreNamedButSecretsAreNot(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"withdrawalCredentials", "withdrawalcredentials", "suggested_fee_recipient",
		"eth1_withdrawal_address", "max-keys-per-pod",
		"loadBalancerIP", "FEE_RECIPIENT", "$schema", "sha265",
	} {
		require.Equal(t, strconv.Quote(name), QuoteField(name))
	}
	for _, secret := range []string{
		strings.Repeat("ab", 16), strings.Repeat("5a", 32), "kst_x7Qp2LmZ9vKd4TnB",
		"AKIAQWERTYUIOPASDFGH", strings.Repeat("zoo ", 11) + "wrong",
	} {
		require.Contains(t, QuoteField(secret), "not shown")
	}
}
