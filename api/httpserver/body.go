package httpserver

import (
	"bytes"
	"errors"
	"io"
	"mime"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/emptyvalue"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
)

// MaxBody is the maximum size of a body in bytes.
const MaxBody = 1 << 20

// WithMaxBody lets the JSON body of a route have more than [MaxBody] bytes.
func (r Route) WithMaxBody(bytes int64) Route {
	r.maxBody = bytes
	return r.WithLargeBody()
}

func (c *Call) maxBody() int64 { return max(c.route.maxBody, MaxBody) }

// reserveMemory charges the request and its body to the memory quota of the caller's credential.
// The quota applies only to callers with access to just a part of the cluster, such as one pool.
// Every request has a fixed minimum cost, so the quota also keeps such a caller from occupying all
// connections or all slots for long polls.
func (c *Call) reserveMemory() (release func(), err error) {
	if !c.Caller.Limited() {
		return func() {}, nil
	}
	length := c.Request().ContentLength
	if length < 0 || length > c.maxBody() {
		length = c.maxBody()
	}
	return c.server.gate.Reserve(c.Caller, access.RequestMemory+access.BodyMemory(length))
}

// reserveAnswer charges the response to a read to the caller's memory quota, if one applies
// (see [Call.reserveMemory]). Other requests are exempt, because a caller must always learn the
// result of a change that it has made.
func (c *Call) reserveAnswer(length int) (release func(), err error) {
	isRead := c.route.Method == http.MethodGet || c.route.servedBy == Reads
	if !c.Caller.Limited() || !isRead {
		return func() {}, nil
	}
	return c.server.gate.Reserve(c.Caller, access.AnswerMemory(int64(length)))
}

// WithBody adapts a handler that takes a JSON body of type T.
func WithBody[T any](handle func(*Call, T) (Answer, error)) func(*Call) (Answer, error) {
	return func(c *Call) (Answer, error) {
		body, err := Body[T](c)
		if err != nil {
			return Answer{}, err
		}
		return handle(c, *body)
	}
}

// Body decodes the JSON body of the request. Calling it again for the same request returns the same
// value.
func Body[T any](c *Call) (*T, error) {
	if c.body != nil {
		body, isT := c.body.(*T)
		if !isT {
			return nil, errors.New("the request body was already decoded into a different type")
		}
		return body, nil
	}
	data, err := readBody(c.Response(), c.Request(), c.maxBody())
	if err != nil {
		return nil, err
	}
	defer clear(data)
	body, err := jsonbody.Decode[T](data)
	if err != nil {
		return nil, err
	}
	// The decoded value does not show which fields were absent, and which were empty. Like Decode,
	// this tolerates invalid UTF-8.
	fields, err := jsonbody.Parse(bytes.ToValidUTF8(jsonbody.Unmarked(data), []byte("?")))
	if err != nil {
		return nil, err
	}
	c.absent = absentFields(reflect.TypeFor[T](), fields)
	if err := emptyvalue.Check(reflect.TypeFor[T](), fields); err != nil {
		return nil, err
	}
	c.body = body
	return body, nil
}

// readBody reads the whole body within the limits of size and time.
func readBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	if !isJSON(r.Header.Get("Content-Type")) {
		p := problem.New(problem.UnsupportedMedia, "expected Content-Type: application/json")
		p.Field = "Content-Type"
		return nil, p
	}
	return readAll(w, r, limit)
}

func readAll(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if err == nil {
		// Remove the read deadline that connectionLimiter.trackRequests has set, because it would
		// cut off a request that waits for a state change. After a read error the deadline must
		// stay, because net/http then reads the rest of the body before it answers.
		_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	}
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, problem.New(problem.BodyTooLarge, "the body is larger than %d bytes", tooLarge.Limit)
	}
	if err != nil {
		return nil, problem.New(problem.MalformedBody, "incomplete body")
	}
	return data, nil
}

// isJSON reports whether a media type is JSON in UTF-8.
func isJSON(contentType string) bool {
	if contentType == JSONType {
		return true
	}
	media, params, err := mime.ParseMediaType(contentType)
	charset := params["charset"]
	return err == nil && media == JSONType && (charset == "" || strings.EqualFold(charset, "utf-8"))
}

// RawBody returns the JSON body for handlers with a decoder of their own.
func RawBody(c *Call) ([]byte, error) { return readBody(c.Response(), c.Request(), c.maxBody()) }

// JSONBody parses the body as one object. Each call returns a fresh copy.
//
// Requests must declare a JSON Content-Type, which an HTML form cannot do. That prevents cross-site
// request forgery with cookies or client certificates, which a browser sends automatically. A
// browser never adds a bearer token, so a request with a token may have any Content-Type, as in
// EMCO, the orchestrator whose API the routes for logical clouds follow.
func JSONBody(c *Call) (*jsonbody.Object, error) {
	data, read := c.body.([]byte)
	if !read {
		if c.Request().ContentLength == 0 {
			return nil, jsonbody.EmptyBody()
		}
		receive := readBody
		if access.HasBearer(c.Request()) {
			receive = readAll
		}
		var err error
		data, err = receive(c.Response(), c.Request(), c.maxBody())
		if err != nil {
			return nil, err
		}
		c.body = data
	}
	return jsonbody.Parse(data)
}
