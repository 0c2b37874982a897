package remotekeys

import (
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/client/internal/clientconfig"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var lighthouseFile = clientconfig.DefinitionsFile

const web3signer = "web3signer"

// hasLocalDefinitions reports whether Lighthouse's definitions file lists local keystores, which
// may be outside the folder.
func hasLocalDefinitions(dir string) (bool, error) {
	_, all, err := clientconfig.ReadDefinitions(dir)
	return slices.ContainsFunc(all, func(d clientconfig.Definition) bool { return d.Type != web3signer }), err
}

// lighthouse encodes Lighthouse's definitions file. In an existing entry it replaces only the URL,
// so that settings such as the fee recipient are kept.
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

// encode returns the client's configuration file with the signer's URL and the public keys set. It
// keeps all unrelated options, because Teku, Prysm and Lodestar read only one configuration file.
func (o options) encode(dir, url string, keys []validator.PublicKey) (map[string][]byte, error) {
	file, err := clientconfig.Read(filepath.Join(dir, configFile), yaml.MappingNode)
	if err != nil {
		return nil, err
	}
	for _, other := range []options{tekuAndPrysm, lodestar} {
		// The folder may have been written for another client before, so remove that client's
		// options.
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
