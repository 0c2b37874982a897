package apiresources

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The tests of package clouds check the catalog against real API servers.
func TestInvalidResourceNamesAreRejected(t *testing.T) {
	t.Parallel()
	verbIn := func(group string) func(string) error {
		return func(verb string) error { return CheckVerb(verb, []string{group}) }
	}
	for _, c := range []struct {
		check          func(string) error
		valid, invalid string
	}{
		{CheckGroup, "* apps cert-manager.io", "apps/v1 v1 core Apps *.k8s.io"},
		{CheckResource, "* */scale pods pods/log", "Pods pods/* pod* pods,services /log"},
		{verbIn(""), "* get deletecollection impersonate", "GET read exec get,list"},
		{verbIn("example.com"), "get promote", "Get get*"},
		{
			CheckQuota, "cpu limits.memory hugepages-2Mi count/jobs.batch requests.example.com/gpu",
			"pod limit.cpu storage deployments limits.example.com/gpu",
		},
	} {
		for name := range strings.FieldsSeq(c.valid) {
			require.NoError(t, c.check(name), name)
		}
		for name := range strings.FieldsSeq(c.invalid) {
			require.Error(t, c.check(name), name)
		}
	}
}
