package keystore

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strconv"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/textfile"
)

// postQuantumJSON has the fields of ERC-8519. A pointer is nil if the file lacks a required field.
type postQuantumJSON struct {
	Crypto      *Crypto         `json:"crypto"`
	Description string          `json:"description"`
	Scheme      string          `json:"scheme"`
	ChainID     *uint64         `json:"chain_id"`
	Role        *leanxmss.Role  `json:"role"`
	Leaves      json.RawMessage `json:"xmss_log_lifetime,omitempty"`
	Slots       json.RawMessage `json:"vrf_log_lifetime,omitempty"`
	PublicKey   string          `json:"pubkey"`
	VRFRoot     string          `json:"vrf_root"`
	Path        *string         `json:"path"`
	UUID        string          `json:"uuid"`
	Version     int             `json:"version"`
}

// ReadPostQuantum reads a file with [ParsePostQuantum]. Its errors name the file.
// [leanxmss.Tree.CacheName] gives the names of its caches.
func ReadPostQuantum(name string) (PostQuantum, error) {
	raw, err := textfile.ReadUpTo(name, maxKeystoreSize)
	if err != nil {
		return PostQuantum{}, err
	}
	defer clear(raw)
	keystore, err := ParsePostQuantum(raw)
	if err != nil {
		return PostQuantum{}, fmt.Errorf("%s: %w", name, err)
	}
	return keystore, nil
}

// ParsePostQuantum reads a validator's keystore from JSON, and ignores unknown fields. It refuses
// the keystore of a builder. Errors wrap ErrKeystore.
func ParsePostQuantum(raw []byte) (PostQuantum, error) {
	if len(raw) > maxKeystoreSize {
		return PostQuantum{}, fmt.Errorf("%w: %d bytes, expected at most %d", ErrKeystore, len(raw), maxKeystoreSize)
	}
	text, err := textfile.Document(raw)
	if err != nil {
		return PostQuantum{}, fmt.Errorf("%w: %w", ErrKeystore, err)
	}
	var j postQuantumJSON
	if err := json.Unmarshal(text, &j); err != nil {
		return PostQuantum{}, fmt.Errorf("%w: %w", ErrKeystore, textfile.JSONError(err, text))
	}
	keystore, err := j.keystore()
	if err != nil {
		return PostQuantum{}, fmt.Errorf("%w: %w", ErrKeystore, err)
	}
	return keystore, keystore.check()
}

func (j postQuantumJSON) keystore() (k PostQuantum, err error) {
	switch {
	case j.Version == version:
		return k, fmt.Errorf("version %d has a BLS key: expected a post-quantum key, in version %d",
			version, postQuantumVersion)
	case j.Version != postQuantumVersion:
		return k, fmt.Errorf("version %d, expected %d (ERC-8519)", j.Version, postQuantumVersion)
	case j.Scheme != leanxmss.Scheme:
		return k, fmt.Errorf("unknown scheme %s: expected %s", textfile.Quote(j.Scheme), leanxmss.Scheme)
	case j.Crypto == nil || j.ChainID == nil || j.Role == nil || j.Path == nil:
		return k, errors.New("expected the fields crypto, chain_id, role and path")
	case *j.Role == leanxmss.Builder:
		return k, errors.New("it has the key of a builder: expected that of a validator")
	case *j.Role != leanxmss.Validator:
		return k, fmt.Errorf("unknown role %d: expected %d, a validator", *j.Role, leanxmss.Validator)
	}
	k = PostQuantum{Crypto: *j.Crypto, Description: j.Description, ChainID: *j.ChainID, UUID: j.UUID}
	if err := k.Key.PublicKey.UnmarshalText([]byte(j.PublicKey)); err != nil {
		return k, fmt.Errorf("pubkey: %w", err)
	}
	if err := k.Key.VRFRoot.UnmarshalText([]byte(j.VRFRoot)); err != nil {
		return k, fmt.Errorf("vrf_root: %w", err)
	}
	if k.Key.Size.XMSS, err = parseLifetime(j.Leaves); err != nil {
		return k, fmt.Errorf("xmss_log_lifetime: %w", err)
	}
	if k.Key.Size.VRF, err = parseLifetime(j.Slots); err != nil {
		return k, fmt.Errorf("vrf_log_lifetime: %w", err)
	}
	if *j.Path != "" {
		k.Path = new(leanxmss.Path)
		*k.Path, err = leanxmss.ParsePath(*j.Path)
	}
	return k, err
}

// parseLifetime accepts every number whose exact value is whole, such as 3.2e1.
func parseLifetime(raw json.RawMessage) (int, error) {
	if raw == nil {
		return leanxmss.Height, nil
	}
	// The rounded value comes first, so that a huge number is never expanded.
	if rounded, err := strconv.ParseFloat(string(raw), 64); err == nil && rounded >= 0 && rounded <= leanxmss.Height {
		if exact, ok := new(big.Rat).SetString(string(raw)); ok && exact.IsInt() {
			return int(rounded), nil
		}
	}
	return 0, fmt.Errorf("expected a whole number from 0 to %d", leanxmss.Height)
}

// MarshalJSON returns the keystore in the format of ERC-8519.
func (k PostQuantum) MarshalJSON() ([]byte, error) {
	lifetime := func(levels int) json.RawMessage {
		if levels == leanxmss.Height {
			return nil
		}
		return json.RawMessage(strconv.Itoa(levels))
	}
	path := ""
	if k.Path != nil {
		path = k.Path.String()
	}
	return json.Marshal(postQuantumJSON{
		Crypto: &k.Crypto, Description: k.Description, Scheme: leanxmss.Scheme,
		ChainID: &k.ChainID, Role: new(leanxmss.Validator),
		Leaves: lifetime(k.Key.Size.XMSS), Slots: lifetime(k.Key.Size.VRF),
		PublicKey: hex.EncodeToString(k.Key.PublicKey[:]), VRFRoot: hex.EncodeToString(k.Key.VRFRoot[:]),
		Path: &path, UUID: k.UUID, Version: postQuantumVersion,
	})
}

// UnmarshalJSON is [ParsePostQuantum].
func (k *PostQuantum) UnmarshalJSON(raw []byte) (err error) {
	*k, err = ParsePostQuantum(raw)
	return err
}
