package httpserver

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/keysteward/keysteward/api/internal/problem"
)

// These are the media types of answers.
const (
	JSONType = "application/json"
	TextType = "text/plain; charset=utf-8"
	HTMLType = "text/html; charset=utf-8"
)

// Answer is what a handler returns.
type Answer struct {
	Status int
	Header http.Header
	// Body is sent as JSON; nil sends none.
	Body any
	// stream, if set, writes the response body, and Body is ignored.
	stream      func(io.Writer) error
	ContentType string
	// Handler, if set, takes over and writes the response itself.
	Handler http.Handler
}

// OK answers 200 with a JSON body.
func OK(body any) Answer { return Answer{Status: http.StatusOK, Body: body} }

// Stream answers 200 with a body that the given function writes.
func Stream(contentType string, write func(io.Writer) error) Answer {
	return Answer{Status: http.StatusOK, ContentType: contentType, stream: write}
}

// Pending answers 202 with Retry-After.
func Pending(body any, retry time.Duration) Answer {
	return Answer{
		Status: http.StatusAccepted,
		Header: http.Header{"Retry-After": {problem.RetryAfter(retry)}},
		Body:   body,
	}
}

const streamBuffer = 32 << 10

func (a Answer) send(c *Call) error {
	e := c.echo
	h := e.Response().Header()
	for name, values := range a.Header {
		h[name] = values
	}
	switch {
	case a.Handler != nil:
		a.Handler.ServeHTTP(e.Response(), e.Request())
		return nil
	case a.stream != nil:
		h.Set(echo.HeaderContentType, a.ContentType)
		e.Response().WriteHeader(a.Status)
		if e.Request().Method == http.MethodHead {
			return nil // Producing the body can be expensive, so it is skipped.
		}
		w := bufio.NewWriterSize(e.Response(), streamBuffer)
		if err := a.stream(w); err != nil {
			return fmt.Errorf("write the answer: %w", err)
		}
		return w.Flush()
	case a.Body == nil:
		e.Response().WriteHeader(a.Status)
		return nil
	}
	body, err := json.Marshal(a.Body)
	if err != nil {
		return fmt.Errorf("encode the answer: %w", err)
	}
	release, err := c.reserveAnswer(len(body))
	if err != nil {
		return err
	}
	defer release()
	h[echo.HeaderContentType] = jsonContent
	e.Response().WriteHeader(a.Status)
	_, err = e.Response().Write(append(body, '\n'))
	return err
}
