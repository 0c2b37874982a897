package beacontest

import (
	"cmp"
	"context"
	_ "embed" // for the specification
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/legacy"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	mediaType = "application/json"
	// maxCheckedBytes is the size of the largest answer that is checked against the specification.
	// Checking a list of mainnet's size would take longer than the test that uses it.
	maxCheckedBytes = 1 << 20
)

//go:embed beacon-api.yaml
var specification []byte

var loadRouter = sync.OnceValues(func() (routers.Router, error) {
	doc, err := openapi3.NewLoader().LoadFromData(specification)
	if err != nil {
		return nil, err
	}
	return legacy.NewRouter(doc)
})

// operation is one route of the specification.
type operation struct{ *openapi3.Operation }

// parseRequest fails if the request violates the specification.
func parseRequest(ctx context.Context, r *http.Request, body string) (op operation, q Request, err error) {
	router, err := loadRouter()
	if err != nil {
		return op, q, fmt.Errorf("load beacon-api.yaml: %w", err)
	}
	found, parameters, err := router.FindRoute(r)
	if err != nil {
		return op, q, err
	}
	op = operation{found.Operation}
	q = Request{At: time.Now(), Path: r.URL.Path, URI: r.URL.RequestURI(), Body: body, parameters: parameters}
	q.accept = r.Header.Get("Accept")
	err = checkOnce(r.Method+q.URI+r.Header.Get("Content-Type"), body, func() error {
		input := &openapi3filter.RequestValidationInput{Request: r.Clone(ctx), PathParams: parameters, Route: found}
		input.Request.Body = io.NopCloser(strings.NewReader(body))
		return openapi3filter.ValidateRequest(ctx, input)
	})
	for name, values := range r.URL.Query() {
		if op.Parameters.GetByInAndName(openapi3.ParameterInQuery, name) == nil {
			return op, q, fmt.Errorf("unknown parameter %q", name)
		}
		q.parameters[name] = values[0]
	}
	if err == nil && op.OperationID == "postStateValidators" {
		err = q.parseIDs()
	}
	return op, q, err
}

func (q *Request) parseIDs() error {
	var request struct{ IDs []string }
	if err := json.Unmarshal([]byte(q.Body), &request); err != nil {
		return err
	}
	if len(request.IDs) == 0 {
		return errors.New("it asks for all validators")
	}
	for _, id := range request.IDs {
		index, err := strconv.Atoi(id)
		if err == nil {
			q.Indexes = append(q.Indexes, index)
			continue
		}
		if key, err := hex.DecodeString(strings.TrimPrefix(id, "0x")); err == nil && len(key) == xmssLength {
			q.NewKeys = append(q.NewKeys, key)
			continue
		}
		key, err := validator.ParsePublicKey(id)
		if err != nil {
			return err
		}
		q.Keys = append(q.Keys, key)
	}
	return nil
}

func (op operation) checkAnswer(a Answer) error {
	content := cmp.Or(op.Responses.Status(a.Status), op.Responses.Default()).Value.Content.Get(mediaType)
	if content == nil || a.Header.Get("Content-Type") == mediaSSZ || len(a.Body) > maxCheckedBytes {
		return nil
	}
	return checkOnce(content, a.Body, func() error {
		var value any
		if err := json.Unmarshal([]byte(a.Body), &value); err != nil {
			return err
		}
		return content.Schema.Value.VisitJSON(value)
	})
}

var (
	passedChecks sync.Map
	hashSeed     = maphash.MakeSeed()
)

// checkOnce skips the check if the same body has passed it for the same subject. The tests of a
// package repeat most messages.
func checkOnce(subject any, body string, check func() error) error {
	key := [2]any{subject, maphash.String(hashSeed, body)}
	if _, known := passedChecks.Load(key); known {
		return nil
	}
	err := check()
	if err == nil {
		passedChecks.Store(key, nil)
	}
	return err
}
