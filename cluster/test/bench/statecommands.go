package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	keysPerCommand = 1000 // most keys in one command
	stakeGwei      = 32_000_000_000
)

var (
	errState     = errors.New("create state")
	stateAccount = bytes.Repeat([]byte{7}, 20)
	stateChain   = uint64(1)
	holderName   = "holder-%d" // format of the names of pods that keep their keys
)

// proposer is a node or a standalone state machine.
type proposer interface {
	View() *fsm.View
	Propose(ctx context.Context, c *fsmpb.Command) (any, error)
}

// createKeys adds keys with the commands that the controllers would propose: pods request keys,
// keys are generated, and deposits are signed, included and finalized. Pods with keysPerPod keys
// each keep nine tenths; the other keys become free. If keysPerPod is 0, all keys become free.
func createKeys(ctx context.Context, n proposer, keys, keysPerPod int) error {
	if err := initState(ctx, n); err != nil {
		return err
	}
	if err := allocateNewKeys(ctx, n, keys, keysPerPod); err != nil {
		return err
	}
	return releaseToPool(ctx, n, keys)
}

// allocateNewKeys assigns new keys to pods. If keysPerPod is not 0, nine tenths of the keys go
// to pods that keep them.
func allocateNewKeys(ctx context.Context, n proposer, keys, keysPerPod int) error {
	for from := 0; from < keys; from += keysPerCommand {
		pod := fmt.Sprintf("chunk-%d", from)
		count := min(keysPerCommand, keys-from)
		inPods := keysPerPod > 0 && from < keys/10*9
		if err := allocateBatch(ctx, n, pod, count, inPods, keysPerPod); err != nil {
			return fmt.Errorf("%w: %d of %d keys: %w", errState, from, keys, err)
		}
	}
	return nil
}

// initState installs the seed and the funding account, which keys require.
func initState(ctx context.Context, n proposer) error {
	if err := installSeed(ctx, n); err != nil {
		return err
	}
	return apply(ctx, n, fsmpb.NewCommand(&fsmpb.OpenAccount{Account: &fsmpb.Account{
		ChainId: stateChain, GenesisHash: make([]byte, 32), Address: stateAccount,
	}}))
}

// releaseToPool releases the keys of the temporary pods, which are named "chunk-N". It must run
// last, because later requests would take these free keys instead of new keys.
func releaseToPool(ctx context.Context, n proposer, keys int) error {
	for from := 0; from < keys; from += keysPerCommand {
		pod := fmt.Sprintf("chunk-%d", from)
		if a := n.View().Allocation("bench", pod); a != nil {
			if err := apply(ctx, n, releaseOf(pod, a.GetFence())); err != nil {
				return fmt.Errorf("%w: release of %s: %w", errState, pod, err)
			}
		}
	}
	return nil
}

// allocateBatch assigns new keys to pod. If keptByPods is set, it instead assigns them to pods with
// keysPerPod keys each.
func allocateBatch(ctx context.Context, n proposer, pod string, keys int, keptByPods bool, keysPerPod int) error {
	perPod := keys
	if keptByPods {
		perPod = min(keysPerPod, keys)
	}
	for first := 0; first < keys; first += perPod {
		name := pod
		if keptByPods {
			name = fmt.Sprintf(holderName, int(n.View().Meta().GetNextIndex())+first) //nolint:gosec // a count
		}
		want := uint32(min(perPod, keys-first)) //nolint:gosec // at most 1000
		value, err := propose(ctx, n, allocation(name, want))
		if err != nil {
			return err
		}
		if a, ok := value.(fsm.Allocated); ok && a.Request == nil {
			return fmt.Errorf("%w: the pool is not empty", errState)
		}
	}
	if err := generateMissingKeys(ctx, n); err != nil {
		return err
	}
	return finalizeDeposits(ctx, n)
}

// setMembers records API addresses, without which nodes are not ready.
func setMembers(ctx context.Context, n proposer, servers []nodeServer) error {
	for _, s := range servers {
		err := apply(ctx, n, fsmpb.NewCommand(&fsmpb.SetMember{
			Member: &fsmpb.Member{NodeId: s.ID, RaftAddress: s.Address, ApiUrl: "http://" + s.ID + ".test"},
		}))
		if err != nil {
			return err
		}
	}
	return nil
}

