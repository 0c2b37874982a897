package keystore

import (
	"crypto/aes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/google/uuid"
)

var errCounterOverlap = errors.New(
	"the initialization vectors of two keystores overlap: check the source of random numbers")

// randomness holds the random values of one keystore. They are read in advance, because encryption
// runs in parallel and the random source may not be safe for concurrent use.
type randomness struct {
	iv   [aes.BlockSize]byte
	uuid uuid.UUID
}

// drawRandomness returns one salt in hexadecimal, and the random values of n keystores that share
// it.
func drawRandomness(random io.Reader, n int) (salt string, drawn []randomness, err error) {
	var raw [32]byte
	_, err = io.ReadFull(random, raw[:])
	drawn = make([]randomness, n)
	for i := 0; i < n && err == nil; i++ {
		drawn[i], err = drawKeystoreRandomness(random)
	}
	if err != nil {
		return "", nil, fmt.Errorf("generate random bytes for a keystore: %w", err)
	}
	if countersOverlap(drawn) {
		return "", nil, errCounterOverlap
	}
	return hex.EncodeToString(raw[:]), drawn, nil
}

func drawKeystoreRandomness(random io.Reader) (drawn randomness, err error) {
	if _, err := io.ReadFull(random, drawn.iv[:]); err != nil {
		return randomness{}, err
	}
	drawn.uuid, err = uuid.NewRandomFromReader(random)
	return drawn, err
}

// countersOverlap reports whether two secret keys would be encrypted with the same counter value.
// Under one AES key, that would reveal the XOR of two halves of secrets without the password.
func countersOverlap(drawn []randomness) bool {
	used := usedCounters{}
	return slices.ContainsFunc(drawn, func(one randomness) bool { return !used.claim(one, secretLength) })
}

// usedCounters has the counter values that were used with one AES key.
type usedCounters map[[aes.BlockSize]byte]bool

// claim adds the counter values for a plaintext of this length. It reports whether all were unused.
func (used usedCounters) claim(drawn randomness, length int) bool {
	counter := drawn.iv
	for done := 0; done < length; done += aes.BlockSize {
		if used[counter] {
			return false
		}
		used[counter] = true
		increment(counter[:])
	}
	return true
}

// increment adds one to a big-endian counter, which wraps around as in counter mode.
func increment(counter []byte) {
	for i := range slices.Backward(counter) {
		counter[i]++
		if counter[i] != 0 {
			return
		}
	}
}
