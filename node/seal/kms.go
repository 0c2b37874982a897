package seal

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	kmsapi "k8s.io/kms/apis/v2"
)

// kmsTimeout bounds one call to a plugin. Kubernetes uses the same value by default.
const kmsTimeout = 3 * time.Second

// ErrKeyVersion says that a healthy plugin refuses to decrypt with an earlier version of its key.
var ErrKeyVersion = errors.New("the key management service no longer decrypts with an earlier version of its key")

// kmsKEK is a key in a cloud service or a hardware module, reached through a plugin of the
// Kubernetes KMS v2 protocol. The protocol does not support additional authenticated data. So the
// plugin encrypts only a random key, and this package uses the random key to encrypt the root key
// with the additional data.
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

// id derives the key ID from the configured name. The plugin's own key ID is unsuitable, because it
// changes with every rotation and can differ between regions.
func (k kmsKEK) id() string {
	sum := sha256.Sum256(encodeAdditionalData("keysteward kms key-encryption key ID", k.name))
	return "kms:" + hex.EncodeToString(sum[:8])
}

func (k kmsKEK) wrapError(err error) error {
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
		return Identity{}, k.wrapError(err)
	}
	return Identity{ID: k.id(), Version: status.GetKeyId()}, nil
}

// Wrap implements KEK. It immediately asks the plugin to decrypt what the plugin has just
// encrypted, to detect a plugin that can only encrypt.
func (k kmsKEK) Wrap(ctx context.Context, _ string, plaintext, additional []byte) ([]byte, error) {
	key := make([]byte, KeySize)
	defer clear(key)
	_, _ = rand.Read(key) // rand.Read never fails.
	var envelope kmsEnvelope
	err := k.dial(func(client kmsClient) error {
		status, err := client.status(ctx)
		if err != nil {
			return err
		}
		answer, err := client.encrypt(ctx, &kmsapi.EncryptRequest{Plaintext: key, Uid: uuid.NewString()})
		if err != nil {
			return err
		}
		if answer.GetKeyId() != status.GetKeyId() {
			return fmt.Errorf("%w: it reports %s, but encrypted with %s: keep both enabled until they agree",
				errKMSVersions, quote(status.GetKeyId()), quote(answer.GetKeyId()))
		}
		envelope = kmsEnvelope{
			Version:     kmsEnvelopeVersion,
			Ciphertext:  answer.GetCiphertext(),
			KeyID:       answer.GetKeyId(),
			Annotations: answer.GetAnnotations(),
		}
		decrypted, err := client.decrypt(ctx, envelope.request())
		if err != nil {
			return fmt.Errorf("check encrypted key: %w", err)
		}
		defer clear(decrypted)
		if subtle.ConstantTimeCompare(key, decrypted) != 1 {
			return errKMSRoundTrip
		}
		return nil
	})
	if err != nil {
		return nil, k.wrapError(err)
	}
	envelope.Sealed, err = encrypt(key, plaintext, envelope.additionalData(additional))
	if err != nil {
		return nil, err
	}
	return envelope.encode()
}

// Unwrap implements KEK. The error is [ErrOpen] if the wrapped key or the additional data is wrong.
// A refusal by the plugin may be temporary and does not prove that either is wrong, so its error
// wraps [ErrKEK] (the key-encryption key is unusable) instead.
func (k kmsKEK) Unwrap(ctx context.Context, _ string, wrapped, additional []byte) ([]byte, error) {
	envelope, err := decodeEnvelope(wrapped)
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
		key, err = client.decrypt(ctx, envelope.request())
		if errors.Is(err, errKMSRefused) && envelope.KeyID != status.GetKeyId() {
			return fmt.Errorf("%w: version %s is needed, and the current one is %s: %w",
				ErrKeyVersion, quote(envelope.KeyID), quote(status.GetKeyId()), err)
		}
		return err
	})
	if err != nil {
		return nil, k.wrapError(err)
	}
	defer clear(key)
	return decrypt(key, envelope.Sealed, envelope.additionalData(additional))
}

// kmsMaxResponse is the maximum size of a plugin's response in bytes.
const kmsMaxResponse = 128 << 10

