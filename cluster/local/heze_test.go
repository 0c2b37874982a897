package local

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHezeNeedsAFolderThatWasCreatedWithIt(t *testing.T) {
	t.Parallel()
	check := func(folder *dataFolder) error {
		return (&launcher{options: Options{Heze: true}, folder: folder}).checkHeze()
	}
	require.NoError(t, check(&dataFolder{isNew: true}))
	require.NoError(t, check(&dataFolder{saved: savedSettings{Heze: true}}))
	require.ErrorIs(t, check(&dataFolder{}), ErrUsage)
}
