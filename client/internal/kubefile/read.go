package kubefile

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/textfile"
)

// readConfig reads a kubeconfig. It is used instead of clientcmd.LoadFromFile, whose errors can
// contain private keys and tokens.
func readConfig(path string) (*clientcmdapi.Config, error) {
	text, err := textfile.ReadUpTo(path, textfile.MaxDocument)
	if err != nil {
		return nil, err
	}
	config, err := kubeconfig.Load(text)
	if err != nil {
		return nil, err
	}
	setLocation(config, path)
	return config, nil
}

// setLocation records in each entry which file it is from. Paths in an entry are relative to that
// file's folder.
func setLocation(config *clientcmdapi.Config, path string) {
	for _, c := range config.Clusters {
		c.LocationOfOrigin = path
	}
	for _, c := range config.Contexts {
		c.LocationOfOrigin = path
	}
	for _, u := range config.AuthInfos {
		u.LocationOfOrigin = path
	}
}

// maxShownPath bounds the length of a path in an error. A longer value is probably a certificate or
// key that was entered in place of a file name.
const maxShownPath = 255

// unreadable builds the error for an unreadable file that a kubeconfig field refers to. If the file
// holds a secret, the error omits the path, because users sometimes enter the secret itself in that
// field.
func unreadable(field, path string, secret bool, err error) error {
	if failed := (*fs.PathError)(nil); errors.As(err, &failed) {
		err = failed.Err // This removes the path from the error.
	}
	if secret || len(path) > maxShownPath || strings.ContainsAny(path, "\r\n") {
		return fmt.Errorf("%s: cannot read this file: %w", field, err)
	}
	return fmt.Errorf("%s: cannot read %s: %w", field, path, err)
}
