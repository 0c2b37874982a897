package kit

import (
	"encoding/pem"
	"errors"
	"io/fs"
	"os"

	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/node/textfile"
)

// maxCACopy keeps a system's whole bundle of CAs out of the contexts file, which has a maximum size.
const maxCACopy = 64 << 10

// OnlyCertificates returns the certificates in a PEM file. It leaves out everything else, such as a private key.
func OnlyCertificates(file string) (string, error) {
	text, err := textfile.ReadPEM(file)
	var certificates []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		}
	}
	return string(certificates), err
}

// CopyCA updates the context's copy of its CA file. A person downloads that file once, and later cleans up her downloads.
func CopyCA(c *contexts.Context) {
	if !c.SSO || c.CAFile == "" {
		c.CACopy = ""
		return
	}
	certificates, err := OnlyCertificates(c.CAFile)
	switch {
	case err != nil:
	case len(certificates) > maxCACopy:
		c.CACopy = ""
	default:
		c.CACopy = certificates
	}
}

// copiedCA returns the context's copy of the CA file if the file is missing, and nil otherwise. A file that exists has precedence,
// so that replacing it still replaces the CA.
func (n *Connection) copiedCA() []byte {
	if n.Saved.CACopy == "" || n.CAFile != n.Saved.CAFile {
		return nil
	}
	if _, err := os.Stat(n.CAFile); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return []byte(n.Saved.CACopy)
}
