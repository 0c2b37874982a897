package seal

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"
	kmsapi "k8s.io/kms/apis/v2"
)

// kmsTimeout bounds one call to a plugin. Kubernetes uses the same value by default.
const kmsTimeout = 3 * time.Second

// ErrKeyVersion says that a healthy plugin refuses to decrypt with an earlier version of its key.
var ErrKeyVersion = errors.New("the key management service no longer decrypts with an earlier version of its key")

// kmsKEK is a key in a cloud service or a hardware module, reached through a plugin of the Kubernetes KMS v2 protocol. The
// protocol does not support additional authenticated data. So the plugin encrypts only a random key, and this package uses
// the random key to encrypt the root key with the additional data.
type kmsKEK struct {
	// name determines the key ID, so it must be the same on all nodes that share the key.
	name string
	// socket is the address for net.Dial. An abstract socket begins with "@".
	socket  string
	timeout time.Duration
}

// newKMS parses [NAME@]unix:///PATH or [NAME@]unix:///@ABSTRACT.
func newKMS(rest string) (KEK, error) {
	name, endpoint, named := strings.Cut(rest, "@unix:")
	if named {
		endpoint = "unix:" + endpoint
	} else {
		name = rest
		endpoint = rest
	}
	socket, ok := strings.CutPrefix(endpoint, "unix://")
	if !ok || len(socket) < 2 || socket[0] != '/' || name == "" || strings.ContainsAny(socket, "?#\x00") {
		return nil, fmt.Errorf("%w: expected kms:unix:///PATH or kms:NAME@unix:///PATH", ErrKEK)
	}
	if strings.HasPrefix(socket, "/@") {
		socket = socket[1:]
	}
	return kmsKEK{name: name, socket: socket, timeout: kmsTimeout}, nil
}

// id derives the key ID from the configured name. The plugin's own key ID is unsuitable, because it changes with every
// rotation and can differ between regions.
func (k kmsKEK) id() string {
	sum := sha256.Sum256(additional("keysteward kms key-encryption key ID", k.name))
	return "kms:" + hex.EncodeToString(sum[:8])
}

func (k kmsKEK) fault(err error) error {
	return fmt.Errorf("%w %s: %w", ErrKEK, k.socket, err)
}

// Check implements KEK.
func (k kmsKEK) Check(ctx context.Context) error {
	_, err := k.Identify(ctx, "")
	return err
}

// Identify implements KEK. The version is the plugin's current key ID.
func (k kmsKEK) Identify(ctx context.Context, _ string) (Identity, error) {
	var status *kmsapi.StatusResponse
	err := k.dial(func(client kmsClient) (err error) {
		status, err = client.status(ctx)
		return err
	})
	if err != nil {
		return Identity{}, k.fault(err)
	}
	return Identity{ID: k.id(), Version: status.GetKeyId()}, nil
}

// Wrap implements KEK. It immediately asks the plugin to decrypt what the plugin has just encrypted, to detect a plugin that
// can only encrypt.
func (k kmsKEK) Wrap(ctx context.Context, _ string, plaintext, additional []byte) ([]byte, error) {
	key := make([]byte, KeySize)
	defer clear(key)
	_, _ = rand.Read(key) // rand.Read never fails.
	var box kmsEnvelope
	err := k.dial(func(client kmsClient) error {
		if _, err := client.status(ctx); err != nil {
			return err
		}
		answer, err := client.encrypt(ctx, &kmsapi.EncryptRequest{Plaintext: key, Uid: uuid.NewString()})
		if err != nil {
			return err
		}
		box = kmsEnvelope{
			Version: kmsEnvelopeVersion, Ciphertext: answer.GetCiphertext(), KeyID: answer.GetKeyId(), Annotations: answer.GetAnnotations(),
		}
		again, err := client.decrypt(ctx, box.request())
		if err != nil {
			return fmt.Errorf("check encrypted key: %w", err)
		}
		defer clear(again)
		if subtle.ConstantTimeCompare(key, again) != 1 {
			return errKMSRoundTrip
		}
		return nil
	})
	if err != nil {
		return nil, k.fault(err)
	}
	box.Sealed, err = encrypt(key, plaintext, box.bind(additional))
	if err != nil {
		return nil, err
	}
	return box.encode()
}

// Unwrap implements KEK. The error is [ErrOpen] if the wrapped key or the additional data is wrong. A refusal by the plugin
// may be temporary and does not prove that, so its error wraps [ErrKEK] (the key-encryption key is unusable) instead.
func (k kmsKEK) Unwrap(ctx context.Context, _ string, wrapped, additional []byte) ([]byte, error) {
	box, err := decodeEnvelope(wrapped)
	if err != nil {
		return nil, err
	}
	var key []byte
	err = k.dial(func(client kmsClient) error {
		// The protocol forbids calls to an unhealthy plugin.
		status, err := client.status(ctx)
		if err != nil {
			return err
		}
		key, err = client.decrypt(ctx, box.request())
		if errors.Is(err, errKMSRefused) && box.KeyID != status.GetKeyId() {
			return fmt.Errorf("%w: version %s is needed, and the current one is %s: %w",
				ErrKeyVersion, quote(box.KeyID), quote(status.GetKeyId()), err)
		}
		return err
	})
	if err != nil {
		return nil, k.fault(err)
	}
	defer clear(key)
	return decrypt(key, box.Sealed, box.bind(additional))
}
