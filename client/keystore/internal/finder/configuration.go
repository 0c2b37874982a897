package finder

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These files describe keystores in other folders.
const (
	definitionsFile     = "validator_definitions.yml" // Lighthouse writes this file.
	customPasswordsFile = "custom-key-passwords"      // Rocket Pool uses this file.
	clusterLockFile     = "cluster-lock.json"         // Obol writes this file.
)

var noKey validator.PublicKey

// recognizeConfiguration handles objects that describe keys without containing a keystore, such as
// an entry that says where a key is. It reports whether it recognized the object.
func (d *document) recognizeConfiguration(o object) bool {
	switch {
	case o.has("voting_public_key", "voting_keystore_path") && !o.has("voting_keystore"):
		d.addLighthouseEntry(o)
	case isWeb3Signer(o):
		d.addWeb3SignerEntry(o)
	case o.has("remote", "remotes", "url") && publicKey(o.text("pubkey")) != noKey:
		// Nimbus, Lodestar and Teku describe a remote key in this way.
		d.addRemoteKey(publicKey(o.text("pubkey")))
	case o.has("distributed_validators"):
		d.addClusterLock(o)
	case filepath.Base(d.file.Name) == customPasswordsFile:
		for key, password := range o {
			d.passwords[publicKey(key)] = d.inline(password)
		}
		d.addOther(d.nextEntryName(), Harmless, reasonPassword)
	default:
		return false
	}
	return true
}

func (d *document) addRemoteKey(key validator.PublicKey) {
	d.Others = append(d.Others, Other{
		Name: d.nextEntryName(), Kind: Unavailable, PublicKey: key,
		Reason: "the key is in a remote signer: import that signer's keystores",
	})
}

func (d *document) addLighthouseEntry(o object) {
	key := publicKey(o.text("voting_public_key"))
	if o.text("type") == "web3signer" {
		d.addRemoteKey(key)
		return
	}
	d.references = append(d.references, reference{
		name: d.nextEntryName(), file: d.file.Name, publicKey: key,
		keystore: o.text("voting_keystore_path"), passwordFile: o.text("voting_keystore_password_path"),
		passwords: d.inline(o.get("voting_keystore_password")), disabled: strings.EqualFold(o.text("enabled"), "false"),
	})
}

func (d *document) addClusterLock(o object) {
	for _, item := range o.list("distributed_validators") {
		entry, _ := item.(map[string]any)
		for _, share := range object(entry).list("public_shares") {
			d.shares[publicKey(textOf(share))] = true
		}
	}
	d.addOther(d.nextEntryName(), Harmless, "list of distributed validators")
}

// readNeighbors reads configuration files that are next to the searched path but not part of it.
// These files can supply details such as passwords for the keys that were found, but never add
// keys.
func (f *finder) readNeighbors() {
	outside := newFinder(f.limits)
	outside.shares = f.shares
	outside.passwords = f.passwords
	for _, folder := range []string{f.root, parent(f.root)} {
		for _, name := range []string{definitionsFile, customPasswordsFile, clusterLockFile} {
			if s, ok := f.lookUp(filepath.Join(folder, name)); ok && !f.isListed(s.Name) {
				outside.examine(file{Source: s})
			}
		}
	}
	for _, r := range outside.references {
		r.outside = true
		f.references = append(f.references, r)
	}
	delete(f.shares, noKey)
	delete(f.passwords, noKey)
}

func (f *finder) isListed(name string) bool {
	return slices.ContainsFunc(f.pending, func(one file) bool { return one.Name == name })
}
