package seal

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"
	kmsapi "k8s.io/kms/apis/v2"
)

// kmsTimeout bounds one call to a plugin; Kubernetes has the same default.
const kmsTimeout = 3 * time.Second

// kmsKEK is a key in a plugin of the Kubernetes KMS v2 protocol, for a cloud service or a
// hardware module. The protocol has no additional data. So the plugin encrypts a random
// key, which encrypts the root key with its additional data.
type kmsKEK struct {
	name    string // the same on all nodes
	socket  string // for net.Dial, with "@" before an abstract one
	timeout time.Duration
}

// newKMS takes [NAME@]unix:///PATH or [NAME@]unix:///@ABSTRACT.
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

// id is derived from the configured name. The plugin's key ID changes with every rotation,
// and can differ between regions.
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

// Wrap implements KEK. It decrypts the result immediately, to notice a plugin that cannot.
func (k kmsKEK) Wrap(ctx context.Context, _ string, plaintext, additional []byte) ([]byte, error) {
	key := make([]byte, KeySize)
	defer clear(key)
	_, _ = rand.Read(key) // never fails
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
			return errKMSForgets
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

// Unwrap implements KEK. A plugin's refusal may be temporary, so it is an [ErrKEK]; an
// [ErrOpen] means that the data differs.
func (k kmsKEK) Unwrap(ctx context.Context, _ string, wrapped, additional []byte) ([]byte, error) {
	box, err := decodeEnvelope(wrapped)
	if err != nil {
		return nil, err
	}
	var key []byte
	err = k.dial(func(client kmsClient) error {
		if _, err := client.status(ctx); err != nil { // the protocol forbids calls to an unhealthy plugin
			return err
		}
		key, err = client.decrypt(ctx, box.request())
		return err
	})
	if err != nil {
		return nil, k.fault(err)
	}
	defer clear(key)
	return decrypt(key, box.Sealed, box.bind(additional))
}
