package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

// keyStep is a step in the life of all keys. It returns its commands for the present state.
type keyStep struct {
	name     string
	commands func() []fsmpb.Body
}

// measureManyKeys measures how the work of one state machine grows with the keys.
func measureManyKeys(ctx context.Context, b *bench) error {
	for _, life := range []func(keyCommands) []keyStep{lifeOfImportedKeys, lifeOfOfferedKeys, lifeOfPaidKeys} {
		few, err := playSteps(ctx, keyCounts[0], life)
		if err != nil {
			return err
		}
		many, err := playSteps(ctx, keyCounts[1], life)
		if err != nil {
			return err
		}
		for i := range few {
			ratio := figure{Name: many[i].Name + ", as a multiple", Unit: "times", Value: many[i].Value / few[i].Value}
			b.figures = append(b.figures, few[i], many[i], ratio)
		}
	}
	states, err := timePQStates(keyCounts[1])
	b.figures = append(b.figures, states)
	return err
}

func playSteps(ctx context.Context, keys int, life func(keyCommands) []keyStep) (figures []figure, err error) {
	state := fsmtest.New("bench")
	state.Clock = func() int64 { return time.Now().UnixMilli() }
	state.RaiseFeatureLevel()
	k := newKeyCommands(state, keys)
	pools := []fsmpb.Body{externalPool(benchPool, 0), externalPool("other", 0)}
	if err := errors.Join(initState(ctx, k), k.send(ctx, pools...)); err != nil {
		return nil, err
	}
	for _, step := range life(k) {
		commands := step.commands()
		// A short step can end before the next collection, so the figures overstate the growth.
		runtime.GC()
		before := ownProcessorTime()
		if err := k.send(ctx, commands...); err != nil {
			return nil, err
		}
		took := ownProcessorTime() - before
		if step.name != "" {
			figures = append(figures, figure{
				Name:  fmt.Sprintf("%s, %d keys", step.name, keys),
				Unit:  "s",
				Value: took.Seconds(),
			})
		}
	}
	return figures, nil
}

func fixedStep(name string, commands ...fsmpb.Body) keyStep {
	return keyStep{name, func() []fsmpb.Body { return commands }}
}

func (k keyCommands) step(name string, body func(part [][]byte) fsmpb.Body) keyStep {
	const keysPerPart = 500
	return keyStep{name, func() []fsmpb.Body { return k.inParts(keysPerPart, body) }}
}

// podWaits and podLeaves have no name, so they are not measured. podWaits requests keys for a pod,
// which then waits for as long as its pool has no free keys.
var podWaits = fixedStep("", &fsmpb.Allocate{Pod: benchPod("waiting"), Keys: keysPerHolder, Pool: benchPool})

func (k keyCommands) podLeaves() keyStep {
	return keyStep{"", func() []fsmpb.Body {
		return []fsmpb.Body{releaseOf("waiting", k.View().Allocation("bench", "waiting").GetFence()).GetRelease()}
	}}
}

func lifeOfImportedKeys(k keyCommands) []keyStep {
	pause := func(part [][]byte) fsmpb.Body {
		return &fsmpb.PauseSigning{Targets: mapKeys(part, fsm.KeyTarget), Reason: "bench"}
	}
	resume := func(part [][]byte) fsmpb.Body { return &fsmpb.ResumeSigning{Targets: mapKeys(part, fsm.KeyTarget)} }
	return []keyStep{
		podWaits,
		{"import", k.imports},
		k.step("import histories", importHistories),
		{"waive deposits", k.waivers},
		{"confirm stopped", k.confirmations},
		{"find deposits", k.foundDeposits},
		k.step("observe validators", observeValidators),
		k.step("re-encrypt", k.reencrypt),
		k.step("pause", pause),
		{"end the quarantine", endOfQuarantine},
		k.step("resume", resume),
		k.podLeaves(),
		{"", endOfQuarantine},
		{"allocate to signers", k.signerAllocations},
		podWaits,
		{"attest", func() []fsmpb.Body { return k.attestations(100, keysPerHolder) }},
		{"release signers", k.releases},
		k.podLeaves(),
		{"allocate keystores", k.keystoreAllocations},
		podWaits,
		{"release keystores", k.releases},
		{"free them", endOfQuarantine},
		k.podLeaves(),
		fixedStep("share the pool", externalPool(benchPool, 2)),
		fixedStep("stop sharing it", externalPool(benchPool, 0)),
		k.step("move", func(part [][]byte) fsmpb.Body { return &fsmpb.MoveKeys{Pubkeys: part, Pool: "other"} }),
		podWaits,
		k.step("allow exits", allowExits),
		k.step("export", func(part [][]byte) fsmpb.Body { return &fsmpb.ExportKeys{Pubkeys: part, ExportId: "bench"} }),
	}
}

