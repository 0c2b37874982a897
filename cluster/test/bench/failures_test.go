package main

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

func TestConcurrentFaultsAreAllHealed(t *testing.T) {
	t.Parallel()
	errFault := errors.New("fault failed")
	active := 0
	part := func(injectErr, healErr error) faults.Fault {
		return faults.New("part", func(context.Context) (func(context.Context) error, error) {
			if injectErr != nil {
				return nil, injectErr
			}
			active++
			return func(context.Context) error {
				active--
				return healErr
			}, nil
		})
	}

	_, err := combineFaults("last cannot begin", part(nil, nil), part(errFault, nil)).Inject(t.Context())
	require.ErrorIs(t, err, errFault)
	require.Zero(t, active)

	heal, err := combineFaults("first cannot end", part(nil, errFault), part(nil, nil)).Inject(t.Context())
	require.NoError(t, err)
	require.Equal(t, 2, active)
	require.ErrorIs(t, heal(t.Context()), errFault)
	require.Zero(t, active)
}