func allocation(pod string, keys uint32) *fsmpb.Command {
	return fsmpb.NewCommand(&fsmpb.Allocate{
		Pod: &fsmpb.Pod{Namespace: "bench", Name: pod, Uid: pod + "-uid"}, Keys: keys,
	})
}

func apply(ctx context.Context, n proposer, c *fsmpb.Command) error {
	_, err := propose(ctx, n, c)
	return err
}

// installSeed stores placeholders for the encrypted keyring and seed, which keys require.
func installSeed(ctx context.Context, n proposer) error {
	if n.View().Secret(fsm.SecretSeed) != nil {
		return nil
	}
	return errors.Join(
		apply(ctx, n, fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("keyring")})),
		apply(ctx, n, fsmpb.NewCommand(&fsmpb.InstallSeed{
			Sealed: append(binary.BigEndian.AppendUint32(nil, 1), "seed"...), Fingerprint: "bench",
		})),
	)
}

// generateMissingKeys generates the keys that pending requests need.
func generateMissingKeys(ctx context.Context, n proposer) error {
	c := &fsmpb.GenerateKeys{FirstIndex: n.View().Meta().GetNextIndex()}
	for i := range uint64(n.View().Shortfall()) { //nolint:gosec // a count
		c.Pubkeys = append(c.Pubkeys, pseudorandom(c.GetFirstIndex()+i, fsm.PubkeyLength))
	}
	return apply(ctx, n, fsmpb.NewCommand(c))
}

// pseudorandom returns bytes that are distributed like those of public keys and hashes.
func pseudorandom(i uint64, length int) []byte {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(nil, i))
	return append(sum[:], sum[:]...)[:length]
}

// finalizeDeposits signs all planned deposits and records them as included and finalized.
func finalizeDeposits(ctx context.Context, n proposer) error {
	sign, err := signPlanned(ctx, n)
	if err != nil {
		return err
	}
	for _, kind := range []fsmpb.Observation_Kind{fsmpb.Observation_KIND_MINED, fsmpb.Observation_KIND_FINAL} {
		if err := apply(ctx, n, observeDeposits(sign, kind)); err != nil {
			return err
		}
	}
	return nil
}

// signPlanned records signed transactions for all planned deposits.
func signPlanned(ctx context.Context, n proposer) (*fsmpb.SignDeposits, error) {
	sign := &fsmpb.SignDeposits{ChainId: stateChain, Account: stateAccount}
	nonce := n.View().Account(stateChain, stateAccount).GetNextNonce()
	for d := range n.View().ToSign() {
		sign.Deposits = append(sign.Deposits, signedDeposit(d.GetPubkey(), make([]byte, 32), nonce))
		nonce++
	}
	return sign, apply(ctx, n, fsmpb.NewCommand(sign))
}

func signedDeposit(pubkey, credentials []byte, nonce uint64) *fsmpb.SignedDeposit {
	return &fsmpb.SignedDeposit{
		Pubkey: pubkey, AmountGwei: stakeGwei, Credentials: credentials, Signature: make([]byte, 96),
		Attempt: &fsmpb.Attempt{
			Nonce:     nonce,
			TxHash:    pseudorandom(nonce, 32),
			Raw:       make([]byte, 650),
			FeeCapWei: 2,
			TipWei:    1,
		},
	}
}

// observeDeposits returns the command that records all these deposits as included or finalized.
func observeDeposits(sign *fsmpb.SignDeposits, kind fsmpb.Observation_Kind) *fsmpb.Command {
	seen := &fsmpb.ObserveDeposits{}
	for _, s := range sign.GetDeposits() {
		seen.Observations = append(seen.Observations, &fsmpb.Observation{
			Pubkey: s.GetPubkey(), Kind: kind, TxHash: s.GetAttempt().GetTxHash(),
			BlockNumber: s.GetAttempt().GetNonce(), BlockHash: pseudorandom(s.GetAttempt().GetNonce()+1, 32),
		})
	}
	return fsmpb.NewCommand(seen)
}
