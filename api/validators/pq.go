package validators

import (
	"cmp"
	"context"
	"io"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/pqcache"
)

// PQConfig has what the routes about post-quantum keys need.
type PQConfig struct {
	// ChainID is that of the server's flags, or 0.
	ChainID uint64
	Caches  PQCaches
	// Chain is nil without an execution client and without a beacon node.
	Chain PQChain
	// Phase says how near the end of registration is. It may be nil, and must not block.
	Phase func() pq.Phase
}

// pqChainID returns the cluster's chain ID, or 0 if it is unknown. The state has none without a
// funding account, unless an admin has set it.
func (s *Service) pqChainID(view *fsm.View) uint64 {
	return cmp.Or(view.Network().GetChainId(), s.cfg.PQ.ChainID)
}

// PQCaches has the caches of post-quantum keys, which each member keeps as files.
type PQCaches interface {
	// Stage stores a cache whose key has no trees in the state yet, or one that this member lacks.
	// The root is the whole public key for the XMSS tree, and the VRF's root for the other.
	Stage(k *fsmpb.PQKey, root []byte, tree leanxmss.Tree, content io.Reader) error
	// Open is Load for a cache that the state lists, without reading it into memory.
	Open(ctx context.Context, f pqcache.File) (io.ReadCloser, error)
	// Locate asks the members which of the caches they have.
	Locate(ctx context.Context, files []pqcache.File) ([]pqcache.Copies, error)
	// Load reads a staged or stored cache. If the state has the key's trees, it checks the cache's
	// hash, and asks the other members for a cache that is missing here.
	Load(ctx context.Context, root []byte, tree leanxmss.Tree, size leanxmss.Size) (*leanxmss.Cache, error)
	// WithoutMajority returns those of the keys whose two caches are not on a majority of the
	// voters. The keys have their trees. A member that does not answer counts as having none.
	WithoutMajority(ctx context.Context, keys []*fsmpb.PQKey) ([]*fsmpb.PQKey, error)
	// CheckRoom fails if this many more bytes would fill the disk of a member.
	CheckRoom(ctx context.Context, bytes int64) error
}

// PQChain reads the requests that are on the chain. Only the leader calls it.
type PQChain interface {
	// Refresh returns once the state has the contract's logs up to the head, and from the Heze fork
	// on a recent finalized beacon state. An error means that requests may be missing.
	Refresh(ctx context.Context) error
	// Contract returns the address of the registration contract, once the state has its logs.
	Contract(ctx context.Context) ([]byte, error)
	// UsersOf returns, for each of these first halves of public keys that any validator has sent or
	// registered, the BLS public keys of those validators.
	UsersOf(ctx context.Context, parameters []leanxmss.Parameter) (map[leanxmss.Parameter][][]byte, error)
}
