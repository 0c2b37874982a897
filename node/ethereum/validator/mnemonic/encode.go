package mnemonic

import "crypto/sha256"

// Encode returns the 24 English words for 256 bits of entropy, separated by single spaces.
func Encode(entropy [32]byte) string {
	defer clear(entropy[:])
	checksum := sha256.Sum256(entropy[:])
	var packed [maxWords * wordBits / 8]byte
	defer clear(packed[:])
	copy(packed[:], entropy[:])
	packed[len(entropy)] = checksum[0]
	indexes := make([]int, maxWords)
	defer clear(indexes)
	for bit := range maxWords * wordBits {
		if packed[bit/8]&(0x80>>(bit%8)) != 0 {
			indexes[bit/wordBits] |= 1 << (wordBits - 1 - bit%wordBits)
		}
	}
	return englishList().sentence(indexes)
}
