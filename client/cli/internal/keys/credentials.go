package keys

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/stakes"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

const (
	flagCredentials       = "credentials"
	flagWithdrawalAddress = "withdrawal-address"
)

var credentialKinds = []string{"0x00", "0x01", stakes.KindCompounding, stakes.KindUnknown}

// credentialFilter has the flags that select keys by their validators' withdrawal credentials.
type credentialFilter struct{ kind, address string }

func (f *credentialFilter) addTo(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&f.kind, flagCredentials, "",
		"show only this kind of withdrawal credentials: "+strings.Join(credentialKinds, ", "))
	cmd.Flags().StringVar(&f.address, flagWithdrawalAddress, "",
		"show only the validators with this withdrawal address")
	kit.Complete(cmd, flagCredentials, credentialKinds...)
	// The server has a flag with the same name. If its environment variable is set, it must not
	// filter the list.
	kit.WithoutVariable(cmd, flagWithdrawalAddress)
	kit.WithoutVariable(cmd, flagCredentials)
	return cmd
}

// selection checks the flags, and returns the filter. An empty value is an error, because the list
// may decide which validators a script changes.
func (f *credentialFilter) selection(cmd *cobra.Command) (func(wire.Key) bool, error) {
	kind := strings.ToLower(f.kind)
	if cmd.Flags().Changed(flagCredentials) && !slices.Contains(credentialKinds, kind) {
		return nil, kit.Usagef("--%s %q: choose one of %s",
			flagCredentials, f.kind, strings.Join(credentialKinds, ", "))
	}
	var addressSuffix string
	if cmd.Flags().Changed(flagWithdrawalAddress) {
		address, err := validator.ParseAddress(f.address)
		if err != nil {
			return nil, kit.Usagef("--%s: %w", flagWithdrawalAddress, err)
		}
		credentials := validator.AddressCredentials(address)
		addressSuffix = hex.EncodeToString(credentials[1:])
	}
	return func(key wire.Key) bool {
		hasKind := kind == "" || kind == stakes.KindOfCredentials(key)
		return hasKind && strings.HasSuffix(key.CurrentCredentials, addressSuffix)
	}, nil
}

// credentialRows adds a pool's validators by kind of credentials and by withdrawal address.
func credentialRows(g *kit.Grid, counts wire.CredentialCounts) {
	_, hasUnknown := counts.Kinds[stakes.KindUnknown]
	if len(counts.Kinds) == 0 || (len(counts.Kinds) == 1 && hasUnknown) {
		return
	}
	var kinds []string
	for _, kind := range slices.Sorted(maps.Keys(counts.Kinds)) {
		kinds = append(kinds, fmt.Sprintf("%s: %d", kind, counts.Kinds[kind]))
	}
	g.Row("validators by credentials", strings.Join(kinds, ", "))
	for _, a := range counts.Addresses {
		g.Row("validators by address", fmt.Sprintf("%s: %d", a.Address, a.Keys))
	}
	if counts.OtherAddresses > 0 {
		g.Row("validators by address", format.Count(counts.OtherAddresses, "more address", "more addresses"))
	}
}
