package pqfile

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
)

// KeyFiles is the public content of a key's files, without its caches.
type KeyFiles struct {
	ChainID uint64
	Key     leanxmss.Key
	// Path is nil if it is unknown.
	Path *leanxmss.Path
	// GenesisValidatorsRoot is the chain of History.
	GenesisValidatorsRoot [32]byte
	History               signinghistory.LeafKey
	// Registration names the key's validator, and has its proof of possession. It may be nil.
	Registration *Request
}

// EncodeHistory returns the key's file of EIP-8559.
func (f *KeyFiles) EncodeHistory() ([]byte, error) {
	file := signinghistory.LeafFile{
		GenesisValidatorsRoot: f.GenesisValidatorsRoot, Keys: []signinghistory.LeafKey{f.History},
	}
	return file.Encode()
}

// SetHistory takes the key's entry from a file of EIP-8559.
func (f *KeyFiles) SetHistory(text string) error {
	file, err := signinghistory.ReadLeafFile(strings.NewReader(text))
	if err != nil {
		return err
	}
	for _, entry := range file.Keys {
		if entry.PublicKey == f.Key.PublicKey {
			f.GenesisValidatorsRoot, f.History = file.GenesisValidatorsRoot, entry
			return nil
		}
	}
	return fmt.Errorf("it has no entry for key %s", f.Key.PublicKey)
}

// SetRegistration takes the key's request from calldata in hexadecimal, and verifies it.
func (f *KeyFiles) SetRegistration(digits string) error {
	calldata, err := hex.DecodeString(bareDigits(digits))
	if err != nil {
		return errors.New("the calldata is not hexadecimal")
	}
	r, err := ParseRequest(calldata)
	switch {
	case err != nil:
		return err
	case r.Target != nil || r.PublicKey != f.Key.PublicKey:
		return fmt.Errorf("it does not register key %s", f.Key.PublicKey)
	case r.VRFRoot != f.Key.VRFRoot:
		return fmt.Errorf("it has the VRF root %s, but the key has %s: the validator could never propose",
			r.VRFRoot, f.Key.VRFRoot)
	case !r.PublicKey.Verify(r.PublicKey.PossessionMessage(f.ChainID, r.Pubkey), r.Proof):
		return fmt.Errorf("its proof of possession is not valid for validator %s on chain %d", r.Pubkey, f.ChainID)
	}
	if f.Key.Size.XMSS < leanxmss.Height {
		r.PrunedLeaves = 1 << f.Key.Size.XMSS
	}
	f.Registration = &r
	return nil
}
