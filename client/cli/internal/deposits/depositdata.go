package deposits

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/seed"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

type depositDataFlags struct {
	seed.MnemonicFlags

	network           string
	forkVersion       string
	start             uint64
	count             int
	amountGwei        uint64
	withdrawalAddress string
	compounding       bool
	blsWithdrawal     bool
	outputFile        string
	quiet             bool
}

// maxDeposits is the maximum number of deposits in one file. Launchpads accept far fewer.
const maxDeposits = 100_000

func DataCommand(a *kit.App) *cobra.Command {
	f := &depositDataFlags{}
	cmd := &cobra.Command{
		Use:   "deposit-data --mnemonic-file F --network NAME --count N (--withdrawal-address 0x… | --bls-withdrawal)",
		Short: "Print deposit_data.json for a mnemonic, without a server",
		Long: `Print deposit_data.json for keys of a mnemonic, without a server. The output is identical,
byte for byte, to that of the deposit command line tools. Every deposit is verified before
anything is printed.

Withdrawal credentials have no default, because wrong ones lose the stake.`,
		Example: `  keysteward deposit-data --mnemonic-file words.txt ` +
			`--network hoodi --count 2 --withdrawal-address "$owner"`,
		Args: kit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd, a) },
	}
	f.AddMnemonicFlags(cmd, "file with the mnemonic")
	flags := cmd.Flags()
	flags.StringVar(&f.network, "network", "", "network of the deposits: "+strings.Join(validator.NetworkNames(), ", ")+
		", or any other name, such as custom, with --fork-version")
	flags.StringVar(&f.forkVersion, "fork-version", "", "genesis fork version of a custom network")
	flags.Uint64Var(&f.start, "start", 0, "derivation index of the first key")
	flags.IntVar(&f.count, "count", 0, "number of keys")
	flags.Uint64Var(&f.amountGwei, "amount-gwei", validator.ActivationGwei, "stake of each key in gwei")
	flags.StringVar(&f.withdrawalAddress, "withdrawal-address", "", "execution address that receives withdrawals")
	flags.BoolVar(&f.compounding, "compounding", false, "let balances grow beyond 32 ETH (0x02 credentials)")
	flags.BoolVar(&f.blsWithdrawal, "bls-withdrawal", false,
		"use the mnemonic's BLS withdrawal keys (0x00 credentials)")
	flags.StringVar(&f.outputFile, "output-file", "", "write to this new file instead of stdout")
	kit.RenameToOut(cmd, "output-file")
	kit.AllowStdout(cmd, "")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "print errors only")
	kit.Complete(cmd, "network", validator.NetworkNames()...)
	return cmd
}

func (f *depositDataFlags) run(cmd *cobra.Command, a *kit.App) error {
	network, credentials, err := f.networkAndCredentials(cmd)
	if err != nil {
		return err
	}
	passphrase, err := f.Passphrase()
	if err != nil {
		return err
	}
	mnemonic, err := f.Mnemonic()
	if err != nil {
		return err
	}
	if !f.quiet {
		passphrase.Warn(cmd.ErrOrStderr(), f.PassphraseFile)
	}
	seed := mnemonic.Seed(passphrase.Text)
	defer seed.Zero()
	m := a.Meter(cmd.ErrOrStderr(), f.quiet || !a.Terminal(cmd.ErrOrStderr()))
	defer m.Close()
	var mu sync.Mutex
	signed := 0
	file, err := validator.BuildDepositFile(network, f.count, func(i int) (validator.DepositData, error) {
		if err := cmd.Context().Err(); err != nil {
			return validator.DepositData{}, err
		}
		deposit, err := f.sign(seed, f.start+uint64(i), network, credentials) //nolint:gosec // not negative
		mu.Lock()
		defer mu.Unlock()
		signed++
		m.Show("deposits signed", signed, f.count)
		return deposit, err
	})
	if err != nil {
		return err
	}
	m.Close()
	warnOfIzar(cmd, network)
	files := depositFiles{out: f.outputFile}
	return files.write(cmd, file)
}

// warnOfIzar warns whoever gets deposit data for mainnet. That is about money, so --quiet does not
// silence it.
func warnOfIzar(cmd *cobra.Command, network validator.Network) {
	if network.IsMainnet() {
		kit.Warn(cmd, validator.IzarWarning)
	}
}

