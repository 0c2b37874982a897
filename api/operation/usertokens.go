package operation

import (
	"net/http"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

// userTokenRoutes returns the routes for the access tokens of a logical cloud's users. Operators
// may use them too, because such a token gives access only to kubeconfigs that the operator can
// already get.
func (s *Service) userTokenRoutes() []httpserver.Route {
	const path = "/v2/projects/{project}/logical-clouds/{cloud}/tokens"
	who := httpserver.Access{Rule: access.Changers, Object: func(c *httpserver.Call) (access.Object, error) {
		if !naming.Object.MatchString(c.Param("project")) || !naming.Object.MatchString(c.Param("cloud")) {
			return access.Object{}, problem.New(problem.NotFound, "no logical cloud has this name")
		}
		return access.Object{Clouds: true, Project: c.Param("project")}, nil
	}}
	listers := httpserver.Access{
		Rule:   access.Rule{Roles: []access.Role{access.RoleAdmin, access.RoleOperator, access.RoleAuditor}},
		Object: who.Object,
	}
	return []httpserver.Route{
		httpserver.NewRoute(http.MethodGet, path, listers.WithSessions(), httpserver.Reads, listUserTokens),
		httpserver.NewRoute(http.MethodPost, path, who.NoSessions(), httpserver.OnLeader,
			httpserver.WithBody(s.createUserToken)),
		httpserver.NewRoute(http.MethodDelete, path+"/{id}", who.WithSessions(),
			httpserver.OnLeader, s.revokeUserToken),
	}
}

func listUserTokens(c *httpserver.Call) (httpserver.Answer, error) {
	project := c.Param("project")
	cloud := c.Param("cloud")
	if c.View.Cloud(project, cloud) == nil {
		return httpserver.Answer{}, problem.New(problem.NotFound, "logical cloud %s/%s does not exist", project, cloud)
	}
	list := wire.TokenList{Tokens: []wire.Token{}}
	for t := range c.View.Tokens("") {
		if fsm.IsTokenOf(t, project, cloud) {
			list.Tokens = append(list.Tokens, listedToken(c, t))
		}
	}
	return httpserver.OK(list), nil
}

func (s *Service) createUserToken(c *httpserver.Call, body wire.NewToken) (httpserver.Answer, error) {
	switch {
	case body.Role != wire.TokenRoleUser:
		return httpserver.Answer{}, problem.BadField("role", "%s must be user", problem.Quote(string(body.Role)))
	case len(body.Projects) > 0 || body.Cloud != "":
		return httpserver.Answer{}, problem.BadField("cloud", "omit projects and cloud: the path names them")
	}
	body.Projects = []string{c.Param("project")}
	body.Cloud = c.Param("cloud")
	return s.createToken(c, body)
}

// sharedAllowance returns the allowance of audit records that the caller's new token shares, so
// that she cannot multiply it. It is empty if she has no limits.
func sharedAllowance(c *httpserver.Call) string {
	if !c.Caller.Limited() {
		return ""
	}
	return access.AllowanceName(c.Node().View(), c.Caller.Proto())
}

func (s *Service) revokeUserToken(c *httpserver.Call) (httpserver.Answer, error) {
	id, err := pathTokenID(c)
	if err == nil {
		// Verify the leadership first, because a deposed leader may wrongly report the token as
		// unknown.
		err = c.Barrier()
	}
	if err != nil {
		return httpserver.Answer{}, err
	}
	project := c.Param("project")
	cloud := c.Param("cloud")
	if !fsm.IsTokenOf(c.Node().View().Token(id), project, cloud) {
		return httpserver.Answer{}, problem.New(problem.NotFound,
			"logical cloud %s/%s has no token %s", project, cloud, id)
	}
	return s.revokeToken(c)
}

// checkUserToken validates the fields of a new token that have special rules for the role "user".
func checkUserToken(body wire.NewToken) error {
	switch {
	case body.Role != wire.TokenRoleUser && body.Cloud+body.User != "":
		return problem.BadField("cloud", "only the role user can be limited to a cloud and its user")
	case body.Role != wire.TokenRoleUser:
	case len(body.Projects) != 1 || len(body.Namespaces)+len(body.Pools) > 0:
		return problem.BadField("projects", "the role user needs exactly one project, and no namespaces")
	case body.Cloud+body.User != "" && !naming.Object.MatchString(body.Cloud):
		return problem.BadField("cloud", "invalid name %s", problem.Quote(body.Cloud))
	}
	return nil
}
