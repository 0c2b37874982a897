package clouds

import (
	"context"
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/seal"
)

// ErrNoKey means that a logical cloud has no key: it was never instantiated, is terminated, or its
// key is being generated.
var ErrNoKey = errors.New("the logical cloud has no key")

// Secrets encrypts and decrypts the kubeconfigs of Kubernetes clusters and the keys of logical
// clouds. It keeps nothing decrypted, and is safe for concurrent use.
type Secrets struct {
	sealer seal.Opener
	node   seal.Proposer
}

// NewSecrets returns the secrets of the node's cluster.
func NewSecrets(v seal.Opener, n seal.Proposer) *Secrets { return &Secrets{sealer: v, node: n} }

// PutCluster registers a Kubernetes cluster, or replaces its registration. It encrypts the
// canonical kubeconfig, stores the result in put.Object and proposes the command. It returns the
// object as it was stored. On a sealed node the error wraps [node.ErrSealed]. Any other error comes
// from the proposal.
func (s *Secrets) PutCluster(
	ctx context.Context, put *fsmpb.PutObject, kubeconfig []byte, caller *fsmpb.Caller, requestID string,
) (*fsmpb.Object, error) {
	cluster := put.GetObject().GetCluster()
	id := seal.KubeconfigID(cluster.GetProvider(), cluster.GetMetadata().GetName())
	return s.put(ctx, seal.KindKubeconfig, id, kubeconfig, func(encrypted []byte) *fsmpb.Command {
		cluster.Sealed = encrypted
		return &fsmpb.Command{Caller: caller, RequestId: requestID, Body: fsmpb.BodyOf(put)}
	})
}

// PutProvider registers a cluster provider, or replaces its registration. config is the JSON of the
// provider's rsync.Config, and is stored encrypted. See [Secrets.PutCluster] for the result and the
// errors.
func (s *Secrets) PutProvider(
	ctx context.Context, put *fsmpb.PutObject, config []byte, caller *fsmpb.Caller, requestID string,
) (*fsmpb.Object, error) {
	provider := put.GetObject().GetProvider()
	return s.put(ctx, seal.KindRsync, provider.GetMetadata().GetName(), config, func(encrypted []byte) *fsmpb.Command {
		provider.Rsync.Sealed = encrypted
		return &fsmpb.Command{Caller: caller, RequestId: requestID, Body: fsmpb.BodyOf(put)}
	})
}

func (s *Secrets) put(
	ctx context.Context, kind, id string, secret []byte, command func(encrypted []byte) *fsmpb.Command,
) (*fsmpb.Object, error) {
	value, err := seal.ProposeSealed(ctx, s.sealer, s.node, func(ring *seal.Keyring) (*fsmpb.Command, error) {
		encrypted, err := ring.Seal(kind, id, secret)
		if err != nil {
			return nil, err
		}
		return command(encrypted), nil
	})
	if err != nil {
		return nil, fmt.Errorf("register %s: %w", id, err)
	}
	object, ok := value.(*fsmpb.Object)
	if !ok {
		return nil, fmt.Errorf("register %s: unexpected result %T of the state machine", id, value)
	}
	return object, nil
}

// Kubeconfig decrypts the canonical kubeconfig of a Kubernetes cluster. The caller must clear it.
// Errors wrap [node.ErrSealed].
func (s *Secrets) Kubeconfig(_ context.Context, cluster *fsmpb.KubernetesCluster) ([]byte, error) {
	return s.decrypt(seal.KindKubeconfig,
		seal.KubeconfigID(cluster.GetProvider(), cluster.GetMetadata().GetName()), cluster.GetSealed())
}

// CloudKey decrypts the key of a cloud's current generation (PKCS#8, DER). The caller must clear
// it. Errors wrap [ErrNoKey] or [node.ErrSealed].
func (s *Secrets) CloudKey(_ context.Context, cloud *fsmpb.LogicalCloud) ([]byte, error) {
	id := seal.CloudKeyID(cloud.GetProject(), cloud.GetMetadata().GetName(), cloud.GetGeneration())
	if cloud.GetKey() == nil {
		return nil, fmt.Errorf("%s: %w", id, ErrNoKey)
	}
	return s.decrypt(seal.KindCloudKey, id, cloud.GetKey().GetSealed())
}

func (s *Secrets) decrypt(kind, id string, encrypted []byte) ([]byte, error) {
	ring, err := s.keyring(s.node.View())
	if err != nil {
		return nil, err
	}
	plain, err := ring.Open(kind, id, encrypted)
	if err != nil {
		return nil, fmt.Errorf("%w: open %s %s: %w", node.ErrSealed, kind, id, err)
	}
	return plain, nil
}

// keyring returns the keyring; errors wrap node.ErrSealed.
func (s *Secrets) keyring(view *fsm.View) (*seal.Keyring, error) {
	ring, err := s.sealer.Keyring(view)
	switch {
	case err == nil:
		return ring, nil
	case errors.Is(err, node.ErrSealed):
		return nil, err
	default:
		return nil, fmt.Errorf("%w: %w", node.ErrSealed, err)
	}
}
