package clouds

import (
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// sharedByProjects tells the authorization check that a route concerns logical clouds, but no
// particular project. Such a route either reads objects that all projects share, or filters its
// result down to the caller's projects.
func sharedByProjects(*httpserver.Call) (access.Object, error) {
	return access.Object{Clouds: true}, nil
}

// projectOfPath is the Access.Object of routes that have a project in their path. The caller needs
// access to that project.
func projectOfPath(c *httpserver.Call) (access.Object, error) {
	names, err := pathNames(c, projectParam)
	if err != nil {
		return access.Object{}, err
	}
	return access.Object{Clouds: true, Project: names[0]}, nil
}

// projectOfBody is the Access.Object of the route that creates a project. The caller needs access
// to the project that is named in the request body.
func projectOfBody(c *httpserver.Call) (access.Object, error) {
	body, err := httpserver.JSONBody(c)
	if err != nil {
		return access.Object{}, err
	}
	name := readMetadata(body.Object("metadata")).GetName()
	return access.Object{Clouds: true, Project: name}, body.Finish(false)
}

// kubeconfigReaders is the access rule for getting kubeconfigs. Admins and operators get every
// kubeconfig in their projects. Other callers get only their own.
var kubeconfigReaders = httpserver.Access{
	Rule:   access.Rule{Roles: []access.Role{access.RoleAdmin, access.RoleOperator, access.RoleUser}, People: true},
	Object: ownKubeconfig,
}

func ownKubeconfig(c *httpserver.Call) (access.Object, error) {
	if ownerOnly(c) != nil {
		return kubeconfigOfPerson(c)
	}
	return kubeconfigOfToken(c)
}

// ownerOnly returns the caller if it is a person who gets only her own kubeconfigs in the path's
// project, and nil otherwise.
func ownerOnly(c *httpserver.Call) *access.User {
	if slices.Contains(access.Changers.Roles, c.Caller.Role) && c.Caller.SeesProject(c.Param(projectParam)) {
		return nil
	}
	return c.Caller.Person
}

// kubeconfigOfPerson restricts a signed-in person to those users of the cloud whose identity (an
// email address, subject or group) matches her. The refusal does not say whether the cloud exists.
func kubeconfigOfPerson(c *httpserver.Call) (access.Object, error) {
	names, err := pathNames(c, cloudParams...)
	if err != nil {
		return access.Object{}, err
	}
	own := c.Caller.Person.UsersIn(c.Node().View().Cloud(names[0], names[1]))
	user := cmp.Or(requestedUser(c), cmp.Or(own...))
	if slices.Contains(own, user) {
		c.Query.Set("user", user)
		return access.Object{Filtered: true}, nil
	}
	what := "a user"
	if user != "" {
		what = "the user " + problem.Quote(user)
	}
	who := c.Caller.Name
	if c.Caller.Person.Email == "" {
		who += ", who has no verified email address,"
	}
	return access.Object{}, c.Deny("identity", problem.New(problem.Forbidden,
		"%s is not %s of logical cloud %s/%s, or is suspended in that cloud: ask the cloud's operator; %s",
		who, what, names[0], names[1], teamHint(c.Caller.Person, names[0], names[1])))
}

// kubeconfigOfToken restricts a caller with the role "user" to the cloud and the user that are
// stored in its access token. If the token has no cloud yet, its first request binds it to the
// requested cloud.
func kubeconfigOfToken(c *httpserver.Call) (access.Object, error) {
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
		t, err = httpserver.ProposeFor[*fsmpb.Token](c, fsmpb.NewCommand(bind))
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
