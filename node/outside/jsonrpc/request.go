package jsonrpc

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/outside"
)

// lastID numbers the calls. No ID is used twice, so a cached response cannot pass for the answer to
// a later call.
var lastID atomic.Int64

type message struct {
	Version string `json:"jsonrpc"`
	ID      int64  `json:"id"`
	Method  string `json:"method"`
	Params  []any  `json:"params,omitempty"`
}

type response struct {
	ID     json.RawMessage `json:"id"`
	Result json.RawMessage `json:"result"`
	Error  *callError      `json:"error"`
}

// callError is the service's error for one call. It implements rpc.Error.
type callError struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (e *callError) Error() string { return cmp.Or(e.Message, fmt.Sprint("JSON-RPC error ", e.Code)) }

// ErrorCode implements rpc.Error.
func (e *callError) ErrorCode() int { return e.Code }

// codeResponseTooLarge is geth's error for the calls that it leaves out once a batch's response has
// reached its limit. Other services use the same code to reject a transaction. So for a call that
// was sent alone, the code counts as that call's own error.
const codeResponseTooLarge = -32003

// request sends one HTTP request. Without asBatch, there must be exactly one call.
func (c *Client) request(ctx context.Context, calls []rpc.BatchElem, asBatch bool) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	messages := make([]message, len(calls))
	unanswered := make(map[string]*rpc.BatchElem, len(calls))
	for i, call := range calls {
		messages[i] = message{Version: "2.0", ID: lastID.Add(1), Method: call.Method, Params: call.Args}
		unanswered[strconv.FormatInt(messages[i].ID, 10)] = &calls[i]
	}
	var document any = messages
	if !asBatch {
		document = messages[0]
	}
	body, err := json.Marshal(document)
	if err != nil {
		return fmt.Errorf("encode %s: %w", calls[0].Method, err)
	}
	post := outside.Request{Method: http.MethodPost, Body: body}
	return c.Service.Call(ctx, http.DefaultClient, post, func(a outside.Answer) error {
		responses, err := c.decode(a)
		if err != nil {
			return err
		}
		return storeResponses(responses, unanswered, a.Secrets)
	})
}

// decode reads a list of responses, or a single one.
func (c *Client) decode(a outside.Answer) ([]response, error) {
	text, err := io.ReadAll(io.LimitReader(a.Body, c.MaxResponse+1))
	if err != nil {
		return nil, fmt.Errorf("response interrupted: %w", err)
	}
	if int64(len(text)) > c.MaxResponse {
		return nil, refusalFor("response too long", 0)
	}
	var list []response
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("[")) && json.Unmarshal(text, &list) == nil {
		return list, nil
	}
	var single response
	if json.Unmarshal(text, &single) == nil && single.ID != nil {
		return []response{single}, nil
	}
	return nil, refusalFor("not a JSON-RPC response: "+a.Secrets.Reason(text), 0)
}

// storeResponses gives each call its response. It returns a refusal if a call got none, or got an
// error that is about the request rather than the call.
func storeResponses(responses []response, unanswered map[string]*rpc.BatchElem, secrets outside.Secrets) error {
	var firstError, requestRefusal *outside.Refusal
	several := len(unanswered) > 1
	for _, r := range responses {
		if r.Error != nil {
			r.Error.Message = secrets.Quote(r.Error.Message)
			refusal := refusalFor(r.Error.Error(), r.Error.Code)
			firstError = cmp.Or(firstError, refusal)
			leftOut := several && r.Error.Code == codeResponseTooLarge
			if refusal.RateLimited || blamesBatch(refusal.Reason) || leftOut {
				requestRefusal = refusal
			}
		}
		call := unanswered[string(r.ID)]
		delete(unanswered, string(r.ID))
		switch {
		case call == nil:
		case r.Error != nil:
			call.Error = r.Error
		case r.Result == nil:
			call.Error = rpc.ErrNoResult
		default:
			call.Error = secrets.Hide(json.Unmarshal(r.Result, call.Result))
		}
	}
	if requestRefusal == nil && len(unanswered) == 0 {
		return nil
	}
	return cmp.Or(requestRefusal, firstError, refusalFor("the response has no result for at least one call", 0))
}

func refusalFor(reason string, code int) *outside.Refusal {
	limited := code == http.StatusTooManyRequests || outside.MentionsRateLimit(reason)
	return &outside.Refusal{Status: http.StatusOK, Reason: reason, RateLimited: limited}
}
