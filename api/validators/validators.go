// Package validators has the handlers of validator keys: allocations (allocate.go, lease.go,
// release.go), seed and imports (seed.go, import.go), deposits, and retirement (retire.go). Secrets
// are always encrypted for the caller with HPKE, and are sent only after the state machine has
// recorded the disclosure (disclose.go).
package validators

import (
	"context"
	"crypto/hpke"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/credentials"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/izar"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ratelimit"
)

// These are the values of Config.Witness, which selects what counts as proof that a pod has
// stopped. An operator's confirmation always counts as proof.
const (
	// WitnessNone requires no independent proof. The release request itself counts as proof that
	// the pod has stopped.
	WitnessNone = "none"
	// WitnessOperator keeps released keys in quarantine until an operator confirms that the pod has
	// stopped.
	WitnessOperator = "operator"
	// WitnessKubernetes keeps released keys in quarantine until Kubernetes shows that the pod has
	// terminated, or an operator confirms that it has.
	WitnessKubernetes = "kubernetes"
)

// DefaultMaxKeysPerPod is the default limit of keys per pod.
const DefaultMaxKeysPerPod = 1000

// Sealer encrypts and decrypts validator keys. All methods but Sealed return [node.ErrSealed] on a
// sealed node.
type Sealer interface {
	// Secrets returns the secret key for each of the given keys, in the same order. The caller must
	// zero them after use.
	Secrets(ctx context.Context, keys []*fsmpb.Key) ([]*validator.SecretKey, error)
	// ImportKeys encrypts the secret keys and proposes their import on behalf of the caller. The
	// result says for each key, in the same order, whether it is new. ImportKeys does not zero the
	// secrets.
	ImportKeys(
		ctx context.Context, pool string, secrets []*validator.SecretKey, caller *fsmpb.Caller, requestID string,
	) (fsm.Imported, error)
	// AccountSeed derives or decrypts the secret of a post-quantum key. The caller must zero it.
	AccountSeed(ctx context.Context, k *fsmpb.PQKey) (*leanxmss.AccountSeed, error)
	// ImportPQKey encrypts the account seed into a copy of the command, and proposes that.
	ImportPQKey(
		ctx context.Context, c *fsmpb.ImportPQKey, seed *leanxmss.AccountSeed, caller *fsmpb.Caller, requestID string,
	) error
	// InstallSeed encrypts the seed and proposes to store it on behalf of the caller.
	InstallSeed(ctx context.Context, seed *validator.Seed, generated bool, caller *fsmpb.Caller, requestID string) error
	// Sealed reports whether the node is sealed, and why.
	Sealed() (reason string, sealed bool)
}

// BeaconNode is implemented by [beacon.Exits].
type BeaconNode interface {
	// Validator looks up the validator of a key. It returns nil if the chain does not know the key.
	Validator(ctx context.Context, pubkey validator.PublicKey) (*beacon.Validator, error)
	// Validators looks up the validators of several keys. Keys that the chain does not know are
	// left out.
	Validators(ctx context.Context, pubkeys []validator.PublicKey) (map[validator.PublicKey]*beacon.Validator, error)
	// Rules returns the chain's rules for exits.
	Rules(ctx context.Context) (beacon.Rules, error)
	// Submit broadcasts an exit.
	Submit(ctx context.Context, exit beacon.Exit) error
}

