package clientconfig

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/client/internal/diskwork"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These files hold the options for Teku, Prysm and Lodestar. Each of these clients reads only one
// options file.
const (
	RemoteSignerFile = "remote-signer.yaml"
	ProposerFile     = "proposer.yaml" // This file is used in a folder with keystores.
)

// Proposer holds a pool's settings for block proposals. An empty field leaves the operator's
// setting unchanged.
type Proposer struct {
	FeeRecipient string
	GasLimit     int64
}

// proposerNames are the option names that one validator client uses for the fields of Proposer.
type proposerNames struct {
	feeRecipient, gasLimit string
	gasAsText              bool
}

var proposerOptions = map[string]proposerNames{
	"teku": {
		"validators-proposer-default-fee-recipient", "validators-builder-registration-default-gas-limit", false,
	},
	"prysm":    {"suggested-fee-recipient", "suggested-gas-limit", true},
	"lodestar": {"suggestedFeeRecipient", "defaultGasLimit", false},
}

// Lighthouse and Nimbus store the settings per key. For Nimbus, the names are file names.
var (
	lighthouseNames = proposerNames{feeRecipient: "suggested_fee_recipient", gasLimit: "gas_limit"}
	nimbusNames     = proposerNames{feeRecipient: "suggested_fee_recipient.hex", gasLimit: "suggested_gas_limit.json"}
)

func optionsPath(dir string, remote bool) string {
	if remote {
		return filepath.Join(dir, RemoteSignerFile)
	}
	return filepath.Join(dir, ProposerFile)
}

// Write adds the settings to the validator client's files in dir. The folder must already be set up
// for these keys in the given layout. If remote is true, the folder is set up for the remote signer
// instead of keystores. Write returns the path of the options file that must be passed to the
// validator client. The path is empty if the client needs no such file. It also reports whether it
// has changed a file.
func (p Proposer) Write(
	dir, layout string, remote bool, keys []validator.PublicKey,
) (options string, changed bool, err error) {
	switch {
	case p == Proposer{}:
	case layout == "lighthouse":
		changed, err = p.lighthouse(dir, keys)
	case layout == "nimbus":
		changed, err = p.nimbus(dir, keys)
	default:
		options = optionsPath(dir, remote)
		changed, err = p.options(options, layout)
	}
	if err != nil {
		return "", false, fmt.Errorf("write the pool's fee recipient and gas limit: %w", err)
	}
	return options, changed, nil
}

func (p Proposer) set(mapping *yaml.Node, names proposerNames) {
	if p.FeeRecipient != "" {
		Set(mapping, names.feeRecipient, Text(p.FeeRecipient))
	}
	if p.GasLimit != 0 {
		limit := Text(strconv.FormatInt(p.GasLimit, 10))
		if !names.gasAsText {
			limit.Tag = "!!int"
		}
		Set(mapping, names.gasLimit, limit)
	}
}

func (p Proposer) options(path, layout string) (changed bool, err error) {
	file, err := Read(path, yaml.MappingNode)
	if err != nil {
		return false, err
	}
	for other, names := range proposerOptions {
		if other != layout {
			// Remove the options of other validator clients, which may be left from an earlier use
			// of the folder.
			Delete(file.Root, names.feeRecipient)
			Delete(file.Root, names.gasLimit)
		}
	}
	p.set(file.Root, proposerOptions[layout])
	return file.Write()
}

// lighthouse writes the fee recipient and gas limit into Lighthouse's validator_definitions.yml. If
// a key has no entry there yet, one is created, as Lighthouse would do. New entries have absolute
// paths, because Lighthouse resolves relative paths against its working directory.
func (p Proposer) lighthouse(dir string, keys []validator.PublicKey) (changed bool, err error) {
	file, all, err := ReadDefinitions(dir)
	if err != nil {
		return false, err
	}
	dir, err = filepath.Abs(dir)
	if err != nil {
		return false, err
	}
	entries := map[validator.PublicKey][]*yaml.Node{}
	for _, d := range all {
		entries[d.PublicKey] = append(entries[d.PublicKey], d.Node)
	}
	for _, key := range keys {
		if entries[key] == nil {
			entry := NewDefinition(key, "local_keystore")
			Set(entry, "voting_keystore_path",
				Text(filepath.Join(dir, "validators", key.String(), "voting-keystore.json")))
			Set(entry, "voting_keystore_password_path", Text(filepath.Join(dir, "secrets", key.String())))
			file.Root.Content = append(file.Root.Content, entry)
			entries[key] = []*yaml.Node{entry}
		}
		for _, entry := range entries[key] {
			p.SetIn(entry)
		}
	}
	return file.Write()
}

func (p Proposer) nimbus(dir string, keys []validator.PublicKey) (changed bool, err error) {
	files := map[string]string{}
	if p.FeeRecipient != "" {
		files[nimbusNames.feeRecipient] = p.FeeRecipient
	}
	if p.GasLimit != 0 {
		files[nimbusNames.gasLimit] = strconv.FormatInt(p.GasLimit, 10)
	}
	var wroteAny atomic.Bool
	err = diskwork.Each(keys, func(key validator.PublicKey) error {
		for name, text := range files {
			wrote, err := WriteChanged(filepath.Join(dir, "validators", key.String(), name), []byte(text+"\n"))
			if err != nil {
				return err
			}
			if wrote {
				wroteAny.Store(true)
			}
		}
		return nil
	})
	return wroteAny.Load(), err
}

// SetIn adds the settings to an entry of [DefinitionsFile].
func (p Proposer) SetIn(definition *yaml.Node) { p.set(definition, lighthouseNames) }

// Write replaces the file if it has changed.
func (f *File) Write() (changed bool, err error) {
	data, err := f.Encode()
	if err != nil {
		return false, err
	}
	return WriteChanged(f.path, data)
}

// WriteChanged writes a file only if its content or its mode differs. This saves two syncs per file
// at each restart of a pod, and leaves a running client's lock on the file in place.
func WriteChanged(path string, data []byte) (changed bool, err error) {
	info, err := os.Stat(path)
	private := err == nil && info.Mode().Perm() == 0o600
	old, err := os.ReadFile(path)
	if err == nil && private && bytes.Equal(old, data) {
		return false, nil
	}
	return true, atomicfile.Write(path, data)
}
