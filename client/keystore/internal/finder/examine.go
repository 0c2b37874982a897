package finder

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
)

const (
	// headSize is the number of bytes that are read from every file. Binary files and logs are not
	// read further, because data folders contain large ones.
	headSize = 64 << 10

	reasonNoKey = "not a keystore"
	appleDouble = "\x00\x05\x16\x07"
	// zeroPadding occurs in databases, but in no encoding of text.
	zeroPadding = "\x00\x00\x00\x00\x00\x00\x00\x00"
)

var (
	keystoreName = regexp.MustCompile(
		`(?i)^((voting-|all-accounts\.)?keystore(-m_.*|-\d+)?|(0x)?[0-9a-f]{96})\.json(\.txt|\.bak)?$`)
	// jsonName matches the names of JSON files. These include UUIDs, which ethdo and Dirk use as
	// file names.
	jsonName     = regexp.MustCompile(`(?i)\.json$|^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	yamlName     = regexp.MustCompile(`(?i)\.ya?ml$`)
	runtimeName  = regexp.MustCompile(`(?i)(^|\.)(lock|log|pid|sock|ipc|jar)($|[.-]\d|\.(gz|xz|zst|bz2)$)`)
	databaseName = regexp.MustCompile(`^(slashing_protection\.sqlite3?|validator\.db)$`)

	historyStart = regexp.MustCompile(
		`^\{\s*"(metadata"\s*:\s*\{\s*"(interchange_format|genesis_validators_root)|` +
			`data"\s*:\s*\[\s*\{\s*"(pubkey|signed_))`)
	// answerStart matches the start of the keymanager API's answer to DELETE, which contains
	// slashing protection but no keystores.
	answerStart = regexp.MustCompile(`^\{\s*"data"\s*:\s*\[\s*\{\s*"(status|message)"`)
	// keyFragments matches text that is typical of keystores, key configurations and slashing
	// protection. It identifies such files even if they cannot be parsed.
	keyFragments = regexp.MustCompile(`^[\[{\s]+"(cry|keystores"|voting_keystore)|` +
		`"crypto"\s*:\s*\{\s*($|"(k|c))|"kdf\\?"\s*:|` +
		`"interchange_format_version\\?"\s*:|` +
		`(?s:checksum.*aes-128-ctr|aes-128-ctr.*checksum)|` +
		`(?m:^[\s-]*(voting_public_key|voting_keystore_path|keystorefile|privatekey):|^\s*type:\W*file-)`)
	// secretManifest matches the manifest of a Secret, or of an object that stands for one, even if
	// it cannot be parsed.
	secretManifest = regexp.MustCompile(`(?m)(^[\s-]*|[{,]\s*)["']?kind["']?\s*:[\s"']*\w*secret`)
	// longValue matches a word that is long enough to be a secret key.
	longValue = regexp.MustCompile(`[a-z0-9+/]{43}`)
)

// markers are substrings that show that a file is worth parsing for keys or their configuration.
// The list must cover every format that document.visit recognizes. A file without a marker is
// parsed only if its name suggests keys or JSON.
var markers = []string{
	`"cry`, "crypto:", "kdf", "aes-128-ctr", `"keystores"`, `"uuid"`, "voting_", "interchange_format", "public_shares",
	"type:", `"type"`, "privatekey", "keystorefile", `"remote`, `"url"`, "kind:", `"kind"`,
}

// foldASCII returns the ASCII characters of a text in lower case, without zero bytes. This makes
// ASCII words searchable in any Unicode encoding, even in a damaged file.
func foldASCII(raw []byte) []byte {
	text := make([]byte, 0, len(raw))
	for _, b := range raw {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		if b != 0 && b < 0x80 {
			text = append(text, b)
		}
	}
	return bytes.TrimSpace(text)
}

// isBinary recognizes a binary file by its many 0x01 bytes.
func isBinary(folded []byte) bool { return bytes.Count(folded, []byte{1}) > 16 }

func hasMarker(folded []byte) bool {
	if isBinary(folded) {
		// Look only for one long marker, because binary data contains short ones by chance.
		return containsAny(folded, "aes-128-ctr")
	}
	return containsAny(folded, markers...)
}

// isHistory reports whether a text is slashing protection. It needs only the start of the file,
// because a complete history can take gigabytes.
func isHistory(folded []byte) bool {
	if answerStart.Match(folded) {
		return bytes.Contains(folded, []byte(`"slashing_protection"`))
	}
	return historyStart.Match(folded) &&
		(bytes.Contains(folded, []byte(`"interchange_format`)) || bytes.Contains(folded, []byte(`"signed_`)))
}

func startsLikeJSON(text []byte) bool {
	text = bytes.TrimSpace(text)
	return len(text) == 0 || text[0] == '{' || text[0] == '[' || text[0] == '"'
}

func damagedIf(likeKey bool) Kind {
	if likeKey {
		return Damaged
	}
	return Harmless
}

// kindOfUnreadable classifies a file that cannot be read, by its name alone.
func kindOfUnreadable(name string) Kind {
	switch base := filepath.Base(name); {
	case jsonName.MatchString(base):
		return Damaged
	case runtimeName.MatchString(base), databaseName.MatchString(base):
		return Harmless
	}
	return Unavailable
}

// examine classifies a file and adds it to the result.
func (f *finder) examine(one file) {
	r, err := one.Open()
	var head []byte
	if err == nil {
		defer r.Close()
		head, err = io.ReadAll(io.LimitReader(r, headSize))
	}
	defer clear(head)
	switch base := filepath.Base(one.Name); {
	case errors.Is(err, fs.ErrNotExist) && !jsonName.MatchString(base):
		f.addOther(one.Name, Harmless, "deleted during the search")
	case err != nil:
		f.addOther(one.Name, kindOfUnreadable(one.Name), "cannot read the file: "+errorWithoutPath(err))
	case bytes.HasPrefix(head, []byte(appleDouble)), strings.HasPrefix(base, "._") && !hasMarker(foldASCII(head)):
		f.addOther(one.Name, Harmless, "macOS file attributes")
	case databaseName.MatchString(base):
		f.addOther(one.Name, Harmless, "slashing protection database: export it with the validator client (EIP-3076)")
	case base == ".disable":
		f.disabled[filepath.Dir(one.Name)] = true
		f.addOther(one.Name, Harmless, "marks a key as disabled in Nimbus")
	case f.examineArchive(one, r, head):
	default:
		f.examineText(one, r, head)
	}
}

func (f *finder) examineText(one file, rest io.Reader, head []byte) {
	folded := foldASCII(head)
	base := filepath.Base(one.Name)
	defer clear(folded)
	var found keyTraces
	found.scan(head)
	defer func() { f.expect(one.Name, found.messages) }()
	if isHistory(folded) {
		f.Histories = append(f.Histories, one.Source)
		return
	}
	if isRegistration(base, folded) {
		f.Registrations = append(f.Registrations, one.Source)
		return
	}
	large := len(head) == headSize
	isText := !isBinary(folded) && !containsAny(head, zeroPadding)
	if large && isText && !runtimeName.MatchString(base) {
		if err := found.scanRest(head, rest, f.limits.unpacked); err != nil {
			f.addOther(one.Name, kindOfUnreadable(one.Name), "cannot read the file: "+errorWithoutPath(err))
			return
		}
	}
	// A large JSON file without markers, such as deposit data, is not parsed, to save memory.
	largeJSON := large && startsLikeJSON(folded)
	smallJSON := jsonName.MatchString(base) && !largeJSON
	yamlFitsKey := yamlName.MatchString(base) && (large || longValue.Match(folded))
	isConfiguration := base == definitionsFile || base == customPasswordsFile
	named := keystoreName.MatchString(base) || isConfiguration || smallJSON || yamlFitsKey
	worthParsing := named || found.marked
	switch {
	case worthParsing && f.examineDocument(one, named, folded):
	case found.opaque != "":
		f.addOther(one.Name, Unavailable, found.opaque)
	case isText && !runtimeName.MatchString(base) && pointsToSecretsManager(folded):
		f.addOther(one.Name, Harmless, ReasonSecretsManager)
	default:
		f.addOther(one.Name, Harmless, reasonNoKey)
	}
}

// examineDocument parses a file as JSON or YAML, and reports whether it has added the file or its
// entries to the result. The parameter "named" is true if the file's name implies one of these
// formats, so that a parse error must be reported.
func (f *finder) examineDocument(one file, named bool, folded []byte) (added bool) {
	base := filepath.Base(one.Name)
	text, err := one.Text()
	defer clear(text)
	d := &document{finder: f, file: one}
	if err == nil {
		err = d.read(text)
	}
	switch {
	case err != nil && (named || d.entries > 0 || keyFragments.Match(folded) || secretManifest.Match(folded)):
		f.addUnparsable(one, folded, err)
	case d.entries > 0:
	case keystoreName.MatchString(base) || keyFragments.Match(folded):
		f.addOther(one.Name, Damaged, "looks like a key, but is incomplete or in an unknown format")
	default:
		return false
	}
	return true
}

func (f *finder) addUnparsable(one file, folded []byte, err error) {
	switch {
	case bytes.Contains(folded, []byte(`"interchange_format_version`)) && !bytes.Contains(folded, []byte("crypto")):
		// A damaged slashing protection file is still listed in Histories. Otherwise the keys could
		// be imported without their protection.
		f.Histories = append(f.Histories, one.Source)
	case filepath.Base(one.Name) == definitionsFile:
		f.addOther(one.Name, Unavailable, errorWithoutPath(err))
	default:
		f.addOther(one.Name, Damaged, errorWithoutPath(err))
	}
}
