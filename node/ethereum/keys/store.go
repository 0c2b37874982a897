// Package keys decrypts the cluster's seed and imported keys, and derives the secrets of
// validator keys.
package keys

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/seal"
)

// A Store returns these errors.
var (
	// ErrNoSeed means that keysteward init has not installed a seed yet.
	ErrNoSeed = errors.New("the cluster has no seed")
	// ErrSealed means that this node cannot decrypt the cluster's secrets.
	ErrSealed = errors.New("this node is sealed")
)

// Sealer provides the keyring that encrypts and decrypts the secrets in the replicated state.
type Sealer interface {
	// Keyring returns the keyring of this state.
	Keyring(view *fsm.View) (*seal.Keyring, error)
	// Usable reports whether secrets of this state can be decrypted, and if not, why.
	Usable(view *fsm.View) (reason string, ok bool)
}

// Cluster is implemented by [node.Node].
type Cluster interface {
	// View returns the applied state.
	View() *fsm.View
	// Propose commits the command and returns its result.
	Propose(ctx context.Context, cmd *fsmpb.Command) (any, error)
}

// Store decrypts secrets on an unsealed node. It keeps the seed in memory.
type Store struct {
	// ReadsChain says that this node has an execution client. Imported keys then wait until their
	// deposits are found.
	ReadsChain bool

	sealer Sealer
	node   Cluster

	mu            sync.Mutex
	encryptedSeed []byte // encryptedSeed is the ciphertext from which seed was decrypted.
	seed          *validator.Seed
}

// NewStore returns the store of the node's cluster.
func NewStore(sealer Sealer, n Cluster) *Store { return &Store{sealer: sealer, node: n} }

// Seed returns a copy of the seed. The caller clears it.
func (s *Store) Seed(context.Context) (*validator.Seed, error) {
	shared, err := s.sharedSeed()
	if err != nil {
		return nil, err
	}
	plain := shared.Bytes()
	defer clear(plain)
	seed, err := validator.SeedFromBytes(plain)
	if err != nil {
		return nil, fmt.Errorf("open seed: %w", err)
	}
	return seed, nil
}

// sharedSeed returns the seed that all callers share. Never zero it.
func (s *Store) sharedSeed() (*validator.Seed, error) {
	view := s.node.View()
	record := view.Secret(fsm.SecretSeed).GetSealed()
	if record == nil {
		return nil, ErrNoSeed
	}
	ring, err := s.sealer.Keyring(view)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSealed, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seed != nil && bytes.Equal(record, s.encryptedSeed) {
		return s.seed, nil
	}
	plain, err := ring.Open(seal.KindSeed, seal.SeedID, record)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSealed, err)
	}
	defer clear(plain)
	seed, err := validator.SeedFromBytes(plain)
	if err != nil {
		return nil, fmt.Errorf("open seed: %w", err)
	}
	s.encryptedSeed = record
	s.seed = seed
	return seed, nil
}

// SigningKeys derives the signing keys of these indexes (EIP-2334). The caller
// zeroes them.
func (s *Store) SigningKeys(ctx context.Context, indexes []uint64) ([]*validator.SecretKey, error) {
	seed, err := s.sharedSeed()
	if err != nil {
		return nil, err
	}
	keys := make([]*validator.SecretKey, len(indexes))
	err = OnAllCores(ctx, len(indexes), func(i int) (err error) {
		keys[i], err = seed.SigningKey(indexes[i])
		return err
	})
	if err != nil {
		for _, key := range keys {
			if key != nil {
				key.Zero()
			}
		}
		return nil, fmt.Errorf("derive keys: %w", err)
	}
	return keys, nil
}

// OnAllCores calls derive for 0 to n-1 in parallel and returns the first error.
func OnAllCores(ctx context.Context, n int, derive func(i int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i := range n {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return fmt.Errorf("derive keys: %w", err)
			}
			return derive(i)
		})
	}
	return group.Wait()
}

// InstallSeed encrypts the seed and adds it to the state. Installing the same seed again changes
// nothing. A different seed is rejected with [fsm.SeedExists]. The argument generated says that the
// mnemonic was generated for this cluster.
func (s *Store) InstallSeed(
	ctx context.Context, seed *validator.Seed, generated bool, caller *fsmpb.Caller, requestID string,
) error {
	plain := seed.Bytes()
	defer clear(plain)
	_, err := s.proposeEncrypted(ctx, func(ring *seal.Keyring) (*fsmpb.Command, error) {
		encrypted, err := ring.Seal(seal.KindSeed, seal.SeedID, plain)
		return &fsmpb.Command{
			Caller: caller, RequestId: requestID,
			Body: fsmpb.BodyOf(&fsmpb.InstallSeed{
				Sealed: encrypted, Fingerprint: seed.Fingerprint(), Generated: generated,
			}),
		}, err
	})
	if err != nil {
		return fmt.Errorf("install seed: %w", err)
	}
	return nil
}

// proposeEncrypted passes the keyring to build, which encrypts secrets with it and returns a
// command. It then proposes that command.
func (s *Store) proposeEncrypted(ctx context.Context, build func(*seal.Keyring) (*fsmpb.Command, error)) (any, error) {
	value, err := seal.ProposeSealed(ctx, s.sealer, s.node, build)
	if errors.Is(err, node.ErrSealed) {
		err = fmt.Errorf("%w: %w", ErrSealed, err)
	}
	return value, err
}

// Sealed reports whether this node cannot decrypt secrets, and why.
func (s *Store) Sealed() (reason string, sealed bool) {
	reason, ok := s.sealer.Usable(s.node.View())
	return reason, !ok
}
