package keyarg

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const FlagKeysFile = "keys-file"

// Use says which keys a command takes.
type Use int

const (
	Several Use = iota
	One
	// Shown means that the command takes one key, of which the first digits are enough. Only
	// read-only commands use it.
	Shown
)

// Take lets a command accept public keys, validator indexes and ranges of derivation indexes
// (seed:64-127), as arguments or in a file. They are resolved to full public keys, without
// duplicates, before the command's RunE is called. The value of the flag --into is resolved in the
// same way.
func Take(a *kit.App, cmd *cobra.Command, use Use) *cobra.Command {
	cmd.Flags().String(FlagKeysFile, "",
		"file with public keys or validator indexes, in place of PUBLICKEY; - for standard input")
	_ = cmd.MarkFlagFilename(FlagKeysFile)
	kit.WithoutVariable(cmd, FlagKeysFile)
	cmd.SetFlagErrorFunc(flagOrRangeError)
	run := cmd.RunE
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		names, err := keyNames(cmd, args, use)
		if err != nil {
			return err
		}
		if use != Several && len(names) == 0 {
			return kit.Usagef("%s needs a public key, got none", kit.CommandPath(cmd))
		}
		if use != Several && len(names) > 1 {
			return kit.Usagef("%s takes one public key, got %d", kit.CommandPath(cmd), len(names))
		}
		lookup := &keyLookup{cmd: cmd, app: a, use: use}
		defer lookup.close()
		keys, err := lookup.resolveAll(names)
		if err != nil {
			return err
		}
		if err := lookup.resolveFlag("into"); err != nil {
			return err
		}
		return run(cmd, keys)
	}
	return cmd
}

// flagOrRangeError explains the error for a range with a space, such as "seed:4 -11", whose second
// half looks like a flag.
func flagOrRangeError(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if ok && validatorIndex.MatchString(unknown.GetSpecifiedName()) {
		return kit.Usagef("%w: %w", err, errMisspelledRange)
	}
	return kit.FlagError(cmd, err)
}

// keyLookup resolves keyNames to whole public keys. It contacts the servers only for abbreviations
// and indexes.
type keyLookup struct {
	cmd *cobra.Command
	app *kit.App
	use Use

	client *client.Client
	// keys has every key that the names of the last load can stand for, sorted by public key. It may
	// have others.
	keys []wire.Key
	// byIndex maps a validator index to positions in keys.
	byIndex map[string][]int
	// derived maps a derivation index to its public key.
	derived map[string]string
	// seed has the keys of the ranges that loadSeed was last given.
	seed *seedKeys
}

func (l *keyLookup) close() {
	if l.client != nil {
		l.client.Close()
	}
}

func (l *keyLookup) resolveAll(names []keyName) ([]string, error) {
	keys := []string{}
	seen := map[string]bool{}
	if err := l.loadSeed(names); err != nil {
		return nil, err
	}
	for i, name := range names {
		if i%namesPerLoad == 0 {
			if err := l.load(names[i:min(i+namesPerLoad, len(names))]); err != nil {
				return nil, err
			}
		}
		if err := l.cmd.Context().Err(); err != nil {
			return nil, fmt.Errorf("look up the keys: %w", err)
		}
		named, err := l.resolveSeveral(name)
		if err != nil {
			return nil, err
		}
		for _, key := range named {
			if !seen[key] {
				keys = append(keys, key)
				seen[key] = true
			}
		}
	}
	return keys, nil
}

// resolveSeveral returns the keys that a name stands for. It can omit keys that it has returned
// before.
func (l *keyLookup) resolveSeveral(name keyName) ([]string, error) {
	if name.kind != seedName || l.use != Several {
		key, err := l.resolveOne(name)
		return []string{key}, err
	}
	r, err := parseSeedRange(name.text)
	if err != nil {
		return nil, err
	}
	return l.seed.take(r)
}

// resolveFlag resolves the key in the named flag to a full public key. It does nothing if the
// command has no such flag.
func (l *keyLookup) resolveFlag(name string) error {
	names, err := keysOfFlag(l.cmd, name, One)
	if err != nil || len(names) == 0 {
		return err
	}
	if len(names) > 1 {
		return kit.Usagef("--%s takes one public key, got %d", name, len(names))
	}
	key, err := l.resolveAlone(names[0])
	if err != nil {
		return err
	}
	return l.cmd.Flags().Set(name, key)
}

