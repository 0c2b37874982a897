//go:build !cgo

package validator

import (
	"bytes"

	"github.com/keysteward/keysteward/node/ethereum/validator/internal/purebls"
)

// CanSign reports whether this build can derive keys and sign, which needs cgo. See [ErrNeedsCgo].
const CanSign = false

type (
	scalar      [32]byte
	hashedPoint struct{}
)

func (s *scalar) Serialize() []byte { return bytes.Clone(s[:]) }

func (s *scalar) Zeroize() { clear(s[:]) }

func parseScalar(secret []byte) (_ *scalar, valid bool) {
	if !purebls.IsSecretKey(secret) {
		return nil, false
	}
	return (*scalar)(bytes.Clone(secret)), true
}

func publicKeyOf(key *scalar) PublicKey { return purebls.PublicKey((*[32]byte)(key)) }

func isPublicKey(key PublicKey) bool { return purebls.IsPublicKey(key) }

func verify(signature Signature, key PublicKey, root [32]byte) bool {
	return purebls.Verify(signature, key, root[:], domainSeparation)
}

func sign(*scalar, [32]byte) Signature { panic(ErrNeedsCgo) }

func hashToCurve([32]byte) *hashedPoint { panic(ErrNeedsCgo) }

func signHashed(*scalar, *hashedPoint) Signature { panic(ErrNeedsCgo) }

func deriveMaster([]byte) *scalar { panic(ErrNeedsCgo) }

func deriveChild(*scalar, uint32) *scalar { panic(ErrNeedsCgo) }
