package remotekeys

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/client/internal/clientconfig"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

var lighthouseFile = clientconfig.DefinitionsFile

const (
	nimbusFolder = "validators"
	nimbusFile   = "remote_keystore.json"

	web3signer = "web3signer"
)

// hasLocalDefinitions reports whether Lighthouse's definitions file lists local keystores, which may be outside the folder.
func hasLocalDefinitions(dir string) (bool, error) {
	_, all, err := clientconfig.ReadDefinitions(dir)
	return slices.ContainsFunc(all, func(d clientconfig.Definition) bool { return d.Type != web3signer }), err
}

// lighthouse encodes Lighthouse's definitions file. In an existing entry it replaces only the URL, so that settings such as
// the fee recipient are kept.
func lighthouse(dir, url string, keys []validator.PublicKey) (map[string][]byte, error) {
	file, old, err := clientconfig.ReadDefinitions(dir)
	if err != nil {
		return nil, err
	}
	entries := map[validator.PublicKey][]*yaml.Node{}
	for _, d := range old {
		entries[d.PublicKey] = append(entries[d.PublicKey], d.Node)
	}
	file.Root.Content = nil
	for _, key := range keys {
		if entries[key] == nil {
			entries[key] = []*yaml.Node{clientconfig.NewDefinition(key, web3signer)}
		}
		for _, entry := range entries[key] {
			clientconfig.Set(entry, "url", clientconfig.Text(url))
		}
		file.Root.Content = append(file.Root.Content, entries[key]...)
	}
	data, err := file.Encode()
	return map[string][]byte{lighthouseFile: data}, err
}

// options holds the names of a client's options for the signer's URL and for the public keys.
type options struct{ url, keys string }

var (
	tekuAndPrysm = options{"validators-external-signer-url", "validators-external-signer-public-keys"}
	lodestar     = options{"externalSigner.url", "externalSigner.pubkeys"}
)

// encode returns the client's configuration file with the signer's URL and the public keys set. It keeps all unrelated
// options, because Teku, Prysm and Lodestar read only one configuration file.
func (o options) encode(dir, url string, keys []validator.PublicKey) (map[string][]byte, error) {
	file, err := clientconfig.Read(filepath.Join(dir, configFile), yaml.MappingNode)
	if err != nil {
		return nil, err
	}
	for _, other := range []options{tekuAndPrysm, lodestar} {
		// The folder may have been written for another client before, so remove that client's options.
		if other != o {
			clientconfig.Delete(file.Root, other.url)
			clientconfig.Delete(file.Root, other.keys)
		}
	}
	list := &yaml.Node{Kind: yaml.SequenceNode}
	for _, key := range keys {
		list.Content = append(list.Content, clientconfig.Text(key.String()))
	}
	clientconfig.Set(file.Root, o.url, clientconfig.Text(url))
	clientconfig.Set(file.Root, o.keys, list)
	data, err := file.Encode()
	return map[string][]byte{configFile: data}, err
}

func nimbus(dir, url string, keys []validator.PublicKey) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, key := range keys {
		name := filepath.Join(nimbusFolder, key.String(), nimbusFile)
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

// remoteKeystore sets the public key and the URL in a remote keystore of Nimbus. It keeps the order of the JSON members,
// because Nimbus depends on it.
func remoteKeystore(text []byte, key validator.PublicKey, url string) ([]byte, error) {
	var values map[string]json.RawMessage
	if err := json.Unmarshal(text, &values); err != nil {
		return nil, textfile.JSONError(err, text)
	}
	if values["pubkey"] == nil || values["remote"] == nil {
		return nil, errors.New(`expected the members "pubkey" and "remote"`)
	}
	quote := func(s string) []byte { quoted, _ := json.Marshal(s); return quoted } //nolint:errchkjson // a string
	values["pubkey"] = quote(key.String())
	values["remote"] = quote(url)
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
