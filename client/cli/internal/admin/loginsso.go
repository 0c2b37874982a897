package admin

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/sso"
	"github.com/keysteward/keysteward/node/textfile"
)

var cloudPath = regexp.MustCompile(`^[\w.-]+/[\w.-]+$`)

func (f *loginFlags) checkSSO(cmd *cobra.Command) error {
	for _, flag := range []string{"kubernetes", "token-file", "client-cert", "client-key"} {
		if f.sso && cmd.Flags().Changed(flag) {
			return kit.Usagef("--sso excludes --%s and its variable %s", flag, kit.EnvName(flag))
		}
	}
	if f.preferredCloud != "" && !cloudPath.MatchString(f.preferredCloud) {
		return kit.Usagef("--prefer-cloud %s: expected PROJECT/CLOUD", textfile.Quote(f.preferredCloud))
	}
	return nil
}

func (f *loginFlags) wantsSSO(cmd *cobra.Command) bool {
	asBefore := f.Saved.SSO && !f.HasCredentials() && !cmd.Flags().Changed("sso")
	return f.sso || asBefore
}

// signIn gets the session that login will store.
func (f *loginFlags) signIn(cmd *cobra.Command, a *kit.App) (err error) {
	old := f.Saved
	hasOtherCredentials := !old.SSO && old.TokenFile+old.ClientCert != ""
	switch {
	case old.Kubernetes.IsSet():
		return kit.Usagef("context %s reaches its servers through Kubernetes, which a browser cannot: give --server", old.Name)
	case hasOtherCredentials && !f.force:
		// The stored token may be an admin's only copy.
		return fmt.Errorf("context %s has other credentials: choose another name, as in keysteward login me --sso --server %s, "+
			"or replace them with --force", old.Name, strings.Join(f.Servers, ","))
	}
	f.sso = true
	if cmd.Flags().Changed("prefer-cloud") {
		f.Saved.PreferredCloud = f.preferredCloud
	}
	f.Token, err = f.browser.SignIn(cmd.Context(), cmd, a, &f.Connection)
	if errors.Is(err, sso.ErrNoAnswer) {
		return fmt.Errorf("%w: see whether the browser shows a reason, and repeat the command", err)
	}
	return err
}

func printOwnClouds(ctx context.Context, cmd *cobra.Command, c *client.Client) {
	own, err := c.OwnClouds(ctx)
	if err == nil {
		sso.WarnOfOmittedGroups(cmd, own)
		err = sso.RequireClouds(own)
	}
	if err != nil {
		kit.Warn(cmd, err.Error())
		return
	}
	names := slices.Compact(kit.Each(own.Clouds, func(c wire.OwnCloud) string { return c.Project + "/" + c.Cloud }))
	fmt.Fprintf(cmd.OutOrStdout(), "your clouds: %s\nto use them with kubectl: keysteward kubeconfig get --merge\n",
		kit.OneLine(strings.Join(names, ", ")))
}