// lifeOfOfferedKeys covers keys that the cluster generates and another party pays for.
func lifeOfOfferedKeys(k keyCommands) []keyStep {
	next := uint64(fsm.FirstOfferedIndex)
	stake := &fsmpb.Stake{
		TxHash:      make([]byte, 32),
		BlockNumber: 1,
		AmountGwei:  stakeGwei,
		Credentials: fsm.CredentialsOf(externalPool("", 0).GetSettings()),
	}
	found := func(pubkey []byte) *fsmpb.FoundKey {
		return &fsmpb.FoundKey{Pubkey: pubkey, Index: k.View().Key(pubkey).GetIndex(), Stake: stake}
	}
	return []keyStep{
		podWaits,
		k.step("offer", func(part [][]byte) fsmpb.Body {
			count := uint32(len(part)) //nolint:gosec // a count
			offer := &fsmpb.OfferKeys{
				Pool:       benchPool,
				Id:         fmt.Sprint("from-", next),
				Count:      count,
				FirstIndex: next,
				Pubkeys:    part,
			}
			next += uint64(count)
			return offer
		}),
		k.step("accept deposits", func(part [][]byte) fsmpb.Body {
			return &fsmpb.ObserveOffers{Found: mapKeys(part, found)}
		}),
		k.step("retire", func(part [][]byte) fsmpb.Body {
			return &fsmpb.RetireKeys{Pubkeys: part, Reason: fsm.RetiredExited}
		}),
	}
}

// lifeOfPaidKeys lets the cluster pay for the keys of a shared pool.
func lifeOfPaidKeys(k keyCommands) []keyStep {
	pool := externalPool(benchPool, 1)
	pool.Settings.External = false
	pool.Settings.SharedKeys = uint32(len(k.keys)) //nolint:gosec // a count
	var next, nonce uint64
	var signed []*fsmpb.SignDeposits
	observe := func() (bodies []fsmpb.Body) {
		for _, sign := range signed {
			for _, kind := range []fsmpb.Observation_Kind{fsmpb.Observation_KIND_MINED, fsmpb.Observation_KIND_FINAL} {
				bodies = append(bodies, observeDeposits(sign, kind).GetObserveDeposits())
			}
		}
		return bodies
	}
	return []keyStep{
		fixedStep("", pool, &fsmpb.Allocate{Pod: benchPod("waiting"), Keys: 1, Pool: "other"}),
		k.step("generate", func(part [][]byte) fsmpb.Body {
			generate := &fsmpb.GenerateKeys{FirstIndex: next, Pubkeys: part}
			next += uint64(len(part))
			return generate
		}),
		k.step("sign deposits", func(part [][]byte) fsmpb.Body {
			sign := &fsmpb.SignDeposits{ChainId: stateChain, Account: stateAccount}
			for _, pubkey := range part {
				sign.Deposits = append(sign.Deposits,
					signedDeposit(pubkey, fsm.CredentialsOf(pool.GetSettings()), nonce))
				nonce++
			}
			signed = append(signed, sign)
			return sign
		}),
		{"finalize deposits", observe},
	}
}

func importHistories(part [][]byte) fsmpb.Body {
	return &fsmpb.ImportHistory{Histories: mapKeys(part, func(pubkey []byte) *fsmpb.SigningHistory {
		return &fsmpb.SigningHistory{Pubkey: pubkey, Attestation: &fsmpb.SignedAttestation{Source: 1, Target: 2}}
	})}
}

func observeValidators(part [][]byte) fsmpb.Body {
	return &fsmpb.ObserveValidators{Validators: mapKeys(part, func(pubkey []byte) *fsmpb.Validator {
		return &fsmpb.Validator{Pubkey: pubkey, Status: "active_ongoing", EffectiveBalanceGwei: stakeGwei}
	})}
}

func allowExits(part [][]byte) fsmpb.Body {
	exits := mapKeys(part, func(pubkey []byte) *fsmpb.AllowExits_Exit { return &fsmpb.AllowExits_Exit{Pubkey: pubkey} })
	return &fsmpb.AllowExits{Exits: exits, MaxPerDay: 1 << 20}
}

func (k keyCommands) reencrypt(part [][]byte) fsmpb.Body {
	return &fsmpb.Reseal{Records: mapKeys(part, func(pubkey []byte) *fsmpb.Resealed {
		old := k.View().Key(pubkey).GetSealed()
		sum := sha256.Sum256(old)
		return &fsmpb.Resealed{Pubkey: pubkey, OldSha256: sum[:], Sealed: append(slices.Clone(old), 1)}
	})}
}

func (k keyCommands) waivers() []fsmpb.Body {
	return mapKeys(k.keys, func(pubkey []byte) fsmpb.Body {
		return &fsmpb.WaiveDeposit{Pubkey: pubkey, Fence: k.View().Key(pubkey).GetFence()}
	})
}

// keystoreAllocations gives few keys to each of many pods.
func (k keyCommands) keystoreAllocations() (bodies []fsmpb.Body) {
	const keysPerPod = 4
	for i := range len(k.keys) / keysPerPod {
		bodies = append(bodies, &fsmpb.Allocate{
			Pod:  benchPod(fmt.Sprint("keystores-", i)),
			Keys: keysPerPod,
			Pool: benchPool,
		})
	}
	return bodies
}

func (k keyCommands) releases() (bodies []fsmpb.Body) {
	for a := range k.View().Allocations() {
		release := releaseOf(a.GetPod().GetName(), a.GetFence()).GetRelease()
		release.WaitMs = quarantineMS
		bodies = append(bodies, release)
	}
	return bodies
}
