package page

import (
	"net/http"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
)

// ownCloudsPath is the only page of the role user. It is no view, because those come with figures about the whole cluster.
const ownCloudsPath = "/my-clouds"

type ownCloudsPage struct {
	wire.OwnClouds

	Session wire.Session
	Server  string
}

func (s *Service) showOwnClouds(c *httpserver.Call) (httpserver.Answer, error) {
	return sendPage(c, http.StatusOK, "my-clouds", ownCloudsPage{
		OwnClouds: s.cfg.OIDC.OwnClouds(c.View, *c.Caller.Person), Session: c.Session(), Server: s.cfg.OIDC.PageURL(),
	})
}
