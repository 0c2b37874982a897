package remotekeys

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/textfile"
)

const (
	nimbusFolder = "validators"
	nimbusFile   = "remote_keystore.json"

	// importTimeout is how long AwaitNimbus waits for the next import. The proxy asks for its keys
	// once a second.
	importTimeout = 15 * time.Second
	importPoll    = 100 * time.Millisecond
)

// AwaitNimbus gives the signer proxy time to import new keys into a Nimbus that is running in dir.
// Call it before [Write]: Nimbus reads its folder only when it starts, and refuses to import a key
// whose file exists.
//
// It returns how many keys the running Nimbus still lacks. Nimbus loads those at its next start.
// AwaitNimbus returns 0 at once if no Nimbus is running.
func AwaitNimbus(ctx context.Context, dir string, keys []validator.PublicKey) (lacking int, err error) {
	hasFile := func(key validator.PublicKey) bool {
		// Nimbus creates the file before it writes the content.
		info, err := os.Stat(filepath.Join(dir, nimbusPath(key)))
		return err == nil && info.Size() > 0
	}
	missing := slices.DeleteFunc(slices.Clone(keys), hasFile)
	if len(missing) == 0 || !nimbusRuns(dir) {
		return 0, nil
	}
	lastImport := time.Now()
	for len(missing) > 0 && time.Since(lastImport) < importTimeout {
		if err := sleep.For(ctx, importPoll); err != nil {
			return 0, fmt.Errorf("wait for Nimbus to import the new keys: %w", err)
		}
		before := len(missing)
		missing = slices.DeleteFunc(missing, hasFile)
		if len(missing) < before {
			lastImport = time.Now()
		}
	}
	return len(missing), nil
}

// nimbusRuns detects a running Nimbus by its file locks. Nimbus locks the file of each loaded key,
// and SQLite locks the slashing protection database.
func nimbusRuns(dir string) bool {
	folder := filepath.Join(dir, nimbusFolder)
	if isLocked(filepath.Join(folder, "slashing_protection.sqlite3")) {
		return true
	}
	entries, _ := os.ReadDir(folder) // Write reports a folder that cannot be read.
	return slices.ContainsFunc(entries, func(entry fs.DirEntry) bool {
		return isLocked(filepath.Join(folder, entry.Name(), nimbusFile))
	})
}

func nimbusPath(key validator.PublicKey) string {
	return filepath.Join(nimbusFolder, key.String(), nimbusFile)
}

func nimbus(dir, url string, keys []validator.PublicKey) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, key := range keys {
		name := nimbusPath(key)
		text, err := textfile.ReadDocument(filepath.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			text = []byte(`{"version":3,"type":"web3signer","pubkey":"","remote":"","ignore_ssl_verification":false}`)
			err = nil
		}
		if err == nil {
			files[name], err = remoteKeystore(text, key, url)
		}
		if err != nil {
			return nil, fmt.Errorf("read %s: %w: correct the file or move it away", filepath.Join(dir, name), err)
		}
	}
	return files, nil
}

// remoteKeystore sets the public key and the URL in a remote keystore of Nimbus. Our files have the
// URL in "remote", and those that Nimbus writes have a list of "remotes". A text that is already
// right is returned unchanged.
func remoteKeystore(text []byte, key validator.PublicKey, url string) ([]byte, error) {
	var old struct{ Remotes []json.RawMessage }
	if err := json.Unmarshal(text, &old); err != nil {
		return nil, textfile.JSONError(err, text)
	}
	changes := map[string]json.RawMessage{"pubkey": quote(key.String())}
	if old.Remotes == nil {
		changes["remote"] = quote(url)
		return replaceMembers(text, changes)
	}
	if len(old.Remotes) != 1 {
		return nil, fmt.Errorf(`"remotes" lists %d signers, but the cluster must be the only one`, len(old.Remotes))
	}
	var stated struct{ Pubkey string }
	err := json.Unmarshal(old.Remotes[0], &stated)
	if err != nil || !strings.EqualFold("0x"+strings.TrimPrefix(stated.Pubkey, "0x"), key.String()) {
		return nil, fmt.Errorf("the entry in \"remotes\" signs with the key %.100q, which is not the folder's key",
			stated.Pubkey)
	}
	remote, err := replaceMembers(old.Remotes[0], map[string]json.RawMessage{"url": quote(url)})
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(remote, old.Remotes[0]) {
		changes["remotes"] = fmt.Appendf(nil, "[%s]", remote)
	}
	return replaceMembers(text, changes)
}

func quote(s string) json.RawMessage {
	quoted, _ := json.Marshal(s) //nolint:errchkjson // a string
	return quoted
}

// replaceMembers replaces values in a JSON object. It keeps the order of the members, because
// Nimbus depends on it.
func replaceMembers(text []byte, changes map[string]json.RawMessage) ([]byte, error) {
	var values map[string]json.RawMessage
	if err := json.Unmarshal(text, &values); err != nil {
		return nil, textfile.JSONError(err, text)
	}
	changed := false
	for name, value := range changes {
		if values[name] == nil {
			return nil, fmt.Errorf("the field %q is missing", name)
		}
		changed = changed || !bytes.Equal(values[name], value)
		values[name] = value
	}
	if !changed {
		return text, nil
	}
	var members []string
	decoder := json.NewDecoder(bytes.NewReader(text))
	for _, err := decoder.Token(); err == nil && decoder.More(); err = decoder.Decode(new(json.RawMessage)) {
		token, _ := decoder.Token() // The text was parsed successfully above.
		name, _ := token.(string)
		members = append(members, fmt.Sprintf("%s:%s", quote(name), values[name]))
	}
	var lines bytes.Buffer
	err := json.Indent(&lines, []byte("{"+strings.Join(members, ",")+"}\n"), "", "  ")
	return lines.Bytes(), err
}
