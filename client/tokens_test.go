package client

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestEmptyLimitMakesNoUnlimitedToken(t *testing.T) {
	t.Parallel()
	c, _ := connect(t, clienttest.Start(t, 1))
	create := func(grant TokenGrant) error {
		grant.Name = "ci"
		grant.Role = wire.TokenRoleOperator
		_, err := c.CreateToken(t.Context(), NewToken(), grant)
		return err
	}
	for _, grant := range []TokenGrant{{Pools: []string{}}, {Namespaces: []string{}}, {Projects: []string{}}} {
		require.ErrorIs(t, create(grant), ErrRequest)
	}
	require.NoError(t, create(TokenGrant{}))
	require.NoError(t, create(TokenGrant{Namespaces: []string{"a"}, Projects: []string{}}))
}
