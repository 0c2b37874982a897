package admin

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/pki"
	"github.com/keysteward/keysteward/node/format"
)

func TLSCommand() *cobra.Command {
	return kit.Group("tls", "Create and inspect certificates",
		tlsInitCommand(), tlsClientCommand(), tlsShowCommand())
}

type tlsFlags struct {
	out               string
	nodes, apiNames   []string
	domains, callers  []string
	authorityLifetime time.Duration
	lifetime          time.Duration
	role              string
}

const tlsInitHelp = `Create CAs and node certificates, if you have no CA of your own.

Two CAs are created in --out: one for the API and its clients, one for connections
between members. Existing CAs are used again and never overwritten, so the same command
adds a node or renews certificates. New certificates get new keys.

--nodes lists every node with its host names and IP addresses, without ports:
--nodes n1=n1.example,10.0.0.1,n2=n2.example. Members verify these names.`

func tlsInitCommand() *cobra.Command {
	c := &tlsFlags{}
	cmd := &cobra.Command{
		Use: "init", Short: "Create CAs and node certificates", Long: tlsInitHelp, Args: kit.NoArguments,
		Example: "  keysteward tls init --out certificates " +
			"--nodes n1=n1.example,n2=n2.example,n3=n3.example --client alice=admin",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := kit.RequireFlags(cmd, "out", "nodes"); err != nil {
				return err
			}
			return tlsError(c.init(cmd))
		},
	}
	f := cmd.Flags()
	c.addTo(cmd, pki.Lifetime)
	f.StringSliceVar(&c.nodes, "nodes", nil, "nodes and their hosts: NAME=HOST[,HOST…],NAME=HOST… (required)")
	f.StringSliceVar(&c.apiNames, "api-names", nil,
		"additional names for every node's API, such as localhost,127.0.0.1 or a load balancer's name")
	f.StringSliceVar(&c.domains, "domains", nil,
		"restrict the CAs to names in these domains and loopback (default: no restriction)")
	f.StringSliceVar(&c.callers, "client", nil,
		"also create client certificates, valid for at most 90 days: NAME[=ROLE],… where ROLE is one of "+
			strings.Join(pki.Roles(), ", "))
	f.DurationVar(&c.authorityLifetime, "ca-lifetime", pki.AuthorityLifetime, "validity of new CAs")
	return cmd
}

func (c *tlsFlags) addTo(cmd *cobra.Command, lifetime time.Duration) {
	cmd.Flags().StringVar(&c.out, "out", "", "folder for CAs and certificates (required)")
	cmd.Flags().DurationVar(&c.lifetime, "lifetime", lifetime, "validity of the certificates")
	_ = cmd.MarkFlagDirname("out")
}

func (c *tlsFlags) init(cmd *cobra.Command) error {
	nodes, err := pki.ParseNodes(c.nodes)
	if err != nil {
		return kit.Usagef("--nodes: %w", err)
	}
	callers := make([]pki.Caller, 0, len(c.callers))
	for _, text := range c.callers {
		caller, err := pki.ParseCaller(text)
		if err != nil {
			return kit.Usagef("--client: %w", err)
		}
		callers = append(callers, caller)
	}
	if c.lifetime <= 0 || c.authorityLifetime <= 0 {
		return kit.Usagef("--lifetime %s, --ca-lifetime %s: must be more than 0", c.lifetime, c.authorityLifetime)
	}
	folder, err := pki.InitFolder(c.out, c.domains, c.authorityLifetime, time.Now())
	if err != nil {
		return err
	}
	if !folder.Fresh && len(c.domains) > 0 {
		return kit.Usagef("--domains: the CAs in %s already exist, and their domains cannot be changed: omit the flag",
			c.out)
	}
	w := cmd.OutOrStdout()
	if folder.Fresh {
		fmt.Fprintf(w, "created CAs in %s: keep their keys in a safe place, not on the nodes\n",
			filepath.Join(c.out, "ca"))
	} else {
		fmt.Fprintf(w, "used the CAs in %s\n", filepath.Join(c.out, "ca"))
	}
	nodeFolders := map[string]string{}
	clients := map[string]callerFiles{}
	kit.SetResult(cmd, kit.Fields{
		"ca":      filepath.Join(c.out, "ca"),
		"newCa":   folder.Fresh,
		"nodes":   nodeFolders,
		"clients": clients,
	})
	for _, n := range nodes {
		dir, err := folder.IssueNode(n, c.apiNames, c.lifetime)
		if err != nil {
			return err
		}
		nodeFolders[n.Name] = dir
		explainNode(w, n, dir)
	}
	for _, caller := range callers {
		clients[caller.Name], err = issueCaller(w, folder, caller, min(c.lifetime, callerLifetime))
		if err != nil {
			return err
		}
	}
	return nil
}