// writeDepositData writes content to a new file, or to standard output if name is empty.
func writeDepositData(cmd *cobra.Command, name string, content []byte) (err error) {
	if name == "" {
		err = kit.PrintDocument(cmd, content, json.RawMessage(content))
	} else {
		err = kit.CreateFile(name, content, 0o644)
	}
	if err != nil {
		return fmt.Errorf("write deposit data: %w", err)
	}
	return nil
}

// credentialsFunc returns the withdrawal credentials for the key that is derived from seed at
// index.
type credentialsFunc func(seed *validator.Seed, index uint64) (validator.Credentials, error)

func (f *depositDataFlags) networkAndCredentials(cmd *cobra.Command) (validator.Network, credentialsFunc, error) {
	var network validator.Network
	if err := kit.RequireFlags(cmd, "mnemonic-file", "network", "count"); err != nil {
		return network, nil, err
	}
	network, err := networkOf(f.network, f.forkVersion)
	if err != nil {
		return network, nil, err
	}
	if f.count < 1 || f.count > maxDeposits {
		return network, nil, kit.Usagef("--count %d: must be 1 to %d", f.count, maxDeposits)
	}
	if last := uint64(f.count) - 1; f.start > math.MaxUint32-last {
		return network, nil, kit.Usagef("--start %d: the last index would be above %d", f.start, uint32(math.MaxUint32))
	}
	credentials, sample, err := f.credentials(cmd, network)
	if err != nil {
		return network, nil, err
	}
	if err := validator.CheckAmount(f.amountGwei, sample); err != nil {
		return network, nil, kit.Usagef("--amount-gwei: %w", err)
	}
	return network, credentials, nil
}

// networkOf returns the network that the flags --network and --fork-version select.
func networkOf(name, forkVersion string) (validator.Network, error) {
	network, unknown := validator.NetworkByName(strings.ToLower(name))
	if forkVersion == "" {
		if unknown != nil {
			return network, kit.Usagef("--network: %w; for a custom network, also give --fork-version", unknown)
		}
		return network, nil
	}
	version, err := parseForkVersion(forkVersion)
	switch {
	case err != nil:
		return network, err
	case unknown != nil:
		return validator.Network{Name: name, ForkVersion: version}, nil //nolint:nilerr // a custom network
	case version != network.ForkVersion:
		// A deposit that is signed with the wrong fork version is lost.
		return network, kit.Usagef(
			"--fork-version %s: network %s has fork version 0x%x: omit the flag, or give --network custom",
			forkVersion,
			network.Name,
			network.ForkVersion,
		)
	}
	return network, nil
}

// credentials returns the function that gives each key its withdrawal credentials. It also returns
// sample credentials of the same type, because the allowed amount depends on the type.
func (f *depositDataFlags) credentials(
	cmd *cobra.Command, network validator.Network,
) (credentialsFunc, validator.Credentials, error) {
	var sample validator.Credentials
	switch {
	case (f.withdrawalAddress == "") == !f.blsWithdrawal:
		return nil, sample, kit.Usagef(
			"give --withdrawal-address or --bls-withdrawal: the choice determines who can withdraw the stake")
	case f.blsWithdrawal && f.compounding:
		return nil, sample, kit.Usagef("--compounding needs --withdrawal-address")
	case f.blsWithdrawal:
		if isPublic(network) {
			kit.Warn(cmd, validator.BLSWarning)
		}
		return blsCredentials, sample, nil
	}
	address, err := validator.ParseAddress(f.withdrawalAddress)
	if err != nil {
		return nil, sample, kit.Usagef("--withdrawal-address: %w", err)
	}
	if err := network.CheckRecipient(address); err != nil {
		kit.Warn(cmd, "do not pay the deposits in this file: --withdrawal-address "+err.Error())
	}
	fixed := validator.AddressCredentials(address)
	if f.compounding {
		fixed = validator.CompoundingCredentials(address)
	}
	return func(*validator.Seed, uint64) (validator.Credentials, error) { return fixed, nil }, fixed, nil
}

// isPublic reports whether network is a public network. It compares fork versions and not names,
// because only the fork version ties a deposit to a network.
func isPublic(network validator.Network) bool {
	return slices.ContainsFunc(validator.NetworkNames(), func(name string) bool {
		public, err := validator.NetworkByName(name)
		return err == nil && public.ForkVersion == network.ForkVersion
	})
}

func blsCredentials(seed *validator.Seed, index uint64) (validator.Credentials, error) {
	key, err := seed.WithdrawalKey(index)
	if err != nil {
		return validator.Credentials{}, err
	}
	defer key.Zero()
	return validator.BLSCredentials(key.PublicKey()), nil
}

