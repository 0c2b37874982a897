package signer

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
)

// prepareEvery is the shortest time between two searches for new keys.
const prepareEvery = 200 * time.Millisecond

// prepare runs in the background until the context ends. It loads the secrets of all keys that pods use through the signer.
// A request does not wait for prepare: it loads a missing secret itself.
func (s *Signer) prepare(ctx context.Context) {
	for {
		view := s.node.View()
		pause := max(prepareEvery, s.shares.Update())
		if _, sealed := s.secrets.keys.Sealed(); !sealed {
			s.loadAll(ctx, view)
		}
		if !view.WatchSigner().Wait(ctx.Done()) {
			return
		}
		// Wait before scanning the keys again, so that a burst of state changes causes only one scan.
		if sleep.For(ctx, pause) != nil {
			return
		}
	}
}

func (s *Signer) loadAll(ctx context.Context, view *fsm.View) {
	for h := range s.shares.Holdings(view) {
		if !h.Remote {
			continue
		}
		for _, key := range h.Keys {
			if ctx.Err() != nil {
				return
			}
			if pubkey := validator.PublicKey(key); !s.secrets.has(pubkey) {
				// Ignore errors. A signing request for this key tries to load the secret again, and reports the failure.
				_ = s.secrets.load(ctx, view, pubkey)
			}
		}
	}
}
