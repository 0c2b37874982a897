package signer

import "github.com/keysteward/keysteward/node/harden"

const (
	secretLength    = 32
	secretsPerBlock = 2048 // A block has 64 KiB.
)

// lockedMemory stores secrets side by side in memory blocks that [harden.NewPages] allocates.
type lockedMemory struct {
	blocks [][]byte
	used   uint32
}

// add stores a copy of the secret and returns its position.
func (m *lockedMemory) add(secret []byte) uint32 {
	if m.used == uint32(len(m.blocks))*secretsPerBlock { //nolint:gosec // far below 2^32 keys
		m.blocks = append(m.blocks, harden.NewPages(secretLength*secretsPerBlock))
	}
	place := m.used
	m.used++
	copy(m.at(place), secret)
	return place
}

func (m *lockedMemory) at(place uint32) []byte {
	from := place % secretsPerBlock * secretLength
	return m.blocks[place/secretsPerBlock][from : from+secretLength]
}

func (m *lockedMemory) free() {
	for _, block := range m.blocks {
		harden.FreePages(block)
	}
	*m = lockedMemory{}
}
