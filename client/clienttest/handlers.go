package clienttest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
)

// nodeHandler returns the handler of node i, which records each request before it answers.
func (c *Cluster) nodeHandler(i int) http.Handler {
	routes := member{c, i}.routes()
	c.routes = append(c.routes, routes)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.mu.Lock()
		c.requests = append(c.requests, Request{
			Node:          i,
			Method:        r.Method,
			Path:          r.URL.Path,
			Query:         r.URL.RawQuery,
			Authorization: r.Header.Get("Authorization"),
		})
		c.mu.Unlock()
		if c.Intercept == nil || !c.Intercept(i, w, r) {
			routes.ServeHTTP(w, r)
		}
	})
}

// routes returns the routes of the real API server. Some of them change the request or the answer.
func (m member) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/", m.serve)
	mux.HandleFunc("POST /v1/allocations", m.allocate)
	mux.HandleFunc("PUT /v1/pools/{pool}", m.putPool)
	mux.HandleFunc("GET /v1/keys", m.servePage)
	mux.HandleFunc("GET /v1/deposits", m.listDeposits)
	const cloud = "/v2/projects/{project}/logical-clouds/{cloud}/"
	mux.HandleFunc("GET "+cloud+"status", m.reconcileAndServe)
	mux.HandleFunc("GET "+cloud+"kubeconfig", m.reconcileAndServe)
	mux.HandleFunc("GET "+cloud+"cluster-references/{reference}/kubeconfig", m.reconcileAndServe)
	return mux
}

// serveWithoutWaiting answers immediately and ignores the parameter "wait", because the fake
// cluster would not change while the request waits. It asks clients to repeat a pending request
// after a second.
func (m member) serveWithoutWaiting(w http.ResponseWriter, r *http.Request) {
	m.serve(retrySoonWriter{w}, withQuery(r, func(q url.Values) { q.Del("wait") }))
}

type retrySoonWriter struct{ http.ResponseWriter }

func (s retrySoonWriter) WriteHeader(status int) {
	if status == http.StatusAccepted {
		s.Header().Set("Retry-After", "1")
	}
	s.ResponseWriter.WriteHeader(status)
}

func withQuery(r *http.Request, change func(url.Values)) *http.Request {
	r = r.Clone(r.Context())
	q := r.URL.Query()
	change(q)
	r.URL.RawQuery = q.Encode()
	return r
}

func (m member) servePage(w http.ResponseWriter, r *http.Request) {
	m.serve(w, withQuery(r, func(q url.Values) {
		if m.c.PageSize > 0 {
			q.Set("limit", strconv.Itoa(m.c.PageSize))
		}
	}))
}

func (m member) listDeposits(w http.ResponseWriter, r *http.Request) {
	if m.c.ChangeDeposit == nil {
		m.servePage(w, r)
		return
	}
	var page wire.DepositPage
	if forward(m.servePage, w, r, &page) {
		for i := range page.Deposits {
			m.c.ChangeDeposit(&page.Deposits[i])
		}
		Answer(w, page)
	}
}

// forward calls a handler and decodes its answer into value. If the status is not 200, it copies
// the answer to w and returns false.
func forward(handler http.HandlerFunc, w http.ResponseWriter, r *http.Request, value any) bool {
	answer := httptest.NewRecorder()
	handler(answer, r)
	if answer.Code != http.StatusOK {
		for name, values := range answer.Header() {
			w.Header()[name] = values
		}
		w.WriteHeader(answer.Code)
		_, _ = w.Write(answer.Body.Bytes())
		return false
	}
	if err := json.Unmarshal(answer.Body.Bytes(), value); err != nil {
		panic(err)
	}
	return true
}

func (m member) allocate(w http.ResponseWriter, r *http.Request) {
	if m.Leads() {
		m.c.advanceDeposits() //nolint:contextcheck // the change outlives the request
	}
	if m.c.Tamper == nil && m.c.Info == nil {
		m.serveWithoutWaiting(w, r)
		return
	}
	if err := m.tamper(w, r); err != nil {
		panic(err)
	}
}

// tamper acts as a man in the middle: it decrypts the secrets in the server's answer, changes them,
// and encrypts them for the client.
func (m member) tamper(w http.ResponseWriter, r *http.Request) error {
	var asked wire.AllocationRequest
	if err := json.NewDecoder(r.Body).Decode(&asked); err != nil {
		return err
	}
	private, recipient, err := wire.NewRecipient(wire.KEMX25519)
	if err != nil {
		return err
	}
	ours := asked
	ours.Recipient = recipient
	body, err := json.Marshal(ours)
	if err != nil {
		return err
	}
	r = r.Clone(r.Context())
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.ContentLength = int64(len(body))
	var outer wire.Allocation
	if !forward(m.serveWithoutWaiting, w, r, &outer) {
		return nil
	}
	info := wire.AllocationInfo(ClusterID, asked.Namespace, asked.Pod, asked.PodUID)
	plaintext, err := outer.Secrets.Open(private, info)
	if err != nil {
		return err
	}
	inner, err := wire.DecodeSecrets(plaintext)
	if err != nil {
		return err
	}
	if m.c.Tamper != nil {
		m.c.Tamper(&outer, &inner)
	}
	if m.c.Info != nil {
		info = m.c.Info(asked)
	}
	plaintext, err = inner.Encode()
	if err != nil {
		return err
	}
	outer.Secrets, err = asked.Recipient.Seal(info, plaintext)
	if err != nil {
		return err
	}
	Answer(w, outer)
	return nil
}

// Answer writes a value as JSON with status 200.
func Answer(w http.ResponseWriter, value any) { answer(w, "application/json", http.StatusOK, value) }

func answer(w http.ResponseWriter, contentType string, status int, value any) {
	w.Header().Set("Content-Type", contentType)
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(value); err != nil {
		panic(http.ErrAbortHandler) // The client has disconnected.
	}
}
