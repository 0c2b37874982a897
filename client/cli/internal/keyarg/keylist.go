package keyarg

import (
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

const (
	// maxKeysFile limits the size of --keys-file, in bytes. It is enough for a million keys in
	// UTF-16.
	maxKeysFile = 256 << 20
	// maxKeyNames limits the memory for a file of short numbers. A file of public keys reaches
	// maxKeysFile first.
	maxKeyNames = 3_000_000
	// thousands matches a thousands separator, as various languages write it, and the three digits
	// after it.
	thousands = `[,'\x{a0}\x{202f}][0-9]{3}`
	// maxGroupedNumber is more than the length of any text that groupedNumber matches, in bytes.
	maxGroupedNumber = 40
	// rangeEnd matches one end of a range, or nothing.
	rangeEnd = `(?:(?:seeds?|index)[:=]?)?[{(]?[0-9]{0,10}[})]?`
	// rangeDash matches what people write between the two ends of a range.
	rangeDash = `(?:[\p{Pd}−~:…]{1,2}|\.{2,3}=?|to|through)`
)

var (
	validatorIndex = regexp.MustCompile(`^(index:)?(0|[1-9][0-9]{0,17})$`)
	// groupedNumber matches an ambiguous number such as 1,234, which could be one index or a list
	// of two.
	groupedNumber = regexp.MustCompile(`(?i)^(?:seed:(?:[0-9]{1,10}-)?)?((?:[1-9][0-9]{0,2}|[1-9]` +
		thousands + `)` + thousands + `),?$`)
	// attemptedKey matches the beginning of a word that was meant as a key, rather than as the name
	// or content of a column.
	attemptedKey = regexp.MustCompile(`^(0x|index:|[0-9]+$|[0-9a-f]{8})`)
	// misspelledRange matches a word that is a range in another notation, such as 0-63 or
	// index:0..63, or a part of a range with spaces.
	misspelledRange = regexp.MustCompile(`^(?:` + rangeEnd + rangeDash + rangeEnd + `|seeds?[:=]?[0-9]{0,10})$`)
)

var errMisspelledRange = errors.New(
	"this looks like a range, but only seed indexes can be ranges: write seed:64-127, without spaces")

var errNumberAfterSeedIndex = errors.New("a number after a seed index is ambiguous: " +
	"write a range as seed:64-127, another seed index as seed:127, and a validator index as index:127")

// keyName is a public key, its abbreviation, a validator index or a range of derivation indexes, in
// lower case. Errors show its position but not its text, because the text could be a secret that
// was pasted by mistake.
type keyName struct {
	text string
	kind nameKind
}

type nameKind int

const (
	publicKeyName nameKind = iota
	// numberName is a validator index without its prefix.
	numberName
	indexName
	seedName
	nameKindCount
)

func (n keyName) isIndex() bool { return n.kind == numberName || n.kind == indexName }

// keyList collects names in their order, without repetitions.
type keyList struct {
	use   Use
	names []keyName
	kinds map[string]nameKind
	// last is the previous word, which may come from an earlier line or argument.
	last string
}

func newKeyList(use Use) *keyList { return &keyList{use: use, kinds: make(map[string]nameKind)} }

// keyNames reads the keys from the arguments and from --keys-file. A list that is given but empty
// is an error, because some commands act on all keys if they get none.
func keyNames(cmd *cobra.Command, args []string, use Use) ([]keyName, error) {
	list := newKeyList(use)
	var files []string
	if cmd.Flags().Changed(FlagKeysFile) {
		files = append(files, kit.FlagText(cmd, FlagKeysFile))
	}
	for i, arg := range args {
		if arg == "-" && !continuesRange(args, i) {
			files = append(files, arg)
			continue
		}
		// The argument may come from $(cat FILE) with a UTF-16 file. The shell drops the zero
		// bytes, which leaves ASCII text after a byte-order mark. Remove that mark.
		if _, err := list.addWords(cmd.Context(), strings.TrimPrefix(arg, "\xff\xfe")); err != nil {
			return nil, withPosition(err, fmt.Sprintf("argument %d", i+1))
		}
	}
	for _, file := range files {
		if err := list.readInterruptibly(cmd.Context(), file, cmd.InOrStdin()); err != nil {
			return nil, err
		}
	}
	if len(list.names) == 0 && len(args)+len(files) > 0 {
		return nil, kit.Usagef("the list of keys is empty")
	}
	return list.names, nil
}

// continuesRange reports whether the dash at args[i] stands between an index and another argument,
// as in "4 - 11". Such a dash does not mean standard input.
func continuesRange(args []string, i int) bool {
	if i == 0 || i == len(args)-1 {
		return false
	}
	kind, err := Several.kindOf(strings.ToLower(args[i-1]))
	return err != nil || kind != publicKeyName
}

// keysOfFlag returns the names in the value of a flag.
func keysOfFlag(cmd *cobra.Command, flag string, use Use) ([]keyName, error) {
	list := newKeyList(use)
	if _, err := list.addWords(cmd.Context(), kit.FlagText(cmd, flag)); err != nil {
		return nil, withPosition(err, "--"+flag)
	}
	return list.names, nil
}

// readInterruptibly returns as soon as ctx ends, although a read from a pipe or terminal cannot be
// canceled. The list must not be used after an error.
func (l *keyList) readInterruptibly(ctx context.Context, file string, stdin io.Reader) error {
	done := make(chan error, 1)
	go func() { done <- l.read(ctx, file, stdin) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("read the list of keys: %w", ctx.Err())
	}
}

func (l *keyList) read(ctx context.Context, file string, from io.Reader) error {
	label := "standard input"
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return kit.Usagef("--%s: %w", FlagKeysFile, err)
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
		return kit.Usagef("%s: %w", label, err)
	}
	text := string(raw)
	if table := findKeyTable(text); table != nil {
		return table.addKeys(ctx, l, label)
	}
	return l.addLines(ctx, text, label)
}