var (
	errKMSRoundTrip = errors.New(
		"KMS plugin failed the round-trip check: the decrypted value differs from the original",
	)
	errKMSHealth = errors.New("KMS plugin is unhealthy")
	errKMSAnswer = errors.New("KMS plugin violates the protocol")
	errKMSCall   = errors.New("KMS plugin call failed")
	// errKMSVersions says that the plugin's status and its encryption have different key IDs.
	errKMSVersions = errors.New("KMS plugin uses two versions of its key")
	// errKMSRefused says that the plugin was reached, and answered with an error.
	errKMSRefused = fmt.Errorf("%w", errKMSCall)
)

// kmsClient calls a plugin over one connection.
type kmsClient struct {
	api     kmsapi.KeyManagementServiceClient
	timeout time.Duration
}

// dial connects to the KMS plugin, passes a client to the callback, and closes the connection
// afterwards. Calls are rare, so connecting each time is cheap, and it still works after the plugin
// has restarted.
func (k kmsKEK) dial(use func(kmsClient) error) (err error) {
	conn, err := grpc.NewClient("passthrough:///plugin",
		// There is no TLS, because the file mode of the socket controls access.
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", k.socket)
		}),
		grpc.WithAuthority("localhost"),
		grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(kmsMaxResponse)),
	)
	if err != nil {
		return fmt.Errorf("%w: %w", errKMSCall, err)
	}
	defer conn.Close()
	return use(kmsClient{api: kmsapi.NewKeyManagementServiceClient(conn), timeout: k.timeout})
}

// call runs one call to the plugin with a timeout, and shortens the plugin's error text.
func (c kmsClient) call(ctx context.Context, what string, do func(context.Context) error) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	limited, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	err := do(limited)
	if err == nil {
		return nil
	}
	if ctxErr := ctx.Err(); ctxErr != nil {
		return fmt.Errorf("%s: %w: %w", what, errKMSCall, ctxErr)
	}
	if limited.Err() != nil {
		return fmt.Errorf("%s: %w: no answer within %v: %w", what, errKMSCall, c.timeout, limited.Err())
	}
	s := status.Convert(err)
	kind := errKMSRefused
	if s.Code() == codes.Unavailable || s.Code() == codes.DeadlineExceeded {
		kind = errKMSCall
	}
	return fmt.Errorf("%s: %w: %v: %s", what, kind, s.Code(), quote(s.Message()))
}

// quote quotes and shortens a plugin's text.
func quote(text string) string {
	const maxBytes = 200
	if len(text) > maxBytes {
		text = text[:maxBytes]
	}
	return fmt.Sprintf("%q", text)
}

