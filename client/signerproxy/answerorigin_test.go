package signerproxy

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestSignerErrorIsRecognizedByHeaderOrBody(t *testing.T) {
	t.Parallel()
	request := httptest.NewRequest(http.MethodPost, signPath, nil)
	for _, tc := range []struct {
		cluster, body string
		want          replyKind
	}{
		{cluster: "c", want: tokenRefused},
		{body: `{"code":401,"error":"no","message":"no"}`, want: tokenRefused},
		{body: `{"code":16,"error":"no","message":"no"}`, want: notKeysteward},
		{body: `{"code":401,"error":"Unauthorized","message":"no"}`, want: notKeysteward},
		{body: `{"code":401,"message":""}`, want: notKeysteward},
	} {
		a := &answer{status: http.StatusUnauthorized, header: http.Header{}, body: []byte(tc.body)}
		a.header.Set(wire.ClusterHeader, tc.cluster)
		require.Equal(t, tc.want, kindOf(request, a), "%+v", tc)
	}
}

func TestGatewayStatus412RefusesOnlySignatures(t *testing.T) {
	t.Parallel()
	a := &answer{status: http.StatusPreconditionFailed, body: []byte("<html>")}
	require.NoError(t, gatewayError(httptest.NewRequest(http.MethodPost, signPath, nil), a))
	err := gatewayError(httptest.NewRequest(http.MethodPost, sharePath, nil), a)
	require.ErrorContains(t, err, "something other than Keysteward")
}
