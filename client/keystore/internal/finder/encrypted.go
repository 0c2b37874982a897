package finder

import (
	"path/filepath"
	"strings"
)

// These are the lengths of a secret key and a public key in hexadecimal digits.
const (
	secretDigits = 64
	publicDigits = 96
)

// isEncrypted reports whether the object looks like a keystore, even if it has lost some of its
// fields.
func isEncrypted(o object) bool {
	hasCryptoOfKey := o.has("crypto") && (o.text("version") == "4" || o.has("uuid", "pubkey", "address"))
	hasKeystoreFields := o.has("pubkey") && o.has("uuid") && o.has("version")
	return o.object("crypto").has("kdf", "cipher", "checksum") || hasCryptoOfKey || hasKeystoreFields
}

func ciphertext(o object) string { return o.object("crypto").object("cipher").text("message") }

func (d *document) recognizeEncrypted(o object, password any) {
	d.markRead(o)
	if reason := otherSecret(o, strings.ToLower(filepath.Base(d.file.Name))); reason != "" {
		d.addOther(d.nextEntryName(), Harmless, reason)
		return
	}
	if o.text("version") == "5" && o.has("scheme") {
		d.Keys = append(d.Keys, &Key{Source: d.source(o), Configured: d.inline(password), Format: PostQuantum})
		return
	}
	if o.text("version") != "4" {
		d.addOther(d.nextEntryName(), Damaged, "unsupported keystore: expected version 4 (EIP-2335) or 5 (ERC-8519)")
		return
	}
	if ciphertext(o) == "" {
		d.addOther(d.nextEntryName(), Damaged, "invalid keystore: crypto.cipher.message is missing")
		return
	}
	key := &Key{
		Source: d.source(o), Configured: d.inline(password), PublicKey: publicKey(o.text("pubkey")),
		Scrypt: o.object("crypto").object("kdf").text("function") == "scrypt",
		Share:  o.has("signing_threshold", "verificationvector"), // Dirk writes these fields.
	}
	if key.PublicKey == noKey && len(ciphertext(o)) > secretDigits {
		key.Format = Wallet
	}
	d.Keys = append(d.Keys, key)
}

// otherSecret recognizes objects that are encrypted like a validator's keystore but hold something
// else, such as a wallet's seed. It returns a description of such an object, and "" for any other
// object.
func otherSecret(o object, name string) string {
	switch {
	case o.has("nextaccount", "next_account"):
		return "seed of a wallet: its validator keys are in separate keystores"
	case isCache(o, name):
		return "cache of keys that are in separate keystores"
	case o.text("version") == "3" && !o.has("pubkey", "publickey") && ciphertext(o) == "":
		return "keystore version 3: an Ethereum account, not a validator key"
	case strings.HasPrefix(o.text("pubkey"), "08021221"):
		// This prefix marks a secp256k1 key in libp2p's encoding.
		return "Nimbus network key, not a validator key"
	case name == "withdrawal-keystore.json" && strings.Count(o.text("path"), "/") != 5:
		return "withdrawal key: keep it offline, validators do not need it"
	}
	return ""
}

// isCache recognizes the key caches of Lighthouse, ethdo and Lodestar. If Lodestar's cache has only
// one key, only the file name distinguishes it from a keystore.
func isCache(o object, name string) bool {
	keys := len(ciphertext(o)) / secretDigits
	hasSeveralKeys := keys > 1 && len(o.text("pubkey")) == keys*publicDigits
	return o.has("uuids", "entries") || hasSeveralKeys || strings.HasSuffix(name, "_keystores.cache")
}
