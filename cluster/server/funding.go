package server

import (
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/ethereum/funding"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func (o *depositOptions) withdrawal() (deposits.Withdrawal, error) {
	switch {
	case o.bls && (o.withdrawalAddress != "" || o.compounding):
		return deposits.Withdrawal{}, errors.New("--bls-withdrawal cannot be combined with --withdrawal-address or --compounding")
	case o.bls:
		return deposits.Withdrawal{Kind: deposits.BLS}, nil
	case o.withdrawalAddress == "":
		return deposits.Withdrawal{}, errors.New("missing withdrawal credentials: set --withdrawal-address or --bls-withdrawal")
	}
	to, err := validator.ParseAddress(o.withdrawalAddress)
	if err != nil {
		return deposits.Withdrawal{}, fmt.Errorf("--withdrawal-address: %w", err)
	}
	kind := deposits.Address
	if o.compounding {
		kind = deposits.Compounding
	}
	return deposits.Withdrawal{Kind: kind, To: to}, nil
}

type keystoreOpener func(keyFile, passwordFile string) (*funding.Keystore, error)

// funding returns the funding account, from a keystore file or an external signer.
func (o *depositOptions) funding(open keystoreOpener) (funding.Signer, error) {
	keystore := o.keystore != "" || o.passwordFile != ""
	signer := o.signer != "" || o.signerAddress != ""
	switch {
	case keystore && signer:
		return nil, errors.New("--funding-keystore cannot be combined with --funding-signer")
	case signer && (o.signer == "" || o.signerAddress == ""):
		return nil, errors.New("--funding-signer and --funding-address must be set together")
	case signer:
		address, err := validator.ParseAddress(o.signerAddress)
		if err != nil {
			return nil, fmt.Errorf("--funding-address: %w", err)
		}
		f, err := funding.FromExternal(o.signer, address)
		if err != nil {
			return nil, fmt.Errorf("--funding-signer: %w", err)
		}
		return f, nil
	case o.keystore != "" && o.passwordFile == "":
		return nil, errors.New("--funding-keystore needs --funding-password-file; " +
			"a key in hexadecimal must first be encrypted, for example with geth account import")
	case o.keystore == "":
		return nil, errors.New("--execution-rpc needs a funding account: --funding-keystore and --funding-password-file, " +
			"or --funding-signer and --funding-address; if others pay for all stakes, set --deposits off")
	}
	f, err := open(o.keystore, o.passwordFile)
	if err != nil {
		return nil, fmt.Errorf("--funding-keystore: %w", err)
	}
	return f, nil
}
