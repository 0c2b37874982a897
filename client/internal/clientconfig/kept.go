package clientconfig

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// Kept is a setting that the validator client's files contain but the pool does not define. Either
// the operator set it, or it is left over from an earlier version of the pool.
type Kept struct {
	// Field is the setting's name in a pool, and Place says where it is in the files.
	Field, Place string
	Values       []string
}

// Kept returns the settings that [Proposer.Write] leaves as they are. It takes the same arguments
// as Write.
func (p Proposer) Kept(dir, layout string, remote bool, keys []validator.PublicKey) (list []Kept, err error) {
	for _, field := range p.emptyFields() {
		kept := Kept{Field: field}
		switch layout {
		case "nimbus":
			name := nimbusNames.optionFor(field)
			kept.Place = filepath.Join(dir, "validators", "*", name)
			kept.Values, err = nimbusValues(dir, name, keys)
		case "lighthouse":
			name := lighthouseNames.optionFor(field)
			kept.Place = name + " in " + filepath.Join(dir, DefinitionsFile)
			kept.Values, err = yamlValues(filepath.Join(dir, DefinitionsFile), yaml.SequenceNode, name)
		default:
			name := proposerOptions[layout].optionFor(field)
			kept.Place = name + " in " + optionsPath(dir, remote)
			kept.Values, err = yamlValues(optionsPath(dir, remote), yaml.MappingNode, name)
		}
		if err != nil {
			return nil, err
		}
		slices.Sort(kept.Values)
		kept.Values = slices.Compact(kept.Values)
		if len(kept.Values) > 0 {
			list = append(list, kept)
		}
	}
	return list, nil
}

func (p Proposer) emptyFields() (fields []string) {
	if p.FeeRecipient == "" {
		fields = append(fields, "feeRecipient")
	}
	if p.GasLimit == 0 {
		fields = append(fields, "gasLimit")
	}
	return fields
}

func (n proposerNames) optionFor(field string) string {
	if field == "gasLimit" {
		return n.gasLimit
	}
	return n.feeRecipient
}

func nimbusValues(dir, name string, keys []validator.PublicKey) (values []string, err error) {
	for _, key := range keys {
		text, err := textfile.ReadDocument(filepath.Join(dir, "validators", key.String(), name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		values = append(values, strings.TrimSpace(string(text)))
	}
	return values, nil
}

// yamlValues returns the values of a field in a file that is a mapping, or a list of mappings.
func yamlValues(path string, kind yaml.Kind, name string) (values []string, err error) {
	file, err := Read(path, kind)
	if err != nil {
		return nil, err
	}
	mappings := []*yaml.Node{file.Root}
	if kind == yaml.SequenceNode {
		mappings = file.Root.Content
	}
	for _, mapping := range mappings {
		var fields map[string]yaml.Node
		if err := mapping.Decode(&fields); err != nil {
			return nil, file.invalid(textfile.YAMLError(err))
		}
		var value string
		if field := fields[name]; field.Decode(&value) == nil && value != "" {
			values = append(values, value)
		}
	}
	return values, nil
}
