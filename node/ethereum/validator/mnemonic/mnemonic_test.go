package mnemonic

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/unicode/norm"
)

const english = "cable second cousin bridge execute witness describe fame farm cause " +
	"soup taxi illness spatial another stove column large kingdom track episode clever grid advice"

// each writes every word with a format for its number and itself.
func each(sentence, format string, first int) (parts []string) {
	for i, word := range strings.Fields(sentence) {
		parts = append(parts, fmt.Sprintf(format, first+i, norm.NFC.String(word)))
	}
	return parts
}

func forms(sentence string) []string {
	all := []string{
		sentence, fold(sentence), strings.ToUpper(norm.NFC.String(sentence)),
		"Seed phrase:\n" + sentence, `{"mnemonic": "` + sentence + `"}`,
	}
	for _, format := range []string{
		"%d. %s\n", "%d)%s ", "%02d %s\r\n", "#%d: %s, ", "(%d) %s ", "%d-%s;", "%d%s ", "%d.%s",
		"| %d | %s |\n", "%dth %s\n",
		"Word %d: %s\n", "%[2]s %[1]d\n", "%d. %.4s ",
		"%[2]s,", "%[2]s、", "%[2]s\u3000", "- %[2]s\n", "%[2]q, ", "%.4[2]s ", "%.5[2]s ", "\u200e%[2]s\u00a0",
	} {
		all = append(all, strings.Join(each(sentence, format, 1), ""))
	}
	words := strings.Fields(sentence)
	numbered := each(sentence, "%d. %s\t", 1)
	var columns, rows []string
	for row, n := 0, len(words)/3; row < n; row++ {
		columns = append(columns, numbered[row]+numbered[n+row]+numbered[2*n+row])
		rows = append(rows, fmt.Sprint(3*row+1, words[3*row:3*row+3]))
	}
	if sentence[0] >= utf8.RuneSelf {
		all = append(all, strings.Join(words, ""))
	}
	return append(all, strings.Join(columns, "\n"), strings.Join(rows, "\n"),
		strings.Join(each(sentence, "%d %s ", 0), ""),
		"This mnemonic restores all keys. It is shown once: write it down.\n\n"+strings.Join(numbered, ""))
}

// testdata/languages.tsv has the SHA-256 of each list's file in bitcoin/bips, and a mnemonic from
// bitcoinjs' bip39 3.1.2.
func TestAllLanguagesInAllForms(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("testdata/languages.tsv")
	require.NoError(t, err)
	rows := strings.Split(strings.TrimSpace(string(table)), "\n")
	require.Len(t, lists(), len(rows))
	for i, l := range lists() {
		row := strings.Split(rows[i], "\t")
		require.Equal(t, row[1], fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(l.words, "\n")+"\n"))), l.language)
		require.Len(t, l.byStart, 1<<wordBits, "abbreviations are unique in %s", l.language)
		for _, text := range forms(row[2]) {
			got, err := Parse(text)
			require.NoError(t, err, text)
			require.Equal(t, row[2], got, text)
		}
	}
}

func TestEveryWordIsOneToken(t *testing.T) {
	t.Parallel()
	for _, l := range lists() {
		got, err := wordsOf(strings.ToUpper(norm.NFC.String(strings.Join(l.words, " "))))
		require.NoError(t, err)
		require.Equal(t, l.words, got, l.language)
	}
}

func TestAmbiguityIsRefused(t *testing.T) {
	t.Parallel()
	_, err := Parse("vagu post surp audi prom fati coff armo exil solu igno viol")
	require.ErrorContains(t, err, "valid in English and French")
	// These whole English words also abbreviate a valid French mnemonic.
	const whole = "pipe coin auto lion camp list trip soul vote pass code chat"
	got, err := Parse(whole)
	require.NoError(t, err)
	require.Equal(t, whole, got)
}

func TestErrorsRevealAtMostOneWord(t *testing.T) {
	t.Parallel()
	numbered := strings.Join(each(english, "%d. %s\n", 1), "")
	plate := strings.Join(each(english, "%.4[2]s ", 1), "")
	with := func(text string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }
	for _, c := range []struct{ text, says, reveals string }{
		{with(english, "bridge", "brigde"), "word 4 is not in the English", "bridge"},
		{with(english, "cousin", "c0usin"), "word 3 is not", "cousin"},
		{with(english, "bridge", "bridg3"), "word 4 is not", "bridge"},
		{with(english, "witness", "witnessing"), "word 6 is not", "witness"},
		{with(english, "cable", "xable"), "word 1 is not", "cable"}, // or table, or able
		{with(plate, "epis", "epsi"), "word 21 is not", "episode"},
		{with(english, "bridge", "brigde", "kingdom", "kingdon"), "also unknown: word 19", "bridge"},
		{with(english, "bridge", strings.Repeat("q", 99)), "word 4 is not", ""},
		{with(english, "soup taxi", "souptaxi"), "23 words, expected 12, 15, 18, 21 or 24; word 11", ""},
		{with(english, " ", "x "), "right file", ""},
		{with(english, "soup taxi", "taxi soup"), "wrong checksum", ""},
		{with(numbered, "12. taxi\n", ""), "no word with number 12", ""},
		{with(numbered, "12.", "11."), "no word with number 12", ""},
		{with(numbered, "taxi", ""), "a number without a word follows the first 11", ""},
		{with(numbered, "12.", "1776"), "not the position", ""},
		{"passphrase: zoo\n" + numbered, "remove other text", ""},
		{numbered + "25. zoo", "25 words", ""},
	} {
		_, err := Parse(c.text)
		require.ErrorContains(t, err, c.says, c.text)
		shown := token.FindAllString(err.Error(), -1)
		shown = slices.DeleteFunc(shown, func(word string) bool {
			return !slices.Contains(strings.Fields(english), word)
		})
		require.Equal(t, c.reveals, strings.Join(shown, " "), err)
	}
}
