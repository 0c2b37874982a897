package main

import (
	"fmt"
	"runtime"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
)

// timePQStates measures the server's part of "pq list", with all validators consolidated.
func timePQStates(validators int) (figure, error) {
	const (
		group        = 255
		thresholdETH = 8192
	)
	z := &statetest.Izar{State: fsmtest.New("bench")}
	z.RaiseFeatureLevel()
	z.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("keyring")}))
	var target []byte
	for i := range validators {
		pubkey := z.AddValidator("", 1)
		if i%group == 0 {
			target = pubkey
			z.Register(target, thresholdETH)
		} else {
			z.Consolidate(pubkey, target)
		}
	}
	runtime.GC()
	before := ownProcessorTime()
	ready := pq.Summarize(z.View()).Pools[0].Ready
	took := ownProcessorTime() - before
	if ready != validators {
		return figure{}, fmt.Errorf("%d of %d validators are ready for Izar", ready, validators)
	}
	return figure{Name: fmt.Sprintf("states before Izar, %d keys", validators), Unit: "s", Value: took.Seconds()}, nil
}