// resolveAlone resolves a name that is not part of a list.
func (l *keyLookup) resolveAlone(name keyName) (string, error) {
	names := []keyName{name}
	if err := l.loadSeed(names); err != nil {
		return "", err
	}
	if err := l.load(names); err != nil {
		return "", err
	}
	return l.resolveOne(name)
}

func (l *keyLookup) resolveOne(name keyName) (string, error) {
	if key, err := validator.ParsePublicKey(name.text); err == nil {
		return key.String(), nil
	}
	if name.kind == seedName {
		return l.resolveSeedIndex(name.text)
	}
	if postQuantumKey.MatchString(name.text) {
		key, err := l.resolvePQKey(name.text)
		if !client.IsType(err, client.TypeNotFound) || len(l.beginningWith(strings.TrimPrefix(name.text, "0x"))) == 0 {
			return key, err
		}
	}
	if name.isIndex() {
		key, err := l.resolveValidatorIndex(name.text)
		mayBeAbbreviation := l.use == Shown && shortKey.MatchString(name.text)
		if !errors.Is(err, errNoIndex) || !mayBeAbbreviation || len(l.beginningWith(name.text)) == 0 {
			return key, err
		}
	}
	return l.resolveAbbreviation(name.text)
}

// postQuantumKey matches the key that a validator has from the Izar fork on.
var postQuantumKey = regexp.MustCompile(`^0x[0-9a-f]{80}$`)

func (l *keyLookup) resolvePQKey(text string) (string, error) {
	var publicKey leanxmss.PublicKey
	if err := errors.Join(publicKey.UnmarshalText([]byte(text)), l.connect()); err != nil {
		return "", err
	}
	key, err := l.client.KeyOfPQKey(l.cmd.Context(), publicKey)
	return key.Pubkey, err
}

func (l *keyLookup) connect() (err error) {
	if l.client == nil {
		l.client, err = kit.ConnectionOf(l.cmd).Open(l.cmd, l.app)
	}
	return err
}

// resolveSeedIndex resolves a derivation index, such as seed:64. It refuses a range of several
// keys.
func (l *keyLookup) resolveSeedIndex(text string) (string, error) {
	r, err := parseSeedRange(text)
	if err != nil {
		return "", err
	}
	if r.last != r.first {
		return "", kit.Usagef("%s takes one public key here, but %s names %d",
			kit.CommandPath(l.cmd), text, r.last-r.first+1)
	}
	at, _, err := l.seed.positions(r)
	if err != nil {
		return "", err
	}
	return l.seed.keys[at].pubkey, nil
}

var errNoIndex = errors.New("no key of the cluster has the validator index")

// resolveValidatorIndex resolves the validator index in text to a public key. A bare number can be
// ambiguous: 1234 could also be the first digits of another public key (see "keys show"), or
// another key's derivation index (see "keys list"). In that case resolveValidatorIndex fails, and
// the user must write "index:1234".
func (l *keyLookup) resolveValidatorIndex(text string) (string, error) {
	number, explicit := strings.CutPrefix(text, "index:")
	positions := l.byIndex[number]
	if len(positions) == 0 {
		return "", fmt.Errorf("%w %s: if you mean the seed index (INDEX in keysteward keys list), write %s%[2]s. "+
			"Otherwise give the whole public key. Validator indexes are available only if the servers run "+
			"with --beacon-api",
			errNoIndex, number, SeedPrefix)
	}
	if len(positions) > 1 {
		return "", fmt.Errorf("%d keys have the validator index %s: give the whole public key", len(positions), number)
	}
	key := l.keys[positions[0]].Pubkey
	if explicit {
		return key, nil
	}
	ambiguous := func(meaning, other, way string) error {
		return fmt.Errorf(
			"%s is ambiguous: it is the validator index of %s, and %s of %s: write index:%s for the first key, or %s",
			number,
			key,
			meaning,
			other,
			number,
			way,
		)
	}
	for _, other := range l.beginningWith(number) {
		if other.Pubkey != key {
			return "", ambiguous("the beginning", other.Pubkey, "give the whole public key")
		}
	}
	if other := l.derived[number]; other != "" && other != key && l.use != Shown {
		return "", ambiguous("the derivation index", other, SeedPrefix+number+" for the second")
	}
	return key, nil
}

