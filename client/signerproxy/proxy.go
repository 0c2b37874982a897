// Package signerproxy forwards the signing requests of a validator client to the cluster's nodes.
//
// Validator clients send no credentials, know one URL, and do not repeat a failed request. The proxy
// adds the credential and asks another node if one fails. That is safe: the cluster signs the same
// message again, and no other one in its place.
package signerproxy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/reload"
)

// MaxRequest is the maximum length of a request in bytes. Longer ones are answered 400.
const MaxRequest = 32 << 20

// MaxBody is a length in bytes that is always accepted.
//
// Deprecated: The limit is [MaxRequest].
const MaxBody = 16 << 20

const (
	// maxAnswer bounds a list of 100,000 public keys.
	maxAnswer = 16 << 20
	// totalTime bounds a request with all attempts: Nimbus waits for 3 s.
	totalTime = 2500 * time.Millisecond
	// tryTime bounds an attempt if there is another node. It is longer than most elections, in which
	// every node waits for the next leader.
	tryTime = time.Second
	// dialTime bounds connecting to a node, and the TLS handshake.
	dialTime = 500 * time.Millisecond
	// The time between two rounds in which no node answered doubles from firstPause to maxPause.
	firstPause = 2 * time.Millisecond
	maxPause   = 100 * time.Millisecond

	headerTimeout = 10 * time.Second
	// idleTimeout is longer than the clients': one that sends on a connection which is being closed
	// misses its duty.
	idleTimeout  = 3 * time.Minute
	drainTimeout = 3 * time.Second
)

// Config has what [New] needs.
type Config struct {
	// Client has the URLs of the nodes' signers, and the token or certificate.
	Client client.Config
	// PodUID is the UID of the pod that holds the keys, unless the token is that of the pod.
	PodUID string
	// Namespace and Pod tell pods with one UID apart. They are optional.
	Namespace, Pod string
	Logger         *slog.Logger
	// Share is nil if the client's keys are fixed.
	Share *ShareConfig
}

// Proxy is a handler for a validator client.
type Proxy struct {
	cfg           Config
	nodes         []*url.URL
	transport     client.Transport
	authorization atomic.Pointer[reload.Value[string]]
	batchers      []batcher   // of each node
	mayBatch      atomic.Bool // the node that answered last takes batches
	mux           *http.ServeMux
	current       atomic.Int64 // index of the node that is asked first
	announced     atomic.Int64 // index of the node that the log last named as the one in use
	failures      failures
	sharer        *sharer // nil without Config.Share

	selections, registrations lane
	peeked                    atomic.Pointer[summary]

	totalTime, tryTime time.Duration // shorter in tests
}

// New sends no request yet.
func New(cfg Config) (*Proxy, error) {
	cfg.Client.DialTimeout = dialTime
	nodes, transport, err := cfg.Client.Open()
	if err != nil {
		return nil, err
	}
	p := &Proxy{cfg: cfg, nodes: nodes, transport: transport, mux: http.NewServeMux(), totalTime: totalTime, tryTime: tryTime}
	p.batchers = make([]batcher, len(nodes))
	for i, node := range nodes {
		p.batchers[i].proxy = p
		p.batchers[i].node = node
	}
	for _, route := range []string{"POST /api/v1/eth2/sign/{identifier}", "GET /upcheck", "GET /healthcheck"} {
		p.mux.HandleFunc(route, p.forward)
	}
	publicKeys := p.forward
	if cfg.Share != nil {
		p.sharer, err = newSharer(p, *cfg.Share)
		if err != nil {
			return nil, err
		}
		if p.sharer.keymanager == nil {
			publicKeys = p.sharer.publicKeys
		}
		if cfg.Share.Pool != "" {
			p.mux.HandleFunc("POST "+LeavePath, p.sharer.leave)
		}
	}
	p.mux.HandleFunc("GET /api/v1/eth2/publicKeys", publicKeys)
	p.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		p.fail(w, r, http.StatusNotFound, errors.New("no such path or method: the signer's URL must have no path"))
	})
	return p, nil
}

// ServeHTTP implements [http.Handler].
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) { p.mux.ServeHTTP(w, r) }

// Serve answers until the context ends, and closes the listener. A pod of a shared pool first leaves it, which can take three epochs.
func (p *Proxy) Serve(ctx context.Context, ln net.Listener) error {
	defer p.transport.CloseIdleConnections()
	server := &http.Server{Handler: p, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout}
	served := make(chan error, 1)
	standing, stand := context.WithCancel(context.WithoutCancel(ctx)) // a pod that is leaving its pool still signs
	var standby sync.WaitGroup
	defer standby.Wait()
	defer stand()
	standby.Go(func() { p.standBy(standing) })
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() { served <- server.Serve(ln); stop() }()
	if p.sharer != nil {
		p.sharer.run(ctx)
	}
	<-ctx.Done()
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	if err := server.Shutdown(drain); err != nil {
		_ = server.Close()
	}
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve validator clients on %s: %w", ln.Addr(), err)
	}
	return nil
}

func (p *Proxy) forward(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxRequest))
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		p.fail(w, r, http.StatusBadRequest, fmt.Errorf("the request has more than %d bytes", tooLarge.Limit))
		return
	}
	if err != nil {
		p.fail(w, r, http.StatusBadRequest, fmt.Errorf("read the request: %w", err))
		return
	}
	m := p.peek(body)
	attestation := r.Method == http.MethodPost && strings.EqualFold(m.Type, "ATTESTATION")
	leave, err := p.admit(r.Context(), m)
	if err != nil {
		p.fail(w, r, http.StatusInternalServerError, fmt.Errorf("too many selection proofs or registrations are waiting: %w", err))
		return
	}
	defer leave()
	ctx, cancel := context.WithTimeout(r.Context(), p.totalTime)
	defer cancel()
	a, err := p.ask(ctx, r, body, attestation)
	lostRace := err == nil && a.status == http.StatusPreconditionFailed && bytes.Contains(a.body, []byte("lost race"))
	if p.sharer != nil && r.Method == http.MethodPost {
		p.sharer.sawRequest(r.PathValue("identifier"), attestation, lostRace || err == nil && a.status == http.StatusOK)
	}
	if err != nil {
		p.fail(w, r, http.StatusInternalServerError, fmt.Errorf("no signer answered: %w", err))
		return
	}
	if lostRace {
		p.cfg.Logger.Debug("another pod signed first", "reason", reasonIn(a.body))
	} else if a.status != http.StatusOK {
		p.logFailure(r, a.status, reasonIn(a.body))
	}
	for _, name := range passedBack {
		if value := a.header.Get(name); value != "" {
			w.Header().Set(name, value)
		}
	}
	w.WriteHeader(knownStatus(r, a.status))
	_, _ = w.Write(a.body)
}

// knownStatus replaces codes that the signing interface does not have: Prysm reads their bodies as
// signatures.
func knownStatus(r *http.Request, status int) int {
	switch status {
	case http.StatusOK, http.StatusBadRequest, http.StatusNotFound, http.StatusPreconditionFailed:
		return status
	}
	if r.Method == http.MethodPost {
		return http.StatusInternalServerError
	}
	return status
}
