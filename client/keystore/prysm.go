package keystore

import (
	"encoding/json"
	"fmt"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// Prysm encrypts all keys of a wallet in one file.
const (
	prysmWallet   = "wallet"
	prysmPassword = "wallet-password" // This is a file name, not a password.
	prysmAccounts = "wallet/direct/accounts/all-accounts.keystore.json"
	prysmOptions  = "wallet/direct/keymanageropts.json"

	prysmOptionsText = `{"direct_eip_version": "EIP-2335"}`
)

// PrysmData is the folder in the destination for Prysm's --datadir. It can be a volume of its own.
const PrysmData = "prysm-data"

// prysmKeystore is the content of prysmAccounts.
type prysmKeystore struct {
	Crypto  Crypto `json:"crypto"`
	UUID    string `json:"uuid"`
	Version int    `json:"version"`
	Name    string `json:"name"`
}

// prysmKeys is the plaintext of a prysmKeystore. Package encoding/json writes each key in base64.
type prysmKeys struct {
	PrivateKeys [][]byte `json:"private_keys"`
	PublicKeys  [][]byte `json:"public_keys"`
}

func (k prysmKeys) zero() {
	for _, secret := range k.PrivateKeys {
		clear(secret)
	}
}

// encryptPrysm returns the content of prysmAccounts.
func encryptPrysm(keys []Key, options Options) ([]byte, error) {
	var all prysmKeys
	defer func() { all.zero() }()
	for _, key := range keys {
		public := key.publicKey()
		all.PrivateKeys = append(all.PrivateKeys, key.Secret.Bytes())
		all.PublicKeys = append(all.PublicKeys, public[:])
	}
	plaintext, err := json.Marshal(all)
	if err != nil {
		return nil, fmt.Errorf("encode the wallet: %w", err)
	}
	defer clear(plaintext)
	wallet, err := encryptBytes(plaintext, options.Password, options.kdfModule(), options.Rand)
	if err != nil {
		return nil, fmt.Errorf("encrypt the wallet: %w", err)
	}
	options.Progress(len(keys))
	return json.Marshal(prysmKeystore{Crypto: wallet.Crypto, UUID: wallet.UUID, Version: version, Name: "keystore"})
}

// decryptPrysm returns the secret keys in a Prysm wallet. It verifies each against the public key
// that is stored with it.
func decryptPrysm(raw []byte, password Password) ([]*validator.SecretKey, error) {
	var file prysmKeystore
	if err := json.Unmarshal(raw, &file); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrKeystore, textfile.JSONError(err, raw))
	}
	plaintext, err := file.Crypto.decryptBytes(password, kdfModule.derive)
	if err != nil {
		return nil, fmt.Errorf("decrypt the wallet: %w", err)
	}
	defer clear(plaintext)
	var all prysmKeys
	defer func() { all.zero() }()
	if err := json.Unmarshal(plaintext, &all); err != nil || len(all.PrivateKeys) != len(all.PublicKeys) {
		return nil, fmt.Errorf("%w: the wallet does not contain a list of key pairs", ErrKeystore)
	}
	secrets := make([]*validator.SecretKey, len(all.PrivateKeys))
	for i, raw := range all.PrivateKeys {
		secrets[i], err = validator.SecretKeyFromBytes(raw)
		if err != nil {
			return nil, fmt.Errorf("%w: key %d of the wallet: %w", ErrKeystore, i, err)
		}
		if public := secrets[i].PublicKey(); string(public[:]) != string(all.PublicKeys[i]) {
			return nil, fmt.Errorf("%w: key %d of the wallet", ErrPublicKeyMismatch, i)
		}
	}
	return secrets, nil
}

// requireOwnWallet fails if the wallet contains keys that this package did not write, because
// rewriting the wallet would lose them. A wallet that cannot be decrypted counts as damaged, and
// may be replaced.
func (f *folder) requireOwnWallet(found folderState, wanted []Key) error {
	// Accept the keys that are about to be written (wanted), even if the manifest does not list
	// them. An earlier run may have put them into the wallet, and been killed before it updated the
	// manifest.
	ours := map[validator.PublicKey]bool{}
	for _, key := range wanted {
		ours[key.publicKey()] = true
	}
	var secrets []*validator.SecretKey
	raw, err := textfile.ReadUpTo(f.pathOf(prysmAccounts), maxFileSize)
	if password, passwordErr := readPassword(f.pathOf(prysmPassword)); err == nil && passwordErr == nil {
		secrets, _ = decryptPrysm(raw, password)
		password.Zero()
	}
	var foreign []string
	for _, secret := range secrets {
		if key := secret.PublicKey(); !found.keys[key] && !ours[key] {
			foreign = append(foreign, key.String())
		}
		secret.Zero()
	}
	if len(foreign) > 0 {
		return fmt.Errorf("%w: %s contains keys of other programs: %s: move them to another wallet",
			ErrOccupied, f.pathOf(prysmAccounts), shortList(foreign))
	}
	return nil
}
