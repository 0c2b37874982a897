package pki

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/textfile"
)

// These are the default lifetimes of CAs and of the certificates that they issue.
const (
	AuthorityLifetime = 10 * 365 * 24 * time.Hour
	Lifetime          = 365 * 24 * time.Hour
)

// These are the common names of the CAs.
const (
	APIAuthority  = "Keysteward API CA"
	RaftAuthority = "Keysteward Raft CA"
)

const secretMode = 0o600

// Folder contains CAs and certificates:
//
//	ca/api.crt ca/api.key ca/raft.crt ca/raft.key     the CAs
//	nodes/NAME/api.crt api.key raft.crt raft.key      a node's certificates and keys
//	nodes/NAME/api-ca.crt raft-ca.crt                 copies of the CA certificates for the node
//	clients/NAME.crt NAME.key api-ca.crt              the clients' certificates and keys
type Folder struct {
	Path      string
	API, Raft *Authority
	// Fresh is true if InitFolder created the CAs.
	Fresh bool
	// Now is the time at which new certificates are issued.
	Now time.Time
}

// ErrFolder is wrapped if files are missing in a folder.
var ErrFolder = errors.New("certificate folder")

// OpenFolder reads the CAs of a folder.
func OpenFolder(path string, now time.Time) (*Folder, error) {
	f := &Folder{Path: path, Now: now}
	var err error
	f.API, err = f.openAuthority("api")
	if err != nil {
		return nil, err
	}
	f.Raft, err = f.openAuthority("raft")
	if err != nil {
		return nil, err
	}
	return f, nil
}

// InitFolder reads the CAs of a folder, or creates them if there are none.
func InitFolder(path string, domains []string, lifetime time.Duration, now time.Time) (*Folder, error) {
	f, err := OpenFolder(path, now)
	if err == nil || !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	f = &Folder{Path: path, Now: now, Fresh: true}
	for _, name := range []string{"api", "raft"} {
		for _, file := range []string{f.authorityFile(name, "crt"), f.authorityFile(name, "key")} {
			if _, err := os.Lstat(file); err == nil {
				return nil, fmt.Errorf("%w: %s exists, but other files are missing in %s: nothing was changed",
					ErrFolder, file, f.pathOf("ca"))
			}
		}
	}
	for _, domain := range domains {
		if err := checkHost(domain); err != nil {
			return nil, err
		}
	}
	f.API, err = f.makeAuthority("api", APIAuthority, domains, lifetime)
	if err != nil {
		return nil, err
	}
	f.Raft, err = f.makeAuthority("raft", RaftAuthority, domains, lifetime)
	return f, err
}

func (f *Folder) pathOf(elements ...string) string {
	return filepath.Join(append([]string{f.Path}, elements...)...)
}

func (f *Folder) authorityFile(name, kind string) string { return f.pathOf("ca", name+"."+kind) }

func (f *Folder) openAuthority(name string) (*Authority, error) {
	certificate, err := textfile.ReadPEM(f.authorityFile(name, "crt"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFolder, err)
	}
	key, err := textfile.ReadPEM(f.authorityFile(name, "key"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFolder, err)
	}
	defer clear(key)
	a, err := ParseAuthority(Pair{Certificate: certificate, Key: key})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.authorityFile(name, "crt"), err)
	}
	return a, nil
}

func (f *Folder) makeAuthority(name, commonName string, domains []string, lifetime time.Duration) (*Authority, error) {
	a, pair, err := NewAuthority(commonName, domains, f.Now, lifetime)
	if err != nil {
		return nil, err
	}
	defer clear(pair.Key)
	return a, f.write(pair, f.authorityFile(name, "crt"), f.authorityFile(name, "key"))
}

// IssueNode creates or replaces the two certificates of a node. The API certificate is valid for
// the node's hosts and apiNames. The Raft certificate is valid for the hosts only. IssueNode
// returns the folder with the node's files.
func (f *Folder) IssueNode(n Node, apiNames []string, lifetime time.Duration) (string, error) {
	for _, name := range apiNames {
		if err := checkHost(name); err != nil {
			return "", err
		}
	}
	dir := f.pathOf("nodes", n.Name)
	api := Request{
		Name:     n.Name,
		Hosts:    append(append([]string(nil), n.Hosts...), apiNames...),
		Server:   true,
		Lifetime: lifetime,
	}
	raft := Request{Name: n.Name, Hosts: n.Hosts, Server: true, Client: true, Lifetime: lifetime}
	for _, cert := range []struct {
		issuer  *Authority
		request Request
		name    string
	}{{f.API, api, "api"}, {f.Raft, raft, "raft"}} {
		if err := f.issue(cert.issuer, cert.request, filepath.Join(dir, cert.name)); err != nil {
			return "", fmt.Errorf("node %s: %w", n.Name, err)
		}
		if err := writeFile(filepath.Join(dir, cert.name+"-ca.crt"), cert.issuer.PEM()); err != nil {
			return "", err
		}
	}
	return dir, nil
}

// IssueCaller creates or replaces a client certificate. It returns the path of its files
// without .crt and .key.
func (f *Folder) IssueCaller(c Caller, lifetime time.Duration) (string, error) {
	path := f.pathOf("clients", c.Name)
	if err := f.issue(f.API, c.Request(lifetime), path); err != nil {
		return "", fmt.Errorf("client %s: %w", c.Name, err)
	}
	return path, writeFile(f.pathOf("clients", "api-ca.crt"), f.API.PEM())
}

func (f *Folder) issue(issuer *Authority, r Request, path string) error {
	pair, err := issuer.Issue(r, f.Now)
	if err != nil {
		return err
	}
	defer clear(pair.Key)
	return f.write(pair, path+".crt", path+".key")
}

// write replaces the key and then the certificate. A node that reloads between the two writes finds
// no valid pair, and keeps its old one.
func (*Folder) write(p Pair, certificate, key string) error {
	if err := writeFile(key, p.Key); err != nil {
		return err
	}
	return writeFile(certificate, p.Certificate)
}

// writeFile replaces a file atomically, with mode 0600.
func writeFile(path string, content []byte) error {
	if _, err := atomicfile.MakeFolder(filepath.Dir(path)); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	file, err := os.OpenFile(path+atomicfile.Suffix, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, secretMode)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	_, err = file.Write(content)
	err = errors.Join(err, file.Chmod(secretMode))
	if err != nil {
		return fmt.Errorf("write %s: %w", path, errors.Join(err, file.Close()))
	}
	if err := atomicfile.Replace(file, path); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
