package seal

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/google/uuid"
	kmsapi "k8s.io/kms/apis/v2"
)

// These limits in bytes come from the comments in k8s.io/kms/apis/v2/api.proto.
const (
	kmsMaxCiphertext  = 1 << 10
	kmsMaxKeyID       = 1 << 10
	kmsMaxAnnotations = 32 << 10 // This limit counts names and values together.
)

// kmsEnvelope is a root key that was wrapped through a KMS plugin. Ciphertext is a random key that the plugin encrypted, and
// the plugin needs KeyID and Annotations to decrypt it. Sealed is the root key, encrypted with that random key.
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
	return &kmsapi.DecryptRequest{Ciphertext: e.Ciphertext, KeyId: e.KeyID, Annotations: e.Annotations, Uid: uuid.NewString()}
}

// bind returns the additional authenticated data for Sealed: the caller's data plus all other fields of the envelope. So
// parts of two envelopes cannot be combined.
func (e kmsEnvelope) bind(to []byte) []byte {
	e.Sealed = nil
	head, _ := json.Marshal(e) //nolint:errchkjson // bytes and strings; map keys are sorted
	return additional("keysteward kms envelope", string(to), string(head))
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
		return e, fmt.Errorf("data after the envelope: %w", ErrOpen)
	}
	if e.Version != kmsEnvelopeVersion {
		return e, fmt.Errorf("envelope of version %d, this program supports %d: %w", e.Version, kmsEnvelopeVersion, ErrOpen)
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

// isFQDN reports whether Kubernetes accepts the name as a fully qualified domain name: it follows RFC 1123, has at least two
// labels, and may end with a dot.
func isFQDN(name string) bool {
	name = strings.TrimSuffix(name, ".")
	return len(name) <= 253 && fqdn.MatchString(name)
}
