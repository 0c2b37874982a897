package clouds

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/textfile"
)

func KeyValuesKind() objectKind[wire.KeyValues] {
	metadata := func(k *wire.KeyValues) *wire.ObjectMetadata { return &k.Metadata }
	return objectKind[wire.KeyValues]{
		singular: "key-values", parents: cloudParents, verb: "add", createdText: "added", metadata: metadata,
		changeExample: "kv update shop/web settings --set region=us",
		examples: `  keysteward clouds kv add shop web settings --set region=eu --set tier=1
  keysteward clouds kv add shop web settings --file settings.yaml`,
		columns: describedColumns(metadata, column[wire.KeyValues]{"KEY-VALUES", func(k wire.KeyValues) any {
			return strings.Join(kit.Each(k.Spec.Kv, func(kv json.RawMessage) string { return string(kv) }), " ")
		}}),
		objects: func(c *client.Client, p []string) objectClient[wire.KeyValues] {
			return c.KeyValues(p[0], p[1])
		},
	}
}

type keyValuesFields struct {
	file string
	set  map[string]string
}

func (f *keyValuesFields) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.file, "file", "",
		"JSON or YAML file with an object or a list of objects; -: standard input")
	cmd.Flags().StringToStringVar(&f.set, "set", nil,
		"key-value pairs, such as region=eu; repeat the flag or separate them by commas")
	_ = cmd.MarkFlagFilename("file")
}

func (f *keyValuesFields) check(_ *cobra.Command, isNew bool) error {
	if f.file != "" && len(f.set) > 0 {
		return kit.Usagef("give either --file or --set")
	}
	if isNew && f.file == "" && len(f.set) == 0 {
		return kit.Usagef("--file or --set is required")
	}
	return nil
}

func (f *keyValuesFields) apply(
	_ context.Context, cmd *cobra.Command, _ *client.Client, _ []string, k *wire.KeyValues,
) error {
	if len(f.set) > 0 {
		k.Spec.Kv = nil
		for _, key := range slices.Sorted(maps.Keys(f.set)) {
			pair, err := json.Marshal(map[string]string{key: f.set[key]})
			if err != nil {
				return err
			}
			k.Spec.Kv = append(k.Spec.Kv, pair)
		}
	}
	if f.file == "" {
		return nil
	}
	text, err := readInput(cmd, f.file)
	if err != nil {
		return fmt.Errorf("--file: %w", err)
	}
	k.Spec.Kv, err = parseKeyValues(text)
	if err != nil {
		return kit.Usagef("--file %s: %w", f.file, err)
	}
	return nil
}

// maxInput limits the size of an input file, in bytes.
const maxInput = 1 << 20

// readInput reads a file, or standard input for "-".
func readInput(cmd *cobra.Command, name string) ([]byte, error) {
	from := cmd.InOrStdin()
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }()
		from = f
	}
	return textfile.ReadAll(from, name, maxInput)
}

func parseKeyValues(raw []byte) ([]json.RawMessage, error) {
	text, err := textfile.Document(raw)
	if err != nil {
		return nil, err
	}
	asJSON, err := yaml.YAMLToJSONStrict(text)
	if err != nil && json.Valid(text) && !strings.Contains(err.Error(), "already set") {
		// The YAML parser rejects some valid JSON escapes, so valid JSON is used as it is. Its
		// error about duplicate keys ("already set") still counts.
		asJSON = text
	} else if err != nil {
		return nil, textfile.YAMLError(err)
	}
	var list []map[string]json.RawMessage
	if err := json.Unmarshal(asJSON, &list); err != nil {
		var one map[string]json.RawMessage
		if json.Unmarshal(asJSON, &one) != nil || one == nil {
			return nil, errors.New("expected an object or a list of objects")
		}
		list = append(list, one)
	}
	kv := []json.RawMessage{}
	for _, object := range list {
		encoded, err := json.Marshal(object)
		if err != nil {
			return nil, err
		}
		kv = append(kv, encoded)
	}
	return kv, nil
}
