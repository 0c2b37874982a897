package seal

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

// Each encrypted secret is identified by one of these kinds and an ID.
const (
	// KindSeed is the kind of the seed, whose ID is [SeedID].
	KindSeed = "seed"
	// KindKey is the kind of a validator key, whose ID is its public key in hexadecimal.
	KindKey = "key"
	// KindAccountSeed is the kind of an imported post-quantum key's account seed. Its ID is the
	// first 20 bytes of the public key in hexadecimal.
	KindAccountSeed = "account-seed"
	// SeedID is the ID of the cluster's only seed.
	SeedID = "0"
	// KindKubeconfig is the kind of a kubeconfig, whose ID is a [KubeconfigID].
	KindKubeconfig = "kubeconfig"
	// KindCloudKey is the kind of a logical cloud's key, whose ID is a [CloudKeyID].
	KindCloudKey = "cloud-key"
	// KindRsync is the kind of the connection settings for rsync, the deployment service of the
	// EMCO orchestrator (not the Unix tool). A provider's Kubernetes clusters can be reached
	// through that service. The secret's ID is the name of the provider.
	KindRsync = "rsync"
)

// KubeconfigID returns the record ID of a Kubernetes cluster's kubeconfig.
func KubeconfigID(provider, cluster string) string { return provider + "/" + cluster }

// CloudKeyID returns the record ID of a logical cloud's key. Each generation of the key has its own
// ID.
func CloudKeyID(project, cloud string, generation uint64) string {
	return project + "/" + cloud + "/" + strconv.FormatUint(generation, 10)
}

const (
	reencryptBatch = 256
	checkPause     = 10 * time.Second
	errorPause     = time.Second
)

// controllerRequester returns the requester that appears in the audit records of the controller's
// own changes.
func controllerRequester() Requester {
	return Requester{Caller: fsmpb.ControllerCaller("keyring")}
}

// Controller returns the controller that maintains the keyring on the leader. It creates the
// keyring of a new cluster, rotates the data key, re-encrypts the secrets that use older data keys,
// and then deletes those keys.
func (s *Sealer) Controller() node.Controller {
	return node.ControllerFunc("keyring", func(ctx context.Context, session *node.Session) error {
		return s.maintain(ctx, session)
	})
}

func (s *Sealer) maintain(ctx context.Context, p Proposer) error {
	logged := ""
	defer s.noteRotation(nil)
	for ctx.Err() == nil {
		changed := p.View().WatchSecrets()
		more, err := s.maintainOnce(ctx, p)
		retryPause := errorPause
		if s.noteRotation(err) {
			retryPause = checkPause // This can last, and a KMS charges for each call.
		}
		switch {
		case err != nil:
			if text := err.Error(); text != logged && ctx.Err() == nil {
				s.log.Warn("keyring maintenance failed: retrying", "error", err)
				logged = text
			}
			timer, cancel := context.WithTimeout(ctx, retryPause)
			<-timer.Done()
			cancel()
		case more:
			logged = ""
		default:
			logged = ""
			timer, cancel := context.WithTimeout(ctx, checkPause)
			changed.Wait(timer.Done())
			cancel()
		}
	}
	return nil
}

// maintainOnce performs the next necessary step, and reports whether there was one.
func (s *Sealer) maintainOnce(ctx context.Context, p Proposer) (more bool, err error) {
	removed, failed := s.removeAgain(ctx, p)
	if removed && failed == nil {
		return true, nil
	}
	more, err = s.maintainDataKeys(ctx, p)
	return more, errors.Join(failed, err)
}

func (s *Sealer) maintainDataKeys(ctx context.Context, p Proposer) (more bool, err error) {
	view := p.View()
	status := view.Meta().GetSeal()
	switch {
	case view.Secret(fsm.SecretKeyring) == nil:
		return true, s.createKeyring(ctx, p)
	case s.rotationDue(view):
		return true, s.Rotate(ctx, p, controllerRequester())
	case s.hasOldVersions(view):
		return true, s.reencrypt(ctx, p)
	case status.GetOldestVersion() < status.GetCurrentVersion():
		return true, s.prune(ctx, p)
	}
	return false, s.rewrap(ctx, p)
}

// createKeyring creates the first keyring of a cluster.
func (s *Sealer) createKeyring(ctx context.Context, p Proposer) error {
	view := p.View()
	record, err := NewKeyring(ctx, view.Meta().GetClusterId(), s.keks...)
	if err != nil {
		return err
	}
	_, err = p.Propose(ctx, &fsmpb.Command{
		Caller: controllerRequester().Caller, KeyringRestore: RestoreOf(view),
		Body: fsmpb.BodyOf(&fsmpb.InstallKeyring{Sealed: record}),
	})
	if err != nil && !errors.Is(err, fsm.Refused(fsm.KeyringExists)) {
		return fmt.Errorf("install keyring: %w", err)
	}
	return s.Open(ctx, p.View())
}

// rotationDue reports whether the current data key must be rotated, because it was used too often
// or is too old.
func (s *Sealer) rotationDue(view *fsm.View) bool {
	status := view.Meta().GetSeal()
	for _, t := range status.GetVersions() {
		if t.GetVersion() == status.GetCurrentVersion() && t.GetUses() >= s.maxUses {
			return true
		}
	}
	age := view.Meta().GetClusterTimeMs() - status.GetSinceMs()
	return age >= uint64(s.maxAge.Milliseconds()) //nolint:gosec // never negative
}

// hasOldVersions reports whether any secret is encrypted with a data key other than the current
// one.
func (s *Sealer) hasOldVersions(view *fsm.View) bool {
	for _, t := range view.Meta().GetSeal().GetVersions() {
		if t.GetVersion() < view.Meta().GetSeal().GetCurrentVersion() && t.GetRecords() > 0 {
			return true
		}
	}
	return false
}

