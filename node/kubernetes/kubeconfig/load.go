package kubeconfig

import (
	"encoding/base64"
	"fmt"
	"regexp"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/node/textfile"
)

// lineNumber finds the position in a YAML parser's error. The rest of the error is dropped, because
// it contains the input.
var lineNumber = regexp.MustCompile(`line \d{1,7}`)

// wrongType extracts the field name from client-go's error about a value of the wrong type.
// wrongKind extracts the kind from client-go's error about a manifest that is not a kubeconfig.
var (
	wrongType = regexp.MustCompile(
		`cannot unmarshal (array|bool|number|object|string) into Go struct field \w*\.([-.\w]{1,80}) of type`)
	wrongKind = regexp.MustCompile(`^no kind "([A-Z][A-Za-z]{1,24})" is registered`)
)

// Load parses a kubeconfig in the same way as kubectl. Its errors are of type [*Refused], and point
// to a field, an entry or a line without quoting secrets. client-go's own errors quote whole
// entries, including private keys. So never use clientcmd.Load or clientcmd.LoadFromFile where
// errors are shown.
func Load(raw []byte) (*clientcmdapi.Config, error) {
	text, err := textfile.Document(raw)
	if err != nil {
		return nil, refuse("", err.Error())
	}
	defer clear(text)
	config, err := clientcmd.Load(text)
	if err == nil {
		return config, nil
	}
	if found := findInvalidEntry(text); found != nil {
		return nil, found
	}
	if m := wrongType.FindStringSubmatch(err.Error()); m != nil {
		return nil, refuse("",
			"cannot parse it as a kubeconfig: "+m[2]+": unexpected "+m[1]+": check indentation, dashes and quotes")
	}
	where := ""
	if m := wrongKind.FindStringSubmatch(err.Error()); m != nil && m[1] != "Config" {
		where = " (its kind is " + m[1] + ")"
	}
	if line := lineNumber.FindString(err.Error()); line != "" {
		where = " (" + line + ")"
	}
	return nil, refuse("", "cannot parse it as a kubeconfig of kind Config, apiVersion v1"+where+
		": check it with kubectl --kubeconfig FILE config view"+textfile.PasteHint(text))
}

// entry has the fields of a cluster, context or user that findInvalidEntry checks.
type entry struct {
	Name    string `json:"name"`
	Cluster struct {
		CA any `json:"certificate-authority-data"`
	} `json:"cluster"`
	User struct {
		Certificate any `json:"client-certificate-data"`
		Key         any `json:"client-key-data"`
	} `json:"user"`
}

// findInvalidEntry looks for the entry that made client-go reject a kubeconfig, and returns an
// error that describes it. It returns nil if it finds no such entry.
func findInvalidEntry(text []byte) error {
	var file struct {
		Clusters []entry `json:"clusters"`
		Contexts []entry `json:"contexts"`
		Users    []entry `json:"users"`
	}
	if yaml.Unmarshal(text, &file) != nil {
		return nil //nolint:nilerr // Load reports the syntax error from client-go
	}
	for _, list := range []struct {
		field   string
		entries []entry
	}{{"clusters", file.Clusters}, {"contexts", file.Contexts}, {"users", file.Users}} {
		seen := make(map[string]bool)
		for _, e := range list.entries {
			if seen[e.Name] {
				return refuse(list.field,
					fmt.Sprintf("duplicate name %.64q: rename or remove one of the entries", e.Name))
			}
			seen[e.Name] = true
			if field := e.notBase64(); field != "" {
				return refuse(field, fmt.Sprintf(
					"not base64 (entry %.64q of %s): expected the output of base64 -w0 FILE, not PEM or a file name",
					e.Name, list.field))
			}
		}
	}
	return nil
}

// notBase64 returns the name of the first field that must be base64 but is not, or "" if there is
// none.
func (e *entry) notBase64() string {
	for _, data := range []struct {
		field string
		value any
	}{
		{"cluster.certificate-authority-data", e.Cluster.CA},
		{"user.client-certificate-data", e.User.Certificate},
		{"user.client-key-data", e.User.Key},
	} {
		text, isText := data.value.(string)
		if _, err := base64.StdEncoding.DecodeString(text); data.value != nil && (!isText || err != nil) {
			return data.field
		}
	}
	return ""
}
