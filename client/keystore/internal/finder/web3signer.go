package finder

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// ReasonSecretsManager is the reason of a skipped file that says that keys are kept elsewhere.
const ReasonSecretsManager = "points to a secrets manager or vault, whose keys are not imported: " +
	"export them as keystores"

// vaults are the Web3Signer key types whose secrets are in a vault or HSM instead of a file.
var vaults = []string{
	"hashicorp", "azure-secret", "azure-key", "aws-secret", "aws-kms", "yubihsm", "yubihsm2", "interlock",
}

var offValues = []string{"false", "no", "off", "0"}

var (
	commentLine = regexp.MustCompile(`(?m)^[ \t]*#.*$`)
	// secretsManagerSwitch matches the setting with which Web3Signer loads all keys of a secrets
	// manager, as a flag, a variable, or a line of its configuration file. The submatch is the
	// start of the value, which a flag need not have.
	secretsManagerSwitch = regexp.MustCompile(
		`(?:azure[-_]vault|aws[-_]secrets|gcp[-_]secrets)[-_]enabled(?:["'\s:=]|value:)*(\w*)`)
	// secretsManagerField matches the fields that locate a secret, even in a file that cannot be
	// parsed, or whose type is unknown.
	secretsManagerField = regexp.MustCompile(
		`(?m)(^|[{,])[\s"'-]*(vaultname|authenticationmode|kind\W+secretproviderclass)\b|` +
			`\btype\W+(hashicorp|azure-secret|aws-secret)|` +
			`(?s:\bkeypath\W.*\bserverhost\W|\bserverhost\W.*\bkeypath\W)`)
)

// pointsToSecretsManager reports whether a text without keys says that keys are kept in a secrets
// manager.
func pointsToSecretsManager(folded []byte) bool {
	// The plain search spares most files the slower expressions.
	if !containsAny(folded, "enabled", "vault", "authenticationmode", "secret", "keypath", "hashicorp") {
		return false
	}
	folded = commentLine.ReplaceAll(folded, nil)
	defer clear(folded)
	isOn := func(match [][]byte) bool { return !slices.Contains(offValues, string(match[1])) }
	return slices.ContainsFunc(secretsManagerSwitch.FindAllSubmatch(folded, -1), isOn) ||
		secretsManagerField.Match(folded)
}

// isWeb3Signer reports whether the object is a key configuration of Web3Signer. It also accepts
// mistyped and future types.
func isWeb3Signer(o object) bool {
	kind := o.text("type")
	namesKey := kind != "" && o.has("keystoreFile", "privateKey")
	return kind == "file-raw" || kind == "file-keystore" || slices.Contains(vaults, kind) ||
		strings.EqualFold(o.text("keyType"), "BLS") || namesKey
}

func (d *document) addWeb3SignerEntry(o object) {
	name := d.nextEntryName()
	kind := o.text("type")
	if strings.EqualFold(o.text("keyType"), "SECP256K1") {
		d.addOther(name, Harmless, "SECP256K1: an Ethereum account, not a validator key")
		return
	}
	d.web3Signer.addConfiguration(d.file.Name)
	switch {
	case kind == "file-raw":
		key := &Key{Source: inMemory(name, []byte(o.text("privateKey"))), Format: Raw}
		d.Keys = append(d.Keys, key)
		d.web3Signer.namedBy[key] = []string{d.file.Name}
	case kind == "file-keystore":
		d.references = append(d.references, reference{
			name:         name,
			file:         d.file.Name,
			keystore:     o.text("keystoreFile"),
			passwordFile: o.text("keystorePasswordFile"),
			ofWeb3Signer: true,
		})
	case slices.Contains(vaults, kind) && d.file.Name != d.web3Signer.stream && faultOfName(d.file.Name) != "":
		d.addOther(name, Unavailable, "the key is in a vault or secrets manager ("+kind+"), and may run elsewhere: "+
			"Web3Signer would not load it, because "+faultOfName(d.file.Name))
	case kind == "hashicorp":
		d.addOther(name, Unavailable, "the key is in a vault or secrets manager (hashicorp): "+
			"import it as in docs/start/web3signer.md#keys-in-vault")
	case slices.Contains(vaults, kind):
		d.addOther(name, Unavailable,
			"the key is in a vault, secrets manager or HSM ("+kind+"): export it as a keystore")
	default:
		d.addOther(name, Unavailable, "unknown type of Web3Signer key: expected file-keystore or file-raw")
	}
}

// web3SignerFiles collects what decides whether Web3Signer would load a key. It loads only the
// visible files ending in .yaml or .yml that lie directly in one folder, and the keystores that
// these name. Operators take a key out of service by renaming, moving or deleting such a file, so
// a key that is not loaded may run elsewhere.
type web3SignerFiles struct {
	// found is true if the search has found a configuration of a validator key.
	found bool
	// stream is the searched path if that is a pipe or standard input, whose name means nothing.
	stream string
	// folders contains the folders that have a configuration with a name that Web3Signer loads.
	folders map[string]bool
	// namedBy maps a key to the configuration files that contain or name it.
	namedBy map[*Key][]string
	// ofLighthouse contains the keys that a configuration of Lighthouse names.
	ofLighthouse map[*Key]bool
}

func newWeb3SignerFiles() web3SignerFiles {
	return web3SignerFiles{folders: map[string]bool{}, namedBy: map[*Key][]string{}, ofLighthouse: map[*Key]bool{}}
}

func (w *web3SignerFiles) addConfiguration(file string) {
	if file == w.stream {
		return
	}
	w.found = true
	if faultOfName(file) == "" {
		w.folders[filepath.Dir(file)] = true
	}
}

func (w *web3SignerFiles) addReference(key *Key, ref reference) {
	if ref.ofWeb3Signer {
		w.namedBy[key] = append(w.namedBy[key], ref.file)
	} else {
		w.ofLighthouse[key] = true
	}
}

// markNotLoaded marks the keys that Web3Signer would not load.
func (f *finder) markNotLoaded() {
	w := &f.web3Signer
	for _, key := range f.Keys {
		if w.found && key.Format != Wallet && !w.ofLighthouse[key] {
			key.NotLoaded = w.whyNotLoaded(key)
		}
	}
}

func (w *web3SignerFiles) whyNotLoaded(key *Key) string {
	reason := "no Web3Signer configuration file refers to this keystore (it may still be loaded through " +
		"--keystores-path)"
	for _, file := range w.namedBy[key] {
		reason = w.faultOf(file)
		if reason == "" {
			break
		}
	}
	return reason
}

// faultOf says why Web3Signer would pass over a configuration file, or returns "".
func (w *web3SignerFiles) faultOf(file string) string {
	if file == w.stream {
		return ""
	}
	if fault := faultOfName(file); fault != "" {
		return fault
	}
	for folder := filepath.Dir(file); folder != filepath.Dir(folder); {
		folder = filepath.Dir(folder)
		if w.folders[folder] {
			return "its configuration file is in a subfolder of the folder that has the other configuration files"
		}
	}
	return ""
}

func faultOfName(file string) string {
	switch base := filepath.Base(file); {
	case !yamlName.MatchString(base):
		return "the name of its configuration file does not end in .yaml or .yml"
	case strings.HasPrefix(base, "."):
		return "its configuration is a hidden file"
	}
	return ""
}