// Config configures the [Service].
type Config struct {
	Sealer Sealer
	// MaxKeysPerPod limits the keys of one pod. 0 means [DefaultMaxKeysPerPod].
	MaxKeysPerPod int
	// PoolOnly rejects requests for which there are not enough free keys. It is set if the cluster
	// makes no new deposits.
	PoolOnly bool
	// PQ serves the routes about post-quantum keys.
	PQ PQConfig
	// Unfunded is set if the servers have no funding account or no execution client.
	Unfunded bool
	// Izar refuses top-ups, and lets pods start with fewer keys, while it applies. It may be nil.
	Izar izar.Hold
	// Witness selects what counts as proof that a pod has stopped: [WitnessNone], [WitnessOperator]
	// or [WitnessKubernetes].
	Witness string
	// RestAfterProof is how long keys stay in quarantine after their pod is proven to have stopped.
	// It is measured in cluster time.
	RestAfterProof time.Duration
	// LeaseDuration is how long a pod's lease on its keys lasts unless it is renewed. It is
	// measured in cluster time. 0 disables leases.
	LeaseDuration time.Duration
	// Chain has the parameters of the beacon chain. If it is nil, slashing protection data and
	// exits are unavailable.
	Chain *Chain
	// Beacon looks validators up and submits voluntary exits. It is nil without a beacon node.
	Beacon BeaconNode
	// ExitLimit is how many validators of one pool can have their exit signed or requested within
	// 24 hours.
	ExitLimit fsm.DailyExitLimit
	// RefusedExits collects the exits that this node refuses. It can be nil.
	RefusedExits *RefusedExits
	// KeyDuties returns a validator's duties as the chain recorded them. It is nil without a beacon
	// node. If it is set, an operator's confirmation alone does not end a key's quarantine: the
	// chain must also show that the key is inactive.
	KeyDuties func(index uint64) (duty.KeyDuties, bool)
	// BeforeGenesis reports whether the beacon nodes show that the chain has yet to begin. It can
	// be nil.
	BeforeGenesis func(context.Context) bool
	// Queued returns the place of a key in the beacon chain's queue of deposits. It is nil without
	// a beacon node.
	Queued func(pubkey []byte) (watcher.QueuePlace, bool)
	// QueueObstacle returns why the beacon chain currently ignores all operations of the given
	// kind, or "" if the chain accepts them. The function is nil without a beacon node.
	QueueObstacle func(context.Context, *fsmpb.StakeOperation) (string, error)
	// Lookup, if set, is used instead of Beacon to look validators up. Beacon always waits for the
	// queue of partial withdrawals, whereas Lookup lets the caller choose.
	Lookup func(
		context.Context, []validator.PublicKey, beacon.QueueUse,
	) (map[validator.PublicKey]*beacon.Validator, error)
	// IncomingOf returns the stake that waits for validators in the beacon chain's queues. It is
	// nil without a beacon node.
	IncomingOf func(context.Context, []*fsmpb.Key) (map[validator.PublicKey]beacon.Incoming, error)
	// Incoming is called for each key if IncomingOf is nil.
	Incoming func(context.Context, validator.PublicKey) (beacon.Incoming, error)
	// JustifiedEpoch returns the justified epoch that attestations use as their source. firstSlot
	// is the first slot of the epoch in which they are made. The function is nil without a beacon
	// node.
	JustifiedEpoch func(ctx context.Context, firstSlot uint64) (uint64, error)
	// HeadSlot returns the slot of the newest block. It is nil without a beacon node.
	HeadSlot func(context.Context) (uint64, error)
	// PrevailingJustified returns the justified epoch that most beacon nodes show, or own if that
	// is no valid second opinion. It may be nil.
	PrevailingJustified func(ctx context.Context, slotsPerEpoch, own uint64) uint64
	// SigningRefusals returns the recent refusals of all members' signers. It may be nil.
	SigningRefusals func() []wire.SigningRefusals
	// PQForks returns the dates of Heze and Izar, as far as any member knows them. It may be nil.
	PQForks func() wire.PQForks
	// AgreedChain returns the head and the justified epoch, if the beacon nodes agree. It is nil
	// without a beacon node.
	AgreedChain func(context.Context) (beacon.Justified, error)
	// ChainSummary returns what this node has last read from the beacon chain, or nil. The function
	// is nil without a beacon node.
	ChainSummary func() *watcher.Summary
	// MissingDeposits returns the given keys that have no deposit on the chain. It is nil without
	// an execution client.
	MissingDeposits func(context.Context, []validator.PublicKey) ([]validator.PublicKey, error)
	// GenesisUnseen is set if the network can have genesis validators without a deposit event, and
	// there is no beacon node.
	GenesisUnseen bool
	// DepositsUnseen is set if there is no execution client, so that the chain is not searched for
	// deposits of the seed's keys.
	DepositsUnseen bool
	// Stakes checks top-ups, withdrawals and consolidations. It is nil without an execution client.
	Stakes *stake.Planner
	// DefaultPool has the settings of the default pool, which come from the servers' flags. They
	// are only displayed.
	DefaultPool wire.PoolSpec
	// AssignmentsPublic allows requests to /assignments without authentication.
	AssignmentsPublic bool
}

func (c Config) check() error {
	switch {
	case c.Witness != WitnessNone && c.Witness != WitnessOperator && c.Witness != WitnessKubernetes:
		return fmt.Errorf("witness %q: must be %q, %q or %q",
			c.Witness, WitnessNone, WitnessOperator, WitnessKubernetes)
	case c.RestAfterProof < 0:
		return fmt.Errorf("negative quarantine of %s after proof of termination", c.RestAfterProof)
	case c.MaxKeysPerPod < 0 || c.MaxKeysPerPod > fsm.MaxKeysPerPod:
		return fmt.Errorf("%d keys per pod: expected at most %d", c.MaxKeysPerPod, fsm.MaxKeysPerPod)
	case c.LeaseDuration < 0 || c.LeaseDuration%time.Millisecond != 0:
		return fmt.Errorf("invalid lease duration %v", c.LeaseDuration)
	case c.Chain != nil && (c.Chain.SecondsPerSlot < 1 || c.Chain.SlotsPerEpoch < 1):
		return errors.New("chain without slots")
	}
	return nil
}

// Service has the handlers of validator keys.
type Service struct {
	cfg Config
	// repeatLimit rate-limits a pod's repeated requests for the keys that it already holds.
	repeatLimit *ratelimit.Buckets
	// seedKey decrypts the seeds and keys that clients upload. Each process generates its own and
	// never stores it.
	seedKey       hpke.PrivateKey
	seedRecipient wire.Recipient
	poolCounts    poolCounts
	credentials   credentials.Counter
	pqCounts      pq.Counter
	offered       offeredKeys
	exitGroups    exitGroups
	// treeTurn is held while the trees of a post-quantum key are checked.
	treeTurn  chan struct{}
	pqIssuing sync.Mutex
}

// New creates the service and registers the metrics of validator keys.
func New(cfg Config, server httpserver.Config) (*Service, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	if cfg.MaxKeysPerPod == 0 {
		cfg.MaxKeysPerPod = DefaultMaxKeysPerPod
	}
	if cfg.RefusedExits == nil {
		cfg.RefusedExits = &RefusedExits{}
	}
	key, recipient, err := wire.NewRecipient(wire.KEMMLKEM768X25519)
	if err != nil {
		return nil, fmt.Errorf("create HPKE key: %w", err)
	}
	s := &Service{
		cfg:           cfg,
		repeatLimit:   ratelimit.New(repeatsPerSecond, repeatsBurst),
		seedKey:       key,
		seedRecipient: recipient,
		treeTurn:      make(chan struct{}, 1),
	}
	return s, server.Registry.Register(&keyCollector{
		state:  server.Node.View,
		pools:  &s.poolCounts,
		shares: server.Shares,
	})
}
