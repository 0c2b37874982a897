// Package pqwire converts the files of post-quantum keys to and from the API's type. Server and
// client both use it, so each checks what the other sends.
package pqwire

import (
	"encoding/hex"
	"fmt"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

// Key describes a key without its history and registration.
func Key(chainID uint64, key leanxmss.Key) wire.PQKeyFiles {
	return wire.PQKeyFiles{
		ChainID:   int64(chainID), //nolint:gosec // below 2^31
		PublicKey: key.PublicKey.String(), VrfRoot: key.VRFRoot.String(),
		LogLeaves: key.Size.XMSS, LogSlots: key.Size.VRF,
	}
}

// ParseKey is the reverse of [Key].
func ParseKey(w wire.PQKeyFiles) (chainID uint64, key leanxmss.Key, _ error) {
	if w.ChainID < 1 || w.ChainID > leanxmss.MaxIndex {
		return 0, key, fmt.Errorf("chainId %d: expected 1 to %d", w.ChainID, leanxmss.MaxIndex)
	}
	if err := key.PublicKey.UnmarshalText([]byte(w.PublicKey)); err != nil {
		return 0, key, fmt.Errorf("publicKey: %w", err)
	}
	if err := key.VRFRoot.UnmarshalText([]byte(w.VrfRoot)); err != nil {
		return 0, key, fmt.Errorf("vrfRoot: %w", err)
	}
	key.Size = leanxmss.Size{XMSS: w.LogLeaves, VRF: w.LogSlots}
	return uint64(w.ChainID), key, key.Size.Check()
}

// KeyFiles describes a key with its history and registration.
func KeyFiles(f *pqfile.KeyFiles) (wire.PQKeyFiles, error) {
	w := Key(f.ChainID, f.Key)
	if f.Path != nil {
		w.Path = f.Path.String()
	}
	if f.Registration != nil {
		w.Registration = "0x" + hex.EncodeToString(f.Registration.Calldata())
	}
	history, err := f.EncodeHistory()
	w.History = string(history)
	return w, err
}

// ParseKeyFiles is the reverse of [KeyFiles]. It verifies the registration.
func ParseKeyFiles(w wire.PQKeyFiles) (f pqfile.KeyFiles, err error) {
	f.ChainID, f.Key, err = ParseKey(w)
	if err != nil {
		return f, err
	}
	if w.Path != "" {
		path, err := leanxmss.ParsePath(w.Path)
		if err != nil {
			return f, err
		}
		f.Path = &path
	}
	if err := f.SetHistory(w.History); err != nil {
		return f, fmt.Errorf("history: %w", err)
	}
	if w.Registration == "" {
		return f, nil
	}
	if err := f.SetRegistration(w.Registration); err != nil {
		return f, fmt.Errorf("registration: %w", err)
	}
	return f, nil
}
