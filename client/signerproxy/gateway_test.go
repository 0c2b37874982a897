package signerproxy

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestErrorOfAGatewayIsAnOutage(t *testing.T) {
	t.Parallel()
	for name, gateway := range map[string]http.HandlerFunc{
		"no route":         http.NotFound,
		"JSON with a code": status(http.StatusNotFound, `{"code":404,"message":"no route"}`),
		"Kubernetes":       refuses(http.StatusForbidden, "Forbidden"),
		"sign-in":          status(http.StatusUnauthorized, "<html>"),
		"plain HTTP":       status(http.StatusBadRequest, ""),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, requests := proxyOf(t, gateway)
			for path, method := range map[string]string{signPath: http.MethodPost, publicKeysPath: http.MethodGet} {
				answer := send(p, method, path, aBlock)
				require.Equal(t, http.StatusInternalServerError, answer.Code)
				require.Contains(t, answer.Body.String(), "something other than Keysteward")
			}
			_, err := p.postReport(t.Context(), wire.PoolPodReport{})
			require.ErrorContains(t, err, "something other than Keysteward")
			require.NotErrorIs(t, err, errRefused, "a pod that leaves would not wait for its successor")
			require.Equal(t, []int64{3}, requests())
		})
	}
}

func TestRefusalStaysFinalIfAGatewayReplacesItsBody(t *testing.T) {
	t.Parallel()
	p, requests := proxyOf(t, status(http.StatusPreconditionFailed, "<html>"), status(http.StatusOK, aSignature))
	require.Equal(t, http.StatusPreconditionFailed, send(p, http.MethodPost, signPath, aBlock).Code)
	require.Equal(t, []int64{1, 0}, requests())
}
