// Package contexts reads and writes the CLI's configuration file, which lists named clusters and
// their credentials. The file contains only the paths of secrets, never the secrets themselves.
package contexts

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/node/textfile"
)

// Variable is the name of the environment variable that sets the path of the contexts file.
const Variable = "KEYSTEWARD_CONFIG"

// Context is a cluster and the credentials for it. Relative paths are resolved against the folder
// of the contexts file.
type Context struct {
	Name       string   `json:"name"                 yaml:"name"`
	Servers    []string `json:"servers"              yaml:"servers"`
	CAFile     string   `json:"caFile,omitempty"     yaml:"ca-file,omitempty"`
	TokenFile  string   `json:"tokenFile,omitempty"  yaml:"token-file,omitempty"`
	ClientCert string   `json:"clientCert,omitempty" yaml:"client-cert,omitempty"`
	ClientKey  string   `json:"clientKey,omitempty"  yaml:"client-key,omitempty"`
	// SSO means that a person signs in with a company account. TokenFile then holds the person's
	// session.
	SSO bool `json:"sso,omitempty" yaml:"sso,omitempty"`
	// PreferredCloud is PROJECT/NAME of the logical cloud whose groups come first if not all of the
	// person's groups fit into a session. It is usually empty.
	PreferredCloud string `json:"preferredCloud,omitempty" yaml:"preferred-cloud,omitempty"`
	// CACopy has the certificates of CAFile in PEM, as they were at the last sign-in with SSO. They
	// are used only if that file is missing.
	CACopy string `json:"-" yaml:"ca-copy,omitempty"`
	// Kubernetes is set if the servers are reached through a Kubernetes API.
	Kubernetes Kubernetes `json:"kubernetes,omitzero" yaml:"kubernetes,omitempty"`
	// LocalDir is the folder of a development cluster. keysteward-local replaces a context only if
	// this field is set.
	LocalDir string `json:"localDir,omitempty" yaml:"local-dir,omitempty"`
	// Unknown preserves fields that a newer version of Keysteward has written.
	Unknown map[string]any `json:"-" yaml:",inline"`
}

// Kubernetes says where Keysteward's chart is installed.
type Kubernetes struct {
	// Kubeconfig is the path of a file, or a list of absolute paths in the format of KUBECONFIG.
	// Context is the name of one of their contexts.
	Kubeconfig string `json:"kubeconfig" yaml:"kubeconfig"`
	Context    string `json:"context"    yaml:"context"`
	Namespace  string `json:"namespace"  yaml:"namespace"`
	// Release is the name of the StatefulSet.
	Release string `json:"release" yaml:"release"`
}

// IsSet reports whether k names a release.
func (k Kubernetes) IsSet() bool { return k.Release != "" }

// File is the content of a contexts file.
type File struct {
	// Current is the name of the context that a command uses by default. It may be empty.
	Current  string    `json:"currentContext" yaml:"current-context"`
	Contexts []Context `json:"contexts"       yaml:"contexts"`
	// Unknown preserves fields that a newer version of Keysteward has written.
	Unknown map[string]any `json:"-" yaml:",inline"`

	path string
}

// Path returns $KEYSTEWARD_CONFIG, or else ~/.keysteward/config. It returns "" if neither that
// variable nor HOME is set. On Windows, USERPROFILE takes the place of HOME.
func Path(lookupEnv func(string) (string, bool)) string {
	if path, _ := lookupEnv(Variable); path != "" {
		return path
	}
	if home, _ := lookupEnv(homeVariable()); home != "" {
		return filepath.Join(home, ".keysteward", "config")
	}
	return ""
}

func homeVariable() string {
	if runtime.GOOS == "windows" {
		return "USERPROFILE"
	}
	return "HOME"
}

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,99}$`)

// CheckName returns an error if the name is not valid for a context.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf(
			"context name %s: expected at most 100 letters, digits and ._@-, beginning with a letter or digit",
			textfile.Quote(name))
	}
	return nil
}

// Read reads a contexts file. If the file is missing or the path is empty, the result has no
// contexts.
func Read(path string) (*File, error) {
	f := &File{Contexts: []Context{}}
	if path == "" {
		return f, nil
	}
	var err error
	f.path, err = filepath.Abs(path)
	if err != nil {
		return nil, fmt.Errorf("read contexts: %w", err)
	}
	text, err := textfile.ReadDocument(path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read contexts: %w", err)
	}
	if err := yaml.Unmarshal(text, f); err != nil {
		return nil, fmt.Errorf("read contexts: %s: %w", path, textfile.YAMLError(err))
	}
	if err := f.check(); err != nil {
		return nil, fmt.Errorf("read contexts: %s: %w", path, err)
	}
	return f, nil
}

func (f *File) check() error {
	if f.Unknown["kind"] != nil {
		return fmt.Errorf("this is a Kubernetes file: set %s to another file", Variable)
	}
	seen := make(map[string]bool)
	for _, c := range f.Contexts {
		switch err := CheckName(c.Name); {
		case err != nil:
			return err
		case seen[c.Name]:
			return fmt.Errorf("duplicate context %s", textfile.Quote(c.Name))
		case len(c.Servers) == 0:
			return fmt.Errorf("context %s has no list of servers", textfile.Quote(c.Name))
		}
		seen[c.Name] = true
	}
	return nil
}

// Get returns the connection settings that are saved under a name. It makes their file paths
// absolute.
func (f *File) Get(name string) (_ Context, found bool) {
	i := f.index(name)
	if i < 0 {
		return Context{}, false
	}
	c := f.Contexts[i]
	for _, path := range []*string{&c.CAFile, &c.TokenFile, &c.ClientCert, &c.ClientKey, &c.Kubernetes.Kubeconfig} {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(filepath.Dir(f.path), *path)
		}
	}
	return c, true
}

// Set adds a context, or replaces the one with its name.
func (f *File) Set(c Context) {
	if i := f.index(c.Name); i >= 0 {
		f.Contexts[i] = c
	} else {
		f.Contexts = append(f.Contexts, c)
	}
}

// Delete removes a context. If it was the current context, no context is current afterwards.
func (f *File) Delete(name string) {
	f.Contexts = slices.DeleteFunc(f.Contexts, func(c Context) bool { return c.Name == name })
	if f.Current == name {
		f.Current = ""
	}
}

// RemoveCredentials leaves a context with only its servers and their CA. It deletes a context that
// reaches its servers through Kubernetes, because without credentials such a context would use the
// administrator's certificate.
func (f *File) RemoveCredentials(name string) {
	switch i := f.index(name); {
	case i < 0:
	case f.Contexts[i].Kubernetes.IsSet():
		f.Delete(name)
	default:
		f.Contexts[i].TokenFile = ""
		f.Contexts[i].ClientCert = ""
		f.Contexts[i].ClientKey = ""
	}
}

func (f *File) index(name string) int {
	return slices.IndexFunc(f.Contexts, func(c Context) bool { return c.Name == name })
}
