package seed

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// MnemonicFlags has the flags that name the files of a mnemonic and its passphrase.
type MnemonicFlags struct {
	file, PassphraseFile string
	exact                bool
}

const exactFlag = "mnemonic-passphrase-exact"

// AddMnemonicFlags adds the flags to cmd. usage is the help of --mnemonic-file.
func (f *MnemonicFlags) AddMnemonicFlags(cmd *cobra.Command, usage string) {
	flags := cmd.Flags()
	flags.StringVar(&f.file, "mnemonic-file", "", usage)
	flags.StringVar(&f.PassphraseFile, "mnemonic-passphrase-file", "",
		"file with the BIP-39 passphrase, text in UTF-8 or UTF-16 (default: none)")
	flags.BoolVar(&f.exact, exactFlag, false,
		"use every byte of the passphrase file, including a byte-order mark and blank lines, as earlier versions did")
	_ = cmd.MarkFlagFilename("mnemonic-file")
	_ = cmd.MarkFlagFilename("mnemonic-passphrase-file")
}

// Mnemonic reads --mnemonic-file.
func (f *MnemonicFlags) Mnemonic() (validator.Mnemonic, error) {
	raw, err := textfile.Read(f.file)
	if err != nil {
		return validator.Mnemonic{}, fmt.Errorf("read --mnemonic-file: %w", err)
	}
	defer clear(raw)
	text, err := textfile.Decode(raw)
	if err != nil {
		return validator.Mnemonic{}, fmt.Errorf("--mnemonic-file %s: %w", f.file, err)
	}
	defer clear(text)
	mnemonic, err := validator.ParseMnemonic(string(text))
	if err != nil {
		return validator.Mnemonic{}, fmt.Errorf("--mnemonic-file %s: %w", f.file, err)
	}
	return mnemonic, nil
}

// passphrase is the content of a BIP-39 passphrase file, read in two ways. The field Text is the
// decoded text. The field legacy contains the undecoded bytes, which older releases use. If the
// two differ, they produce different seeds.
type passphrase struct{ Text, legacy string }

// Passphrase reads --mnemonic-passphrase-file. Without that flag, it returns the zero value.
func (f *MnemonicFlags) Passphrase() (passphrase, error) {
	if f.PassphraseFile == "" {
		return passphrase{}, nil
	}
	raw, err := textfile.Read(f.PassphraseFile)
	if err != nil {
		return passphrase{}, fmt.Errorf("read --mnemonic-passphrase-file: %w", err)
	}
	defer clear(raw)
	legacy := string(bytes.TrimRight(raw, "\r\n"))
	if f.exact {
		return passphrase{legacy, legacy}, nil
	}
	text, err := textfile.Decode(raw)
	defer clear(text)
	if err == nil {
		err = checkPassphrase(string(text))
	}
	if errors.Is(err, textfile.ErrEmpty) {
		return passphrase{}, fmt.Errorf("--mnemonic-passphrase-file %s: %w: omit the flag if there is no passphrase",
			f.PassphraseFile, err)
	}
	if err != nil {
		return passphrase{}, fmt.Errorf(
			"--mnemonic-passphrase-file %s: %w (if version 0.1.0 derived your keys from this file, add --%s)",
			f.PassphraseFile, err, exactFlag)
	}
	return passphrase{string(text), legacy}, nil
}

// checkPassphrase rejects characters that are probably unintended. A wrong passphrase would cause
// no error later: it would silently produce different keys.
func checkPassphrase(text string) error {
	switch {
	case strings.ContainsAny(text, "\r\n"):
		return errors.New("the file has more than one line: keep only the passphrase")
	case strings.ContainsFunc(text, isInvisible):
		return errors.New("the passphrase contains an invisible character: save it again as plain text")
	case strings.ContainsRune(text, unicode.ReplacementChar):
		return errors.New(
			"a character was lost when the file's encoding was converted: write the passphrase again in UTF-8",
		)
	}
	return nil
}

func isInvisible(r rune) bool { return unicode.IsControl(r) || r == '\ufeff' || r == '\u200b' }

// Warn prints a note if the passphrase may produce different keys than the user expects.
func (p passphrase) Warn(w io.Writer, file string) {
	if strings.TrimSpace(p.Text) != p.Text {
		fmt.Fprintf(w,
			"note: the passphrase in %s begins or ends with a space, which is part of the passphrase: "+
				"without it the keys are DIFFERENT\n",
			file)
	}
	if p.legacy != p.Text {
		fmt.Fprintf(w, "note: %s is not one line of plain UTF-8. Only its text is used. "+
			"Earlier versions used every byte, which gives DIFFERENT KEYS: to get those keys, add --%s\n",
			file, exactFlag)
	}
}