func (l *keyList) addLines(ctx context.Context, text, label string) error {
	number := 0
	isFirst := true
	for line := range strings.Lines(text) {
		number++
		line, _, _ = strings.Cut(line, "#")
		has, err := l.addWords(ctx, strings.TrimPrefix(strings.TrimSpace(line), "- "))
		if bad, ok := errors.AsType[*nameError](err); ok && isFirst && bad.isText {
			return kit.Usagef("%s, line %d is neither a list of keys nor a header with the column pubkey: a CSV "+
				"file must begin with a header row in which the public key column is named pubkey", label, number)
		}
		if err != nil {
			return withPosition(err, fmt.Sprintf("%s, line %d", label, number))
		}
		// A number on the same line as a key could be a row number or a balance, so it must not be
		// taken as an index.
		if has.mixesKeysAndNumbers() {
			return kit.Usagef(
				"%s, line %d has public keys and numbers: keep one column, either the keys or their validator indexes",
				label, number)
		}
		isFirst = isFirst && has == kindSet{}
	}
	return nil
}

// kindSet says which kinds of names a text has.
type kindSet [nameKindCount]bool

func (s kindSet) mixesKeysAndNumbers() bool {
	if s[publicKeyName] {
		return s[numberName] || s[indexName]
	}
	return s[seedName] && s[numberName]
}

// nameError is an error in an argument or a line that names keys. The position of that text is
// added later, because formatting a position for every line would take longer than parsing the
// line.
type nameError struct {
	error

	// item is the number of the invalid word, starting at 1. It is 0 if the error is about the
	// whole text.
	item   int
	isText bool // isText is set if the word does not resemble any name of a key.
}

func (e *nameError) Unwrap() error { return e.error }

// withPosition adds the position of a text to its nameError. It returns other errors unchanged.
func withPosition(err error, where string) error {
	bad, ok := errors.AsType[*nameError](err)
	if !ok {
		return err
	}
	if bad.item > 0 {
		where += fmt.Sprintf(", item %d", bad.item)
	}
	return kit.Usagef("%s: %w", where, bad.error)
}

func separatesKeys(r rune) bool {
	if r <= unicode.MaxASCII {
		return unicode.IsSpace(r) || r == ',' || r == ';' || r == '"' || r == '\'' || r == '[' || r == ']'
	}
	return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) || r == '“' || r == '”'
}

// addWords adds the names in a text. It splits at spaces and punctuation, so it also accepts a JSON
// list.
func (l *keyList) addWords(ctx context.Context, text string) (has kindSet, err error) {
	if err := checkGroupedNumbers(text); err != nil {
		return has, err
	}
	item := 0
	for word := range strings.FieldsFuncSeq(text, separatesKeys) {
		if err := ctx.Err(); err != nil {
			return has, fmt.Errorf("read the list of keys: %w", err)
		}
		item++
		name := strings.ToLower(word)
		kind, err := l.add(name)
		if err != nil {
			if strings.TrimFunc(text, separatesKeys) == word {
				item = 0
			}
			isText := errors.Is(err, validator.ErrPublicKey) && !attemptedKey.MatchString(name)
			return has, &nameError{error: err, item: item, isText: isText}
		}
		has[kind] = true
	}
	return has, nil
}

