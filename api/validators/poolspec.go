package validators

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// maxPoolKeys is the largest allowed value for the fields maxKeys and shared.keys of a pool's
	// spec.
	maxPoolKeys = 1_000_000
	// The gas limit is bounded to catch typing errors.
	minGasLimit = 5000
	maxGasLimit = 10_000_000_000
)

func specOf(s *fsmpb.PoolSettings) wire.PoolSpec {
	spec := wire.PoolSpec{
		Namespaces:        s.GetNamespaces(),
		Payer:             wire.PoolSpecPayerPayerCluster,
		WithdrawalAddress: addressText(s.GetWithdrawalAddress()),
		Compounding:       s.GetCompounding(),
		AmountGwei:        httpserver.Int(s.GetAmountGwei()),
		FeeRecipient:      addressText(s.GetFeeRecipient()),
		GasLimit:          httpserver.Int(s.GetGasLimit()),
		MaxKeys:           int64(s.GetMaxKeys()),
		PauseOnSlashing:   s.GetPauseOnSlashing(),
		Shared:            wire.PoolSharing{Copies: int64(s.GetCopies()), Keys: int64(s.GetSharedKeys())},
		Graffiti:          s.GetGraffiti(),
	}
	if s.GetExternal() {
		spec.Payer = wire.PoolSpecPayerPayerExternal
	}
	if s.GetNoKeystores() {
		spec.Keystores = new(false)
	}
	if groups := s.GetGroups(); len(groups) > 0 {
		spec.Shared.Groups = &groups
	}
	addBidding(&spec, s.GetBidding())
	return spec
}

// settingsOf converts a pool's spec to its settings. Its error names the first invalid field.
func settingsOf(spec wire.PoolSpec) (*fsmpb.PoolSettings, error) {
	if err := cmp.Or(checkNamespaces(spec.Namespaces), checkNumbers(spec), checkGraffiti(spec.Graffiti)); err != nil {
		return nil, err
	}
	//nolint:gosec // checked by checkNumbers
	s := &fsmpb.PoolSettings{
		Namespaces:      spec.Namespaces,
		External:        spec.Payer == wire.PoolSpecPayerPayerExternal,
		Compounding:     spec.Compounding,
		AmountGwei:      cmp.Or(uint64(spec.AmountGwei), validator.ActivationGwei),
		GasLimit:        uint64(spec.GasLimit),
		MaxKeys:         uint32(spec.MaxKeys),
		Copies:          uint32(spec.Shared.Copies),
		SharedKeys:      uint32(spec.Shared.Keys),
		PauseOnSlashing: spec.PauseOnSlashing,
		NoKeystores:     spec.Keystores != nil && !*spec.Keystores,
		Graffiti:        spec.Graffiti,
	}
	if spec.Shared.Groups != nil {
		s.Groups = *spec.Shared.Groups
	}
	if err := checkGroups(s.GetGroups()); err != nil {
		return nil, err
	}
	bidding, err := biddingOf(spec)
	if err != nil {
		return nil, err
	}
	s.Bidding = bidding
	owner, err := validator.ParseAddress(spec.WithdrawalAddress)
	if err != nil {
		return nil, problem.BadField("withdrawalAddress", "%s", addressError(spec.WithdrawalAddress, err))
	}
	s.WithdrawalAddress = owner[:]
	if spec.FeeRecipient != "" {
		recipient, err := validator.ParseAddress(spec.FeeRecipient)
		if err != nil {
			return nil, problem.BadField("feeRecipient", "%s", addressError(spec.FeeRecipient, err))
		}
		s.FeeRecipient = recipient[:]
	}
	return s, checkAmount(httpserver.Int(s.GetAmountGwei()), s)
}

// checkRecipients rejects a withdrawal address or fee recipient from which funds could never be
// recovered.
func (s *Service) checkRecipients(settings *fsmpb.PoolSettings) error {
	var network validator.Network
	if s.cfg.Stakes != nil {
		network = s.cfg.Stakes.Network
	}
	if err := network.CheckRecipient([20]byte(settings.GetWithdrawalAddress())); err != nil {
		return problem.BadField("withdrawalAddress", "%v", err)
	}
	if len(settings.GetFeeRecipient()) == 0 {
		return nil
	}
	if err := network.CheckRecipient([20]byte(settings.GetFeeRecipient())); err != nil {
		return problem.BadField("feeRecipient", "%v", err)
	}
	return nil
}

