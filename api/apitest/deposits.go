package apitest

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// ChainID is the ID of the chain on which the test deposits are made.
const ChainID = 1337

// Account is the funding account. It is also the withdrawal address.
var Account = common.HexToAddress("0xA3F44F18aEf570D8270a92c6aC6352973201486e")

// ForkVersion is the genesis fork version for which deposits are signed.
var ForkVersion = [4]byte{0x10, 0, 0, 0x38}

// BlockHash returns the fake hash of the block with the given number.
func BlockHash(number uint64) common.Hash {
	return sha256.Sum256(binary.BigEndian.AppendUint64([]byte("block"), number))
}

// GenerateKeys derives as many new keys as the pending requests still need.
func (s *State) GenerateKeys(seed *validator.Seed) {
	view := s.View()
	c := &fsmpb.GenerateKeys{FirstIndex: view.Meta().GetNextIndex()}
	for i := range view.Shortfall() {
		public := signingKey(seed, c.GetFirstIndex()+uint64(i)).PublicKey()
		c.Pubkeys = append(c.Pubkeys, public[:])
	}
	s.Must(fsmpb.NewCommand(c))
}

func signingKey(seed *validator.Seed, index uint64) *validator.SecretKey {
	key, err := seed.SigningKey(index)
	if err != nil {
		panic(err)
	}
	return key
}

// SignDeposits signs every deposit that is planned, with the terms of its key if it has any.
func (s *State) SignDeposits(seed *validator.Seed) {
	s.Must(fsmpb.NewCommand(&fsmpb.OpenAccount{
		Account: &fsmpb.Account{ChainId: ChainID, Address: Account[:], GenesisHash: BlockHash(0).Bytes()},
	}))
	view := s.View()
	nonce := view.Account(ChainID, Account[:]).GetNextNonce()
	c := &fsmpb.SignDeposits{ChainId: ChainID, Account: Account[:]}
	for d := range view.ToSign() {
		k := view.Key(d.GetPubkey())
		if view.AdoptionHold(fsm.PoolID(k)) != fsm.NoAdoptionHold {
			continue
		}
		credentials := validator.AddressCredentials(Account)
		amount := validator.ActivationGwei
		if terms := view.TermsOf(k); terms != nil {
			credentials = validator.Credentials(terms.GetCredentials())
			amount = terms.GetAmountGwei()
		}
		data, err := validator.NewDepositData(signingKey(seed, k.GetIndex()), credentials, amount, ForkVersion)
		if err != nil {
			panic(err)
		}
		tx := sha256.Sum256(binary.BigEndian.AppendUint64([]byte("transaction"), nonce))
		c.Deposits = append(c.Deposits, &fsmpb.SignedDeposit{
			Pubkey:      d.GetPubkey(),
			AmountGwei:  data.AmountGwei,
			Credentials: data.Credentials[:],
			Signature:   data.Signature[:],
			Attempt:     &fsmpb.Attempt{Nonce: nonce, TxHash: tx[:], Raw: []byte{2}, FeeCapWei: 2, TipWei: 1},
		})
		nonce++
	}
	s.Must(fsmpb.NewCommand(c))
}

// ObserveDeposits reports the same kind of observation for all given deposits. Each deposit is in a
// block of its own.
func (s *State) ObserveDeposits(kind fsmpb.Observation_Kind, deposits ...*fsmpb.Deposit) {
	c := &fsmpb.ObserveDeposits{}
	for _, d := range deposits {
		block := 10 + d.GetAttempts()[0].GetNonce()
		c.Observations = append(c.Observations, &fsmpb.Observation{
			Pubkey:      d.GetPubkey(),
			Kind:        kind,
			TxHash:      d.GetAttempts()[0].GetTxHash(),
			BlockNumber: block,
			BlockHash:   BlockHash(block).Bytes(),
		})
	}
	s.Must(fsmpb.NewCommand(c))
}

// AdoptKey simulates finding an existing deposit on the chain for the key with the given index.
// Such a deposit was made before the cluster got the seed.
func (s *State) AdoptKey(seed *validator.Seed, index uint64) { s.AdoptKeys(seed, index, index) }

// AdoptKeys is [State.AdoptKey] for the indexes from first to last. It ends the search too.
func (s *State) AdoptKeys(seed *validator.Seed, first, last uint64) {
	adopt := &fsmpb.AdoptKeys{Search: &fsmpb.SeedSearch{
		ChainId:     ChainID,
		GenesisHash: BlockHash(0).Bytes(),
		Contract:    Account[:],
		NextIndex:   last + 20,
		Done:        true,
	}}
	for index := first; index <= last; index++ {
		public := signingKey(seed, index).PublicKey()
		adopt.Found = append(adopt.Found, &fsmpb.FoundKey{Pubkey: public[:], Index: index, Stake: &fsmpb.Stake{
			TxHash:      BlockHash(index).Bytes(),
			BlockNumber: 9,
			Credentials: make([]byte, 32),
			AmountGwei:  validator.ActivationGwei,
		}})
	}
	s.Must(fsmpb.NewCommand(adopt))
}
