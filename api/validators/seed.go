package validators

import (
	"bytes"
	"net/http"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func (s *Service) getSeed(c *httpserver.Call) (httpserver.Answer, error) {
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	secret := view.Secret(fsm.SecretSeed)
	return httpserver.OK(wire.SeedStatus{
		ClusterID: view.Meta().GetClusterId(), Installed: secret != nil,
		Fingerprint: secret.GetFingerprint(), Recipient: s.seedRecipient, GenesisUnseen: s.cfg.GenesisUnseen,
		DepositsUnseen: s.cfg.DepositsUnseen, AcceptsGenerated: acceptsGenerated(view),
	}), nil
}

func acceptsGenerated(view *fsm.View) bool { return view.Meta().GetFeatureLevel() >= fsm.ReturnLevel }

// putSeed decrypts the seed from the request, and passes it to the sealer, which encrypts it again
// and stores it. The state machine accepts the seed only if the cluster has no seed, or has the
// same one.
func (s *Service) putSeed(c *httpserver.Call, body wire.SealedSeed) (httpserver.Answer, error) {
	if err := c.RequireUnsealed(); err != nil {
		return httpserver.Answer{}, err
	}
	if body.Recipient.Kem != s.seedRecipient.Kem || !bytes.Equal(body.Recipient.Key, s.seedRecipient.Key) {
		return httpserver.Answer{}, problem.New(problem.StaleRecipient,
			"the seed is encrypted for another node, or this node has restarted since: read /v1/seed again")
	}
	plaintext, err := body.Sealed.Open(s.seedKey, wire.SeedInfo(c.Node().View().Meta().GetClusterId()))
	if err != nil {
		return httpserver.Answer{}, problem.BadField("sealed",
			"cannot be decrypted: it was encrypted for another cluster or altered")
	}
	defer clear(plaintext)
	seed, err := validator.SeedFromBytes(plaintext)
	if err != nil {
		return httpserver.Answer{}, problem.BadField("sealed", "%v", err)
	}
	defer seed.Zero()
	generated := body.Generated && acceptsGenerated(c.Node().View())
	if err := s.cfg.Sealer.InstallSeed(c.Context(), seed, generated, c.Caller.Proto(), c.RequestID()); err != nil {
		return httpserver.Answer{}, err
	}
	return httpserver.Answer{Status: http.StatusNoContent}, nil
}
