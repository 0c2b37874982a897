package keys

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

const (
	FlagKeysFile = "keys-file"
	// maxKeysFile limits the size of --keys-file, in bytes. It is enough for a million keys in UTF-16.
	maxKeysFile = 256 << 20
	// thousands matches a thousands separator, as various languages write it, and the three digits after it.
	thousands = `[,'\x{a0}\x{202f}][0-9]{3}`
)

// keyUse says which keys a command takes.
type keyUse int

const (
	severalKeys keyUse = iota
	oneKey
	// shownKey means that the command takes one key, of which the first digits are enough. Only read-only commands use it.
	shownKey
)

var (
	validatorIndex = regexp.MustCompile(`^(index:)?(0|[1-9][0-9]{0,17})$`)
	// groupedNumber matches an ambiguous number such as 1,234, which could be one validator index or a list of two.
	groupedNumber = regexp.MustCompile(`(?:^|\s|")((?:[1-9][0-9]{0,2}|[1-9]` + thousands + `)` + thousands + `),?(?:$|\s|")`)
)

// takeKeys lets a command accept public keys and validator indexes, as arguments, as lists, or in a file. They are resolved
// to full public keys, without duplicates, before the command's RunE is called. The value of the flag --into is resolved in
// the same way.
func takeKeys(a *kit.App, cmd *cobra.Command, use keyUse) *cobra.Command {
	cmd.Flags().String(FlagKeysFile, "", "file with public keys or validator indexes, in place of PUBLICKEY; - for standard input")
	_ = cmd.MarkFlagFilename(FlagKeysFile)
	kit.WithoutVariable(cmd, FlagKeysFile)
	run := cmd.RunE
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		names, err := keyNames(cmd, args, use)
		if err != nil {
			return err
		}
		if use != severalKeys && len(names) == 0 {
			return kit.Usagef("%s needs a public key, got none", kit.CommandPath(cmd))
		}
		if use != severalKeys && len(names) > 1 {
			return kit.Usagef("%s takes one public key, got %d", kit.CommandPath(cmd), len(names))
		}
		lookup := &keyLookup{cmd: cmd, app: a, abbreviated: use == shownKey}
		defer lookup.close()
		keys, err := lookup.all(names)
		if err != nil {
			return err
		}
		if err := lookup.flag("into"); err != nil {
			return err
		}
		return run(cmd, keys)
	}
	return cmd
}

// keyName is a public key, its abbreviation or a validator index, in lower case. Errors show its position but not its
// text, because the text could be a secret that was pasted by mistake.
type keyName struct{ text, where string }

func (n keyName) isIndex() bool { return validatorIndex.MatchString(n.text) }

// keyNames reads the keys from the arguments and from --keys-file. A list that is given but empty is an error, because some
// commands act on all keys if they get none.
func keyNames(cmd *cobra.Command, args []string, use keyUse) (names []keyName, err error) {
	var files []string
	if cmd.Flags().Changed(FlagKeysFile) {
		files = append(files, kit.FlagText(cmd, FlagKeysFile))
	}
	for i, arg := range args {
		if arg == "-" {
			files = append(files, arg)
			continue
		}
		// The argument may come from $(cat FILE) with a UTF-16 file. The shell drops the zero bytes, which leaves ASCII text
		// after a byte-order mark. Remove that mark.
		more, err := splitKeys(strings.TrimPrefix(arg, "\xff\xfe"), fmt.Sprintf("argument %d", i+1), use)
		if err != nil {
			return nil, err
		}
		names = append(names, more...)
	}
	for _, file := range files {
		more, err := readKeys(cmd, file, use)
		if err != nil {
			return nil, err
		}
		names = append(names, more...)
	}
	if len(names) == 0 && len(args)+len(files) > 0 {
		return nil, kit.Usagef("the list of keys is empty")
	}
	return names, nil
}