// status returns the plugin's status, which includes its current key ID. It fails if the plugin is
// unhealthy.
func (c kmsClient) status(ctx context.Context) (answer *kmsapi.StatusResponse, err error) {
	err = c.call(ctx, "status", func(ctx context.Context) (err error) {
		answer, err = c.api.Status(ctx, &kmsapi.StatusRequest{})
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case answer.GetVersion() != "v2" && answer.GetVersion() != "v2beta1":
		return nil, fmt.Errorf("%w: version %s, expected v2", errKMSAnswer, quote(answer.GetVersion()))
	case answer.GetHealthz() != "ok":
		return nil, fmt.Errorf("%w: %s", errKMSHealth, quote(answer.GetHealthz()))
	}
	if err := checkKeyID(answer.GetKeyId()); err != nil {
		return nil, fmt.Errorf("%w: status: %w", errKMSAnswer, err)
	}
	return answer, nil
}

func (c kmsClient) encrypt(
	ctx context.Context, request *kmsapi.EncryptRequest,
) (answer *kmsapi.EncryptResponse, err error) {
	err = c.call(ctx, "encrypt", func(ctx context.Context) (err error) {
		answer, err = c.api.Encrypt(ctx, request)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := checkEncrypted(answer.GetCiphertext(), answer.GetKeyId(), answer.GetAnnotations()); err != nil {
		return nil, fmt.Errorf("%w: %w", errKMSAnswer, err)
	}
	return answer, nil
}

// decrypt asks the plugin to decrypt the random key that protects the root key. The caller clears
// the result.
func (c kmsClient) decrypt(ctx context.Context, request *kmsapi.DecryptRequest) ([]byte, error) {
	var answer *kmsapi.DecryptResponse
	err := c.call(ctx, "decrypt", func(ctx context.Context) (err error) {
		answer, err = c.api.Decrypt(ctx, request)
		return err
	})
	if err != nil {
		return nil, err
	}
	if n := len(answer.GetPlaintext()); n != KeySize {
		clear(answer.GetPlaintext())
		return nil, fmt.Errorf("%w: key of %d bytes, expected %d", errKMSAnswer, n, KeySize)
	}
	return answer.GetPlaintext(), nil
}

// These limits in bytes come from the comments in k8s.io/kms/apis/v2/api.proto.
const (
	kmsMaxCiphertext  = 1 << 10
	kmsMaxKeyID       = 1 << 10
	kmsMaxAnnotations = 32 << 10 // This limit counts names and values together.
)

// kmsEnvelope is a root key that was wrapped through a KMS plugin. Ciphertext is a random key that
// the plugin encrypted, and the plugin needs KeyID and Annotations to decrypt it. Sealed is the
// root key, encrypted with that random key.
type kmsEnvelope struct {
	Version     int               `json:"version"`
	Ciphertext  []byte            `json:"ciphertext"`
	KeyID       string            `json:"keyId"`
	Annotations map[string][]byte `json:"annotations,omitempty"`
	Sealed      []byte            `json:"sealed"`
}

const (
	kmsEnvelopeVersion = 1
	kmsMaxEnvelope     = 64 << 10
)

func (e kmsEnvelope) request() *kmsapi.DecryptRequest {
	return &kmsapi.DecryptRequest{
		Ciphertext: e.Ciphertext, KeyId: e.KeyID, Annotations: e.Annotations, Uid: uuid.NewString(),
	}
}

// additionalData returns the additional authenticated data for Sealed: the caller's data plus all
// other fields of the envelope. So parts of two envelopes cannot be combined.
func (e kmsEnvelope) additionalData(to []byte) []byte {
	e.Sealed = nil
	head, _ := json.Marshal(e) //nolint:errchkjson // bytes and strings; map keys are sorted
	return encodeAdditionalData("keysteward kms envelope", string(to), string(head))
}

func (e kmsEnvelope) encode() ([]byte, error) {
	b, err := json.Marshal(e)
	if err != nil {
		return nil, fmt.Errorf("encode envelope: %w", err)
	}
	return b, nil
}

func decodeEnvelope(b []byte) (kmsEnvelope, error) {
	var e kmsEnvelope
	if len(b) > kmsMaxEnvelope {
		return e, fmt.Errorf("envelope of %d bytes: %w", len(b), ErrOpen)
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&e); err != nil {
		return e, fmt.Errorf("envelope: %w: %w", ErrOpen, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return e, fmt.Errorf("unexpected data after the envelope: %w", ErrOpen)
	}
	if e.Version != kmsEnvelopeVersion {
		return e, fmt.Errorf("envelope has version %d, but this program supports version %d: %w",
			e.Version, kmsEnvelopeVersion, ErrOpen)
	}
	if err := checkEncrypted(e.Ciphertext, e.KeyID, e.Annotations); err != nil {
		return e, fmt.Errorf("envelope: %w: %w", ErrOpen, err)
	}
	return e, nil
}

// checkEncrypted checks the result of a plugin's encryption against the limits of the KMS protocol.
func checkEncrypted(ciphertext []byte, keyID string, annotations map[string][]byte) error {
	if len(ciphertext) == 0 || len(ciphertext) > kmsMaxCiphertext {
		return fmt.Errorf("ciphertext of %d bytes, expected 1 to %d", len(ciphertext), kmsMaxCiphertext)
	}
	if err := checkKeyID(keyID); err != nil {
		return err
	}
	size := 0
	for name, value := range annotations {
		if !isFQDN(name) {
			return errors.New("annotation name is not a fully qualified domain name")
		}
		size += len(name) + len(value)
	}
	if size > kmsMaxAnnotations {
		return fmt.Errorf("annotations of %d bytes, expected at most %d", size, kmsMaxAnnotations)
	}
	return nil
}

func checkKeyID(keyID string) error {
	if keyID == "" || len(keyID) > kmsMaxKeyID {
		return fmt.Errorf("key ID of %d bytes, expected 1 to %d", len(keyID), kmsMaxKeyID)
	}
	return nil
}

var fqdn = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)+$`)

// isFQDN reports whether Kubernetes accepts the name as a fully qualified domain name: it follows
// RFC 1123, has at least two labels, and may end with a dot.
func isFQDN(name string) bool {
	name = strings.TrimSuffix(name, ".")
	return len(name) <= 253 && fqdn.MatchString(name)
}
