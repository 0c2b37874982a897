package clouds

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/kubefile"
)

// A kubeconfig passes the token and the CA to "keysteward credential" in these environment
// variables, so that the kubeconfig also works on another machine. Arguments are not used, because
// other users of that machine could read them.
const (
	UserTokenVariable = "KEYSTEWARD_USER_TOKEN"
	UserCAVariable    = "KEYSTEWARD_USER_CA"
)

// withPlugin delivers a kubeconfig that runs "keysteward credential". The kubeconfig gets a new
// access token with the role "user". A caller with the role "user" cannot create tokens, so in that
// case the kubeconfig gets the caller's own token.
func (f *kubeconfigFlags) withPlugin(
	ctx context.Context,
	cmd *cobra.Command,
	a *kit.App,
	c *client.Client,
	o client.KubeconfigOptions,
	deliver func(*kubefile.Plugin) error,
) error {
	if f.Saved.Kubernetes.IsSet() {
		return kit.Usagef("--exec writes the servers' URLs into the kubeconfig, "+
			"and context %s reaches them only through Kubernetes: "+
			"give a --server that the user can reach", f.Saved.Name)
	}
	expires, err := kit.ExpiryAfter(f.expiresIn)
	if err != nil {
		return err
	}
	command := kit.CommandName // The file may be for another computer.
	if f.merge {
		command = a.Command()
	}
	plugin := &kubefile.Plugin{Command: command, Env: map[string]string{}, Args: func(reference string) []string {
		return f.pluginArguments(o, reference)
	}}
	if f.CAFile != "" {
		plugin.Env[UserCAVariable], err = kit.OnlyCertificates(f.CAFile)
		if err != nil {
			return err
		}
	}
	token := client.NewToken()
	created, err := c.CreateToken(ctx, token, client.TokenGrant{
		Name:     "kubeconfig",
		Role:     wire.TokenRoleUser,
		Projects: []string{o.Project},
		Cloud:    o.Cloud,
		User:     o.User,
		Expires:  expires,
	})
	if client.IsType(err, client.TypeForbidden) {
		token, err = f.ownUserToken(ctx, c, err)
	}
	if err != nil {
		return fmt.Errorf("--exec needs a token with the role user: %w", err)
	}
	plugin.Env[UserTokenVariable] = string(token)
	err = deliver(plugin)
	switch {
	case created.ID == "":
	case err != nil:
		// Revoke the new token. Nobody has it, because the kubeconfig was not delivered.
		_ = c.RevokeCloudToken(ctx, o.Project, o.Cloud, created.ID)
	case !f.Quiet:
		printNotes(cmd,
			fmt.Sprintf("token %s can only fetch the credential of %s; %s. To revoke it: keysteward tokens revoke "+
				"%[1]s --cloud %[4]s/%[5]s",
				created.ID, created.User, kit.ExpiryOf(created), o.Project, o.Cloud))
	}
	return err
}

func (f *kubeconfigFlags) pluginArguments(o client.KubeconfigOptions, reference string) []string {
	return []string{
		"credential", "--project", o.Project, "--cloud", o.Cloud, "--ref", reference,
		"--server", strings.Join(f.Servers, ","),
	}
}

// ownUserToken returns the caller's token if the caller has the role "user". Otherwise it returns
// refusal as the error.
func (f *kubeconfigFlags) ownUserToken(ctx context.Context, c *client.Client, refusal error) (client.Token, error) {
	switch caller, err := c.Session(ctx); {
	case err != nil || caller.Role != string(wire.TokenRoleUser):
		return "", refusal
	case f.TokenFile != "":
		return client.ReadToken(f.TokenFile)
	}
	return f.Token, nil
}

// OwnCommand returns the command that starts this program: [kit.CommandName] if the PATH resolves
// that name to the running executable, and otherwise the path of the executable.
func OwnCommand() string {
	own, err := os.Executable()
	if err != nil {
		return kit.CommandName
	}
	found, err := exec.LookPath(kit.CommandName)
	if err == nil && kit.SameFile(found, own) {
		return kit.CommandName
	}
	return own
}