func readKeys(cmd *cobra.Command, file string, use keyUse) (names []keyName, err error) {
	from := cmd.InOrStdin()
	label := "standard input"
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, kit.Usagef("--%s: %w", FlagKeysFile, err)
		}
		defer f.Close()
		from = f
		label = file
	}
	raw, err := textfile.ReadAll(from, "the list", maxKeysFile)
	if err == nil {
		raw, err = textfile.Document(raw)
	}
	if err != nil {
		return nil, kit.Usagef("%s: %w", label, err)
	}
	if table := findKeyTable(string(raw)); table != nil {
		return table.keys(label)
	}
	for i, line := range strings.Split(string(raw), "\n") {
		line, _, _ = strings.Cut(line, "#")
		where := fmt.Sprintf("%s, line %d", label, i+1)
		more, err := splitKeys(strings.TrimPrefix(strings.TrimSpace(line), "- "), where, use)
		if err != nil {
			return nil, err
		}
		// A number on the same line as a public key could be a row number or a balance, so it must not be taken as an index.
		if slices.ContainsFunc(more, func(n keyName) bool { return n.isIndex() != more[0].isIndex() }) {
			return nil, kit.Usagef("%s has public keys and numbers: keep one column, either the keys or their validator indexes", where)
		}
		names = append(names, more...)
	}
	return names, nil
}

// splitKeys splits a list of keys at spaces and punctuation, so it also accepts a JSON list.
func splitKeys(text, where string, use keyUse) ([]keyName, error) {
	if m := groupedNumber.FindStringSubmatch(text); m != nil {
		return nil, kit.Usagef("%s: %s can be one validator index or several: "+
			"write an index with digits only, and put spaces between several", where, m[1])
	}
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool {
		return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) || strings.ContainsRune(`,;"'[]“”`, r)
	})
	names := make([]keyName, len(words))
	for i, word := range words {
		n := keyName{word, where}
		if len(words) > 1 {
			n.where += fmt.Sprintf(", item %d", i+1)
		}
		_, err := validator.ParsePublicKey(word)
		if err != nil && !n.isIndex() && !use.allowsAbbreviation(word) {
			hint := "give all of its digits, or a validator index"
			if use == shownKey {
				hint = "give all of its digits, or at least the first four, or a validator index"
			}
			return nil, kit.Usagef("%s: %w; %s", n.where, withoutCharacter(err, word), hint)
		}
		names[i] = n
	}
	return names, nil
}

// withoutCharacter replaces the parse error of word with one that gives only the position of the invalid character, because
// word could be a secret. It returns err unchanged if all digits are hexadecimal.
func withoutCharacter(err error, word string) error {
	digits := strings.TrimPrefix(word, "0x")
	if i := strings.IndexFunc(digits, func(r rune) bool { return !unicode.Is(unicode.ASCII_Hex_Digit, r) }); i >= 0 {
		return fmt.Errorf("%w: character %d is not a hexadecimal digit", validator.ErrPublicKey, len(word)-len(digits)+i+1)
	}
	return err
}

// keyLookup resolves keyNames to whole public keys. It contacts the servers only for abbreviations and validator indexes.
type keyLookup struct {
	cmd         *cobra.Command
	app         *kit.App
	abbreviated bool

	client *client.Client
	// keys contains the result of candidates, sorted by public key.
	keys []wire.Key
	// byIndex maps a validator index to positions in keys.
	byIndex map[string][]int
	// derived maps a derivation index to its public key.
	derived map[string]string
}

func (l *keyLookup) close() {
	if l.client != nil {
		l.client.Close()
	}
}

func (l *keyLookup) all(names []keyName) ([]string, error) {
	keys := []string{}
	seen := map[string]bool{}
	for _, name := range names {
		key, err := l.one(name)
		if err != nil {
			return nil, err
		}
		if !seen[key] {
			keys = append(keys, key)
			seen[key] = true
		}
	}
	return keys, nil
}

// flag resolves the key in the named flag to a full public key. It does nothing if the command has no such flag.
func (l *keyLookup) flag(name string) error {
	names, err := splitKeys(kit.FlagText(l.cmd, name), "--"+name, oneKey)
	if err != nil || len(names) == 0 {
		return err
	}
	if len(names) > 1 {
		return kit.Usagef("--%s takes one public key, got %d", name, len(names))
	}
	key, err := l.one(names[0])
	if err != nil {
		return err
	}
	return l.cmd.Flags().Set(name, key)
}

func (l *keyLookup) one(name keyName) (_ string, err error) {
	if key, err := validator.ParsePublicKey(name.text); err == nil {
		return key.String(), nil
	}
	if l.client == nil {
		l.client, err = kit.ConnectionOf(l.cmd).Open(l.cmd, l.app)
		if err != nil {
			return "", err
		}
	}
	ctx := l.cmd.Context()
	if name.isIndex() {
		key, err := l.ofIndex(ctx, name.text)
		if !errors.Is(err, errNoIndex) || !l.abbreviated || !shortKey.MatchString(name.text) || len(l.beginningWith(name.text)) == 0 {
			return key, err
		}
	}
	return keyOfAbbreviation(ctx, l.client, name.text)
}

