package transfer

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/keycheck"
	"github.com/keysteward/keysteward/client/cli/internal/keyfolder"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/pauses"
	"github.com/keysteward/keysteward/client/internal/interchange"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

type exportKeysFlags struct {
	kit.Connection

	out, layout, kdf, passwordFile string
	yes, force, again, blsOnly     bool
	conditions                     keycheck.Result
}

const exportKeysHelp = `Move keys out of the cluster: retire them here, and write their keystores (EIP-2335),
passwords and slashing protection (EIP-3076) to a folder. Its subfolder post-quantum gets
the post-quantum keystores (ERC-8519), with caches, histories (EIP-8559) and registrations.

Use this command to run validators with another signer. To bring a key back, use
keysteward keys import.

WARNING: the validators lose stake until they run elsewhere, and a key that signs in two
places is slashed. A cluster that is restored from an older backup may use the keys again. A
pod that still requests the same number of keys gets other keys, which can
require new deposits.

Steps:
 1. Stop and release the keys' pods, and wait for the end of the quarantine. With --force,
    keys are taken at once from pods that use the remote signer.
 2. Run this command. It exports all keys or none. If it is interrupted, repeat it with the
    same folder.
 3. Import the slashing protection into the new validator client before it starts.
 4. Take a new backup. The cluster keeps the secret of an imported key until you run
    keysteward keys erase.

For refusals, paused keys and a lost folder (--again), see "An export fails" in the runbook.

`

func ExportCommand(a *kit.App) *cobra.Command {
	f := &exportKeysFlags{}
	cmd := &cobra.Command{
		Use:     "export PUBLICKEY… --out DIR --layout LAYOUT",
		Short:   "Move keys out of the cluster",
		Long:    exportKeysHelp + kit.ExitHelp,
		Example: "  keysteward keys export index:1234 --out ./leaving --layout lighthouse",
		RunE:    func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args) },
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	flags := cmd.Flags()
	flags.StringVar(&f.out, "out", "", "new or empty folder (required)")
	flags.StringVar(&f.layout, "layout", "",
		"validator client that reads the folder: "+strings.Join(keyfolder.LayoutNames(), ", ")+" (required)")
	flags.StringVar(&f.kdf, "kdf", string(keystore.PBKDF2),
		"key derivation of the keystores: pbkdf2 or scrypt (stronger, slower)")
	flags.StringVar(&f.passwordFile, "password-file", "", "file with the keystore password (default: random)")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	flags.BoolVar(&f.force, "force", false, "take keys from pods that use the remote signer")
	flags.BoolVar(&f.again, "again", false,
		"confirm that the keystores of an earlier export of these keys are destroyed")
	flags.BoolVar(&f.blsOnly, "bls-only", false,
		"leave out the post-quantum keys, without which the validators cannot sign after Izar")
	kit.Complete(cmd, "layout", keyfolder.LayoutNames()...)
	kit.Complete(cmd, "kdf", string(keystore.PBKDF2), string(keystore.Scrypt))
	_ = cmd.MarkFlagDirname("out")
	return keyarg.Take(a, cmd, keyarg.Several)
}

func (f *exportKeysFlags) run(cmd *cobra.Command, a *kit.App, args []string) error {
	if len(args) < 1 || len(args) > client.MaxExportedKeys {
		return kit.Usagef("keys export needs 1 to %d public keys, got %d", client.MaxExportedKeys, len(args))
	}
	keys, err := keyarg.PublicKeys(args)
	if err != nil {
		return err
	}
	settings, err := f.keystoreSettings(cmd, keys)
	if err != nil {
		return err
	}
	defer settings.Password.Zero()
	c, err := f.Open(cmd, a)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := f.confirm(cmd, c, keys); err != nil {
		return fmt.Errorf("%w; nothing was exported", err)
	}
	return f.export(cmd, a, c, settings, keys)
}

