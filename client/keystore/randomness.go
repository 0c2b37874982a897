package keystore

import (
	"crypto/aes"
	"fmt"
	"io"

	"github.com/google/uuid"
)

// randomness holds the random values of one keystore. They are read in advance, because encryption runs in parallel and the
// random source may not be safe for concurrent use.
type randomness struct {
	salt [32]byte
	iv   [aes.BlockSize]byte
	uuid uuid.UUID
}

func draw(random io.Reader) (randomness, error) {
	var drawn randomness
	for _, part := range [][]byte{drawn.salt[:], drawn.iv[:]} {
		if _, err := io.ReadFull(random, part); err != nil {
			return randomness{}, fmt.Errorf("draw randomness for a keystore: %w", err)
		}
	}
	var err error
	drawn.uuid, err = uuid.NewRandomFromReader(random)
	if err != nil {
		return randomness{}, fmt.Errorf("draw randomness for a keystore: %w", err)
	}
	return drawn, nil
}