func (f *depositDataFlags) sign(
	seed *validator.Seed, index uint64, network validator.Network, credentials credentialsFunc,
) (validator.DepositData, error) {
	to, err := credentials(seed, index)
	if err != nil {
		return validator.DepositData{}, err
	}
	key, err := seed.SigningKey(index)
	if err != nil {
		return validator.DepositData{}, err
	}
	defer key.Zero()
	return validator.SignDeposit(key, to, f.amountGwei, network.ForkVersion)
}

// depositFiles says where deposit data goes: to standard output, to one file, or to numbered files.
type depositFiles struct {
	out string
	// perFile is the maximum number of keys in one file. 0 means no limit.
	perFile int
}

func (d *depositFiles) addPerFileFlag(cmd *cobra.Command) {
	cmd.Flags().IntVar(&d.perFile, "keys-per-file", 0,
		"maximum keys per file, such as 25 for Lido's CSM; "+
			"--out a.json then writes a-1.json, a-2.json and so on (default: one file)")
	kit.WithoutVariable(cmd, "keys-per-file")
}

func (d *depositFiles) checkFlags(cmd *cobra.Command) error {
	if cmd.Flags().Changed("keys-per-file") && (d.perFile < 1 || d.out == "") {
		return kit.Usagef("--keys-per-file %d: must be at least 1, and needs --out", d.perFile)
	}
	return nil
}

// names returns the names of the files needed for the given number of keys. The numbers in the
// names are padded to equal length, so that a shell lists the files in order.
func (d *depositFiles) names(keys int) []string {
	if d.perFile == 0 {
		return []string{d.out}
	}
	names := make([]string, (max(keys, 1)-1)/d.perFile+1)
	extension := filepath.Ext(d.out)
	digits := len(strconv.Itoa(len(names)))
	for i := range names {
		names[i] = fmt.Sprintf("%s-%0*d%s", strings.TrimSuffix(d.out, extension), digits, i+1, extension)
	}
	return names
}

// existing returns the name of the first output file that already exists, or "". The number of keys
// determines the file names.
func (d *depositFiles) existing(keys int) string {
	for _, name := range d.names(keys) {
		if _, err := os.Lstat(name); err == nil {
			return name
		}
	}
	return ""
}

// describe names the output files in a message, such as "3 files, a-1.json to a-3.json".
func (d *depositFiles) describe(keys int) string {
	names := d.names(keys)
	if len(names) == 1 {
		return names[0]
	}
	return fmt.Sprintf("%d files, %s to %s", len(names), names[0], names[len(names)-1])
}

// write writes content, which is one deposit_data.json, and splits it if --keys-per-file is given.
// It never replaces a file.
func (d *depositFiles) write(cmd *cobra.Command, content []byte) error {
	var deposits []struct {
		Pubkey string `json:"pubkey"`
	}
	if err := json.Unmarshal(content, &deposits); err != nil {
		return fmt.Errorf("read back deposit data: %w", err)
	}
	if err := d.writeParts(cmd, content); err != nil {
		return err
	}
	keys := make([]string, len(deposits))
	for i, deposit := range deposits {
		keys[i] = "0x" + deposit.Pubkey
	}
	kit.SetResult(cmd, kit.Fields{"files": d.names(len(keys)), "keys": keys})
	return nil
}

func (d *depositFiles) writeParts(cmd *cobra.Command, content []byte) error {
	if d.perFile == 0 {
		return writeDepositData(cmd, d.out, content)
	}
	var entries []json.RawMessage
	if err := json.Unmarshal(content, &entries); err != nil {
		return fmt.Errorf("split deposit data: %w", err)
	}
	if name := d.existing(len(entries)); name != "" {
		return fmt.Errorf("%s exists: nothing was written; name another --out", name)
	}
	for _, name := range d.names(len(entries)) {
		var part [][]byte
		for _, entry := range entries[:min(d.perFile, len(entries))] {
			part = append(part, entry)
		}
		if err := writeDepositData(cmd, name, joinDeposits(part)); err != nil {
			return err
		}
		entries = entries[len(part):]
	}
	return nil
}

// joinDeposits returns a deposit_data.json with these entries. An element may also be several
// entries, separated by commas.
func joinDeposits(entries [][]byte) []byte {
	return slices.Concat([]byte("["), bytes.Join(entries, []byte(", ")), []byte("]"))
}