// keystoreSettings checks the flags and the folder before any key is retired.
func (f *exportKeysFlags) keystoreSettings(
	cmd *cobra.Command, keys []validator.PublicKey,
) (settings keyfolder.Settings, err error) {
	if err := kit.RequireFlags(cmd, "out", "layout"); err != nil {
		return settings, err
	}
	settings.Layout, err = keystore.ParseLayout(f.layout)
	if err != nil {
		return settings, kit.Usagef("--layout: %w", err)
	}
	settings.KDF, err = keystore.ParseKDF(f.kdf)
	if err != nil {
		return settings, kit.Usagef("--kdf: %w", err)
	}
	existingKeys, err := keystore.Check(f.out, settings.Layout)
	if err != nil {
		return settings, err
	}
	for _, key := range existingKeys {
		if !slices.Contains(keys, key) {
			return settings, fmt.Errorf("%w: %s contains another key, %s: choose an empty folder",
				keystore.ErrOccupied, f.out, key)
		}
	}
	settings.Password, err = keyfolder.ReadPassword(f.passwordFile)
	return settings, err
}

func (f *exportKeysFlags) confirm(cmd *cobra.Command, c *client.Client, keys []validator.PublicKey) error {
	if f.yes {
		return f.warn(cmd, c, keys)
	}
	found, err := c.KeysOf(cmd.Context(), keys)
	if err != nil {
		return err
	}
	g := kit.NewGrid(cmd.ErrOrStderr())
	g.Header("PUBLIC KEY", "STATE", "HOLDER", "VALIDATOR")
	var pauses []wire.Pause
	for _, key := range found {
		g.Row(key.Pubkey, key.State, kit.HolderOf(key), key.ValidatorStatus)
		if key.Pause.Scope != "" && !slices.Contains(pauses, key.Pause) {
			pauses = append(pauses, key.Pause)
		}
	}
	_ = g.Flush()
	if err := f.warn(cmd, c, keys); err != nil {
		return err
	}
	if !f.conditions.Checked {
		warnOfPauses(cmd, pauses)
	}
	return kit.ConfirmByWord(cmd,
		"The cluster stops using these keys. Their validators lose stake until they run elsewhere.",
		"export", format.Plural(len(keys), "key"))
}

func (f *exportKeysFlags) warn(cmd *cobra.Command, c *client.Client, keys []validator.PublicKey) (err error) {
	check := wire.KeyCheck{Operation: wire.KeyCheckOperationExport, Pubkeys: kit.Each(keys, validator.PublicKey.String)}
	f.conditions, err = keycheck.Warn(cmd.Context(), cmd, c, check, f.force)
	return err
}

func warnOfPauses(cmd *cobra.Command, seen []wire.Pause) {
	for _, p := range seen {
		kit.Warn(cmd, "a pause cannot stop exported keys, "+
			"so do not start a validator client until the cause of the pause has ended; paused: "+
			pauses.Text(p))
	}
}

func (f *exportKeysFlags) export(
	cmd *cobra.Command, a *kit.App, c *client.Client, settings keyfolder.Settings, keys []validator.PublicKey,
) error {
	folder, err := keyfolder.Claim(f.out, "", keyfolder.ExportOwner, "")
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	pq := &pqExport{out: f.out, settings: settings, random: a.Random}
	defer pq.removeDownloads()
	set, err := f.retire(cmd, a, c, folder, pq, keys)
	if err != nil {
		return err
	}
	defer set.Zero()
	// A pause can have begun while the command waited for the confirmation.
	if !f.conditions.Checked || !f.yes {
		warnOfPauses(cmd, set.Pauses)
	}
	history, err := encodedHistory(ctx, c, keys, folder.PodUID)
	if err == nil {
		err = f.write(cmd, a, settings, set, history)
	}
	if err == nil {
		err = f.writePostQuantum(cmd, a, pq, set.PostQuantum)
	}
	if err != nil {
		return fmt.Errorf(
			"%w; the keys are retired, but %s is incomplete: do not use this folder, and repeat the command with "+
				"the same --out",
			err, f.out)
	}
	result := kit.Fields{"keys": keys, "out": f.out, "layout": settings.Layout}
	if history != nil {
		result["slashingProtection"] = filepath.Join(f.out, HistoryFileName(settings.Layout))
	}
	if len(pq.keys) > 0 {
		result["postQuantumKeys"] = kit.Each(pq.keys, func(key leanxmss.Key) string { return key.PublicKey.String() })
	}
	kit.SetResult(cmd, result)
	return nil
}

