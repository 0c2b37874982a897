package seed

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

type initFlags struct {
	kit.Connection
	MnemonicFlags

	out string
	yes bool

	// legacyFingerprint is the seed fingerprint that an older release would compute from the same
	// input, or empty if it would be the same. Older releases use every byte of the passphrase file
	// as the passphrase. If the cluster's seed has this fingerprint, the error about a different
	// seed can explain the cause.
	legacyFingerprint string
}

func InitCommand(a *kit.App) *cobra.Command {
	f := &initFlags{}
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Set the cluster's seed",
		Long: `Set the cluster's seed, from which all its keys are derived (BIP-39, EIP-2333, EIP-2334).

Without --mnemonic-file, a mnemonic of 24 words is generated and shown once, and you are
asked for some of its words. The cluster never receives the mnemonic, only the seed,
encrypted for the leader. Anyone with the mnemonic can restore every key: write it on
paper and keep it safe.

Repeating the command with the same mnemonic changes nothing. A cluster with a different
seed rejects it.

For a mnemonic that was used before, the cluster first searches for existing deposits. Keys
that have one go into quarantine and get no second deposit. Only one cluster at a time may
use a mnemonic: first stop the old cluster permanently, with no deposit pending. Except on
mainnet, genesis validators are found only if the servers have --beacon-api. All other
validators are found only if the servers have --execution-rpc.

` + kit.ExitHelp,
		Example: `  keysteward init
  keysteward init --mnemonic-file words.txt`,
		Args: kit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd, a) },
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	f.AddMnemonicFlags(cmd, "file with the mnemonic (default: a new one is generated)")
	cmd.Flags().StringVar(&f.out, "mnemonic-out", "",
		"write the generated mnemonic to this new file (mode 0600) instead of showing it")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask you to repeat words of the generated mnemonic")
	_ = cmd.MarkFlagFilename("mnemonic-out")
	return cmd
}

// SearchNote is printed if the user supplied an existing mnemonic.
const SearchNote = `Before it generates any key, the cluster searches for existing deposits of this mnemonic,
from index 0 and from round numbers up to 1,000,000. If your keys begin elsewhere, start the
servers with --seed-start-indexes. Keys with a deposit go into quarantine, because a
validator may be using them, and get no second deposit: see keysteward keys list --state
resting, and keysteward keys confirm-stopped
`

// genesisSearchNote replaces SearchNote if the servers have no execution client.
const genesisSearchNote = `The cluster can find only the genesis validators of this mnemonic. That needs a beacon node,
and does not work on mainnet. It searches from index 0, from round numbers up to 1,000,000
and from the servers' --seed-start-indexes. The keys that it finds go into quarantine: see
keysteward keys list --state resting, and keysteward keys confirm-stopped
`

func searchNoteFor(status wire.SeedStatus) string {
	if status.DepositsUnseen {
		return genesisSearchNote
	}
	return SearchNote
}

const genesisWarning = `warning: the servers have no beacon node, so they cannot see genesis validators,
which have no deposit event. If this mnemonic has genesis validators, the
cluster can pay for them again and give their keys to pods, which gets them
slashed. Restart the servers with --beacon-api before a pod requests keys
`

const depositsWarning = `warning: the servers have no execution client, so the search of this mnemonic is
incomplete: it finds no validator that has made a deposit. If the mnemonic has any, import
their keystores with keysteward keys import, or restart the servers with --execution-rpc,
which also works with --deposits off
`

func (f *initFlags) run(cmd *cobra.Command, a *kit.App) error {
	if f.file != "" && f.out != "" {
		return kit.Usagef(
			"--mnemonic-out is only for a generated mnemonic: omit either --mnemonic-out or --mnemonic-file")
	}
	if f.file == "" && f.out == "" && !a.Terminal(cmd.ErrOrStderr()) {
		return kit.Usagef("cannot show a generated mnemonic without a terminal: use --mnemonic-out or --mnemonic-file")
	}
	c, err := f.Open(cmd, a)
	if err != nil {
		return err
	}
	defer c.Close()
	status, err := c.Seed(cmd.Context())
	if err != nil {
		return err
	}
	if status.Installed && f.file == "" {
		return fmt.Errorf("the cluster already has a seed, with the fingerprint %s: "+
			"to compare a mnemonic with it, give --mnemonic-file",
			status.Fingerprint)
	}
	if f.file != "" && status.GenesisUnseen {
		fmt.Fprint(cmd.ErrOrStderr(), genesisWarning)
	}
	if f.file != "" && status.DepositsUnseen {
		fmt.Fprint(cmd.ErrOrStderr(), depositsWarning)
	}
	seed, err := f.seed(cmd, a)
	if err != nil {
		return err
	}
	defer seed.Zero()
	return f.submitSeed(cmd, c, status, seed)
}

// seed reads the mnemonic, or generates one and ensures that the user has a copy.
func (f *initFlags) seed(cmd *cobra.Command, a *kit.App) (*validator.Seed, error) {
	passphrase, err := f.Passphrase()
	if err != nil {
		return nil, err
	}
	if !f.Quiet {
		passphrase.Warn(cmd.ErrOrStderr(), f.PassphraseFile)
	}
	if f.file != "" {
		mnemonic, err := f.Mnemonic()
		if err != nil {
			return nil, err
		}
		if passphrase.legacy != passphrase.Text {
			other := mnemonic.Seed(passphrase.legacy)
			f.legacyFingerprint = other.Fingerprint()
			other.Zero()
		}
		return mnemonic.Seed(passphrase.Text), nil
	}
	var entropy [32]byte
	defer clear(entropy[:])
	if _, err := io.ReadFull(a.Random, entropy[:]); err != nil {
		return nil, fmt.Errorf("draw randomness: %w", err)
	}
	mnemonic, err := validator.NewMnemonic(entropy)
	if err != nil {
		return nil, err
	}
	if f.out != "" {
		if err := kit.CreateFile(f.out, []byte(mnemonic.Reveal()+"\n"), 0o600); err != nil {
			return nil, fmt.Errorf("write --mnemonic-out: %w", err)
		}
		return mnemonic.Seed(passphrase.Text), nil
	}
	return mnemonic.Seed(passphrase.Text), confirmMnemonic(cmd, mnemonic, f.yes)
}

