package validator

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// DepositCLIVersion is the format version in deposit files. Launchpads require at least 2.7.0.
const DepositCLIVersion = "2.7.0"

// ErrDuplicate means that two deposits have the same public key. The second would only be a top-up.
var ErrDuplicate = errors.New("more than one deposit for a public key")

// plainName matches network names that need no JSON escapes. Other names are rejected, because Go
// would escape them differently from the Ethereum deposit CLI, which uses Python.
var plainName = regexp.MustCompile(`^[A-Za-z0-9._ -]+$`)

// EncodeDepositFile verifies the deposits and writes deposit_data.json for launchpads. The output
// equals the file of the Ethereum deposit CLI byte for byte.
func EncodeDepositFile(w io.Writer, n Network, deposits []DepositData) error {
	if !plainName.MatchString(n.Name) {
		return fmt.Errorf("invalid network name %q: expected letters, digits, dots, dashes, underscores and spaces",
			n.Name)
	}
	seen := make(map[PublicKey]bool, len(deposits))
	entries := make([]string, len(deposits))
	for i, deposit := range deposits {
		if seen[deposit.PublicKey] {
			return fmt.Errorf("%w: %s", ErrDuplicate, deposit.PublicKey)
		}
		seen[deposit.PublicKey] = true
		if err := deposit.Verify(n.ForkVersion); err != nil {
			return err
		}
		entries[i] = depositEntry(n, deposit)
	}
	if _, err := io.WriteString(w, "["+strings.Join(entries, ", ")+"]"); err != nil {
		return fmt.Errorf("write deposit data: %w", err)
	}
	return nil
}

func depositEntry(n Network, d DepositData) string {
	message := d.MessageRoot()
	data := d.Root()
	return fmt.Sprintf(`{"pubkey": "%s", "withdrawal_credentials": "%s", "amount": %d, "signature": "%s", `+
		`"deposit_message_root": "%s", "deposit_data_root": "%s", "fork_version": "%s", `+
		`"network_name": "%s", "deposit_cli_version": "%s"}`,
		hex.EncodeToString(d.PublicKey[:]), hex.EncodeToString(d.Credentials[:]), d.AmountGwei,
		hex.EncodeToString(d.Signature[:]), hex.EncodeToString(message[:]), hex.EncodeToString(data[:]),
		hex.EncodeToString(n.ForkVersion[:]), n.Name, DepositCLIVersion)
}
