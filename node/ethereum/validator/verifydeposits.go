package validator

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// VerifyDeposits calls deposit for 0 to count-1 on all cores, and verifies each result by itself.
// It returns the deposits before the first one that failed, and the error of that one.
func VerifyDeposits(forkVersion [4]byte, count int, deposit func(i int) (DepositData, error)) ([]DepositData, error) {
	deposits := make([]DepositData, count)
	errs := make([]error, count)
	var taken atomic.Int64
	var failed atomic.Bool
	var workers sync.WaitGroup
	for range min(count, runtime.GOMAXPROCS(0)) {
		workers.Go(func() {
			// Positions are taken in order and always finished, so none before a failure is skipped.
			for !failed.Load() {
				i := int(taken.Add(1)) - 1
				if i >= count {
					return
				}
				deposits[i], errs[i] = deposit(i)
				if errs[i] == nil {
					errs[i] = deposits[i].Verify(forkVersion)
				}
				if errs[i] != nil {
					failed.Store(true)
				}
			}
		})
	}
	workers.Wait()
	for i, err := range errs {
		if err != nil {
			return deposits[:i], err
		}
	}
	return deposits, nil
}
