package sidecars

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/keyfolder"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/clientconfig"
	"github.com/keysteward/keysteward/client/internal/interchange"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

type allocateFlags struct {
	kit.Connection

	namespace, pod, podUID string
	keys                   int64
	out, layout, kdf       string
	passwordFile, kem      string
	slashingProtection     string
	pool                   string
	remoteSigner, shrink   bool
	postQuantum            bool
	signerURL              string
	// missingKeys is the number of keys that were not free when the cluster began to pay for the
	// request.
	missingKeys int
}

var kems = map[string]wire.RecipientKem{"mlkem768x25519": wire.KEMMLKEM768X25519, "x25519": wire.KEMX25519}

func AllocateCommand(a *kit.App) *cobra.Command {
	f := &allocateFlags{}
	cmd := &cobra.Command{
		Use:   "allocate --pod NAME --keys N --out DIR --layout LAYOUT",
		Short: "Allocate validator keys to a pod and write keystores",
		Long: `Allocate validator keys to a pod and write keystores (EIP-2335) in the layout that a
validator client reads. Either all files are written or none. If too few keys are free, the
cluster pays a deposit for each new one, and the command waits for them.

The command is designed for init containers. Repeating it is safe: it continues an
interrupted run, checks that the keys still belong to the pod, and writes only missing
files.

If --token-file is a projected service-account token of Kubernetes, the token also
identifies the pod.

--slashing-protection writes a file (EIP-3076) that covers everything the keys
may have signed so far, either in another pod or in this pod before it lost its
database. Import the file before the validator starts. With this flag, keys that
this pod held under an earlier UID are available as soon as there is proof that
the earlier pod can no longer sign. Without the flag, the keys first stay in
quarantine for the servers' --rest-after-proof, two epochs by default.

--post-quantum also writes the validators' post-quantum keys, with which they sign from the
Izar fork on. Each run gives them leaves that no other pod has had, and sets the client's
counter. A run without the flag deletes these keys. It needs --slashing-protection, 13 MiB
for each key, and a Lighthouse or Prysm that supports Izar: an older Lighthouse stops.

With --kdf fast a validator client loads the keystores at once, instead of stretching the
password for each file. The keystores are just as safe, because the command generates a
password of 256 random bits.

With --remote-signer the keys stay in the cluster, and the command writes the
configuration with which the validator client requests signatures at --signer-url. One pod
uses either keystores or the remote signer.

Without --pod-uid, a UID is generated and kept in DIR, so that a repeated command counts
as the same pod. A pod that already holds more than --keys gets all of its keys,
unless it uses the remote signer and --shrink. A request replaces the pod's pending one.

Where the cluster pays, keys that the pod has lost by an exit, slashing, export, move or
retirement are not replaced: the pod gets that many fewer, and is refused if none remain,
except from Izar on.
To order new ones, raise --keys, or run keysteward keys clear-lost.

The keys come from --pool. The pool's fee recipient and gas limit are written into the
client's configuration. With keystores, give Teku, Prysm and Lodestar the file
DIR/proposer.yaml.

` + kit.ExitHelp,
		Example: "  keysteward allocate --pod validator-0 --keys 4 --out ./keys --layout lighthouse",
		Args:    kit.NoArguments,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd, a) },
	}
	f.AddTo(cmd, 0)
	f.addOwnFlags(cmd)
	return cmd
}

