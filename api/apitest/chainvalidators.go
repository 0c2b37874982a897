package apitest

import (
	"cmp"
	"crypto/sha512"
	"encoding/binary"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// ChainValidator is a validator as the beacon chain shows it.
type ChainValidator struct {
	Credentials validator.Credentials
	// Status is active_ongoing, and ETH is 32, unless they are set.
	Status string
	ETH    uint64
}

// AdoptValidators adds keys of the seed, which must be installed, and returns their made-up public
// keys. Their seed and validator indexes are the next seed indexes.
func (s *State) AdoptValidators(list []ChainValidator) (pubkeys []validator.PublicKey) {
	const perCommand, gweiPerETH, usualETH = 500, 1_000_000_000, 32
	s.Must(fsmpb.NewCommand(&fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: ChainID}}))
	index := s.View().Meta().GetNextIndex()
	for part := range slices.Chunk(list, perCommand) {
		adopt, observe := &fsmpb.AdoptMoreKeys{}, &fsmpb.ObserveValidators{}
		for _, v := range part {
			hash := sha512.Sum384(binary.BigEndian.AppendUint64(nil, index))
			adopt.Found = append(adopt.Found, &fsmpb.FoundKey{Pubkey: hash[:], Index: index, Stake: &fsmpb.Stake{
				TxHash: BlockHash(index).Bytes(), BlockNumber: 1,
				Credentials: v.Credentials[:], AmountGwei: validator.ActivationGwei,
			}})
			observe.Validators = append(observe.Validators, &fsmpb.Validator{
				Pubkey: hash[:], Index: index, Status: cmp.Or(v.Status, "active_ongoing"),
				EffectiveBalanceGwei: cmp.Or(v.ETH, usualETH) * gweiPerETH,
			})
			pubkeys = append(pubkeys, hash)
			index++
		}
		s.Must(fsmpb.NewCommand(adopt))
		s.Must(fsmpb.NewCommand(observe))
	}
	return pubkeys
}