// addressError describes an invalid address. It does not repeat a value that is long enough to be a
// secret key.
func addressError(text string, err error) string {
	if len(text) > 50 {
		return "expected 0x and 40 hexadecimal digits"
	}
	return err.Error()
}

func checkAmount(gwei int64, s *fsmpb.PoolSettings) error {
	err := validator.CheckAmount(uint64(max(0, gwei)), validator.Credentials(fsm.CredentialsOf(s)))
	switch {
	case err == nil:
		return nil
	case !s.GetCompounding() && gwei > httpserver.Int(validator.ActivationGwei):
		return problem.BadField("amountGwei", "%v: for more than 32 ETH, set compounding", err)
	}
	return problem.BadField("amountGwei", "%v: 32 ETH are 32000000000", err)
}

func checkNamespaces(list []string) error {
	if len(list) < 1 || len(list) > fsm.MaxTokenLimits {
		return problem.BadField("namespaces",
			`%d entries: expected 1 to %d namespaces whose pods may use the pool, or "*"`,
			len(list), fsm.MaxTokenLimits)
	}
	for i, name := range list {
		invalid := name != "*" && !naming.IsLabel(name)
		if invalid || slices.Contains(list[:i], name) {
			return problem.BadField("namespaces", "invalid or duplicate name %s", problem.Quote(name))
		}
	}
	return nil
}

func checkGroups(list []string) error {
	if len(list) > fsm.MaxGroups {
		return problem.BadField("shared.groups", "%d entries: expected at most %d", len(list), fsm.MaxGroups)
	}
	for i, name := range list {
		if !naming.IsLabel(name) || slices.Contains(list[:i], name) {
			return problem.BadField("shared.groups",
				"invalid or duplicate name %s: use lowercase letters, digits and hyphens", problem.Quote(name))
		}
	}
	return nil
}

func checkGraffiti(text string) error {
	if len(text) > fsm.MaxGraffiti {
		return problem.BadField("graffiti", "%s has %d bytes: a block has room for %d",
			problem.Quote(text), len(text), fsm.MaxGraffiti)
	}
	if strings.ContainsFunc(text, unicode.IsControl) {
		return problem.BadField("graffiti",
			"%s has a line break or another control character: remove it", problem.Quote(text))
	}
	return nil
}

func checkNumbers(spec wire.PoolSpec) error {
	external := spec.Payer == wire.PoolSpecPayerPayerExternal
	shared := spec.Shared
	switch {
	case !spec.Payer.Valid():
		return problem.BadField("payer", "%s must be cluster or external", problem.Quote(string(spec.Payer)))
	case spec.AmountGwei < 0:
		return problem.BadField("amountGwei", "%d is negative", spec.AmountGwei)
	case spec.GasLimit != 0 && (spec.GasLimit < minGasLimit || spec.GasLimit > maxGasLimit):
		return problem.BadField("gasLimit", "%d is not between %d and %d", spec.GasLimit, minGasLimit, maxGasLimit)
	case spec.MaxKeys < 0 || spec.MaxKeys > maxPoolKeys:
		return problem.BadField("maxKeys", "%d is not between 1 and %d: omit it for no limit",
			spec.MaxKeys, maxPoolKeys)
	case shared != wire.PoolSharing{} && (shared.Copies < 1 || shared.Copies > fsm.MaxCopies):
		return problem.BadField("shared.copies", "%d is not between 1 and %d: specify how many pods serve each key",
			shared.Copies, fsm.MaxCopies)
	case shared.Keys < 0 || shared.Keys > cmp.Or(spec.MaxKeys, maxPoolKeys):
		return problem.BadField("shared.keys", "%d is not between 0 and maxKeys, %d",
			shared.Keys, cmp.Or(spec.MaxKeys, maxPoolKeys))
	case external && shared.Keys > 0:
		return problem.BadField("shared.keys",
			"the cluster does not pay for this pool's keys: omit the field, and run keysteward keys generate")
	}
	return nil
}