func checkGroupedNumbers(text string) error {
	if !strings.ContainsAny(text, ",'\u00a0\u202f") {
		return nil
	}
	for field := range strings.FieldsFuncSeq(text, func(r rune) bool { return r <= ' ' || r == '"' }) {
		if len(field) < len("1,234") || len(field) > maxGroupedNumber {
			continue
		}
		if m := groupedNumber.FindStringSubmatch(field); m != nil {
			return &nameError{error: fmt.Errorf("%s could be one validator index or several: "+
				"write an index with digits only, and separate several with spaces", m[1])}
		}
	}
	return nil
}

// add checks a word in lower case, and adds it to the list unless it is a duplicate.
func (l *keyList) add(word string) (nameKind, error) {
	mayBeginRange := strings.HasPrefix(l.last, SeedPrefix) && !strings.Contains(l.last, "-")
	if mayBeginRange && validatorIndex.MatchString(word) && !strings.HasPrefix(word, "index:") {
		return numberName, errNumberAfterSeedIndex
	}
	l.last = word
	if kind, has := l.kinds[word]; has {
		return kind, nil
	}
	kind, err := l.use.kindOf(word)
	if err != nil {
		return kind, err
	}
	if len(l.names) == maxKeyNames {
		return kind, fmt.Errorf("the list names more than %d keys: split it", maxKeyNames)
	}
	l.kinds[word] = kind
	l.names = append(l.names, keyName{text: word, kind: kind})
	return kind, nil
}

func (u Use) kindOf(word string) (nameKind, error) {
	if strings.HasPrefix(word, SeedPrefix) {
		_, err := parseSeedRange(word)
		return seedName, err
	}
	_, err := validator.ParsePublicKey(word)
	switch {
	case err == nil:
		return publicKeyName, nil
	case validatorIndex.MatchString(word) && strings.HasPrefix(word, "index:"):
		return indexName, nil
	case validatorIndex.MatchString(word):
		return numberName, nil
	case u.allowsAbbreviation(word):
		return publicKeyName, nil
	case misspelledRange.MatchString(word):
		return 0, errMisspelledRange
	case u == Shown:
		return 0, fmt.Errorf("%w; give all of its digits, or at least the first four, or a validator index",
			withoutCharacter(err, word))
	}
	return 0, fmt.Errorf("%w; give all of its digits, or a validator index", withoutCharacter(err, word))
}

// withoutCharacter replaces the parse error of word with one that gives only the position of the
// invalid character, because word could be a secret. It returns err unchanged if all digits are
// hexadecimal.
func withoutCharacter(err error, word string) error {
	digits := strings.TrimPrefix(word, "0x")
	if i := strings.IndexFunc(digits, func(r rune) bool { return !unicode.Is(unicode.ASCII_Hex_Digit, r) }); i >= 0 {
		return fmt.Errorf("%w: character %d is not a hexadecimal digit",
			validator.ErrPublicKey, len(word)-len(digits)+i+1)
	}
	return err
}

// keyTable is a CSV file with a column "pubkey", as the web page exports it and as a spreadsheet
// saves it again.
type keyTable struct {
	rows   *csv.Reader
	column int
}

// findKeyTable returns nil unless the first row is the header of such a table.
func findKeyTable(text string) *keyTable {
	if !mentionsPubkeyColumn(text) {
		return nil
	}
	if strings.HasPrefix(text, "sep=") {
		// Excel declares the separator in such a line. Turn the line into a comment instead of
		// removing it, so that line numbers stay right.
		text = "#" + text
	}
	for _, separator := range ",;\t" {
		t := &keyTable{rows: csv.NewReader(strings.NewReader(text))}
		t.rows.Comma = separator
		t.rows.Comment = '#'
		t.rows.FieldsPerRecord = -1
		header, err := t.nextRow()
		t.column = slices.IndexFunc(header, func(name string) bool {
			return strings.EqualFold(strings.TrimSpace(name), "pubkey")
		})
		if err != nil || t.column < 0 {
			continue
		}
		if t.column > 0 {
			t.rows.Comment = 0 // A row can begin with a cell such as "#1".
		}
		return t
	}
	return nil
}

// mentionsPubkeyColumn reports whether "pubkey" occurs near the beginning of the text. This check
// comes first, because parsing a list in one long line as CSV would need many times its size in
// memory.
func mentionsPubkeyColumn(text string) bool {
	const maxHeader = 1 << 20
	return strings.Contains(strings.ToLower(text[:min(len(text), maxHeader)]), "pubkey")
}

