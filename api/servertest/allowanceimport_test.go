package servertest

import (
	"encoding/hex"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// mover is a pool's admin who has just imported keys.
type mover struct {
	h      *harness
	as     requestOption
	caller *fsmpb.Caller
	keys   []wire.FencedKey
}

const movedKeys = 40

// newMover leaves her that many records after her import. The chain has no deposits for her keys if
// it is read.
func newMover(h *harness, left int, readsChain bool) mover {
	m := mover{h: h, keys: h.quarantined("a", movedKeys), as: h.ofPool("a")}
	h.batch("retire", retirementsOf(m.keys), m.as)
	m.caller = h.lastCaller()
	var pubkeys [][]byte
	for i, key := range m.keys {
		pubkey, err := hex.DecodeString(key.Pubkey[2:])
		require.NoError(h, err)
		cmd := fsmpb.NewCommand(&fsmpb.ImportKeys{
			Pool: "a", ReadsChain: readsChain,
			Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey, Sealed: []byte{0, 0, 0, 1, 1}}},
		})
		cmd.Caller = m.caller
		h.node.Must(cmd)
		m.keys[i].Fence = int64(h.node.View().Key(pubkey).GetFence())
		pubkeys = append(pubkeys, pubkey)
	}
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveImports{Missing: pubkeys}))
	h.writeRecords(allowance-movedKeys-left, m.caller, "key.exit", "", "")
	return m
}

func (m mover) confirm() []string {
	return m.h.batch("confirm-stopped", wire.StoppedKeys{Keys: m.keys, WithoutDeposit: true}, m.as)
}

func (m mover) retire() []string { return m.h.batch("retire", retirementsOf(m.keys), m.as) }

// requireLeft requires that she can cause about that many further records. It uses them up.
func (m mover) requireLeft(records int) {
	m.h.Helper()
	const margin = 3
	stale := wire.StoppedKey{Fence: 1}
	change := func() int { return m.h.postBatch(m.keys[0].Pubkey+"/confirm-stopped", stale, m.as).Code }
	m.h.writeRecords(records-margin, m.caller, "key.exit", "", "")
	require.Equal(m.h, http.StatusConflict, change())
	m.h.writeRecords(2*margin, m.caller, "key.exit", "", "")
	require.Equal(m.h, http.StatusTooManyRequests, change())
}

func TestImportPaysForTheConfirmationOrRetirement(t *testing.T) {
	t.Parallel()
	const left = 100
	for name, tc := range map[string]struct {
		steps      []func(mover) []string
		readsChain bool
		cost       int
	}{
		"confirmed":         {steps: []func(mover) []string{mover.confirm}},
		"retired":           {steps: []func(mover) []string{mover.retire}},
		"both":              {steps: []func(mover) []string{mover.confirm, mover.retire}, cost: movedKeys},
		"without a deposit": {steps: []func(mover) []string{mover.confirm}, readsChain: true, cost: movedKeys},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFakeTime(t, func(h *harness) {
				m := newMover(h, left, tc.readsChain)
				for _, step := range tc.steps {
					require.Equal(h, doneThen(movedKeys), step(m))
				}
				m.requireLeft(left - tc.cost)
			})
		})
	}
}

func TestSlowedCallerCompletesHerImportButNothingElse(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		m := newMover(h, -10, true)
		confirmed, retired := m, m
		confirmed.keys, retired.keys = m.keys[:movedKeys/2], m.keys[movedKeys/2:]
		for range 2 {
			require.Equal(h, doneThen(movedKeys/2), confirmed.confirm())
			require.Equal(h, doneThen(movedKeys/2), retired.retire())
		}

		before := h.node.View().AuditHead().Seq
		key := "/v1/keys/" + confirmed.keys[0].Pubkey
		for route, body := range map[string]string{
			"/confirm-stopped": `{"fence":1}`,
			"/retire":          `{"reason":"a test","force":true}`,
		} {
			require.Equal(h, http.StatusTooManyRequests, h.do("", http.MethodPost, key+route, body, m.as).Code, route)
		}
		require.Equal(h, before, h.node.View().AuditHead().Seq)
	})
}
