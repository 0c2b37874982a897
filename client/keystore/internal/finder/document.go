package finder

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/textfile"
)

// document is a JSON or YAML file that is being searched. Its entries are the keystores and other
// recognized objects, at any depth.
type document struct {
	*finder
	file file
	// single is true while the visited object is the whole content of the file.
	single  bool
	isJSON  bool
	entries int
}

func (d *document) read(text []byte) error {
	base := filepath.Base(d.file.Name)
	values, err := parseJSON(text)
	namedAsYAML := yamlName.MatchString(base) || base == customPasswordsFile
	meantAsJSON := !namedAsYAML && (startsLikeJSON(text) || jsonName.MatchString(base))
	d.isJSON = err == nil || meantAsJSON
	if !d.isJSON {
		values, err = parseYAML(text)
	}
	for _, value := range values {
		_, isObject := value.(map[string]any)
		d.single = isObject && len(values) == 1 && err == nil
		d.visit(value, nil)
	}
	return err
}

// nextEntryName counts the next entry of the file and returns its name, such as FILE#2. If the
// entry is the whole file, the name has no number.
func (d *document) nextEntryName() string {
	d.entries++
	if d.single {
		return d.file.Name
	}
	d.count++
	return fmt.Sprintf("%s#%d", d.file.Name, d.entries)
}

// source returns a Source for the object, and counts the object as the next entry of the file.
func (d *document) source(o object) Source {
	name := d.nextEntryName()
	if d.single && d.isJSON {
		return d.file.Source
	}
	data, _ := json.Marshal(o) //nolint:errchkjson // without data, the entry is reported as invalid later
	return inMemory(name, data)
}

// inline returns a source for a password that is written in the file itself. It returns nil if
// password is nil.
func (d *document) inline(password any) []Source {
	if password == nil {
		return nil
	}
	return []Source{inMemory(d.file.Name, []byte(textOf(password)))}
}

// visit searches a JSON or YAML value for keys. If password is not nil, it is assigned to the
// keystores that are found.
func (d *document) visit(value, password any) {
	if d.count > d.limits.files {
		return
	}
	switch v := value.(type) {
	case map[string]any:
		if !d.recognize(v, password) {
			d.single = false
			d.visitFields(v, password)
		}
	case []any:
		for _, item := range v {
			d.visit(item, password)
		}
	case string:
		v = strings.TrimSpace(strings.TrimPrefix(v, textfile.Mark))
		if strings.HasPrefix(v, "{") {
			d.visitEmbedded([]byte(v), password)
		} else {
			d.visitText([]byte(v))
		}
	}
}

// visitText reports a string value that may hide keys as Unavailable or Damaged. Keystores that it
// can identify are only recorded, and [finder.refuseUnread] decides about them later.
func (d *document) visitText(text []byte) {
	var found keyTraces
	found.scan(text)
	d.expect(d.file.Name, found.messages)
	switch {
	case found.opaque != "":
		d.addOther(d.nextEntryName(), Unavailable, found.opaque)
	case found.marked && len(found.messages) == 0 && keyFragments.Match(foldASCII(text)):
		d.addOther(d.nextEntryName(), Damaged, reasonUnread)
	}
}

// visitEmbedded searches JSON text that is stored inside a string value.
func (d *document) visitEmbedded(text []byte, password any) {
	if isHistory(text) {
		d.Histories = append(d.Histories, inMemory(d.nextEntryName(), text))
		return
	}
	values, err := parseJSON(text)
	d.visit(values, password)
	if err != nil && keyFragments.Match(text) {
		d.addOther(d.nextEntryName(), Damaged, err.Error())
	}
}

// visitFields searches the fields of an object. It matches keystores with their passwords in the
// same way as the keymanager API and Lighthouse's validator manager.
func (d *document) visitFields(o object, password any) {
	for _, name := range []string{"password", "keystores_password", "voting_keystore_password"} {
		if o.has(name) {
			password = o.get(name)
		}
	}
	passwords := o.list("passwords")
	for _, name := range slices.Sorted(maps.Keys(o)) {
		switch {
		case name == "keystores" && len(passwords) > 0 && len(o.list(name)) > 0:
			for i, item := range o.list(name) {
				d.expectKeystore(item, passwords[min(i, len(passwords)-1)])
			}
		case name == "voting_keystore":
			d.expectKeystore(o[name], password)
		default:
			d.visit(o[name], password)
		}
	}
}

func (d *document) expectKeystore(value, password any) {
	before := d.entries
	d.visit(value, password)
	if d.entries == before {
		d.addOther(d.nextEntryName(), Damaged, "the entry is not a keystore")
	}
}

// recognize reports whether the object is in a known format, and adds it to the result.
func (d *document) recognize(o object, password any) bool {
	switch {
	case isEncrypted(o):
		d.recognizeEncrypted(o, password)
	case o.object("metadata").has("interchange_format_version"):
		d.Histories = append(d.Histories, d.source(o))
	case o.object("sops").has("mac"), strings.HasSuffix(o.text("kind"), "Secret") && o.has("spec"):
		d.addOther(d.nextEntryName(), Unavailable, reasonEncrypted)
	case o.text("kind") == "Secret" && o.has("data", "stringData"):
		d.recognizeSecret(o)
	default:
		return d.recognizeConfiguration(o)
	}
	return true
}

// recognizeSecret treats the manifest of a Kubernetes Secret as an archive, with one file for each
// data entry.
func (d *document) recognizeSecret(o object) {
	a := &archive{finder: d.finder, name: d.nextEntryName(), nesting: d.file.nesting + 1}
	a.unpack(func() error {
		return errors.Join(a.addSecretField(o, "data"), a.addSecretField(o, "stringData"))
	})
}

// addSecretField adds the entries of a Secret's field, and reports unreadable entries as Damaged.
func (a *archive) addSecretField(secret object, field string) error {
	entries := secret.object(field)
	if entries == nil && secret.has(field) {
		a.addOther(a.name, Damaged, "invalid Secret: "+field+" must have entries of the form NAME: VALUE")
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		content, err := secretValue(entries[name], field)
		if err != nil {
			a.addOther(a.path(name), Damaged, err.Error())
			continue
		}
		err = a.add(name, bytes.NewReader(content))
		clear(content)
		if err != nil {
			return err
		}
	}
	return nil
}

func secretValue(value any, field string) ([]byte, error) {
	switch value.(type) {
	case map[string]any, []any:
		return nil, errors.New("invalid Secret: the value is not a string: quote it, or render the template first")
	}
	if field == "stringData" {
		return []byte(textOf(value)), nil
	}
	content, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(textOf(value)), ""))
	if err != nil {
		return nil, errors.New("invalid Secret: the value is not base64: copy it again, or render the template first")
	}
	return content, nil
}
