package pqfolder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/client/internal/clientconfig"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/atomicfile"
)

// prysm follows its branch izar-validator-node of 2 January 2027. It has one file for each key, with
// the counter and all its slashing protection. Without that file it begins at leaf 1, so the options
// that name the keys also name the folder of the counters.
type prysm struct{}

// OptionsFile returns Prysm's --config-file.
func (f Folder) OptionsFile() string { return filepath.Join(f.dir, clientconfig.ProposerFile) }

func (f Folder) prysmData() string { return filepath.Join(f.dir, keystore.PrysmData) }

// prysmProtection must have no other field, because Prysm refuses those.
type prysmProtection struct {
	Root   string  `yaml:"genesisValidatorsRoot"`
	Leaf   uint64  `yaml:"lastSignedLeaf"`
	Source *uint64 `yaml:"lastSignedAttestationSourceEpoch,omitempty"`
	Target *uint64 `yaml:"lastSignedAttestationTargetEpoch,omitempty"`
	Slot   *uint64 `yaml:"lastSignedBlockSlot,omitempty"`
}

func raised(old *uint64, to uint64) *uint64 {
	if old != nil && *old > to {
		return old
	}
	return &to
}

func (prysm) count(f Folder, keys []Key, s Settings) error {
	dir := filepath.Join(f.prysmData(), "signing-protection")
	if _, err := atomicfile.MakeFolder(dir); err != nil {
		return err
	}
	for _, key := range keys {
		name := filepath.Join(dir, key.Key.PublicKey.String()+".yaml")
		var p prysmProtection
		text, err := os.ReadFile(name)
		if err == nil {
			err = yaml.Unmarshal(text, &p)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read %s: %w: stop Prysm, move the file away, and repeat the command", name, err)
		}
		if root := fmt.Sprintf("%#x", s.GenesisValidatorsRoot); p.Root != root {
			// The epochs of another network mean nothing here, but its leaves stay used.
			p = prysmProtection{Root: root, Leaf: p.Leaf}
		}
		p.Leaf = max(p.Leaf, key.History.Used.End()-1)
		if w := s.Watermarks; w != nil {
			p.Source, p.Target, p.Slot = raised(p.Source, w.Source), raised(p.Target, w.Target), raised(p.Slot, w.Slot)
		}
		text, err = yaml.Marshal(p)
		if err == nil {
			err = atomicfile.Write(name, text)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// list names no folder without keys, because Prysm would not start.
func (prysm) list(f Folder, keys []Key, _ Settings) error {
	file, err := clientconfig.Read(f.OptionsFile(), yaml.MappingNode)
	if err != nil {
		return err
	}
	set := func(name string, value *yaml.Node, applies bool) {
		if applies {
			clientconfig.Set(file.Root, name, value)
		} else {
			clientconfig.Delete(file.Root, name)
		}
	}
	set("datadir", clientconfig.Text(f.prysmData()), true)
	set("xmss-keys-dir", clientconfig.Text(f.keysDir()), len(keys) > 0)
	set("xmss-secrets-dir", clientconfig.Text(f.secretsDir()), len(keys) > 0)
	set("xmss-allow-pruned-keys", &yaml.Node{Kind: yaml.ScalarNode, Value: "true"},
		slices.ContainsFunc(keys, func(key Key) bool { return key.Key.Size.IsPruned() }))
	_, err = file.Write()
	return err
}