func (f *allocateFlags) addOwnFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.pod, "pod", "", "pod: NAME or NAMESPACE/NAME (default: from a projected token)")
	flags.StringVarP(&f.namespace, "namespace", "n", "default", "pod namespace")
	flags.StringVar(&f.podUID, "pod-uid", "",
		"pod UID (default: from a projected token, or generated and kept in --out)")
	flags.Int64Var(&f.keys, "keys", 0, "total number of keys for the pod")
	kit.AddPodsPoolFlag(cmd, &f.pool, "pool from which to take the keys (default: the pool \"default\")")
	flags.BoolVar(&f.shrink, "shrink", false,
		"release the pod's last keys if it holds more than --keys (needs --remote-signer)")
	flags.StringVar(&f.out, "out", "", "output folder; created if missing")
	flags.StringVar(&f.layout, "layout", "",
		"validator client that reads the folder: "+strings.Join(keyfolder.LayoutNames(), ", "))
	flags.StringVar(&f.kdf, "kdf", string(keystore.PBKDF2),
		"key derivation of the keystores: "+
			"pbkdf2, scrypt (stronger, slower), or fast (loads at once; not with --password-file)")
	flags.StringVar(&f.passwordFile, "password-file", "", "file with the keystore password (default: random)")
	flags.StringVar(&f.slashingProtection, "slashing-protection", "",
		"slashing protection file to write (EIP-3076); import it before the validator starts")
	flags.BoolVar(&f.postQuantum, "post-quantum", false,
		"also write the post-quantum keystores, caches and counters for Izar (lighthouse and prysm only)")
	flags.BoolVar(&f.remoteSigner, "remote-signer", false,
		"keep the keys in the cluster, and write the client's configuration for the remote signer instead of keystores")
	flags.StringVar(&f.signerURL, "signer-url", defaultSignerURL,
		"URL at which the validator client reaches the remote signer, "+
			"such as that of keysteward signer-proxy (needs --remote-signer)")
	flags.StringVar(&f.kem, "kem", "mlkem768x25519",
		"HPKE key encapsulation for received secrets: mlkem768x25519 or x25519")
	kit.Complete(cmd, "layout", keyfolder.LayoutNames()...)
	kit.Complete(cmd, "kdf", string(keystore.PBKDF2), string(keystore.Scrypt), string(keystore.Fast))
	kit.Complete(cmd, "kem", "mlkem768x25519", "x25519")
	_ = cmd.MarkFlagDirname("out")
	_ = cmd.MarkFlagFilename("slashing-protection")
}

func (f *allocateFlags) keystoreSettings(cmd *cobra.Command) (keyfolder.Settings, error) {
	var settings keyfolder.Settings
	if err := f.checkPodAndLayout(cmd); err != nil {
		return settings, err
	}
	if err := f.checkPostQuantum(); err != nil {
		return settings, err
	}
	settings.Layout = keystore.Layout(f.layout)
	var err error
	settings.KDF, err = f.keyDerivation(cmd)
	if err != nil {
		return settings, err
	}
	settings.KEM = kems[strings.ToLower(f.kem)]
	if settings.KEM == 0 {
		return settings, kit.Usagef("--kem %q: choose one of mlkem768x25519, x25519", f.kem)
	}
	// Giving --slashing-protection shortens the quarantine of the keys. The flag must therefore
	// point to a file that the validator client can import, and not to a device such as /dev/null.
	if info, err := os.Stat(f.slashingProtection); err == nil && !info.Mode().IsRegular() {
		return settings, kit.Usagef(
			"--slashing-protection %s: not a regular file: name the file that the validator client imports",
			f.slashingProtection)
	}
	settings.Password, err = keyfolder.ReadPassword(f.passwordFile)
	return settings, err
}

// keyDerivation parses --kdf, and refuses "--kdf fast" with a password file, because a person may
// have chosen a weak password.
func (f *allocateFlags) keyDerivation(cmd *cobra.Command) (keystore.KDF, error) {
	kdf := keystore.KDF(f.kdf)
	if !slices.Contains([]keystore.KDF{keystore.PBKDF2, keystore.Scrypt, keystore.Fast}, kdf) {
		return "", kit.Usagef("--kdf %q: choose one of pbkdf2, scrypt, fast", f.kdf)
	}
	if kdf != keystore.Fast || f.passwordFile == "" {
		return kdf, nil
	}
	given := "--password-file"
	if !kit.OnCommandLine(cmd, "password-file") {
		given = kit.EnvName("password-file")
	}
	return "", kit.Usagef(
		"--kdf fast is safe only with a password that this command generates: remove %s, or use --kdf pbkdf2",
		given)
}

// checkPodAndLayout checks the flags that every request needs.
func (f *allocateFlags) checkPodAndLayout(cmd *cobra.Command) error {
	f.identifyFromToken(cmd)
	if err := kit.RequireFlags(cmd, "pod", "keys", "out", "layout"); err != nil {
		return err
	}
	if err := client.CheckPod(f.namespace, f.pod); err != nil {
		return err
	}
	if f.podUID != "" {
		if err := client.CheckPodUID(f.podUID); err != nil {
			return err
		}
	}
	if f.keys < 1 {
		return kit.Usagef("--keys %d: must be at least 1", f.keys)
	}
	if f.layout == "vouch" {
		return kit.Usagef(
			"--layout vouch: Vouch works only with Dirk, "+
				"not with these keystores or this remote signer: choose one of %s",
			strings.Join(keyfolder.LayoutNames(), ", "))
	}
	if _, err := keystore.ParseLayout(f.layout); err != nil {
		return kit.Usagef("--layout: %w", err)
	}
	return nil
}

