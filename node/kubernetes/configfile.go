package kubernetes

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/textfile"
)

// mentionedField finds the name of a kubeconfig field in an error of client-go. We show only that
// name, because the error also quotes the field's value. The value may be secret: a private key
// pasted in place of a file name, or a URL with a password.
var mentionedField = regexp.MustCompile(`client-key|client-cert|certificate-authority|proxy-url|context|server|exec`)

// configFromFile reads the current context of a kubeconfig.
func configFromFile(name string, files *reload.Files) (*rest.Config, error) {
	files.Add(name)
	raw, err := textfile.ReadUpTo(name, textfile.MaxDocument)
	if err != nil {
		return nil, err
	}
	defer clear(raw)
	file, err := kubeconfig.Load(raw)
	if err != nil {
		return nil, err
	}
	for _, cluster := range file.Clusters {
		cluster.LocationOfOrigin = name
	}
	for _, user := range file.AuthInfos {
		user.LocationOfOrigin = name
	}
	if err := clientcmd.ResolveLocalPaths(file); err != nil {
		return nil, err
	}
	config, err := clientcmd.NewDefaultClientConfig(*file, &clientcmd.ConfigOverrides{}).ClientConfig()
	if unreadable, ok := errors.AsType[*os.PathError](err); ok {
		return nil, fmt.Errorf("tokenFile: cannot read this file: %w", unreadable.Err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is missing, invalid or unreadable: check it with kubectl --kubeconfig FILE version",
			cmp.Or(mentionedField.FindString(err.Error()), "current-context"))
	}
	files.Add(config.CAFile, config.CertFile, config.KeyFile, config.BearerTokenFile)
	embedFilesWithBOM(&config.CAFile, &config.CAData)
	embedFilesWithBOM(&config.CertFile, &config.CertData)
	embedFilesWithBOM(&config.KeyFile, &config.KeyData)
	kubeconfig.DecodePEM(&config.CAData, &config.CertData, &config.KeyData)
	var token []byte
	embedFilesWithBOM(&config.BearerTokenFile, &token)
	if token != nil {
		config.BearerToken = string(bytes.TrimSpace(token))
	}
	return config, nil
}

// embedFilesWithBOM works around client-go's inability to read files that begin with a byte-order
// mark. If the file *name has such a mark, embedFilesWithBOM stores the decoded content in *data
// and clears *name, so that client-go uses the data instead.
func embedFilesWithBOM(name *string, data *[]byte) {
	raw, err := textfile.ReadUpTo(*name, textfile.MaxDocument)
	defer clear(raw)
	if err != nil || !textfile.HasMark(raw) {
		return
	}
	if text, err := textfile.Document(raw); err == nil {
		*name = ""
		*data = text
	}
}
