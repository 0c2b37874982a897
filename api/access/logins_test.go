package access

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLoginsAreBounded(t *testing.T) {
	t.Parallel()
	l := newLoginLimiter()
	for i := range maxVerified + 1000 {
		l.rememberVerified(strconv.Itoa(i))
		remote := fmt.Sprintf("10.%d.%d.%d", i>>16, i>>8&255, i&255)
		l.localRejections.record(remote)
		l.failedReviews.record(remote)
	}
	require.Len(t, l.verified, maxVerified)
	require.LessOrEqual(t, l.localRejections.addresses.Len(), maxVerified)
	require.LessOrEqual(t, l.failedReviews.addresses.Len(), maxVerified)
}

func TestNetworkOfAClientAddress(t *testing.T) {
	t.Parallel()
	for remote, want := range map[string]string{
		"192.0.2.1":        "192.0.2.1",
		"2001:db8::1":      "2001:db8::/64",
		"2001:db8::ffff:1": "2001:db8::/64",
		"2001:db8:0:1::1":  "2001:db8:0:1::/64",
		"fe80::1%eth0":     "fe80::/64",
		"::ffff:192.0.2.1": "::ffff:192.0.2.1",
		"":                 "",
		"pipe":             "pipe",
	} {
		require.Equal(t, want, addressPrefix(remote), remote)
	}
}
