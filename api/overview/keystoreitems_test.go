package overview

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

func TestKeystoresAreNotScannedWithoutAHigherEpoch(t *testing.T) { //nolint:paralleltest // allocations are counted
	s := newScene()
	s.outlook.Finality = beacon.Finality{Head: 30, Justified: 6}
	require.Empty(t, s.keystoreSourceItems(s.view, sceneEpoch))

	ofRecord := testing.AllocsPerRun(100, func() { s.view.EverJustified() })
	ofItems := testing.AllocsPerRun(100, func() { s.keystoreSourceItems(s.view, sceneEpoch) })
	require.LessOrEqual(t, ofItems, ofRecord, "reading the recorded epoch is enough")
}
