package pqfolder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/client/internal/clientconfig"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// lighthouse follows its branch orb-devnet-2 of 1 January 2027. It counts in its slashing
// protection database, which lies beside its list of validators, and refuses a key whose history
// (EIP-8559) was not imported. An import never lowers its counter.
type lighthouse struct{}

// HistoryFile returns the file that Lighthouse must import before each start.
func (f Folder) HistoryFile() string { return filepath.Join(f.dir, Name, "slashing-protection.json") }

func (lighthouse) count(f Folder, keys []Key, s Settings) error {
	earlier, err := readHistories(f.HistoryFile())
	if err != nil {
		return err
	}
	file := signinghistory.LeafFile{GenesisValidatorsRoot: s.GenesisValidatorsRoot}
	for _, key := range keys {
		history := signinghistory.LeafKey{PublicKey: key.Key.PublicKey}
		if w := s.Watermarks; w != nil {
			history.Block = &signinghistory.Block{Slot: w.Slot}
			history.Attestation = &signinghistory.Attestation{Source: w.Source, Target: w.Target}
		}
		history.Merge(key.History)
		for _, old := range earlier {
			if old.PublicKey == history.PublicKey {
				history.Merge(signinghistory.LeafKey{Used: old.Used})
			}
		}
		file.Keys = append(file.Keys, history)
	}
	text, err := file.Encode()
	if err != nil {
		return err
	}
	return atomicfile.Write(f.HistoryFile(), text)
}

func readHistories(name string) ([]signinghistory.LeafKey, error) {
	in, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer in.Close()
	file, err := signinghistory.ReadLeafFile(in)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w: move it away, and repeat the command", name, err)
	}
	return file.Keys, nil
}

// list keeps what the operator has added to an entry, and the entries of keystores elsewhere.
func (lighthouse) list(f Folder, keys []Key, s Settings) error {
	file, all, err := clientconfig.ReadDefinitions(f.dir)
	if err != nil {
		return err
	}
	own := make(map[validator.PublicKey]*yaml.Node)
	file.Root.Content = nil
	for _, d := range all {
		var fields struct {
			Keystore string `yaml:"voting_keystore_path"`
		}
		// The folder may have been mounted elsewhere before.
		isOwn := d.Node.Decode(&fields) == nil && strings.HasSuffix(filepath.Dir(fields.Keystore), keysFolder)
		if _, isPostQuantum := d.PublicKey.IzarKey(); isPostQuantum && isOwn {
			own[d.PublicKey] = d.Node
		} else {
			file.Root.Content = append(file.Root.Content, d.Node)
		}
	}
	if len(keys)+len(own) == 0 {
		return nil
	}
	for _, key := range keys {
		entry := own[validator.PadIzarKey(key.Key.PublicKey[:])]
		if entry == nil {
			entry = clientconfig.NewDefinition(key.Key.PublicKey, "local_keystore")
		}
		clientconfig.Set(entry, "voting_keystore_path", clientconfig.Text(f.keystoreOf(key)))
		clientconfig.Set(entry, "voting_keystore_password_path", clientconfig.Text(f.passwordOf(key)))
		s.Proposer.SetIn(entry)
		file.Root.Content = append(file.Root.Content, entry)
	}
	_, err = file.Write()
	return err
}
