package clouds

import (
	"context"
	"encoding/pem"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/textfile"
)

// rsyncFlags are the flags that say how to reach rsync and its etcd. They are set for each cluster
// provider. rsync is not the Unix tool: it is the service of EMCO (Edge Multi-Cluster Orchestrator)
// that deploys objects to Kubernetes clusters.
type rsyncFlags struct {
	connection        wire.RsyncConnection
	passwordFile      string
	rsyncTLS, etcdTLS connectionTLSFlags
}

func (f *rsyncFlags) addTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.connection.Address, "via-rsync", "",
		"HOST:PORT of EMCO's rsync, through which the clusters are reached; replaces all rsync and etcd settings")
	flags.StringSliceVar(&f.connection.EtcdEndpoints, "etcd-endpoints", nil,
		"HOST:PORT of the members of rsync's etcd, at most 9")
	flags.StringVar(&f.connection.EtcdUser, "etcd-user", "", "user name for etcd")
	flags.StringVar(&f.passwordFile, "etcd-password-file", "", "file with the password of --etcd-user")
	f.rsyncTLS.addTo(cmd, "rsync")
	f.etcdTLS.addTo(cmd, "etcd")
}

// check validates the flags, and reads the files that they name.
func (f *rsyncFlags) check(*cobra.Command, bool) (err error) {
	c := &f.connection
	c.TLS, err = f.rsyncTLS.read("rsync")
	if err != nil {
		return err
	}
	c.EtcdTLS, err = f.etcdTLS.read("etcd")
	if err != nil {
		return err
	}
	if f.passwordFile != "" {
		password, err := keystore.ReadExistingPassword(f.passwordFile)
		if err != nil {
			return fmt.Errorf("--etcd-password-file: %w", err)
		}
		defer password.Zero()
		c.EtcdPassword = string(password.Reveal())
	}
	switch {
	case (c.EtcdUser == "") != (c.EtcdPassword == ""):
		return kit.Usagef(
			"--etcd-user and --etcd-password-file are needed together, and the password must not be empty")
	case (c.Address == "") != (len(c.EtcdEndpoints) == 0),
		c.Address == "" && (c.TLS != nil || c.EtcdTLS != nil || c.EtcdUser != ""):
		return kit.Usagef("a connection to rsync needs both --via-rsync and --etcd-endpoints")
	}
	return nil
}

func (f *rsyncFlags) apply(
	_ context.Context, cmd *cobra.Command, _ *client.Client, _ []string, p *wire.ClusterProvider,
) error {
	if f.connection.Address == "" {
		return nil
	}
	p.Spec.Rsync = &f.connection
	if f.connection.EtcdPassword != "" && f.connection.EtcdTLS == nil {
		printNotes(cmd, "warning: the servers send the password to etcd unencrypted: use --etcd-tls or --etcd-ca-file")
	}
	return nil
}

// providerObjects wraps the API client for cluster providers, to keep the secrets of rsync
// connections out of error messages. When an object already exists, [objectKind.create] normally
// prints how it differs from the new one. That output could include the secrets, so the wrapper's
// Create returns a plain error instead of the "already exists" problem.
type providerObjects struct {
	client.Editable[wire.ClusterProvider]
}

func (o providerObjects) Create(ctx context.Context, p wire.ClusterProvider) (wire.ClusterProvider, error) {
	stored, err := o.Objects.Create(ctx, p)
	if p.Spec.Rsync != nil && client.IsType(err, client.TypeExists) {
		err = fmt.Errorf(
			"cluster provider %s already exists: set its connection with keysteward clouds providers update",
			p.Metadata.Name)
	}
	return stored, err
}

func rsyncColumn() column[wire.ClusterProvider] {
	return column[wire.ClusterProvider]{"RSYNC", func(p wire.ClusterProvider) any {
		if p.Status == nil {
			return ""
		}
		return p.Status.Rsync + " (etcd " + strings.Join(p.Status.EtcdEndpoints, ",") + ")"
	}}
}

type connectionTLSFlags struct {
	on                   bool
	ca, certificate, key string
}

func (f *connectionTLSFlags) addTo(cmd *cobra.Command, server string) {
	flags := cmd.Flags()
	flags.BoolVar(&f.on, server+"-tls", false,
		"connect to "+server+" with TLS; implied by a CA or a client certificate")
	flags.StringVar(&f.ca, server+"-ca-file", "", "CA of "+server+" (PEM; default: the servers' system CAs)")
	flags.StringVar(&f.certificate, server+"-cert-file", "", "client certificate for "+server+" (PEM)")
	flags.StringVar(&f.key, server+"-key-file", "", "key of the client certificate for "+server+" (PEM)")
}

// read returns the TLS settings for a server, or nil if no TLS flag is given for it.
func (f *connectionTLSFlags) read(server string) (*wire.ConnectionTLS, error) {
	if *f == (connectionTLSFlags{}) {
		return nil, nil
	}
	var t wire.ConnectionTLS
	for _, file := range []struct {
		flag, path string
		text       *string
	}{{"ca", f.ca, &t.CA}, {"cert", f.certificate, &t.Certificate}, {"key", f.key, &t.Key}} {
		if file.path == "" {
			continue
		}
		text, err := textfile.ReadPEM(file.path)
		if err != nil {
			return nil, fmt.Errorf("--%s-%s-file: %w", server, file.flag, err)
		}
		if block, _ := pem.Decode(text); block == nil {
			return nil, fmt.Errorf("--%s-%s-file: %s contains no PEM block", server, file.flag, file.path)
		}
		*file.text = string(text)
		clear(text)
	}
	return &t, nil
}
