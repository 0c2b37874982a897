package clouds

import (
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// whatProjectsShare tells the authorization check that a route concerns logical clouds, but no particular project. Such a
// route either reads objects that all projects share, or filters its result down to the caller's projects.
func whatProjectsShare(*httpserver.Call) (access.Object, error) {
	return access.Object{Clouds: true}, nil
}

// projectOfPath is the Access.Object of routes that have a project in their path. The caller needs access to that project.
func projectOfPath(c *httpserver.Call) (access.Object, error) {
	names, err := pathNames(c, projectParam)
	if err != nil {
		return access.Object{}, err
	}
	return access.Object{Clouds: true, Project: names[0]}, nil
}

// projectOfBody is the Access.Object of the route that creates a project. The caller needs access to the project that is
// named in the request body.
func projectOfBody(c *httpserver.Call) (access.Object, error) {
	body, err := httpserver.JSONBody(c)
	if err != nil {
		return access.Object{}, err
	}
	name := metadataIn(body.Object("metadata")).GetName()
	return access.Object{Clouds: true, Project: name}, body.Finish(false)
}

// kubeconfigReaders is the access rule for getting kubeconfigs. It admits admins, operators and callers with the role
// "user".
var kubeconfigReaders = httpserver.Access{
	Rule:   access.Rule{Roles: []access.Role{access.RoleAdmin, access.RoleOperator, access.RoleUser}},
	Object: ownKubeconfig,
}

// ownKubeconfig restricts a caller with the role "user" to the cloud and the user that are stored in its access token. If
// the token has no cloud yet, its first request binds it to the requested cloud.
func ownKubeconfig(c *httpserver.Call) (access.Object, error) {
	o, err := projectOfPath(c)
	if err != nil || c.Caller.Role != access.RoleUser || !c.Caller.SeesProject(o.Project) {
		return o, err // The access check that follows denies other projects.
	}
	names, err := pathNames(c, cloudParam)
	if err != nil {
		return o, err
	}
	t := c.Node().View().Token(c.Caller.Credential)
	if t.GetCloud() == "" {
		bind := &fsmpb.CreateToken{Bind: true, Token: &fsmpb.Token{Id: c.Caller.Credential, Cloud: names[0]}}
		t, err = httpserver.ProposeFor[*fsmpb.Token](c, &fsmpb.Command{Body: &fsmpb.Command_CreateToken{CreateToken: bind}})
		if err != nil {
			return o, err
		}
	}
	user := c.Query.Get("user")
	asksForOtherUser := user != "" && user != t.GetUser()
	if t.GetCloud() != names[0] || asksForOtherUser {
		return o, c.Deny("limits", problem.New(problem.Forbidden, "%s is limited to the user %s of logical cloud %s/%s",
			c.Caller.Name, t.GetUser(), o.Project, t.GetCloud()))
	}
	c.Query.Set("user", t.GetUser())
	return o, nil
}
