package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDocumentHasTheRolesOfTheRoutes(t *testing.T) {
	t.Parallel()
	requireCurrent(t, "api/openapi.yaml", withRoles)
}

func TestRolesAreCorrected(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ path, written, want string }{
		"missing role":     {"/v1/keys", "Roles: admin.", "Roles: admin, operator, auditor, viewer."},
		"extra role":       {"/v1/seed", "Roles: admin,\n        viewer. More.", "Roles: admin. More."},
		"remark":           {"/v1/seed", "Roles: pod, without limits.", "Roles: admin, without limits."},
		"line break":       {"/v1/seed", "Roles:\n        admin.", "Roles:\n        admin."},
		"no list":          {"/v1/seed", "Roles: those of another.", "Roles: those of another."},
		"route is missing": {"/v1/new", "Roles: pod.", "Roles: pod."},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, err := withRoles(operationText(c.path, c.written))
			require.NoError(t, err)
			require.Equal(t, operationText(c.path, c.want), got)
		})
	}
}

func TestRolesOfAPublicRouteAreRefused(t *testing.T) {
	t.Parallel()
	_, err := withRoles(operationText("/livez", "Roles: admin."))
	require.ErrorContains(t, err, "GET /livez lists roles")
}

func operationText(path, description string) string {
	return "paths:\n  " + path + ":\n    get:\n      description: |\n        " + description + "\n"
}