// retire gets the secrets of the keys. The caller zeroes them.
func (f *exportKeysFlags) retire(
	cmd *cobra.Command, a *kit.App, c *client.Client, folder *keyfolder.Claimed, pq *pqExport,
	keys []validator.PublicKey,
) (set *client.KeySet, err error) {
	if !f.blsOnly {
		m := a.Meter(cmd.ErrOrStderr(), f.Quiet)
		err = pq.download(cmd.Context(), c, keys, m)
		m.Close()
	}
	isRefused := err != nil
	if err == nil {
		set, err = c.ExportKeys(cmd.Context(), keys,
			client.ExportOptions{ID: folder.PodUID, Force: f.force, Again: f.again, PostQuantumKeys: pq.keys})
	}
	refusals := []string{client.TypeKeyInUse, client.TypeWrongState, client.TypeNotFound, client.TypeNoKeystores}
	if isRefused || slices.ContainsFunc(refusals, func(refusal string) bool { return client.IsType(err, refusal) }) {
		pq.removeDownloads()
		folder.Undo()
		return nil, fmt.Errorf("%w; nothing was exported", err)
	}
	if err != nil {
		return nil, fmt.Errorf(
			"%w; the keys may be retired already: keep the folder %s, which is needed to repeat the command",
			err, f.out)
	}
	return set, nil
}

func (f *exportKeysFlags) writePostQuantum(
	cmd *cobra.Command, a *kit.App, pq *pqExport, keys []client.MovedPQKey,
) error {
	if len(keys) == 0 {
		return nil
	}
	m := a.Meter(cmd.ErrOrStderr(), f.Quiet)
	err := pq.write(cmd.Context(), keys, m)
	m.Close()
	if err != nil {
		return err
	}
	if f.again {
		kit.Warn(cmd, "the histories lack the leaves that the earlier export's post-quantum keys have used: "+
			"if those ever signed, use their last signer's histories too")
	}
	if !f.Quiet {
		fmt.Fprintf(cmd.OutOrStdout(), "%s written to %s: never let one sign without its signing_protection file\n",
			format.Plural(len(keys), "post-quantum key"), filepath.Join(f.out, PQFolder))
	}
	return nil
}

// encodedHistory returns the slashing protection file of an export, or nil if the servers do not
// know the beacon chain.
func encodedHistory(
	ctx context.Context, c *client.Client, keys []validator.PublicKey, exportID string,
) ([]byte, error) {
	file, err := c.HistoryOfExport(ctx, keys, exportID)
	if client.IsType(err, client.TypeNoWatermarks) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return file.Encode()
}

func (f *exportKeysFlags) write(
	cmd *cobra.Command, a *kit.App, settings keyfolder.Settings, set *client.KeySet, history []byte,
) error {
	m := a.Meter(cmd.ErrOrStderr(), f.Quiet)
	_, err := settings.Write(cmd.Context(), a, f.out, set, m)
	m.Close()
	if err != nil {
		return err
	}
	done := fmt.Sprintf("%s retired and written to %s for %s\n",
		format.Plural(len(set.Keys), "key"), f.out, settings.Layout)
	if history == nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: no slashing protection written, because the "+
			"servers do not know the beacon chain: wait two epochs before the keys sign elsewhere")
	} else {
		name := filepath.Join(f.out, HistoryFileName(settings.Layout))
		if err := interchange.Write(name, history); err != nil {
			return err
		}
		done += "import " + name + " into the validator client before it starts\n"
	}
	if !f.Quiet {
		fmt.Fprint(cmd.OutOrStdout(), done)
	}
	return nil
}

func HistoryFileName(layout keystore.Layout) string {
	if layout == keystore.Teku {
		// Avoid the extension .json, because Teku loads every such file in the folder as a
		// keystore.
		return "slashing_protection.eip3076"
	}
	return "slashing_protection.json"
}
