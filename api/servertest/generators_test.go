package servertest

import (
	"bytes"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/wire"
)

// The tests in cluster/test/clients try real generators. This one finds the known obstacles without
// them.
func TestOpenAPIDocumentSuitsGenerators(t *testing.T) {
	t.Parallel()
	require.Zero(t, bytes.Count(api.Document, []byte("<<:")), "YAML 1.2 has no merge keys")
	doc := theContract().doc
	for path, item := range doc.Paths.Map() {
		if strings.HasPrefix(path, "/v") {
			require.NotNil(t, item.Parameters.GetByInAndName(openapi3.ParameterInHeader, wire.ForwardHeader),
				"%s lacks Forward", path)
		}
	}
	for name, schema := range doc.Components.Schemas {
		for field, property := range schema.Value.Properties {
			require.Nil(t, property.Value.Default,
				"a default makes %s.%s required in TypeScript: describe it in words", name, field)
		}
	}
}
