package leanxmss

import "encoding/binary"

// PossessionMessage returns the message whose signature proves to the contract of EIP-8483 that a
// validator has this key. It covers neither the VRF root nor the sweep threshold.
func (k PublicKey) PossessionMessage(chainID uint64, blsKey [48]byte) (message Message) {
	domain := make([]byte, 32)
	keccak256(domain, []byte("leanXMSS validator registration proof of possession v1"))
	chain := binary.BigEndian.AppendUint64(make([]byte, 24), chainID)
	keccak256(message[:32], domain, chain, blsKey[:], k[:])
	return message
}

// ProvePossession signs [PublicKey.PossessionMessage]. That uses up the leaf, like any signature.
func (s *Signer) ProvePossession(chainID uint64, blsKey [48]byte, leaf uint32) (*Signature, error) {
	return s.Sign(s.publicKey.PossessionMessage(chainID, blsKey), leaf)
}
