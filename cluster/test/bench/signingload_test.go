package main

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOverloadDoesNotHideARefusal(t *testing.T) {
	t.Parallel()
	answer := func(status int) error {
		signer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
		}))
		defer signer.Close()
		conns := signerConns{fixedAddress: signer.Listener.Addr().String()}
		defer conns.closeIdle()
		return conns.sign(t.Context(), duty{})
	}
	failures := []error{
		answer(http.StatusOK), answer(http.StatusInternalServerError), answer(http.StatusPreconditionFailed),
	}

	require.NoError(t, worstFailure(failures[:1]))
	require.ErrorIs(t, worstFailure(failures[:2]), errUnavailable)
	require.ErrorIs(t, worstFailure(failures), errSignature)
	require.NotErrorIs(t, worstFailure(failures), errUnavailable)
}
