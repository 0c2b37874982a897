package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/clouds"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/operation"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/node/seal"
)

// pathMethodOrRoles matches the line of a path, the line of a method, or a list of roles with the
// punctuation after it. The list can continue on the next line.
var pathMethodOrRoles = regexp.MustCompile(`(?m)^  (/\S*):` +
	`|^    (get|put|post|patch|delete):` +
	`|Roles:\s+([a-z]+(?:,\s+[a-z]+)*)([.,])`)

// withRoles returns api/openapi.yaml with the roles of each route after its operation's "Roles:".
// An operation without a route stays as it is, because the document is written before the handler.
func withRoles(document string) (string, error) {
	roles, err := rolesByOperation()
	if err != nil {
		return "", err
	}
	var path, method string
	var errs []error
	document = pathMethodOrRoles.ReplaceAllStringFunc(document, func(text string) string {
		match := pathMethodOrRoles.FindStringSubmatch(text)
		declared, hasRoute := roles[method+" "+path]
		written := strings.Join(strings.Fields(match[3]), " ")
		switch {
		case match[1] != "":
			path = match[1]
		case match[2] != "":
			method = strings.ToUpper(match[2])
		case !hasRoute, written == declared: // A correct list keeps its line breaks.
		case declared == "":
			errs = append(errs, fmt.Errorf("%s %s lists roles, but its route has none", method, path))
		default:
			return "Roles: " + declared + match[4]
		}
		return text
	})
	return document, errors.Join(errs...)
}

// rolesByOperation maps an operation, such as "GET /v1/keys", to its list of roles. The lists omit
// the role user, whose rights the document's introduction describes.
func rolesByOperation() (map[string]string, error) {
	routes, err := apiRoutes()
	if err != nil {
		return nil, err
	}
	roles := make(map[string]string)
	for _, r := range routes {
		var names []string
		for _, role := range r.Roles() {
			if role != access.RoleUser {
				names = append(names, string(role))
			}
		}
		roles[r.Method+" "+r.Path] = strings.Join(names, ", ")
	}
	return roles, nil
}

// apiRoutes returns the routes of a server that never gets a request, so its parts can be empty.
func apiRoutes() ([]httpserver.Route, error) {
	sealer := struct{ validators.Sealer }{}
	server, err := api.New(api.Config{
		HTTP:       httpserver.Config{Node: struct{ httpserver.Node }{}},
		Validators: validators.Config{Sealer: sealer, Witness: validators.WitnessNone},
		Clouds:     struct{ clouds.Secrets }{},
		Clusters:   struct{ clouds.Clusters }{},
		Operation:  operation.Config{Seal: seal.NewSealer(nil)},
	})
	if err != nil {
		return nil, err
	}
	return server.Routes, nil
}
