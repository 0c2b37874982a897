package validator

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
)

// ErrCredentials is wrapped by every error about withdrawal credentials.
var ErrCredentials = errors.New("malformed withdrawal credentials")

// The first byte of withdrawal credentials gives their type.
const (
	// blsPrefix marks the hash of a BLS key.
	blsPrefix = 0x00
	// addressPrefix marks an execution address. The balance above 32 ETH is withdrawn
	// automatically.
	addressPrefix = 0x01
	// compoundingPrefix marks an execution address. The balance compounds up to 2048 ETH
	// (EIP-7251).
	compoundingPrefix = 0x02
)

// Credentials are a validator's withdrawal credentials.
type Credentials [32]byte

// BLSWarning says why new validators on a public network should not get BLS credentials (EIP-8365).
const BLSWarning = "from the Heze fork on, " +
	"a deposit for a new validator with BLS withdrawal credentials (0x00) is burned, " +
	"and the Izar fork locks the stake of earlier ones: use --withdrawal-address"

// BLSCredentials returns credentials for a BLS withdrawal key (0x00).
func BLSCredentials(withdrawal PublicKey) Credentials {
	credentials := Credentials(sha256.Sum256(withdrawal[:]))
	credentials[0] = blsPrefix
	return credentials
}

// AddressCredentials returns credentials for an execution address (0x01).
func AddressCredentials(address [20]byte) Credentials {
	return withAddress(addressPrefix, address)
}

// CompoundingCredentials returns credentials for an execution address and a compounding validator
// (0x02, EIP-7251).
func CompoundingCredentials(address [20]byte) Credentials {
	return withAddress(compoundingPrefix, address)
}

// Check rejects an unknown prefix, nonzero bytes between the prefix and the address, and the zero
// address. A stake with such credentials is lost.
func (c Credentials) Check() error {
	switch c[0] {
	case blsPrefix:
		return nil
	case addressPrefix, compoundingPrefix:
		if [11]byte(c[1:12]) != ([11]byte{}) {
			return fmt.Errorf("%w %s: the 11 bytes before the address must be zero", ErrCredentials, c)
		}
		if [20]byte(c[12:]) == ([20]byte{}) {
			return fmt.Errorf("%w %s: the address is zero", ErrCredentials, c)
		}
		return nil
	default:
		return fmt.Errorf("%w %s: unknown prefix 0x%02x", ErrCredentials, c, c[0])
	}
}

// String returns 0x and 64 lower-case hexadecimal digits.
func (c Credentials) String() string { return "0x" + hex.EncodeToString(c[:]) }

// MarshalText returns what String returns.
func (c Credentials) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// Compounding reports whether the balance can grow beyond 32 ETH (prefix 0x02).
func (c Credentials) Compounding() bool { return c[0] == compoundingPrefix }

func withAddress(prefix byte, address [20]byte) Credentials {
	var credentials Credentials
	credentials[0] = prefix
	copy(credentials[12:], address[:])
	return credentials
}

// Address returns the withdrawal address; BLS credentials have none.
func (c Credentials) Address() (address [20]byte, ok bool) {
	address = [20]byte(c[12:])
	return address, c == AddressCredentials(address) || c == CompoundingCredentials(address)
}

// CanBecome reports whether a validator's withdrawal credentials can change from c to later.
// Credentials with an address can change their prefix but keep the address (EIP-7251). BLS
// credentials can change to any address (Capella).
func (c Credentials) CanBecome(later Credentials) bool {
	was, hadAddress := c.Address()
	is, hasAddress := later.Address()
	setsOrKeepsAddress := hasAddress && (!hadAddress || was == is)
	return c == later || setsOrKeepsAddress
}
