// Package validator implements validator keys and deposit data without network or disk:
// mnemonics (BIP-39), key derivation (EIP-2333, EIP-2334), BLS keys and signatures, withdrawal
// credentials, deposit data with its SSZ hash tree roots, and deposit_data.json.
//
// It imports no other package of this project except its own subpackages. Server and client must
// derive the same deposit data from a mnemonic, so they share this implementation.
//
// A build without cgo makes the same checks of keys and signatures, but cannot derive keys or sign:
// see [ErrNeedsCgo].
//
// Mnemonic, Seed and SecretKey contain secrets. They print as "[redacted]" through fmt, log/slog
// and encoding/json, also inside other values. Zero clears them, but Go may have copied the
// memory before.
package validator