// beginningWith returns the keys that begin with digits. It returns nil if digits is not a valid
// abbreviation of a key.
func (l *keyLookup) beginningWith(digits string) []wire.Key {
	if !shortKey.MatchString(digits) {
		return nil
	}
	place := func(text string) int {
		i, _ := slices.BinarySearchFunc(l.keys, text, func(key wire.Key, text string) int {
			return strings.Compare(key.Pubkey, text)
		})
		return i
	}
	// "g" sorts after every hexadecimal digit.
	return l.keys[place("0x"+digits):place("0x"+digits+"g")]
}

// PublicKeys parses the arguments that Take gives a command.
func PublicKeys(args []string) (keys []validator.PublicKey, err error) {
	keys = make([]validator.PublicKey, len(args))
	for i, arg := range args {
		keys[i], err = validator.ParsePublicKey(arg)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", client.ErrAnswer, err)
		}
	}
	return keys, nil
}

// OfFlag returns the public key that a flag of a read-only command names, in any form that `keys
// show` accepts.
func OfFlag(cmd *cobra.Command, c *client.Client, flag string) (string, error) {
	names, err := keysOfFlag(cmd, flag, Shown)
	if err != nil {
		return "", err
	}
	if len(names) != 1 {
		return "", kit.Usagef("--%s takes one public key, got %d", flag, len(names))
	}
	lookup := &keyLookup{cmd: cmd, client: c, use: Shown}
	return lookup.resolveAlone(names[0])
}

const publicKeyDigits = 96

// shortKey matches a public key in the abbreviated form that tables and the web page show.
var shortKey = regexp.MustCompile(`^(?:0x)?([0-9a-f]{4,95})(?:(?:…|\.\.\.)([0-9a-f]*))?$`)

// printedKey matches a result of [kit.Abbreviated].
var printedKey = regexp.MustCompile(`^0x[0-9a-f]{10}(…|\.\.\.)$`)

// allowsAbbreviation reports whether word is accepted as an abbreviated public key. Commands that
// change a key accept only the form that tables print: ten digits and an ellipsis. With ten digits,
// a typo is unlikely to select another key. The ellipsis shows that the key was shortened on
// purpose, and not cut off by accident.
func (u Use) allowsAbbreviation(word string) bool {
	if u == Shown {
		return shortKey.MatchString(word)
	}
	return printedKey.MatchString(word) || postQuantumKey.MatchString(word)
}

// keysWithPrefix returns up to a page of the keys that begin with these hex digits.
func keysWithPrefix(ctx context.Context, c *client.Client, digits string) (keys []wire.Key, more bool, err error) {
	// Pad the prefix with zeros to get a cursor, which is the public key after which the page
	// begins.
	from := digits[:min(len(digits), wire.MaxPrefixDigits)]
	page, err := c.KeyPage(ctx, "", "0x"+from+strings.Repeat("0", publicKeyDigits-len(from)))
	keys = slices.DeleteFunc(page.Keys, func(key wire.Key) bool { return !strings.HasPrefix(key.Pubkey, "0x"+digits) })
	return keys, page.NextCursor != "" && len(keys) == len(page.Keys), err
}

// resolveAbbreviation returns the one public key that the abbreviation text stands for. text must
// match shortKey.
func (l *keyLookup) resolveAbbreviation(text string) (string, error) {
	parts := shortKey.FindStringSubmatch(text)
	keys := slices.Clone(l.beginningWith(parts[1]))
	keys = slices.DeleteFunc(keys, func(key wire.Key) bool { return !strings.HasSuffix(key.Pubkey, parts[2]) })
	switch {
	case len(keys) > 1:
		return "", fmt.Errorf("several public keys begin with %s: give more digits", text)
	case len(keys) == 0:
		return "", fmt.Errorf("no public key matches %s: see keysteward keys list",
			kit.Abbreviated("0x"+strings.TrimPrefix(parts[0], "0x")))
	}
	return keys[0].Pubkey, nil
}
