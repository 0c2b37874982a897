package signer

import (
	"cmp"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These limit what is read of a client's keystores. A signer-proxy sends 50 in each report.
const (
	maxKeystorePages    = 200
	maxKeystoresPerPage = 100
)

// KeystoreNote counts the keys of one pool for which a validator client has keystores.
type KeystoreNote struct {
	Pool  string `json:"pool"`
	Count int    `json:"count"`
	// First is the public key of one of them.
	First string `json:"first"`
	// OfOtherPool is true unless the client's pod belongs to Pool.
	OfOtherPool bool `json:"ofOtherPool,omitempty"`
}

// recordKeystores replaces what is known of one page of the client's keystores. The proxy repeats
// all pages in turn, so a finding ends by itself when the keystore or the key is gone.
func (c *clientTracker) recordKeystores(view *fsm.View, r *shares.Report) {
	listed := r.Keystores
	pages := min(max(listed.Pages, 0), maxKeystorePages)
	found := keystoresAtRisk(view, r)
	c.update(r.Pod, func(known *client) {
		if len(known.keystores) != pages {
			resized := make([][]KeystoreNote, pages)
			copy(resized, known.keystores)
			known.keystores = resized
		}
		if listed.Page >= 0 && listed.Page < pages {
			known.keystores[listed.Page] = found
		}
	})
}

func (c *client) listsKeystores(now time.Time) bool {
	return len(c.keystores) > 0 && now.Sub(c.reported) < findingsValidFor
}

func keystoresAtRisk(view *fsm.View, r *shares.Report) (notes []KeystoreNote) {
	listed := r.Keystores.Pubkeys
	for _, text := range listed[:min(len(listed), maxKeystoresPerPage)] {
		pubkey, err := validator.ParsePublicKey(text)
		k := view.Key(pubkey[:])
		if err != nil || k == nil || mayBeInKeystore(view, k, r.Pod) {
			continue
		}
		ownPool := r.Pool
		if ownPool == "" {
			ownPool, _ = shares.PoolOfPod(view, r.Pod)
		}
		pool := view.PoolOf(k)
		notes = append(notes, KeystoreNote{Pool: pool, Count: 1, First: pubkey.String(), OfOtherPool: pool != ownPool})
	}
	return sumByPool(notes)
}

// mayBeInKeystore reports whether a pod's client can sign with its own keystore of the key while
// the cluster lets nobody else sign.
func mayBeInKeystore(view *fsm.View, k *fsmpb.Key, p *fsmpb.Pod) bool {
	isRetired := k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED
	isUnconfirmed := fsm.IsQuarantinedSinceImport(k) && k.GetProof() == nil
	isHeldByPod := k.GetState() == fsmpb.KeyState_KEY_STATE_HELD && k.GetHolder().GetUid() == p.GetUid()
	return isRetired || isUnconfirmed || (isHeldByPod && !view.IsWithSigner(k))
}

// sumByPool returns one note for each pool, sorted by pool. It reorders notes.
func sumByPool(notes []KeystoreNote) (sums []KeystoreNote) {
	slices.SortStableFunc(notes, func(a, b KeystoreNote) int { return cmp.Compare(a.Pool, b.Pool) })
	for _, n := range notes {
		if last := len(sums) - 1; last >= 0 && sums[last].Pool == n.Pool {
			sums[last].Count += n.Count
			continue
		}
		sums = append(sums, n)
	}
	return sums
}