var errNoIndex = errors.New("no key of the cluster has the validator index")

// ofIndex resolves the validator index in text to a public key. A bare number can be ambiguous: 1234 could also be the first
// digits of another public key (see "keys show"), or another key's derivation index (see "keys list"). In that case ofIndex
// fails, and the user must write "index:1234".
func (l *keyLookup) ofIndex(ctx context.Context, text string) (string, error) {
	number, explicit := strings.CutPrefix(text, "index:")
	if err := l.load(ctx, number); err != nil {
		return "", fmt.Errorf("look up validator indexes: %w", err)
	}
	places := l.byIndex[number]
	if len(places) == 0 {
		return "", fmt.Errorf("%w %s: give the whole public key; the servers know indexes only with --beacon-api", errNoIndex, number)
	}
	if len(places) > 1 {
		return "", fmt.Errorf("%d keys have the validator index %s: give the whole public key", len(places), number)
	}
	key := l.keys[places[0]].Pubkey
	if explicit {
		return key, nil
	}
	ambiguous := func(meaning, other string) error {
		return fmt.Errorf("%s is the validator index of %s, and %s of %s: write index:%s for the first, or give the whole public key",
			number, key, meaning, other, number)
	}
	for _, other := range l.beginningWith(number) {
		if other.Pubkey != key {
			return "", ambiguous("the beginning", other.Pubkey)
		}
	}
	if other := l.derived[number]; other != "" && other != key && !l.abbreviated {
		return "", ambiguous("the derivation index", other)
	}
	return key, nil
}

// beginningWith returns the keys that begin with digits. It returns nil if digits is not a valid abbreviation of a key.
func (l *keyLookup) beginningWith(digits string) []wire.Key {
	if !shortKey.MatchString(digits) {
		return nil
	}
	place := func(text string) int {
		i, _ := slices.BinarySearchFunc(l.keys, text, func(key wire.Key, text string) int { return strings.Compare(key.Pubkey, text) })
		return i
	}
	return l.keys[place("0x"+digits):place("0x"+digits+"g")]
}

func (l *keyLookup) load(ctx context.Context, number string) (err error) {
	if l.byIndex != nil {
		return nil
	}
	l.keys, err = l.candidates(ctx, number)
	if err != nil {
		return err
	}
	l.byIndex = map[string][]int{}
	l.derived = map[string]string{}
	for i, key := range l.keys {
		if key.ValidatorIndex != nil {
			index := strconv.FormatInt(*key.ValidatorIndex, 10)
			l.byIndex[index] = append(l.byIndex[index], i)
		}
		if key.Path != "" {
			l.derived[strconv.FormatInt(key.Index, 10)] = key.Pubkey
		}
	}
	return nil
}

// candidates returns all keys. A command that shows one key needs only those that its number can mean, if the servers can find them.
func (l *keyLookup) candidates(ctx context.Context, number string) (keys []wire.Key, _ error) {
	if l.abbreviated {
		meant, err := keysMeantBy(ctx, l.client, number)
		if p, refused := errors.AsType[*client.Problem](err); !refused || p.Field != "validatorIndex" {
			return meant, err
		}
	}
	for key, err := range l.client.Keys(ctx, "") {
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// keysMeantBy returns the keys that have the number as their validator index or their first digits, sorted by public key.
func keysMeantBy(ctx context.Context, c *client.Client, number string) ([]wire.Key, error) {
	index, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return nil, err
	}
	keys, err := c.KeysWithValidatorIndex(ctx, index)
	if err != nil || !shortKey.MatchString(number) {
		return keys, err
	}
	similar, _, err := keysWithPrefix(ctx, c, number)
	keys = append(keys, similar...)
	slices.SortFunc(keys, func(a, b wire.Key) int { return strings.Compare(a.Pubkey, b.Pubkey) })
	return slices.CompactFunc(keys, func(a, b wire.Key) bool { return a.Pubkey == b.Pubkey }), err
}

// publicKeys parses the arguments that takeKeys gives a command.
func publicKeys(args []string) (keys []validator.PublicKey, err error) {
	keys = make([]validator.PublicKey, len(args))
	for i, arg := range args {
		keys[i], err = validator.ParsePublicKey(arg)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", client.ErrAnswer, err)
		}
	}
	return keys, nil
}
