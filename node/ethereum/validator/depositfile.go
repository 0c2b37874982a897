package validator

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"regexp"
)

// DepositCLIVersion is the format version in deposit files. Launchpads require at least 2.7.0.
const DepositCLIVersion = "2.7.0"

// ErrDuplicate means that two deposits have the same public key. The second would only be a top-up.
var ErrDuplicate = errors.New("more than one deposit for a public key")

// plainName matches network names that need no JSON escapes. Other names are rejected, because Go
// would escape them differently from the Ethereum deposit CLI, which uses Python.
var plainName = regexp.MustCompile(`^[A-Za-z0-9._ -]+$`)

// EncodeDepositFile writes the result of [BuildDepositFile] for these deposits.
func EncodeDepositFile(w io.Writer, n Network, deposits []DepositData) error {
	file, err := BuildDepositFile(n, len(deposits), func(i int) (DepositData, error) { return deposits[i], nil })
	if err != nil {
		return err
	}
	if _, err := w.Write(file); err != nil {
		return fmt.Errorf("write deposit data: %w", err)
	}
	return nil
}

// BuildDepositFile returns deposit_data.json for launchpads. The result equals the file of the
// Ethereum deposit CLI byte for byte. It calls deposit for 0 to count-1 on all cores, and verifies
// each result by itself.
func BuildDepositFile(n Network, count int, deposit func(i int) (DepositData, error)) ([]byte, error) {
	if !plainName.MatchString(n.Name) {
		return nil, fmt.Errorf(
			"invalid network name %q: expected letters, digits, dots, dashes, underscores and spaces", n.Name)
	}
	deposits, err := VerifyDeposits(n.ForkVersion, count, deposit)
	if err != nil {
		return nil, err
	}
	seen := make(map[PublicKey]bool, count)
	file := []byte("[")
	for i, d := range deposits {
		if seen[d.PublicKey] {
			return nil, fmt.Errorf("%w: %s", ErrDuplicate, d.PublicKey)
		}
		seen[d.PublicKey] = true
		if i > 0 {
			file = append(file, ", "...)
		}
		file = append(file, depositEntry(n, d)...)
	}
	return append(file, ']'), nil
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