// reencrypt re-encrypts up to reencryptBatch secrets that still use older data keys.
func (s *Sealer) reencrypt(ctx context.Context, p Proposer) error {
	view := p.View()
	ring, err := s.Keyring(view)
	if err != nil {
		return err
	}
	current := view.Meta().GetSeal().GetCurrentVersion()
	if ring.current != current {
		return errOpening
	}
	c := &fsmpb.Reseal{}
	if seed := view.Secret(fsm.SecretSeed).GetSealed(); seed != nil && fsm.DataKeyVersion(seed) < current {
		r, err := ring.reencrypt(KindSeed, SeedID, seed)
		if err != nil {
			return err
		}
		r.Secret = fsm.SecretSeed
		c.Records = append(c.Records, r)
	}
	err = errors.Join(
		addReencrypted(c, view.EncryptedBelow(current), ring.reencryptKey),
		addReencrypted(c, view.PQKeysEncryptedBelow(current), ring.reencryptAccountSeed),
		addReencrypted(c, view.ObjectsEncryptedBelow(current), ring.reencryptObject),
	)
	if err != nil {
		return err
	}
	body := fsmpb.BodyOf(c)
	_, err = p.Propose(ctx, &fsmpb.Command{
		Caller:         controllerRequester().Caller,
		KeyringRestore: RestoreOf(view),
		Body:           body,
	})
	if err != nil {
		return fmt.Errorf("re-encrypt: %w", err)
	}
	return nil
}

// addReencrypted adds the secrets of rows to the command, until it has reencryptBatch records.
func addReencrypted[Row any](c *fsmpb.Reseal, rows iter.Seq[Row], reencrypt func(Row) (*fsmpb.Resealed, error)) error {
	for row := range rows {
		if len(c.GetRecords()) == reencryptBatch {
			break
		}
		r, err := reencrypt(row)
		if err != nil {
			return err
		}
		c.Records = append(c.Records, r)
	}
	return nil
}

func (k *Keyring) reencryptKey(key *fsmpb.Key) (*fsmpb.Resealed, error) {
	r, err := k.reencrypt(KindKey, hex.EncodeToString(key.GetPubkey()), key.GetSealed())
	if err != nil {
		return nil, err
	}
	r.Pubkey = key.GetPubkey()
	return r, nil
}

func (k *Keyring) reencryptAccountSeed(key *fsmpb.PQKey) (*fsmpb.Resealed, error) {
	r, err := k.reencrypt(KindAccountSeed, hex.EncodeToString(key.GetParameter()), key.GetSealed())
	if err != nil {
		return nil, err
	}
	r.PqParameter = key.GetParameter()
	return r, nil
}

// reencryptObject re-encrypts the secret of a provider, a Kubernetes cluster or a logical cloud.
func (k *Keyring) reencryptObject(o *fsmpb.Object) (*fsmpb.Resealed, error) {
	if c := o.GetCluster(); c != nil {
		id := KubeconfigID(c.GetProvider(), c.GetMetadata().GetName())
		r, err := k.reencrypt(KindKubeconfig, id, c.GetSealed())
		if err != nil {
			return nil, err
		}
		r.KubernetesCluster = id
		return r, nil
	}
	if p := o.GetProvider(); p != nil {
		r, err := k.reencrypt(KindRsync, p.GetMetadata().GetName(), p.GetRsync().GetSealed())
		if err != nil {
			return nil, err
		}
		r.Provider = p.GetMetadata().GetName()
		return r, nil
	}
	if u := o.GetUserKey(); u != nil {
		id := CloudKeyID(u.GetProject(), u.GetCloud(), u.GetGeneration())
		r, err := k.reencrypt(KindCloudKey, id, u.GetKey().GetSealed())
		if err != nil {
			return nil, err
		}
		r.Cloud = id
		return r, nil
	}
	c := o.GetCloud()
	id := CloudKeyID(c.GetProject(), c.GetMetadata().GetName(), c.GetGeneration())
	r, err := k.reencrypt(KindCloudKey, id, c.GetKey().GetSealed())
	if err != nil {
		return nil, err
	}
	r.Cloud = c.GetProject() + "/" + c.GetMetadata().GetName()
	return r, nil
}

// reencrypt encrypts a secret with the current data key.
func (k *Keyring) reencrypt(kind, id string, sealed []byte) (*fsmpb.Resealed, error) {
	plain, err := k.Open(kind, id, sealed)
	if err != nil {
		return nil, err
	}
	defer clear(plain)
	ciphertext, err := k.Seal(kind, id, plain)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(sealed)
	return &fsmpb.Resealed{OldSha256: sum[:], Sealed: ciphertext}, nil
}

// prune deletes data keys that are no longer in use.
func (s *Sealer) prune(ctx context.Context, p Proposer) error {
	return s.changeKeyring(ctx, p, controllerRequester(), fsmpb.UpdateKeyring_CHANGE_PRUNE,
		func(_ *fsm.View, r *openedKeyring) (string, error) {
			r.prune(r.current)
			return "", nil
		})
}

// rewrap wraps the root key again if one of this node's key-encryption keys has a new version, as
// after a rotation in a KMS.
func (s *Sealer) rewrap(ctx context.Context, p Proposer) error {
	for _, wrapping := range Wrapping(p.View()) {
		for _, current := range s.Identities() {
			if current.ID == wrapping.ID && current.Version != wrapping.Version {
				return s.changeKeyring(ctx, p, controllerRequester(), fsmpb.UpdateKeyring_CHANGE_REWRAP,
					func(_ *fsm.View, r *openedKeyring) (string, error) {
						return current.ID, r.wrapForIdentity(ctx, current, s.keks)
					})
			}
		}
	}
	return nil
}
