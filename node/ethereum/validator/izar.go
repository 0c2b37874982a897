package validator

import (
	"encoding/hex"
	"strings"
)

// IzarWarning says why a deposit or top-up is risky on a network that approaches the Izar fork.
const IzarWarning = "the coming Izar fork ends BLS validators: a deposit or top-up that is still queued then is " +
	"at best refunded, weeks later, and a new validator is exited unless it has registered a post-quantum key"

// IsMainnet reports whether deposits for the network are valid on mainnet. It compares fork
// versions and not names, because only the fork version ties a deposit to a network.
func (n Network) IsMainnet() bool {
	mainnet, err := NetworkByName("mainnet")
	return err == nil && n.ForkVersion == mainnet.ForkVersion
}

// IzarEnd says why no deposit or top-up is made once the Izar fork has begun.
const IzarEnd = "the Izar fork has ended deposits and top-ups through this deposit contract"

const (
	// IzarKeyLength is the length of a validator's public key from the Izar fork on.
	IzarKeyLength = 40
	// MaxIzarGwei is the highest effective balance from then on.
	MaxIzarGwei = 8192 * GweiPerETH
)

// PadIzarKey returns a key of the Izar fork as requests to the system contracts name it: after
// eight zero bytes, with which no BLS key begins.
func PadIzarKey(key []byte) (padded PublicKey) {
	copy(padded[len(padded)-IzarKeyLength:], key)
	return padded
}

// IzarKey is the reverse of [PadIzarKey]. It returns false for a BLS key.
func (k PublicKey) IzarKey() (key []byte, isPadded bool) {
	key = k[len(k)-IzarKeyLength:]
	return key, PadIzarKey(key) == k
}

// ParseAnyKey is [ParsePublicKey], but also takes a key of the Izar fork, which it pads.
func ParseAnyKey(text string) (PublicKey, error) {
	if key, err := hex.DecodeString(strings.TrimPrefix(text, "0x")); err == nil && len(key) == IzarKeyLength {
		return PadIzarKey(key), nil
	}
	return ParsePublicKey(text)
}
