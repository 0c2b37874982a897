package stakes

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"unicode"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/textfile"
)

// exitFolder is a folder with one signed exit per file, in the format that Lido's validator ejector
// reads.
type exitFolder struct {
	path string
	// encryption is nil without --password-file.
	encryption *keystore.Messages
}

// readExitPassword reads the password that encrypts signed exits. It refuses a file with control
// characters or a byte-order mark. Lido's ejector uses every byte of the file, while EIP-2335 drops
// control characters, so the two could end up with different passwords. The ejector would then skip
// every exit with only a warning.
func readExitPassword(file string) (keystore.Password, error) {
	if file == "" {
		return keystore.Password{}, nil
	}
	raw, err := textfile.Read(file)
	if err != nil {
		return keystore.Password{}, fmt.Errorf("--password-file: %w", err)
	}
	defer clear(raw)
	if textfile.HasMark(raw) || bytes.ContainsFunc(raw, unicode.IsControl) {
		return keystore.Password{}, kit.Usagef("--password-file %s contains a newline, a byte-order mark or another "+
			"control character, which Lido's ejector would take as part of the password: "+
			"save only the password, in UTF-8, for example with printf %%s", file)
	}
	password, err := keystore.NewPassword(raw)
	if err != nil {
		return password, fmt.Errorf("--password-file %s: %w", file, err)
	}
	return password, nil
}

func (f exitFolder) file(pubkey string) string { return filepath.Join(f.path, pubkey+".json") }

// has reports whether the folder already contains the signed exit of v. It fails if the file of v
// contains something else. It also fails if the file's encryption does not match --password-file,
// because Lido's ejector uses one password for the whole folder.
func (f exitFolder) has(v wire.ExitPreview) (bool, error) {
	text, err := textfile.ReadDocument(f.file(v.Pubkey))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		text, err = f.decrypt(text)
	}
	var exit SignedExit
	isExit := err == nil && json.Unmarshal(text, &exit) == nil && exit.Signature != ""
	if err == nil && (!isExit || exit.Message.ValidatorIndex != v.ValidatorIndex) {
		err = fmt.Errorf("it is not an exit of validator %d", v.ValidatorIndex)
	}
	if err != nil {
		return false, fmt.Errorf("existing file %s: %w: move it away, or name another folder", f.file(v.Pubkey), err)
	}
	return true, nil
}

func (f exitFolder) decrypt(text []byte) ([]byte, error) {
	store, err := keystore.Parse(text)
	switch {
	case err == nil && f.encryption != nil:
		return f.encryption.Decrypt(store)
	case err == nil:
		return nil, errors.New("it is encrypted, but --password-file is not given")
	case f.encryption != nil:
		return nil, errors.New("it is not encrypted")
	}
	return text, nil
}

func (f exitFolder) write(pubkey string, exit SignedExit) error {
	text, err := json.Marshal(exit)
	if err == nil && f.encryption != nil {
		var store keystore.Keystore
		store, err = f.encryption.Encrypt(text)
		if err == nil {
			text, err = json.Marshal(store)
		}
	}
	if err != nil {
		return err
	}
	return atomicfile.Write(f.file(pubkey), append(text, '\n'))
}
