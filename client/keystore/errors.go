package keystore

import (
	"errors"
	"fmt"
)

var (
	// ErrPassword is returned for a wrong password.
	ErrPassword = errors.New("wrong password for the keystore")
	// ErrNoPassword is returned if no password file for a keystore is found in any of the usual
	// places.
	ErrNoPassword = errors.New("no password file beside the keystore")
	// ErrKeystore is wrapped by errors about an invalid or unsupported keystore, including one
	// whose key derivation is too expensive.
	ErrKeystore = errors.New("invalid keystore")
	// ErrPublicKeyMismatch is returned if a keystore's public key does not match its secret.
	ErrPublicKeyMismatch = errors.New("the secret does not belong to the public key")
	// ErrNetwork is wrapped by errors about a post-quantum key that this network must not use.
	ErrNetwork = errors.New("the key is not for this network")
	// ErrOccupied is wrapped by errors about a folder with other files, other keys or another
	// layout. The folder did not change.
	ErrOccupied = errors.New("folder is occupied")
	// ErrOtherKeys is wrapped, in addition to ErrOccupied, if the folder contains keys that the
	// caller did not pass to Write. The pod has probably lost these keys, so they must not sign.
	ErrOtherKeys = fmt.Errorf("%w by other keys", ErrOccupied)
	// ErrBusy is returned if another process is writing to the folder.
	ErrBusy = errors.New("another process is writing to the folder")
	// ErrIncomplete is returned by Read for a folder without a complete set of keys.
	ErrIncomplete = errors.New("incomplete set of keys")
)
