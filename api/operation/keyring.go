package operation

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/seal"
)

// keyringTimeout limits a change of the keyring, which can involve calls to a remote service that
// holds a key-encryption key.
const keyringTimeout = 30 * time.Second

// getKeyring returns the keyring in this node's state.
func (s *Service) getKeyring(c *httpserver.Call) (httpserver.Answer, error) {
	view := c.View
	reason, isSealed := s.server.Sealed()
	status := view.Meta().GetSeal()
	w := wire.Seal{
		Node: c.Node().Status().NodeID, Sealed: isSealed, Reason: reason,
		Revision: httpserver.Int(status.GetRevision()), CurrentTerm: int64(status.GetCurrentVersion()),
		Keys: listKEKs(view), Terms: make([]wire.SealTerm, 0, len(status.GetVersions())),
	}
	if wall := status.GetSinceWallMs(); wall != 0 {
		w.Since = time.UnixMilli(wall).UTC()
	}
	seed := view.Secret(fsm.SecretSeed).GetSealed()
	imported := map[uint32]int64{}
	for k := range view.EncryptedBelow(math.MaxUint32) {
		imported[fsm.DataKeyVersion(k.GetSealed())]++
	}
	for k := range view.PQKeysEncryptedBelow(math.MaxUint32) {
		imported[fsm.DataKeyVersion(k.GetSealed())]++
	}
	for _, t := range status.GetVersions() {
		w.Terms = append(w.Terms, wire.SealTerm{
			Term: int64(t.GetVersion()), Records: httpserver.Int(t.GetRecords()), Uses: httpserver.Int(t.GetUses()),
			Seed: seed != nil && fsm.DataKeyVersion(seed) == t.GetVersion(), ImportedKeys: imported[t.GetVersion()],
		})
	}
	return httpserver.OK(w), nil
}

// listKEKs lists the key-encryption keys that wrap the root key, and also any others that members
// are configured with.
func listKEKs(view *fsm.View) []wire.SealKey {
	byID := make(map[string]*wire.SealKey)
	get := func(id string) *wire.SealKey {
		if byID[id] == nil {
			byID[id] = &wire.SealKey{ID: id, Kind: seal.Identity{ID: id}.Kind(), Nodes: []string{}}
		}
		return byID[id]
	}
	added := seal.Added(view)
	for _, k := range seal.Wrapping(view) {
		key := get(k.ID)
		key.Added = added[k.ID]
		key.Wraps = true
		key.Version = k.Version
	}
	for m := range view.Members() {
		for _, k := range m.GetKeys() {
			get(k.GetId()).Nodes = append(get(k.GetId()).Nodes, m.GetNodeId())
		}
	}
	for _, id := range seal.Removed(view) {
		if byID[id] != nil && !byID[id].Wraps {
			byID[id].Removed = true
		}
	}
	list := make([]wire.SealKey, 0, len(byID))
	for _, k := range byID {
		list = append(list, *k)
	}
	slices.SortFunc(list, func(a, b wire.SealKey) int { return strings.Compare(a.ID, b.ID) })
	return list
}

// verifyKEKs tests the key-encryption keys of this node.
func (s *Service) verifyKEKs(c *httpserver.Call) (httpserver.Answer, error) {
	ctx, cancel := context.WithTimeout(c.Context(), keyringTimeout)
	defer cancel()
	results, err := s.cfg.Seal.Verify(ctx, c.View)
	if err != nil {
		return httpserver.Answer{}, keyringProblem(err)
	}
	w := wire.SealVerification{Node: c.Node().Status().NodeID, Keys: make([]wire.SealVerified, len(results))}
	for i, r := range results {
		w.Keys[i] = wire.SealVerified{ID: r.ID, Ok: r.Err == nil}
		if r.Err != nil {
			w.Keys[i].Detail = r.Err.Error()
		}
	}
	return httpserver.OK(w), nil
}

func (s *Service) rotateDataKey(c *httpserver.Call) (httpserver.Answer, error) {
	return s.changeKeyring(c, func(ctx context.Context, by seal.Requester) error {
		return s.cfg.Seal.Rotate(ctx, c.Node(), by)
	})
}

func (s *Service) addKEK(c *httpserver.Call, body wire.SealKeyID) (httpserver.Answer, error) {
	if body.ID == "" {
		return httpserver.Answer{}, problem.BadField("id", "required")
	}
	return s.changeKeyring(c, func(ctx context.Context, by seal.Requester) error {
		return s.cfg.Seal.Add(ctx, c.Node(), by, body.ID, body.Force)
	})
}

func (s *Service) removeKEK(c *httpserver.Call) (httpserver.Answer, error) {
	force, err := c.Flag("force")
	if err != nil {
		return httpserver.Answer{}, err
	}
	return s.changeKeyring(c, func(ctx context.Context, by seal.Requester) error {
		return s.cfg.Seal.Remove(ctx, c.Node(), by, c.Param("id"), force)
	})
}

func (s *Service) changeKeyring(
	c *httpserver.Call, change func(context.Context, seal.Requester) error,
) (httpserver.Answer, error) {
	ctx, cancel := context.WithTimeout(c.Context(), keyringTimeout)
	defer cancel()
	if err := change(ctx, seal.Requester{Caller: c.Caller.Proto(), RequestID: c.RequestID()}); err != nil {
		// Log the failure here, because a change that the keyring rejects leaves no audit record.
		c.Log().Warn("keyring change failed", "reason", err)
		return httpserver.Answer{}, keyringProblem(err)
	}
	return httpserver.Answer{Status: http.StatusNoContent}, nil
}

// keyringProblem converts errors of the keyring to problems. The error texts are safe to send to
// the caller, because they mention keys and members but contain no secrets.
func keyringProblem(err error) error {
	switch {
	case errors.Is(err, seal.ErrUnknownKey):
		return problem.New(problem.NotFound, "%v", err)
	case errors.Is(err, seal.ErrRemoved):
		return problem.New(problem.KeyRemoved, "%v: if you are sure that the key has not leaked, "+
			"repeat with force", err)
	case errors.Is(err, seal.ErrLastKey):
		return problem.New(problem.LastKey, "%v", err)
	case errors.Is(err, seal.ErrLockedOut):
		return problem.New(problem.MembersStranded,
			"%v: configure another key on those members and add it first, or repeat with force", err)
	case errors.Is(err, seal.ErrCannotWrap):
		return problem.New(problem.KeyNotHere, "%v", err)
	case errors.Is(err, node.ErrSealed), errors.Is(err, seal.ErrKEK):
		p := problem.New(problem.Sealed, "%v", err)
		p.Retry = 5 * time.Second
		return p
	}
	return err
}
