package keystore

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// This is the pruned validator of ERC-8519, by Manu Nalepa and Mark Mackey (CC0).
const (
	erc8519Password = "testpassword🔑"
	erc8519Keystore = `{"crypto": {
	"kdf": {"function": "pbkdf2", "message": "", "params": {"dklen": 64, "c": 262144, "prf": "hmac-sha256",
		"salt": "1212121212121212121212121212121212121212121212121212121212121212"}},
	"checksum": {"function": "sha256", "params": {},
		"message": "68769b65992a311387fa0bc46feba4349910523be351662223691c6e280974b1"},
	"cipher": {"function": "aes-256-ctr", "params": {"iv": "13131313131313131313131313131313"},
		"message": "07bd9f1d5e28ee0b3bc1ec6865b5ef2e6320361067cfdeab6e332c20cdf03ff2"}},
	"description": "", "scheme": "leanxmss", "chain_id": 12345, "role": 0,
	"xmss_log_lifetime": 2, "vrf_log_lifetime": 3,
	"pubkey": "e286c0b665d14c236e86e5bb44eecb2d059c40fb31264802dba2ecbe51cb73385e36bc95a8d91b54",
	"vrf_root": "365fafdde7525be731d78ac0bfdafb8cb593515d31a6052319eda46c5613efdb41fd9cb5c8cf4654",
	"path": "", "uuid": "14141414-1414-4414-9414-141414141414", "version": 5}`
)

var devnet = Network{ChainID: 12345, AllowsPruned: true}

func erc8519(t *testing.T) (PostQuantum, *leanxmss.AccountSeed) {
	t.Helper()
	keystore, err := ParsePostQuantum([]byte(erc8519Keystore))
	require.NoError(t, err)
	seed, err := leanxmss.AccountSeedFromBytes(bytes.Repeat([]byte{0x11}, 32))
	require.NoError(t, err)
	return keystore, seed
}

// cheaply encrypts the seed under the public fields of a keystore, even if they are wrong.
func cheaply(t *testing.T, k PostQuantum, seed *leanxmss.AccountSeed) PostQuantum {
	t.Helper()
	kdf := kdfModule{Function: Scrypt, Params: kdfParams{N: 4, R: 1, P: 1}}
	k, err := k.encrypt(seed, testPassword(t, "right"), kdf, rand.Reader)
	require.NoError(t, err)
	return k
}

func TestVectorOfERC8519(t *testing.T) {
	t.Parallel()
	keystore, _ := erc8519(t)
	password := testPassword(t, erc8519Password)
	seed, err := keystore.Decrypt(password, devnet)
	require.NoError(t, err)
	random := strings.NewReader(strings.Repeat("\x12", 32) + strings.Repeat("\x13", 16) + strings.Repeat("\x14", 16))
	again, err := EncryptPostQuantum(seed, keystore.Key, devnet.ChainID, nil, password, PBKDF2, random)
	require.NoError(t, err)
	written, err := json.Marshal(again)
	require.NoError(t, err)
	require.JSONEq(t, erc8519Keystore, string(written))
}

func TestFullKeyWithAPathIsWrittenAndReadAgain(t *testing.T) {
	t.Parallel()
	keystore, seed := erc8519(t)
	keystore.Key.Size, keystore.Path = leanxmss.FullSize(), &leanxmss.Path{ChainID: 12345, Account: 7, Generation: 1}
	parameter, err := seed.Parameter(keystore.Key.Size)
	require.NoError(t, err)
	copy(keystore.Key.PublicKey[:], parameter[:])
	keystore = cheaply(t, keystore, seed)
	written, err := json.Marshal(keystore)
	require.NoError(t, err)
	require.NotContains(t, string(written), "lifetime")

	name := filepath.Join(t.TempDir(), "keystore.json")
	put(t, name, "\ufeff"+string(written))
	read, err := ReadPostQuantum(name)
	require.NoError(t, err)
	require.Equal(t, keystore, read)
	_, err = read.Decrypt(testPassword(t, "right"), Network{ChainID: 12345})
	require.NoError(t, err)

	put(t, name, string(written)+strings.Repeat(" ", maxKeystoreSize))
	_, err = ReadPostQuantum(name)
	require.ErrorContains(t, err, name)
}

func TestChecksumCoversThePublicFields(t *testing.T) {
	t.Parallel()
	original, seed := erc8519(t)
	original = cheaply(t, original, seed)
	for name, change := range map[string]func(*PostQuantum){
		"root":     func(k *PostQuantum) { k.Key.PublicKey[39] ^= 1 },
		"VRF root": func(k *PostQuantum) { k.Key.VRFRoot[0] ^= 1 },
		"chain":    func(k *PostQuantum) { k.ChainID++ },
		"leaves":   func(k *PostQuantum) { k.Key.Size.XMSS++ },
		"slots":    func(k *PostQuantum) { k.Key.Size.VRF++ },
		"iv":       func(k *PostQuantum) { k.Crypto.Cipher.Params.IV = strings.Repeat("00", 16) },
	} {
		changed := original
		change(&changed)
		_, err := changed.Decrypt(testPassword(t, "right"), devnet)
		require.ErrorIs(t, err, ErrPassword, name)
		require.ErrorContains(t, err, "or the file was modified")
	}
}