// maxSubmissions limits how many times the seed is submitted. The seed is encrypted for the current
// leader, so it must be submitted again whenever the leader changes.
const maxSubmissions = 5

// submitSeed submits the seed, encrypted for the current leader.
func (f *initFlags) submitSeed(
	cmd *cobra.Command, c *client.Client, status wire.SeedStatus, seed *validator.Seed,
) error {
	ctx := cmd.Context()
	fingerprint := seed.Fingerprint()
	for try := 1; ; try++ {
		if status.Installed {
			return f.compare(cmd, status, fingerprint)
		}
		err := f.submit(ctx, c, status, seed)
		if err == nil {
			kit.SetResult(cmd, kit.Fields{"fingerprint": fingerprint, "changed": true})
			fmt.Fprintf(cmd.OutOrStdout(), "seed set, with the fingerprint %s\n", fingerprint)
			if f.file != "" && !f.Quiet {
				fmt.Fprint(cmd.OutOrStdout(), searchNoteFor(status))
			}
			return nil
		}
		if try == maxSubmissions || !client.IsType(err, client.TypeStaleRecipient) {
			return f.repeatHint(err)
		}
		status, err = c.Seed(ctx)
		if err != nil {
			return f.repeatHint(err)
		}
	}
}

// repeatHint adds a hint to err that explains how to repeat the command with the mnemonic that was
// just generated.
func (f *initFlags) repeatHint(err error) error {
	switch {
	case f.file != "":
		return err
	case f.out != "":
		return fmt.Errorf("%w; the mnemonic is in %s: repeat with --mnemonic-file %s", err, f.out, f.out)
	default:
		return fmt.Errorf("%w; to use the mnemonic shown above, write it to a file and repeat with --mnemonic-file",
			err)
	}
}

func (f *initFlags) compare(cmd *cobra.Command, status wire.SeedStatus, fingerprint string) error {
	if f.legacyFingerprint != "" && strings.EqualFold(status.Fingerprint, f.legacyFingerprint) {
		return fmt.Errorf("the cluster has a different seed: the mnemonic is the same, "+
			"but an earlier version used every byte of %s as the passphrase: repeat with --%s",
			f.PassphraseFile, exactFlag)
	}
	if !strings.EqualFold(status.Fingerprint, fingerprint) {
		return fmt.Errorf("the cluster has a different seed: its fingerprint is %s, this mnemonic's is %s",
			status.Fingerprint, fingerprint)
	}
	f.Done(cmd, kit.Fields{"fingerprint": fingerprint, "changed": false},
		"nothing to do: the cluster has this seed, with the fingerprint %s", fingerprint)
	return nil
}

func (f *initFlags) submit(ctx context.Context, c *client.Client, status wire.SeedStatus, seed *validator.Seed) error {
	if status.ClusterID == "" {
		return errors.New("the cluster is not bootstrapped yet")
	}
	plaintext := seed.Bytes()
	defer clear(plaintext)
	encrypted, err := status.Recipient.Seal(wire.SeedInfo(status.ClusterID), plaintext)
	if err != nil {
		return fmt.Errorf("encrypt the seed for the leader: %w", err)
	}
	return c.PutSeed(ctx, wire.SealedSeed{
		Recipient: status.Recipient, Sealed: encrypted, Generated: f.file == "" && status.AcceptsGenerated,
	})
}

const (
	mnemonicWordsAsked = 3
	confirmAttempts    = 3
)

// confirmMnemonic prints a mnemonic and asks for some of its words, to ensure that the user has a
// copy.
func confirmMnemonic(cmd *cobra.Command, mnemonic validator.Mnemonic, yes bool) error {
	w := cmd.ErrOrStderr()
	words := strings.Fields(mnemonic.Reveal())
	fmt.Fprint(w, "This mnemonic restores all keys. It is shown once: write it down.\n\n")
	for i, word := range words {
		fmt.Fprintf(w, "%4d. %-10s", i+1, word)
		if i%4 == 3 {
			fmt.Fprintln(w)
		}
	}
	fmt.Fprintln(w)
	if yes {
		return nil
	}
	answers := bufio.NewReader(cmd.InOrStdin())
	for range confirmAttempts {
		right, err := askMnemonicWords(cmd.Context(), w, answers, words)
		if err != nil {
			return fmt.Errorf("mnemonic not confirmed, nothing was submitted: %w", err)
		}
		if right {
			return nil
		}
		fmt.Fprintln(w, "Wrong word. Check the list and try again.")
	}
	return errors.New("mnemonic not confirmed, nothing was submitted")
}

func askMnemonicWords(ctx context.Context, w io.Writer, answers *bufio.Reader, words []string) (bool, error) {
	numbers := rand.Perm(len(words))[:mnemonicWordsAsked] //nolint:gosec // which words are asked is no secret
	slices.Sort(numbers)
	for _, i := range numbers {
		fmt.Fprintf(w, "Word %d: ", i+1)
		answer, err := kit.ReadLine(ctx, answers)
		if err != nil {
			return false, err
		}
		if !strings.EqualFold(strings.TrimSpace(answer), words[i]) {
			return false, nil
		}
	}
	return true, nil
}