// explainNode prints how to use the files of a node.
func explainNode(w io.Writer, n pki.Node, dir string) {
	in := func(name string) string { return filepath.Join(dir, name) }
	fmt.Fprintf(w, `
%s (%s): copy %s to the node, readable only by its user, and start it with
  --tls-cert %s --tls-key %s --tls-client-ca %s
  --raft-tls-cert %s --raft-tls-key %s --raft-tls-ca %s
`, n.Name, strings.Join(n.Hosts, ", "), dir,
		in("api.crt"), in("api.key"), in("api-ca.crt"), in("raft.crt"), in("raft.key"), in("raft-ca.crt"))
}

// callerFiles is the JSON output of tls client.
type callerFiles struct {
	CAFile     string `json:"caFile"`
	ClientCert string `json:"clientCert"`
	ClientKey  string `json:"clientKey"`
}

func issueCaller(w io.Writer, folder *pki.Folder, caller pki.Caller, lifetime time.Duration) (callerFiles, error) {
	path, err := folder.IssueCaller(caller, lifetime)
	if err != nil {
		return callerFiles{}, err
	}
	files := callerFiles{
		CAFile:     filepath.Join(filepath.Dir(path), "api-ca.crt"),
		ClientCert: path + ".crt",
		ClientKey:  path + ".key",
	}
	fmt.Fprintf(w, `
%s (role %s): give these files to the user, for the flags
  --ca-file %s --client-cert %s --client-key %s
`, caller.Name, caller.Role, files.CAFile, files.ClientCert, files.ClientKey)
	return files, nil
}

const callerLifetime = 90 * 24 * time.Hour

func tlsClientCommand() *cobra.Command {
	c := &tlsFlags{}
	cmd := &cobra.Command{
		Use: "client NAME", Short: "Create a client certificate", Args: kit.OneArgument("name"),
		Long: `Create a client certificate, with which a person or program authenticates to the API
instead of a token. It is issued by the API's CA in --out, which keysteward tls init
created. Its subject has the name as CN and keysteward:ROLE as O.

Certificates cannot be revoked: use a short --lifetime.`,
		Example: "  keysteward tls client bob --role operator --out certificates",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := kit.RequireFlags(cmd, "out"); err != nil {
				return err
			}
			caller, err := pki.ParseCaller(args[0] + "=" + c.role)
			switch {
			case err != nil:
				return kit.Usagef("%w", err)
			case c.lifetime <= 0:
				return kit.Usagef("--lifetime %s: must be more than 0", c.lifetime)
			}
			folder, err := pki.OpenFolder(c.out, time.Now())
			if err != nil {
				return tlsError(fmt.Errorf("--out %s: %w (create the CAs with keysteward tls init)", c.out, err))
			}
			files, err := issueCaller(cmd.OutOrStdout(), folder, caller, c.lifetime)
			if err == nil {
				kit.SetResult(cmd, files)
			}
			return tlsError(err)
		},
	}
	c.addTo(cmd, callerLifetime)
	cmd.Flags().StringVar(&c.role, "role", "viewer", strings.Join(pki.Roles(), ", "))
	kit.Complete(cmd, "role", pki.Roles()...)
	return cmd
}

func tlsShowCommand() *cobra.Command {
	o := &kit.Output{}
	cmd := &cobra.Command{
		Use: "show FOLDER|FILE", Short: "Show certificate subjects and expiry", Args: kit.OneArgument("folder or file"),
		Example: "  keysteward tls show certificates",
		RunE: o.Checked(func(cmd *cobra.Command, args []string) error {
			now := time.Now()
			list, err := pki.Inspect(args[0], now)
			if err != nil {
				return err
			}
			return o.Print(cmd.OutOrStdout(), list, func(g *kit.Grid) {
				g.Header("FILE", "SUBJECT", "HOSTS", "USE", "ISSUER", "EXPIRES", "STATE")
				for _, c := range list {
					state := c.State
					if days := int(c.NotAfter.Sub(now).Hours() / 24); state == "valid" {
						state = "valid, " + format.Plural(days, "day")
					}
					g.Row(c.File, c.Subject, strings.Join(c.Hosts, " "), strings.Join(c.Uses, " "),
						c.Issuer, c.NotAfter.Format(time.DateTime), state)
				}
			})
		}),
	}
	o.AddTo(cmd)
	o.AddListFlags(cmd)
	return cmd
}

// tlsError turns an error about an invalid name into a usage error.
func tlsError(err error) error {
	if errors.Is(err, pki.ErrName) {
		return kit.UsageError(err)
	}
	return err
}
