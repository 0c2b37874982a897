package sidecars

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/keyfolder"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/remotekeys"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/format"
)

// defaultSignerURL is where keysteward signer-proxy listens.
const defaultSignerURL = "http://" + defaultSignerListen

// lodestarWarning is printed for --layout lodestar. If the signer refuses the selection proof of
// one key, Lodestar skips the duties of all its keys.
const lodestarWarning = "warning: with a fixed list of keys, Lodestar misses the duties of all its keys when one " +
	"key is moved, slashed or returned: start Lodestar with --keymanager, and keysteward signer-proxy with " +
	"--keymanager-url"

// runRemote allocates keys for use through the remote signer, so the pod receives no secret keys.
// The first request commits the pod to remote signing: it cannot get keystores afterward. So
// runRemote does all possible checks before that request.
func (f *allocateFlags) runRemote(cmd *cobra.Command, a *kit.App) error {
	if err := f.checkRemote(cmd); err != nil {
		return err
	}
	c, err := f.Open(cmd, a)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := remotekeys.Check(f.out); err != nil {
		return err
	}
	m := a.Meter(cmd.ErrOrStderr(), f.Quiet)
	defer m.Close()
	held, err := f.requestRemoteKeys(cmd.Context(), c, m)
	if err != nil {
		return err
	}
	keys, err := keyarg.PublicKeys(held.Keys)
	if err != nil {
		return err
	}
	lacking := 0
	if f.layout == string(keystore.Nimbus) {
		lacking, err = remotekeys.AwaitNimbus(cmd.Context(), f.out, keys)
		if err != nil {
			return err
		}
	}
	if err := remotekeys.Write(f.out, keystore.Layout(f.layout), f.signerURL, keys); err != nil {
		return err
	}
	m.Close()
	if _, err := f.writeProposer(cmd, *held); err != nil {
		return err
	}
	f.reportDeposits(m)
	f.reportLostKeys(cmd, *held)
	kit.SetResult(cmd, f.result(*held, keystore.Result{}))
	if !f.Quiet {
		fmt.Fprintf(cmd.OutOrStdout(), "%s with the remote signer; %s has the configuration for %s\n",
			f.heldText(*held), f.out, f.layout)
	}
	if lacking > 0 {
		m.Say(fmt.Sprintf("warning: Nimbus is running without %s: "+
			"restart Nimbus (only a signer-proxy with --keymanager-url can add keys while it runs)",
			format.Plural(lacking, "new key")))
	}
	if f.layout == string(keystore.Lodestar) {
		m.Say(lodestarWarning)
	}
	return nil
}

func (f *allocateFlags) checkRemote(cmd *cobra.Command) error {
	if err := f.checkPodAndLayout(cmd); err != nil {
		return err
	}
	for _, name := range []string{"kdf", "password-file", "slashing-protection", "kem", "post-quantum"} {
		if cmd.Flags().Changed(name) {
			return kit.Usagef(
				"--%s applies only to keystores, which --remote-signer does not write: omit one of the two flags",
				name,
			)
		}
	}
	u, err := url.Parse(f.signerURL)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" {
		return kit.Usagef("--signer-url %q: expected http://HOST:PORT or https://HOST:PORT", f.signerURL)
	}
	// Remove a trailing slash, because Prysm appends a path that begins with a slash.
	f.signerURL = strings.TrimSuffix(f.signerURL, "/")
	return nil
}

// requestRemoteKeys marks the output folder as owned by this pod, and then requests keys for the
// remote signer. If the servers refuse the request, requestRemoteKeys undoes that change to the
// folder.
func (f *allocateFlags) requestRemoteKeys(
	ctx context.Context, c *client.Client, m *kit.Meter,
) (*wire.Allocation, error) {
	folder, err := keyfolder.Claim(f.out, f.namespace, f.pod, f.podUID)
	if err != nil {
		return nil, err
	}
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	held, err := c.AllocateToSigner(ctx, f.options(folder, m), f.progress(m))
	if errors.Is(err, client.ErrRefused) {
		folder.Undo()
	}
	if err != nil {
		return nil, err
	}
	return held, folder.RecordAnswer(held.ClusterID, held.Fence)
}
