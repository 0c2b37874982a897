package validators

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// eraseKeys removes the secrets of imported keys. The state machine checks the keys, so no import
// or exit can come between a check and the erasure.
func eraseKeys(c *httpserver.Call, body wire.KeyErasure) (httpserver.Answer, error) {
	pubkeys, err := pubkeyList(body.Pubkeys, fsm.MaxErasedKeys)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if n := len(body.OpenedExports); n > fsm.MaxErasedKeys {
		return httpserver.Answer{}, problem.BadField("openedExports",
			"%d exports: expected at most %d", n, fsm.MaxErasedKeys)
	}
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	if c.Node().View().RestoreOpen() {
		// Clients retry after the state machine's refusal, but an erasure must not wait for the
		// confirmation: the operator has decided about it before she knew the restored state.
		return httpserver.Answer{}, problem.New(problem.WrongState,
			"no key is erased until the restore is confirmed: see keysteward restore status")
	}
	erase := &fsmpb.EraseKeys{Pubkeys: pubkeys, OpenedExports: body.OpenedExports}
	if _, err := c.Propose(fsmpb.NewCommand(erase)); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	var answer wire.ErasedKeys
	for _, pubkey := range pubkeys {
		answer.Erased = append(answer.Erased, keyOf(c, view, view.Key(pubkey)))
	}
	return httpserver.OK(answer), nil
}
