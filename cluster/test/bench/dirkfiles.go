package main

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/keysteward/keysteward/client/pki"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// dirkName is the name of the wallet and of the client, and the password of all accounts.
const dirkName = "bench"

// writeDirkFolder writes Dirk's configuration, certificates and wallet.
func writeDirkFolder(dir, address string, secrets []*validator.SecretKey) error {
	files, err := dirkCertificates()
	if err != nil {
		return err
	}
	url := func(name string) string { return "file://" + filepath.Join(dir, name) }
	type section = map[string]any
	files["password"] = []byte(dirkName)
	files["dirk.json"], err = json.Marshal(section{
		"log-level": "error",
		"server":    section{"id": 1, "name": "127.0.0.1", "listen-address": address},
		"peers":     section{"1": address},
		"certificates": section{
			"server-cert": url("server.crt"),
			"server-key":  url("server.key"),
			"ca-cert":     url("ca.crt"),
		},
		"storage-path": filepath.Join(dir, "protection"),
		"stores":       []section{{"name": dirkName, "type": "filesystem", "location": filepath.Join(dir, "wallets")}},
		"unlocker":     section{"account-passphrases": []string{url("password")}},
		"process":      section{"generation-passphrase": url("password")},
		"permissions":  section{dirkName: section{dirkName: "All"}},
	})
	if err != nil {
		return err
	}
	id := uuid.NewString()
	wallet := filepath.Join("wallets", id)
	files[filepath.Join(wallet, id)] = fmt.Appendf(nil,
		`{"uuid":%q,"name":%q,"type":"non-deterministic","version":1}`, id, dirkName)
	for i, secret := range secrets {
		account := uuid.NewString()
		files[filepath.Join(wallet, account)], err = dirkAccount(account, i, secret)
		if err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Join(dir, wallet), 0o700); err != nil {
		return err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

func dirkCertificates() (files map[string][]byte, err error) {
	now := time.Now()
	authority, _, err := pki.NewAuthority(dirkName, nil, now, pki.AuthorityLifetime)
	if err != nil {
		return nil, err
	}
	files = map[string][]byte{"ca.crt": authority.PEM()}
	for _, name := range []string{"server", "client"} {
		pair, err := authority.Issue(pki.Request{
			Name: dirkName, Hosts: []string{"127.0.0.1"}, Server: true, Client: true, Lifetime: 24 * time.Hour,
		}, now)
		if err != nil {
			return nil, err
		}
		files[name+".crt"] = pair.Certificate
		files[name+".key"] = pair.Key
	}
	return files, nil
}

// dirkAccount encrypts a key as in EIP-2335. It uses only one round of PBKDF2, because Dirk would
// need minutes to decrypt standard keystores. The benchmark's keys are not secret.
func dirkAccount(id string, number int, secret *validator.SecretKey) ([]byte, error) {
	salt := make([]byte, 32)
	iv := make([]byte, aes.BlockSize)
	_, _ = rand.Read(iv) // It never fails.
	key, err := pbkdf2.Key(sha256.New, dirkName, salt, 1, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key[:16])
	if err != nil {
		return nil, err
	}
	message := secret.Bytes()
	cipher.NewCTR(block, iv).XORKeyStream(message, message)
	pubkey := secret.PublicKey()
	return fmt.Appendf(nil, `{"uuid":%q,"name":"%d","pubkey":"%x","version":4,"encryptor":"keystore","crypto":{`+
		`"kdf":{"function":"pbkdf2","params":{"dklen":32,"c":1,"prf":"hmac-sha256","salt":"%x"},"message":""},`+
		`"checksum":{"function":"sha256","params":{},"message":"%x"},`+
		`"cipher":{"function":"aes-128-ctr","params":{"iv":"%x"},"message":"%x"}}}`,
		id, number, pubkey[:], salt, sha256.Sum256(slices.Concat(key[16:], message)), iv, message), nil
}
