// Package credentials counts the validators of each pool by their withdrawal credentials, for the
// API and the web page.
package credentials

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// maxAddresses limits the answer for a pool in which each validator has its own withdrawal
	// address.
	maxAddresses = 20
	// A scan of more than fewKeys keys is reused for reuseFactor times as long as it took.
	fewKeys     = 5000
	reuseFactor = 50
)

// Counter scans the keys. The zero value is ready to use.
type Counter struct {
	mu     sync.Mutex
	byPool map[uint32]wire.CredentialCounts
	until  time.Time
}

// Of returns the counts by pool ID. They cover the keys that are paid for and not retired. The
// caller must not modify them.
func (c *Counter) Of(view *fsm.View) (byPool map[uint32]wire.CredentialCounts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	began := time.Now()
	if began.Before(c.until) {
		return c.byPool
	}
	tallies := make(map[uint32]*credentialTally)
	keys := 0
	for k := range view.Keys(nil) {
		keys++
		if !isInUse(k) {
			continue
		}
		pool := fsm.PoolID(k)
		if tallies[pool] == nil {
			tallies[pool] = &credentialTally{byAddress: make(map[[20]byte]int64), byPrefix: make(map[byte]int64)}
		}
		tallies[pool].add(view.CurrentCredentials(k))
	}
	c.byPool = make(map[uint32]wire.CredentialCounts, len(tallies))
	for pool, t := range tallies {
		c.byPool[pool] = t.counts()
	}
	if keys > fewKeys {
		c.until = began.Add(reuseFactor * time.Since(began))
	}
	return c.byPool
}

func isInUse(k *fsmpb.Key) bool {
	return slices.Contains([]fsmpb.KeyState{
		fsmpb.KeyState_KEY_STATE_FREE, fsmpb.KeyState_KEY_STATE_HELD,
		fsmpb.KeyState_KEY_STATE_SHARED, fsmpb.KeyState_KEY_STATE_RESTING,
	}, k.GetState())
}

type credentialTally struct {
	unknown   int64
	byPrefix  map[byte]int64
	byAddress map[[20]byte]int64
}

func (t *credentialTally) add(credentials []byte) {
	if credentials == nil {
		t.unknown++
		return
	}
	t.byPrefix[credentials[0]]++
	if address, has := validator.Credentials(credentials).Address(); has {
		t.byAddress[address]++
	}
}

func (t *credentialTally) counts() wire.CredentialCounts {
	counts := wire.CredentialCounts{Kinds: map[string]int64{}, Addresses: []wire.AddressCount{}}
	for prefix, n := range t.byPrefix {
		counts.Kinds[fmt.Sprintf("0x%02x", prefix)] = n
	}
	if t.unknown > 0 {
		counts.Kinds["unknown"] = t.unknown
	}
	addresses := slices.SortedFunc(maps.Keys(t.byAddress), func(a, b [20]byte) int {
		return cmp.Or(cmp.Compare(t.byAddress[b], t.byAddress[a]), slices.Compare(a[:], b[:]))
	})
	for _, address := range addresses[:min(len(addresses), maxAddresses)] {
		counts.Addresses = append(counts.Addresses, wire.AddressCount{
			Address: validator.FormatAddress(address),
			Keys:    t.byAddress[address],
		})
	}
	counts.OtherAddresses = len(addresses) - len(counts.Addresses)
	return counts
}
