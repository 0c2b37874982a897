package validators

import (
	"github.com/google/uuid"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// exportKeys discloses the secrets of keys. It does so only after the state machine has retired the
// keys and recorded the export.
func (s *Service) exportKeys(c *httpserver.Call, body wire.KeyExport) (httpserver.Answer, error) {
	pubkeys, err := pubkeyList(body.Pubkeys, maxExportedKeys)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if uuid.Validate(body.ExportID) != nil {
		return httpserver.Answer{}, problem.BadField("exportId", "%s is not a UUID", problem.Quote(body.ExportID))
	}
	if err := checkRecipient(body.Recipient); err != nil {
		return httpserver.Answer{}, err
	}
	if err := c.RequireUnsealed(); err != nil {
		return httpserver.Answer{}, err
	}
	export := &fsmpb.ExportKeys{Pubkeys: pubkeys, ExportId: body.ExportID, Force: body.Force, Again: body.Again}
	seeds, err := s.includePQKeys(c, export, body)
	defer clear(seeds)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if _, err := c.Propose(fsmpb.NewCommand(export)); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	secrets, err := s.encryptKeys(c.Context(), view, body.Recipient,
		wire.ExportInfo(view.Meta().GetClusterId(), body.ExportID), pubkeys, 0)
	answer := wire.ExportedKeys{Secrets: secrets, Pauses: pausesOf(view, pubkeys)}
	if err == nil && len(seeds) > 0 {
		answer.PostQuantumKeys, err = s.filesOfExport(view, export)
	}
	if err == nil && len(seeds) > 0 {
		answer.AccountSeeds, err = body.Recipient.Seal(
			wire.SeedExportInfo(view.Meta().GetClusterId(), body.ExportID), seeds)
	}
	return uncachedAnswer(answer), err
}

// pubkeyList parses the field pubkeys of a request.
func pubkeyList(texts []string, limit int) (pubkeys [][]byte, err error) {
	if n := len(texts); n < 1 || n > limit {
		return nil, problem.BadField("pubkeys", "%d public keys: expected 1 to %d", n, limit)
	}
	pubkeys = make([][]byte, len(texts))
	for i, text := range texts {
		pubkeys[i], err = pubkeyField("pubkeys", text)
		if err != nil {
			return nil, err
		}
	}
	return pubkeys, nil
}
