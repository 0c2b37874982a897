package finder

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/textfile"
)

const (
	// headSize is how much of every file is read. Data folders contain large databases and logs.
	headSize = 64 << 10

	reasonNoKey = "not a keystore"
	appleDouble = "\x00\x05\x16\x07"
)

var (
	keystoreName = regexp.MustCompile(`(?i)^((voting-|all-accounts\.)?keystore(-m_.*|-\d+)?|(0x)?[0-9a-f]{96})\.json(\.txt|\.bak)?$`)
	// jsonName includes the UUIDs of ethdo and Dirk.
	jsonName     = regexp.MustCompile(`(?i)\.json$|^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	yamlName     = regexp.MustCompile(`(?i)\.ya?ml$`)
	runtimeName  = regexp.MustCompile(`(?i)(^|\.)(lock|log|pid|sock|ipc|jar)($|[.-]\d|\.(gz|xz|zst|bz2)$)`)
	databaseName = regexp.MustCompile(`^(slashing_protection\.sqlite3?|validator\.db)$`)

	historyStart = regexp.MustCompile(
		`^\{\s*"(metadata"\s*:\s*\{\s*"(interchange_format|genesis_validators_root)|data"\s*:\s*\[\s*\{\s*"(pubkey|signed_))`)
	// answerStart begins the answer of the keymanager API to DELETE, which has a history and no keystores.
	answerStart = regexp.MustCompile(`^\{\s*"data"\s*:\s*\[\s*\{\s*"(status|message)"`)
	// keyRemains matches what is left of keys in a file that cannot be parsed.
	keyRemains = regexp.MustCompile(`^[\[{\s]+"(cry|keystores"|voting_keystore)|"crypto"\s*:\s*\{\s*($|"(k|c))|"kdf\\?"\s*:|` +
		`"interchange_format_version\\?"\s*:|` +
		`(?s:checksum.*aes-128-ctr|aes-128-ctr.*checksum)|(?m:^[\s-]*(voting_public_key|voting_keystore_path|keystorefile|` +
		`privatekey):|^\s*type:\W*file-)`)
)

// markers are in every file that visit gets something from; other files are not parsed.
var markers = []string{
	`"cry`, "crypto:", "kdf", "aes-128-ctr", `"keystores"`, `"uuid"`, "voting_", "interchange_format", "public_shares",
	"type:", `"type"`, "privatekey", "keystorefile", `"remote`, `"url"`, "kind:", `"kind"`,
}

// sketch makes ASCII words searchable in any Unicode encoding, also in a damaged file.
func sketch(raw []byte) []byte {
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

func hasMarker(sketched []byte) bool {
	if bytes.Count(sketched, []byte{1}) > 16 { // binary data contains short markers by chance
		return bytes.Contains(sketched, []byte("aes-128-ctr"))
	}
	return slices.ContainsFunc(markers, func(m string) bool { return bytes.Contains(sketched, []byte(m)) })
}

// isHistory needs only the start of a file: complete histories have gigabytes.
func isHistory(sketched []byte) bool {
	if answerStart.Match(sketched) {
		return bytes.Contains(sketched, []byte(`"slashing_protection"`))
	}
	return historyStart.Match(sketched) &&
		(bytes.Contains(sketched, []byte(`"interchange_format`)) || bytes.Contains(sketched, []byte(`"signed_`)))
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

// unreadable is the kind of a file of which only the name is known.
func unreadable(name string) Kind {
	switch base := filepath.Base(name); {
	case jsonName.MatchString(base):
		return Damaged
	case runtimeName.MatchString(base), databaseName.MatchString(base):
		return Harmless
	}
	return Unavailable
}

// examine adds a file to the result.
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
		f.leave(one.Name, Harmless, "deleted during the search")
	case err != nil:
		f.leave(one.Name, unreadable(one.Name), "cannot read the file: "+cause(err))
	case bytes.HasPrefix(head, []byte(appleDouble)), strings.HasPrefix(base, "._") && !hasMarker(sketch(head)):
		f.leave(one.Name, Harmless, "file attributes of macOS")
	case databaseName.MatchString(base):
		f.leave(one.Name, Harmless, "slashing protection database: export it with the validator client (EIP-3076)")
	case base == ".disable":
		f.disabled[filepath.Dir(one.Name)] = true
		f.leave(one.Name, Harmless, "marks a disabled key of Nimbus")
	case f.examineArchive(one, r, head):
	default:
		f.examineText(one, r, head)
	}
}

func (f *finder) examineText(one file, rest io.Reader, head []byte) {
	sketched := sketch(head)
	base := filepath.Base(one.Name)
	defer clear(sketched)
	if isHistory(sketched) {
		f.Histories = append(f.Histories, one.Source)
		return
	}
	// Large JSON without markers, such as deposit data, is not worth its memory.
	largeJSON := len(head) == headSize && startsLikeJSON(sketched)
	named := keystoreName.MatchString(base) || base == definitionsFile || base == customPasswordsFile ||
		jsonName.MatchString(base) && !largeJSON
	if named || hasMarker(sketched) || largeJSON && hasLaterMarker(rest) {
		f.examineDocument(one, named, sketched)
		return
	}
	f.leave(one.Name, Harmless, reasonNoKey)
}

func hasLaterMarker(rest io.Reader) bool {
	const overlap = 128
	window := make([]byte, overlap+headSize)
	for range textfile.MaxDocument / headSize {
		n, err := io.ReadFull(rest, window[overlap:])
		if found := hasMarker(sketch(window[:overlap+n])); found || err != nil {
			return found
		}
		copy(window, window[headSize:])
	}
	return false
}

// examineDocument parses a file. Named says that its name promises valid JSON or YAML.
func (f *finder) examineDocument(one file, named bool, sketched []byte) {
	base := filepath.Base(one.Name)
	text, err := one.Text()
	defer clear(text)
	d := &document{finder: f, file: one}
	if err == nil {
		err = d.read(text)
	}
	switch {
	case err != nil && (named || d.entries > 0 || keyRemains.Match(sketched)):
		f.invalid(one, sketched, err)
	case d.entries > 0:
	case keystoreName.MatchString(base) || keyRemains.Match(sketched):
		f.leave(one.Name, Damaged, "looks like a key, but is incomplete or in an unknown format")
	default:
		f.leave(one.Name, Harmless, reasonNoKey)
	}
}

func (f *finder) invalid(one file, sketched []byte, err error) {
	switch {
	case bytes.Contains(sketched, []byte(`"interchange_format_version`)) && !bytes.Contains(sketched, []byte("crypto")):
		f.Histories = append(f.Histories, one.Source) // its keys must not be imported without it
	case filepath.Base(one.Name) == definitionsFile:
		f.leave(one.Name, Unavailable, cause(err))
	default:
		f.leave(one.Name, Damaged, cause(err))
	}
}
