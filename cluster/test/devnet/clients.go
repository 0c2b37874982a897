package devnet

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// groupOrder is the order of the group of BLS12-381.
var groupOrder, _ = new(big.Int).SetString("73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000001", 16)

// writeInteropWallet writes a Prysm wallet with the keys that prysmctl gives the validators from
// index first on.
func writeInteropWallet(ctx context.Context, dir string, first, count int) error {
	keys := make([]keystore.Key, count)
	for i := range keys {
		var index [32]byte
		binary.LittleEndian.PutUint64(index[:], uint64(first+i)) //nolint:gosec // small
		hash := sha256.Sum256(index[:])
		slices.Reverse(hash[:])
		number := new(big.Int).SetBytes(hash[:])
		secret, err := validator.SecretKeyFromBytes(number.Mod(number, groupOrder).FillBytes(hash[:]))
		if err != nil {
			return err
		}
		keys[i].Secret = secret
	}
	if _, err := keystore.Write(ctx, dir, keystore.Prysm, keys, keystore.Options{KDF: keystore.Fast}); err != nil {
		return fmt.Errorf("write the wallet %s: %w", dir, err)
	}
	return nil
}

// launchInterop starts a validator client with some keys of the genesis state. A client that starts
// again under its name keeps its slashing protection, and has only the keys of this call.
func (d *Devnet) launchInterop(ctx context.Context, name string, first, count int) error {
	keys := d.Path(name, fmt.Sprintf("keys-%d-%d", first, first+count-1))
	if err := writeInteropWallet(ctx, keys, first, count); err != nil {
		return err
	}
	return d.Launch(ctx, name, d.Validator(), append(d.ValidatorFlags(), "--datadir="+d.Path(name),
		"--wallet-dir="+filepath.Join(keys, "wallet"),
		"--wallet-password-file="+filepath.Join(keys, "wallet-password"))...)
}

// poolClientFlags creates an empty key file, and returns the flags with which the validator chart
// starts Prysm. The client gets its keys from a proxy, through the keymanager API on this port.
func (d *Devnet) poolClientFlags(name, signer string, port int) ([]string, error) {
	// Prysm imports no remote key without this file.
	keyFile := filepath.Join(filepath.Dir(d.keymanagerToken(name)), "remote-keys.txt")
	if err := os.MkdirAll(filepath.Dir(keyFile), 0o700); err != nil {
		return nil, err
	}
	if err := os.WriteFile(keyFile, nil, 0o600); err != nil {
		return nil, err
	}
	return append(d.ValidatorFlags(), "--datadir="+d.Path(name, "data"), "--wallet-dir="+d.Path(name, "wallet"),
		"--validators-external-signer-url="+signer, "--validators-external-signer-key-file="+keyFile,
		"--rpc", "--http-host="+loopback, "--http-port="+strconv.Itoa(port),
		"--keymanager-token-file="+d.keymanagerToken(name),
		// Copies share the beacon node, which keeps only the last payload that it has built.
		"--stateless"), nil
}

func (d *Devnet) keymanagerToken(name string) string { return d.Path(name, "keymanager", "token") }
