package emco

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
)

func TestImportContinuesOnlyAfterARefusedObject(t *testing.T) {
	t.Parallel()
	ending := func(err error) error {
		im := &importer{}
		im.fail(&Entry{}, err)
		return im.err
	}
	require.NoError(t, ending(&client.Problem{Type: "forbidden", Status: http.StatusForbidden}))

	ofToken := &client.Problem{Type: client.TypeUnauthenticated, Status: http.StatusUnauthorized}
	require.ErrorIs(t, ending(ofToken), ofToken)

	ofGateway := &client.Problem{Type: "about:blank", Status: http.StatusNotFound}
	require.ErrorIs(t, ending(fmt.Errorf("%w: %w", client.ErrUnavailable, ofGateway)), ofGateway)
}
