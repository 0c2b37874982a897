package message

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Operation is an exit or a deposit. Validator clients need neither for their regular duties.
type Operation struct {
	Type Type
	Root [32]byte
	// Epoch and ValidatorIndex are set for an exit.
	Epoch, ValidatorIndex uint64
	// Deposit is set for a deposit. Its signature is empty.
	Deposit validator.DepositData
}

// These are the types of operations.
const (
	TypeVoluntaryExit Type = "VOLUNTARY_EXIT"
	TypeDeposit       Type = "DEPOSIT"
)

type operationRequest struct {
	Type     string
	Root     hexBytes `json:"signingRoot"`
	RootToo  hexBytes `json:"signing_root"`
	ForkInfo struct {
		Fork struct {
			Version hexBytes `json:"current_version"`
		}
		Genesis hexBytes `json:"genesis_validators_root"`
	} `json:"fork_info"`
	Exit struct {
		Epoch json.Number
		Index json.Number `json:"validator_index"`
	} `json:"voluntary_exit"`
	Deposit struct {
		Pubkey      hexBytes
		Credentials hexBytes `json:"withdrawal_credentials"`
		Amount      json.Number
		Version     hexBytes `json:"genesis_fork_version"`
	}
}

type hexBytes []byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *hexBytes) UnmarshalText(text []byte) (err error) {
	*h, err = hex.AppendDecode(nil, bytes.TrimPrefix(text, []byte("0x")))
	return err
}

// ExitDomain has the inputs for the signing domain of an exit. Since Deneb, they are the same in
// every fork (EIP-7044).
type ExitDomain struct {
	// CapellaVersion is zero if it is unknown. The fork version in the request is then used
	// instead.
	CapellaVersion        [4]byte
	GenesisValidatorsRoot [32]byte
}

// ParseOperation reads a request for an exit or a deposit. It returns nil for other types.
func ParseOperation(
	ctx context.Context, body []byte, network Network, domain func(context.Context) (ExitDomain, error),
) (*Operation, error) {
	var r operationRequest
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, malformed("%.200s", err.Error())
	}
	op := &Operation{Type: Type(strings.ToUpper(r.Type))}
	var wrong *Error
	switch op.Type {
	case TypeDeposit:
		wrong = r.deposit(op, network)
	case TypeVoluntaryExit:
		d, err := domain(ctx)
		if err != nil {
			return nil, err
		}
		wrong = r.exit(op, d)
	default:
		return nil, nil
	}
	if wrong != nil {
		return nil, wrong
	}
	for _, given := range []hexBytes{r.Root, r.RootToo} {
		if given != nil && !bytes.Equal(given, op.Root[:]) {
			return nil, &Error{
				Kind:   WrongRoot,
				Field:  "signingRoot",
				Detail: fmt.Sprintf("it differs from the payload's signing root 0x%x", op.Root),
			}
		}
	}
	return op, nil
}

func (r *operationRequest) exit(op *Operation, d ExitDomain) *Error {
	epoch, epochErr := strconv.ParseUint(r.Exit.Epoch.String(), 10, 64)
	index, indexErr := strconv.ParseUint(r.Exit.Index.String(), 10, 64)
	switch {
	case epochErr != nil || indexErr != nil:
		return malformed("expected epoch and validator_index as numbers").withField("voluntary_exit")
	case !bytes.Equal(r.ForkInfo.Genesis, d.GenesisValidatorsRoot[:]),
		len(r.ForkInfo.Fork.Version) != len(d.CapellaVersion):
		return malformed("expected a fork, and the genesis_validators_root 0x%x", d.GenesisValidatorsRoot).
			withField("fork_info")
	}
	op.Epoch = epoch
	op.ValidatorIndex = index
	op.Root = validator.ExitSigningRoot(epoch, index,
		cmp.Or(d.CapellaVersion, [4]byte(r.ForkInfo.Fork.Version)), d.GenesisValidatorsRoot)
	return nil
}

func (r *operationRequest) deposit(op *Operation, network Network) *Error {
	d := r.Deposit
	amount, err := strconv.ParseUint(d.Amount.String(), 10, 64)
	switch {
	case err != nil || len(d.Pubkey) != len(op.Deposit.PublicKey) || len(d.Credentials) != len(op.Deposit.Credentials):
		return malformed("expected pubkey, withdrawal_credentials and amount").withField("deposit")
	case !bytes.Equal(d.Version, network.GenesisForkVersion[:]):
		return malformed("expected the genesis_fork_version 0x%x: a deposit with another version loses the stake",
			network.GenesisForkVersion).withField("deposit")
	}
	op.Deposit = validator.DepositData{
		PublicKey: validator.PublicKey(d.Pubkey), Credentials: validator.Credentials(d.Credentials), AmountGwei: amount,
	}
	credentials := op.Deposit.Credentials
	if err := cmp.Or(credentials.Check(), validator.CheckAmount(amount, credentials)); err != nil {
		return malformed("%v", err).withField("deposit")
	}
	op.Root = op.Deposit.SigningRoot(network.GenesisForkVersion)
	return nil
}