// identifyFromToken takes the pod's identity from a projected service-account token, unless flags
// specify the pod. If the token is unusable, the error is reported later.
func (f *allocateFlags) identifyFromToken(cmd *cobra.Command) {
	if f.TokenFile == "" || cmd.Flags().Changed("pod") {
		return
	}
	token, err := client.ReadToken(f.TokenFile)
	if err != nil {
		return
	}
	pod, ok := client.PodOfToken(token)
	if !ok {
		return
	}
	f.pod = pod.Pod
	if !cmd.Flags().Changed("namespace") {
		f.namespace = pod.Namespace
	}
	if f.podUID == "" {
		f.podUID = pod.UID
	}
	// Setting the flag makes kit.RequireFlags count it as given.
	_ = cmd.Flags().Set("pod", f.pod)
}

// run allocates keys and writes their keystores. It checks everything that it can before the first
// request. It sends a request even if all keystores exist, because a restarted init container must
// learn whether the keys still belong to the pod.
func (f *allocateFlags) run(cmd *cobra.Command, a *kit.App) error {
	if f.remoteSigner {
		return f.runRemote(cmd, a)
	}
	if cmd.Flags().Changed("signer-url") {
		return kit.Usagef("--signer-url needs --remote-signer")
	}
	if f.shrink {
		return kit.Usagef(
			"--shrink needs --remote-signer: a pod with keystores could still sign with the released keys",
		)
	}
	settings, err := f.keystoreSettings(cmd)
	if err != nil {
		return err
	}
	defer settings.Password.Zero()
	c, err := f.Open(cmd, a)
	if err != nil {
		return err
	}
	defer c.Close()
	existingKeys, err := keystore.Check(f.out, settings.Layout)
	if err != nil {
		return err
	}
	m := a.Meter(cmd.ErrOrStderr(), f.Quiet)
	defer m.Close()
	set, err := f.requestKeys(cmd.Context(), c, existingKeys, settings.KEM, m)
	if err != nil {
		return err
	}
	defer set.Zero()
	pq, err := f.beginPostQuantum(set)
	if err != nil {
		return err
	}
	if err := f.writeSlashingProtection(a, set.Allocation); err != nil {
		return err
	}
	result, err := settings.Write(cmd.Context(), a, f.out, set, m)
	if errors.Is(err, keystore.ErrOtherKeys) {
		// The folder has keys that are not in the answer, so the pod lost them during the request.
		return f.explainLostKeys(err)
	}
	if err == nil && f.importsIntoPrysm() {
		err = preparePrysmData(f.out, set.Allocation.AfterIzar)
	}
	if err == nil {
		err = pq.write(cmd.Context(), a, c, settings, m)
	}
	m.Close()
	if err != nil {
		return err
	}
	warnOfHigherSource(cmd, set.Allocation.SlashingProtection)
	settingsWritten, err := f.writeProposer(cmd, set.Allocation)
	if err != nil {
		return err
	}
	f.reportDeposits(m)
	f.reportLostKeys(cmd, set.Allocation)
	pq.warn(cmd)
	output := f.result(set.Allocation, result)
	output.PostQuantumWritten = len(pq.keys)
	kit.SetResult(cmd, output)
	if !f.Quiet {
		pq.report(cmd.OutOrStdout())
		f.report(cmd.OutOrStdout(), set.Allocation, result, settingsWritten)
	}
	if result.Kept > 0 {
		f.reportKeptSettings(cmd, settings, set.Allocation.PodUID, m)
	}
	return nil
}

