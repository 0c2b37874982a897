package keystore

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Layout is the folder layout of a validator client.
type Layout string

// These are the supported layouts. The paths are relative to the destination, and PK is the public
// key with the prefix 0x.
const (
	// Lighthouse uses validators/PK/voting-keystore.json and secrets/PK.
	Lighthouse Layout = "lighthouse"
	// Lodestar uses keystores/PK/voting-keystore.json and secrets/PK.
	Lodestar Layout = "lodestar"
	// Nimbus uses validators/PK/keystore.json and secrets/PK.
	Nimbus Layout = "nimbus"
	// Teku uses PK.json and PK.txt. Web3Signer reads the same layout.
	Teku Layout = "teku"
	// Prysm keeps all keys in wallet/direct/accounts/all-accounts.keystore.json. It also uses
	// wallet/direct/keymanageropts.json and wallet-password.
	Prysm Layout = "prysm"
)

// Layouts returns all layouts.
func Layouts() []Layout { return []Layout{Lighthouse, Lodestar, Nimbus, Teku, Prysm} }

// ParseLayout returns the layout with this name. The error lists the valid names.
func ParseLayout(name string) (Layout, error) {
	if layout := Layout(name); slices.Contains(Layouts(), layout) {
		return layout, nil
	}
	names := make([]string, 0, len(Layouts()))
	for _, layout := range Layouts() {
		names = append(names, string(layout))
	}
	return "", fmt.Errorf("unknown layout %q: choose one of %s", name, strings.Join(names, ", "))
}

// layoutPaths describes the paths of a layout that has one keystore per key. The paths use slashes
// and are relative to the destination.
type layoutPaths struct {
	// A keystore's path is <folder>/<public key>/<file>, or <folder>/<public key><file> if flat is
	// set.
	folder, file    string
	secrets, suffix string
	flat            bool
}

var pathsByLayout = map[Layout]layoutPaths{
	Lighthouse: {folder: "validators", file: "voting-keystore.json", secrets: "secrets"},
	Lodestar:   {folder: "keystores", file: "voting-keystore.json", secrets: "secrets"},
	Nimbus:     {folder: "validators", file: "keystore.json", secrets: "secrets"},
	Teku:       {folder: ".", file: ".json", secrets: ".", suffix: ".txt", flat: true},
}

func (s layoutPaths) keystorePath(key validator.PublicKey) string {
	if s.flat {
		return path.Join(s.folder, key.String()+s.file)
	}
	return path.Join(s.folder, key.String(), s.file)
}

func (s layoutPaths) passwordPath(key validator.PublicKey) string {
	return path.Join(s.secrets, key.String()+s.suffix)
}

// roots returns the top-level files and folders of the layout. It returns nil if the layout keeps
// its keystores directly in the destination.
func (l Layout) roots() []string {
	if l == Prysm {
		return []string{prysmPassword, prysmWallet}
	}
	if s := pathsByLayout[l]; !s.flat {
		return []string{s.secrets, s.folder}
	}
	return nil
}

// isPassword distinguishes password files from keystores. Passwords are moved into place first,
// because validator clients fail on a keystore without a password, but ignore a password without a
// keystore.
func (l Layout) isPassword(name string) bool {
	if l == Prysm {
		return name == prysmPassword
	}
	s := pathsByLayout[l]
	if s.flat {
		return strings.HasSuffix(name, s.suffix)
	}
	return name == s.secrets || strings.HasPrefix(name, s.secrets+"/")
}

// keyIn looks for a file or folder name in the path that is a public key, such as 0x….json, and
// returns that key.
func keyIn(name string) (validator.PublicKey, bool) {
	for part := range strings.SplitSeq(name, "/") {
		digits, found := strings.CutPrefix(part, "0x")
		if stem, _, dotted := strings.Cut(digits, "."); dotted {
			digits = stem
		}
		if key, err := validator.ParsePublicKey(digits); found && err == nil {
			return key, true
		}
	}
	return validator.PublicKey{}, false
}

// looksLikeKeystore reports whether a validator client might load this file as a key.
func (l Layout) looksLikeKeystore(name string) bool {
	base := path.Base(name)
	if l == Prysm {
		return base == path.Base(prysmAccounts)
	}
	return base == pathsByLayout[l].file || (strings.HasPrefix(base, "keystore") && strings.HasSuffix(base, ".json")) ||
		(pathsByLayout[l].flat && strings.HasSuffix(base, ".json"))
}