func TestPostQuantumKeyMustFitTheNetworkAndItsSeed(t *testing.T) {
	t.Parallel()
	keystore, seed := erc8519(t)
	keystore = cheaply(t, keystore, seed)
	password := testPassword(t, "right")
	_, err := keystore.Decrypt(testPassword(t, "wrong"), devnet)
	require.ErrorIs(t, err, ErrPassword)
	_, err = keystore.Decrypt(password, Network{ChainID: 1, AllowsPruned: true})
	require.ErrorIs(t, err, ErrNetwork)
	require.ErrorContains(t, err, "it is for chain 12345, expected 1")
	_, err = keystore.Decrypt(password, Network{ChainID: 12345})
	require.ErrorIs(t, err, ErrNetwork)
	require.ErrorContains(t, err, "it has 2^2 leaves and 2^3 slots")

	_, err = EncryptPostQuantum(seed, keystore.Key, 1, &leanxmss.Path{ChainID: 2}, password, PBKDF2, rand.Reader)
	require.ErrorIs(t, err, ErrKeystore)
	keystore.Key.Size.XMSS++
	_, err = cheaply(t, keystore, seed).Decrypt(password, devnet)
	require.ErrorIs(t, err, ErrPublicKeyMismatch)
	_, err = EncryptPostQuantum(seed, keystore.Key, 1, nil, password, PBKDF2, rand.Reader)
	require.ErrorIs(t, err, leanxmss.ErrOtherSeed)
}

func TestMalformedPostQuantumKeystores(t *testing.T) {
	t.Parallel()
	const leaves = `"xmss_log_lifetime": `
	for _, c := range []struct{ old, changed, want string }{
		{`"version": 5`, `"version": 4`, "version 4 has a BLS key"},
		{`"version": 5`, `"version": 6`, "version 6, expected 5"},
		{`"leanxmss"`, `"other"`, "unknown scheme"},
		{`"role": 0`, `"role": 1`, "the key of a builder"},
		{`"role": 0`, `"role": 2`, "unknown role 2"},
		{`"role": 0,`, ``, "expected the fields"},
		{`"path": "",`, ``, "expected the fields"},
		{`12345`, `0`, "chain_id 0"},
		{`12345`, `4294979641`, "chain_id 4294979641"},
		{`"pubkey": "e2`, `"pubkey": "`, "pubkey: expected 40 bytes"},
		{`"vrf_root"`, `"other"`, "vrf_root: expected 40 bytes"},
		{`"vrf_log_lifetime": 3`, `"vrf_log_lifetime": 33`, "vrf_log_lifetime: expected a whole number"},
		{leaves + `2`, leaves + `-1`, "whole number"},
		{leaves + `2`, leaves + `31.9999999999999999`, "whole number"},
		{leaves + `2`, leaves + `1e999999999`, "whole number"},
		{leaves + `2`, leaves + `1e-999999999`, "whole number"},
		{leaves + `2`, leaves + `"2"`, "whole number"},
		{leaves + `2`, leaves + `null`, "whole number"},
		{`"path": ""`, `"path": "m/5326/3600/12345/0/0"`, "ACCOUNT/GENERATION"},
		{`"path": ""`, `"path": "m/5326/3600/1/0/0/0"`, "not that of a validator on chain 12345"},
		{`"path": ""`, `"path": "m/5326/3600/12345/1/0/0"`, "not that of a validator"},
		{`"dklen": 64`, `"dklen": 32`, "derived key of 32 bytes, expected 64"},
		{`262144`, `1000000000`, "1000000000 rounds"},
		{`aes-256-ctr`, `aes-128-ctr`, "expected sha256 and aes-256-ctr"},
		{`"07bd`, `"`, "ciphertext: expected 32 bytes"},
		{`"version": 5}`, `"vers`, "invalid keystore"},
		{`{"crypto"`, strings.Repeat(" ", maxKeystoreSize) + `{"crypto"`, "expected at most 65536"},
	} {
		keystore, err := ParsePostQuantum([]byte(strings.Replace(erc8519Keystore, c.old, c.changed, 1)))
		if err == nil {
			_, err = keystore.Decrypt(testPassword(t, erc8519Password), devnet)
		}
		require.ErrorIs(t, err, ErrKeystore, c.want)
		require.ErrorContains(t, err, c.want)
	}
	for _, number := range []string{"32", "32.0", "3.2e1"} {
		keystore, err := ParsePostQuantum([]byte(strings.Replace(erc8519Keystore, leaves+"2", leaves+number, 1)))
		require.NoError(t, err)
		assert.Equal(t, 32, keystore.Key.Size.XMSS)
	}
}

func FuzzParsePostQuantum(f *testing.F) {
	f.Add([]byte(erc8519Keystore))
	f.Add([]byte(strings.Replace(erc8519Keystore, `"path": ""`, `"path": "m/5326/3600/12345/0/1/2"`, 1)))
	f.Fuzz(func(t *testing.T, raw []byte) {
		keystore, err := ParsePostQuantum(raw)
		if err != nil {
			require.ErrorIs(t, err, ErrKeystore)
			return
		}
		written, err := json.Marshal(keystore)
		require.NoError(t, err)
		// Escapes can make the text longer than it was.
		if len(written) <= maxKeystoreSize {
			var again PostQuantum
			require.NoError(t, json.Unmarshal(written, &again))
			require.Equal(t, keystore, again)
		}
	})
}