// requestKeys marks the output folder as owned by this pod, and then requests keys. If the servers
// refuse the request, requestKeys undoes that change to the folder.
func (f *allocateFlags) requestKeys(
	ctx context.Context, c *client.Client, existingKeys []validator.PublicKey, kem wire.RecipientKem, m *kit.Meter,
) (*client.KeySet, error) {
	folder, err := keyfolder.Claim(f.out, f.namespace, f.pod, f.podUID)
	if err != nil {
		return nil, err
	}
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	options := f.options(folder, m)
	options.KEM = kem
	options.Has = existingKeys
	options.SlashingProtection = f.slashingProtection != ""
	options.PostQuantum = f.postQuantum
	set, err := c.AllocateKeys(ctx, options, f.progress(m))
	if errors.Is(err, client.ErrRefused) {
		folder.Undo()
	}
	if errors.Is(err, client.ErrKeysLost) {
		err = f.explainLostKeys(err)
	}
	if err != nil {
		return nil, err
	}
	if err := folder.RecordAnswer(set.Allocation.ClusterID, set.Allocation.Fence); err != nil {
		set.Zero()
		return nil, err
	}
	return set, nil
}

func (f *allocateFlags) options(folder *keyfolder.Claimed, m *kit.Meter) client.AllocateOptions {
	o := client.AllocateOptions{
		Namespace: f.namespace,
		Pod:       f.pod,
		PodUID:    folder.PodUID,
		Keys:      f.keys,
		ClusterID: folder.Cluster,
		MinFence:  folder.Fence,
		Pool:      f.pool,
		Shrink:    f.shrink,
	}
	if m.Terminal {
		// Ask the server to answer every second, so that the progress bar keeps moving.
		o.Hold = time.Second
	}
	return o
}

// writeSlashingProtection writes the low watermarks to the file of --slashing-protection. It must
// run before the first keystore is written.
func (f *allocateFlags) writeSlashingProtection(a *kit.App, held wire.Allocation) error {
	if f.slashingProtection == "" {
		return nil
	}
	data, err := interchange.Encode(held.SlashingProtection, held.Keys, a.Now())
	if err != nil {
		return fmt.Errorf("--slashing-protection: %w", err)
	}
	return interchange.Write(f.slashingProtection, data)
}

// warnOfHigherSource warns if the slashing protection file has a source epoch above the chain's
// justified epoch. The pod cannot attest until the chain catches up, and without the warning the
// operator might remove the file.
func warnOfHigherSource(cmd *cobra.Command, file wire.SlashingProtection) {
	if file.HighestJustifiedEpoch == 0 {
		return
	}
	kit.Warn(cmd, fmt.Sprintf("a beacon node has reported epoch %d as justified, but the chain has justified only "+
		"epoch %d. With the --slashing-protection file, this pod cannot attest until the chain justifies "+
		"epoch %[1]d. Attesting without the file can get the pod's keys slashed: see \"Keys wait for the "+
		"chain\" in the runbook",
		file.HighestJustifiedEpoch, file.JustifiedEpoch))
}

// writeProposer adds the pool's fee recipient and gas limit to the folder with the keys.
func (f *allocateFlags) writeProposer(cmd *cobra.Command, held wire.Allocation) (changed bool, err error) {
	keys, err := keyarg.PublicKeys(held.Keys)
	if err != nil {
		return false, err
	}
	settings := clientconfig.Proposer{FeeRecipient: held.FeeRecipient, GasLimit: held.GasLimit}
	file, changed, err := settings.Write(f.out, f.layout, f.remoteSigner, keys)
	if file != "" && !f.Quiet {
		flag := "--config-file"
		if f.layout == string(keystore.Lodestar) {
			flag = "--rcConfig"
		}
		fmt.Fprintf(cmd.OutOrStdout(),
			"start %s with %s=%s; do not set flags for the fee recipient or gas limit, "+
				"because they would override the pool's\n",
			f.layout, flag, file)
	}
	if err == nil && held.Pool != "" {
		f.warnOfLeftoverSettings(cmd.ErrOrStderr(), held.Pool, settings, keys)
	}
	return changed, err
}

// explainLostKeys adds instructions to an error about keys that the pod has lost. Choosing another
// folder is not enough, because the validator that uses this folder would continue to sign with the
// lost keys.
func (f *allocateFlags) explainLostKeys(err error) error {
	return fmt.Errorf("%w: another pod may hold the keys in %s, so they must NOT sign any more: "+
		"stop the validator that uses this folder, move the folder away, then repeat the command", err, f.out)
}
