package kubefile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/textfile"
)

// maxToken bounds a token file, in bytes.
const maxToken = 64 << 10

// Flatten reads a kubeconfig, keeps one context with its cluster and user, and embeds the CA,
// certificate, key and token files that they refer to. Paths are relative to the kubeconfig's
// folder, as for kubectl. An empty context means the current one. The caller must clear the result,
// which contains a credential.
func Flatten(path, context string) ([]byte, error) {
	return FlattenAll([]string{path}, context)
}

// FlattenAll is like [Flatten] for several files, which it combines as kubectl combines the files
// in KUBECONFIG.
func FlattenAll(paths []string, context string) ([]byte, error) {
	config, err := readAll(paths)
	if err != nil {
		return nil, err
	}
	files := strings.Join(paths, ", ")
	if context != "" {
		config.CurrentContext = context
	}
	if _, _, err := kubeconfig.Current(config, "--kube-context"); err != nil {
		return nil, fmt.Errorf("%s: %w", files, err)
	}
	if err := clientcmdapi.MinifyConfig(config); err != nil {
		return nil, fmt.Errorf("kubeconfig %s: %w", files, err)
	}
	if err := embedFiles(config); err != nil {
		return nil, fmt.Errorf("kubeconfig %s: %w", files, err)
	}
	flat, err := clientcmd.Write(*config)
	if err != nil {
		return nil, fmt.Errorf("kubeconfig %s: %w", files, err)
	}
	return flat, nil
}

var (
	errEmpty     = errors.New("the file is empty: give the file that kubectl uses for the cluster")
	onlyComments = regexp.MustCompile(`^(\s|#[^\r\n]*)*$`)
)

// readWrapped reads a kubeconfig. Unlike kubectl, it also accepts one that is encoded in base64 or
// wrapped in the manifest of a Secret (see [kubeconfig.Unwrap]). Do not use it for a file that is
// written back, because the wrapping would be lost.
func readWrapped(path string) (*clientcmdapi.Config, error) {
	raw, err := textfile.ReadUpTo(path, textfile.MaxDocument)
	if err != nil {
		return nil, err
	}
	defer clear(raw)
	if onlyComments.Match(raw) {
		return nil, errEmpty
	}
	text, err := kubeconfig.Unwrap(raw)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	return kubeconfig.Load(text)
}

func embedFiles(config *clientcmdapi.Config) error {
	for name, c := range config.Clusters {
		folder := filepath.Dir(c.LocationOfOrigin)
		path := c.CertificateAuthority
		err := clientcmdapi.FlattenContent(&c.CertificateAuthority, &c.CertificateAuthorityData, folder)
		if err != nil {
			return unreadable(fmt.Sprintf("cluster %q: certificate-authority", name), path, false, err)
		}
	}
	for name, u := range config.AuthInfos {
		folder := filepath.Dir(u.LocationOfOrigin)
		if u.Exec != nil && strings.ContainsRune(u.Exec.Command, filepath.Separator) {
			u.Exec.Command = clientcmdapi.ResolvePath(u.Exec.Command, folder)
		}
		path := u.ClientCertificate
		if err := clientcmdapi.FlattenContent(&u.ClientCertificate, &u.ClientCertificateData, folder); err != nil {
			return unreadable(fmt.Sprintf("user %q: client-certificate", name), path, false, err)
		}
		if err := clientcmdapi.FlattenContent(&u.ClientKey, &u.ClientKeyData, folder); err != nil {
			return unreadable(fmt.Sprintf("user %q: client-key", name), "", true, err)
		}
		if err := embedToken(u, folder); err != nil {
			return unreadable(fmt.Sprintf("user %q: tokenFile", name), "", true, err)
		}
	}
	return nil
}

// embedToken copies the token from the user's token file into the kubeconfig, which client-go's
// FlattenConfig does not do. As in client-go, the token file overrides a token that is already in
// the kubeconfig.
func embedToken(user *clientcmdapi.AuthInfo, folder string) error {
	if user.TokenFile == "" {
		return nil
	}
	name := clientcmdapi.ResolvePath(user.TokenFile, folder)
	info, err := os.Stat(name)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() || info.Size() > maxToken {
		return fmt.Errorf("not a token file: expected a regular file of at most %d KiB", maxToken>>10)
	}
	token, err := textfile.ReadDocument(name)
	if err != nil {
		return err
	}
	user.Token = string(token)
	user.TokenFile = ""
	clear(token)
	return nil
}