// nextRow skips rows whose cells are all empty.
func (t *keyTable) nextRow() ([]string, error) {
	for {
		row, err := t.rows.Read()
		if err != nil || strings.TrimSpace(strings.Join(row, "")) != "" {
			return row, err
		}
	}
}

// addKeys adds the table's keys to list. It accepts only whole public keys, because a number in the
// column "pubkey" has probably slipped in from another column.
func (t *keyTable) addKeys(ctx context.Context, list *keyList, label string) error {
	for ctx.Err() == nil {
		row, err := t.nextRow()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return kit.Usagef("%s: %w", label, err)
		}
		line, _ := t.rows.FieldPos(0)
		text := ""
		if t.column < len(row) {
			text = strings.ToLower(strings.TrimSpace(row[t.column]))
		}
		if _, err := validator.ParsePublicKey(text); err != nil {
			return kit.Usagef("%s, line %d, column pubkey: %w; give the whole key, or delete the row",
				label, line, withoutCharacter(err, text))
		}
		if _, err := list.add(text); err != nil {
			return kit.Usagef("%s: %w", label, err)
		}
	}
	return fmt.Errorf("read the list of keys: %w", ctx.Err())
}

const SeedPrefix = "seed:"

// seedRange is a range of derivation indexes that includes both ends.
type seedRange struct{ first, last uint64 }

var errSeedRange = errors.New(
	"malformed seed index: write seed:64 or seed:64-127, without spaces, and with numbers below 2^32")

func parseSeedRange(word string) (r seedRange, err error) {
	first, last, isRange := strings.Cut(strings.TrimPrefix(word, SeedPrefix), "-")
	if !isRange {
		last = first
	}
	r.first, err = strconv.ParseUint(first, 10, 32)
	if err != nil {
		return r, errSeedRange
	}
	r.last, err = strconv.ParseUint(last, 10, 32)
	if err != nil {
		return r, errSeedRange
	}
	if r.last < r.first {
		return r, fmt.Errorf("the range seed:%d-%d is reversed: write seed:%[2]d-%[1]d", r.first, r.last)
	}
	return r, nil
}

type seedKey struct {
	index  uint64
	pubkey string
}

// seedKeys are keys that derive from the cluster's seed, ordered by index.
type seedKeys struct {
	keys []seedKey
	// skipTo maps the position of each key that take has returned to a later position. All keys
	// between the two were returned too, so take can skip them, and overlapping ranges cost no more
	// than their union.
	skipTo map[int]int
}

// newSeedKeys takes the derived keys from a list without duplicates.
func newSeedKeys(keys []wire.Key) *seedKeys {
	s := &seedKeys{skipTo: make(map[int]int)}
	for _, key := range keys {
		if key.Path != "" {
			//nolint:gosec // not negative
			s.keys = append(s.keys, seedKey{index: uint64(key.Index), pubkey: key.Pubkey})
		}
	}
	slices.SortFunc(s.keys, func(a, b seedKey) int { return cmp.Compare(a.index, b.index) })
	return s
}

// positions returns the bounds for which s.keys[from:to] are the keys of a range. It fails unless
// the cluster has every key of the range.
func (s *seedKeys) positions(r seedRange) (from, to int, err error) {
	from = sort.Search(len(s.keys), func(i int) bool { return s.keys[i].index >= r.first })
	//nolint:gosec // positions are not negative
	present := sort.Search(len(s.keys)-from, func(i int) bool { return s.keys[from+i].index != r.first+uint64(i) })
	missing := r.first + uint64(present) //nolint:gosec // not negative
	if missing <= r.last {
		return 0, 0, fmt.Errorf("no key of the cluster has the seed index %d: see keysteward keys list. Imported "+
			"keys have no seed index. Existing validators get a seed index only after they are found by the "+
			"search that follows keysteward init", missing)
	}
	return from, from + int(r.last-r.first) + 1, nil //nolint:gosec // at most len(s.keys)
}

// take returns the public keys of a range, except the keys that it has returned before.
func (s *seedKeys) take(r seedRange) (pubkeys []string, err error) {
	from, to, err := s.positions(r)
	if err != nil {
		return nil, err
	}
	for i := from; i < to; {
		next, taken := s.skipTo[i]
		if !taken {
			pubkeys = append(pubkeys, s.keys[i].pubkey)
			next = i + 1
		}
		s.skipTo[i] = max(next, to)
		i = next
	}
	return pubkeys, nil
}
