//go:build integration && !race

package deposits

import (
	"testing"

	"github.com/keysteward/keysteward/node/ethereum/chaintest"
)

func TestFaultAtEveryStepCausesNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	testFaults(t, 1)
}

func TestFirstDepositWithPrunedHistoryOfMainnetSize(t *testing.T) {
	t.Parallel()
	testPrunedHistory(t, "fulu", chaintest.Osaka, mainnetValidators, mainnetPending)
}
