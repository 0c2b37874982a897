package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	benchPool = "main"
	// keysPerHolder is the number of keys of each pod that holds keys.
	keysPerHolder = 100
	// sealedKeyBytes is the length of an encrypted secret key.
	sealedKeyBytes = 64
	quarantineMS   = 768_000
)

// keyCounts are the sizes of the clusters that are compared.
var keyCounts = []int{10_000, 100_000}

// keyCommands proposes commands for many keys, in batches of the same size as the API and the
// controllers use.
type keyCommands struct {
	proposer

	keys [][]byte
}

func newKeyCommands(n proposer, count int) keyCommands {
	k := keyCommands{proposer: n}
	for i := range uint64(count) { //nolint:gosec // a count
		k.keys = append(k.keys, pseudorandom(1<<32+i, fsm.PubkeyLength))
	}
	return k
}

func (k keyCommands) send(ctx context.Context, bodies ...fsmpb.Body) error {
	for _, body := range bodies {
		result, err := propose(ctx, k, fsmpb.NewCommand(body))
		decisions, _ := result.(fsm.SignatureDecisions)
		if refusal := cmp.Or(decisions...); refusal != nil {
			err = refusal
		}
		if err != nil {
			return fmt.Errorf("%s: %w", proto.MessageName(body), err)
		}
	}
	return nil
}

// inParts returns one command for each part of the keys.
func (k keyCommands) inParts(size int, body func(part [][]byte) fsmpb.Body) (bodies []fsmpb.Body) {
	for part := range slices.Chunk(k.keys, size) {
		bodies = append(bodies, body(part))
	}
	return bodies
}

func mapKeys[T any](keys [][]byte, item func(pubkey []byte) T) (list []T) {
	for _, pubkey := range keys {
		list = append(list, item(pubkey))
	}
	return list
}

func benchPod(name string) *fsmpb.Pod {
	return &fsmpb.Pod{Namespace: "bench", Name: name, Uid: name + "-uid"}
}

func externalPool(name string, copies uint32) *fsmpb.PutPool {
	return &fsmpb.PutPool{Name: name, Settings: &fsmpb.PoolSettings{
		Namespaces:        []string{"bench"},
		External:          true,
		WithdrawalAddress: stateAccount,
		AmountGwei:        stakeGwei,
		Copies:            copies,
	}}
}

func (k keyCommands) imports() []fsmpb.Body {
	sealed := make([]byte, sealedKeyBytes)
	binary.BigEndian.PutUint32(sealed, 1) // the version of the data key
	return k.inParts(keysPerCommand, func(part [][]byte) fsmpb.Body {
		keys := mapKeys(part, func(pubkey []byte) *fsmpb.ImportedKey {
			return &fsmpb.ImportedKey{Pubkey: pubkey, Sealed: sealed}
		})
		return &fsmpb.ImportKeys{Keys: keys, Pool: benchPool, ReadsChain: true}
	})
}

func (k keyCommands) foundDeposits() []fsmpb.Body {
	return k.inParts(keysPerCommand, func(part [][]byte) fsmpb.Body { return &fsmpb.ObserveImports{Deposited: part} })
}

func (k keyCommands) confirmations() []fsmpb.Body {
	proof := &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "bench"}
	return mapKeys(k.keys, func(pubkey []byte) fsmpb.Body {
		return &fsmpb.ConfirmStopped{
			Pubkey: pubkey,
			Fence:  k.View().Key(pubkey).GetFence(),
			Proof:  proof,
			WaitMs: quarantineMS,
		}
	})
}

// endOfQuarantine returns the ticks that advance cluster time past the quarantine. They also cover
// the period in which the signer refuses keys that another client had before.
func endOfQuarantine() []fsmpb.Body {
	return slices.Repeat([]fsmpb.Body{&fsmpb.Tick{ElapsedMs: 5000}}, 2*quarantineMS/5000)
}

func (k keyCommands) signerAllocations() (bodies []fsmpb.Body) {
	for i := range len(k.keys) / keysPerHolder {
		bodies = append(bodies, &fsmpb.AllocateToSigner{
			Pod:  benchPod(fmt.Sprintf(holderName, i)),
			Keys: keysPerHolder,
			Pool: benchPool,
		})
	}
	return bodies
}

// attestations returns the commands with which every key attests in an epoch, for the pod that
// holds it.
func (k keyCommands) attestations(epoch uint64, keysPerEntry int) []fsmpb.Body {
	slot := epoch * slotsPerEpoch
	vote := &fsmpb.SignedAttestation{Source: epoch - 1, Target: epoch, SigningRoot: pseudorandom(epoch, 32)}
	return k.inParts(keysPerEntry, func(part [][]byte) fsmpb.Body {
		request := &fsmpb.SigningRequest{Attestation: vote, AttestationSlot: slot}
		var ofPod *fsmpb.KeysOfPod
		for _, pubkey := range part {
			holder := k.View().Key(pubkey).GetHolder()
			if ofPod == nil || holder.GetName() != ofPod.GetPod().GetName() {
				ofPod = &fsmpb.KeysOfPod{Pod: holder}
				request.Signers = append(request.Signers, ofPod)
			}
			ofPod.Pubkeys = append(ofPod.Pubkeys, pubkey)
		}
		return &fsmpb.DecideSignatures{
			Requests: []*fsmpb.SigningRequest{request}, PresentSlot: slot, SlotsPerEpoch: slotsPerEpoch,
			// With such short slots, the epochs in which another client had the keys have also
			// ended by the wall clock.
			SlotMs: 1,
		}
	})
}
