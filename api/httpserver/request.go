package httpserver

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"runtime/debug"

	"github.com/labstack/echo/v4"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
)

var saneRequestID = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// All answers share these header values.
var (
	noSniff     = []string{"nosniff"}
	jsonContent = []string{JSONType}
)

// newCall creates the call, and sets the request ID and the common headers. It uses the client's
// request ID if that is valid.
func (s *Server) newCall(e echo.Context, r *Route) *Call {
	id := e.Request().Header.Get(echo.HeaderXRequestID)
	if id == "" || !saneRequestID.MatchString(id) {
		id = rand.Text()
	}
	h := e.Response().Header()
	h[echo.HeaderXRequestID] = []string{id}
	h[echo.HeaderXContentTypeOptions] = noSniff
	if cluster := s.cfg.Node.View().Meta().GetClusterId(); cluster != "" {
		h[wire.ClusterHeader] = []string{cluster}
	}
	return &Call{server: s, echo: e, route: r, id: id}
}

// recoverPanic turns a panic into an internal error. If the panic value is neither an error nor a
// string, only its type is logged, because the value may contain secrets.
func (c *Call) recoverPanic(answer func(*Call) error) (err error) {
	defer func() {
		v := recover()
		if v == nil {
			return
		}
		if e, isError := v.(error); isError && errors.Is(e, http.ErrAbortHandler) {
			panic(v)
		}
		c.server.cfg.Logger.Error("handler panicked", "request_id", c.id, "route", c.route.Path,
			"panic", panicText(v), "stack", string(debug.Stack()))
		err = problem.New(problem.Internal, "internal error: search the server logs for the request ID")
	}()
	return answer(c)
}

func panicText(v any) string {
	switch v := v.(type) {
	case error:
		return v.Error()
	case string:
		return v
	}
	return fmt.Sprintf("%T", v)
}
