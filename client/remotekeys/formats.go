package remotekeys

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

var lighthouseFile = filepath.Join("validators", "validator_definitions.yml")

const (
	nimbusFolder, nimbusFile = "validators", "remote_keystore.json"

	web3signer = "web3signer"
)

// quoted is a text in quotes: some YAML parsers read 0x… as a number.
type quoted string

// MarshalYAML implements [yaml.Marshaler].
func (q quoted) MarshalYAML() (any, error) {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Style: yaml.DoubleQuotedStyle, Value: string(q)}, nil
}

// definition is an entry of Lighthouse's validator_definitions.yml.
type definition struct {
	Enabled   bool   `yaml:"enabled"`
	PublicKey quoted `yaml:"voting_public_key"`
	Type      string `yaml:"type"`
	URL       string `yaml:"url,omitempty"`
	// More are settings such as the fee recipient, which Lighthouse's API writes here.
	More map[string]yaml.Node `yaml:",inline"`
}

func readDefinitions(dir string) ([]definition, error) {
	path := filepath.Join(dir, lighthouseFile)
	data, err := textfile.ReadDocument(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read validator definitions: %w", err)
	}
	var all []definition
	if err := yaml.Unmarshal(data, &all); err != nil {
		return nil, fmt.Errorf("read %s: %w: correct the file or move it away", path, textfile.YAMLError(err))
	}
	return all, nil
}

// hasLocalDefinitions reports whether Lighthouse would load keystores, which can be elsewhere.
func hasLocalDefinitions(dir string) (bool, error) {
	all, err := readDefinitions(dir)
	for _, d := range all {
		if d.Type != web3signer {
			return true, nil
		}
	}
	return false, err
}

func lighthouse(before, url string, keys []validator.PublicKey) (map[string][]byte, error) {
	old, err := readDefinitions(before)
	if err != nil {
		return nil, err
	}
	kept := map[string]map[string]yaml.Node{}
	for _, d := range old {
		kept[string(d.PublicKey)] = d.More
	}
	all := make([]definition, len(keys))
	for i, key := range keys {
		all[i] = definition{Enabled: true, PublicKey: quoted(key.String()), Type: web3signer, URL: url, More: kept[key.String()]}
	}
	return encodeYAML(lighthouseFile, all)
}

// externalSigner has the options of Teku and Prysm, which have the same names.
func externalSigner(_, url string, keys []validator.PublicKey) (map[string][]byte, error) {
	return encodeYAML(configFile, struct {
		URL  string   `yaml:"validators-external-signer-url"`
		Keys []quoted `yaml:"validators-external-signer-public-keys"`
	}{url, names(keys)})
}

func lodestar(_, url string, keys []validator.PublicKey) (map[string][]byte, error) {
	return encodeYAML(configFile, struct {
		URL  string   `yaml:"externalSigner.url"`
		Keys []quoted `yaml:"externalSigner.pubkeys"`
	}{url, names(keys)})
}

func nimbus(_, url string, keys []validator.PublicKey) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, key := range keys {
		data, err := json.MarshalIndent(struct {
			Version   int    `json:"version"`
			Type      string `json:"type"`
			PublicKey string `json:"pubkey"`
			Remote    string `json:"remote"`
			Insecure  bool   `json:"ignore_ssl_verification"`
		}{3, web3signer, key.String(), url, false}, "", "  ")
		if err != nil {
			return nil, fmt.Errorf("encode: %w", err)
		}
		files[filepath.Join(nimbusFolder, key.String(), nimbusFile)] = append(data, '\n')
	}
	return files, nil
}

func names(keys []validator.PublicKey) []quoted {
	list := make([]quoted, len(keys))
	for i, key := range keys {
		list[i] = quoted(key.String())
	}
	return list
}

func encodeYAML(name string, value any) (map[string][]byte, error) {
	var b bytes.Buffer
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2)
	if err := encoder.Encode(value); err != nil {
		return nil, fmt.Errorf("encode %s: %w", name, err)
	}
	return map[string][]byte{name: b.Bytes()}, encoder.Close()
}
