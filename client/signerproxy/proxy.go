// Package signerproxy forwards the signing requests of a validator client to the cluster's nodes.
//
// Validator clients send no credentials, know only one signer URL, and do not retry a failed
// request. The proxy adds the credentials, and tries another node if one fails. Retrying is safe,
// because the cluster signs an identical message again but refuses a conflicting one. If a node
// refuses a request in order to protect a stake, the request is never repeated at another node.
//
// With a [ShareConfig], the proxy also manages which keys the validator client has. The keys that
// the cluster currently assigns to the pod are called its share.
package signerproxy

import (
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

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/reload"
)

// MaxRequest is the maximum length of a request body in bytes. A longer request is answered with
// status 400.
const MaxRequest = 32 << 20

const (
	// maxAnswer is the maximum length of a response in bytes. It is enough for a list of 100,000
	// public keys.
	maxAnswer = 16 << 20
	// totalTime bounds a request with all of its attempts. It is shorter than Nimbus's own timeout
	// of 3 s.
	totalTime = 2500 * time.Millisecond
	// tryTime is how long the proxy waits for an answer before it sends the request to the next
	// node too. It is longer than most elections, because asking another node does not help while
	// all nodes wait for a new leader.
	tryTime = time.Second
	// dialTime bounds connecting to a node, and the TLS handshake.
	dialTime = 500 * time.Millisecond
	// If no node answers, the proxy pauses and then tries all nodes again. The pause doubles from
	// firstPause up to maxPause.
	firstPause = 2 * time.Millisecond
	maxPause   = 100 * time.Millisecond

	headerTimeout = 10 * time.Second
	// idleTimeout is longer than the idle timeouts of the validator clients. If the proxy closed a
	// connection just as a client sends a request on it, the client would miss its duty.
	idleTimeout  = 3 * time.Minute
	drainTimeout = 3 * time.Second
)

// Config configures a [Proxy].
type Config struct {
	// Client holds the URLs of the nodes' signers, and the token or certificate for them.
	Client client.Config
	// PodUID is the UID of the pod that holds the keys. It is not needed if the token itself
	// identifies the pod.
	PodUID string
	// Namespace and Pod are optional. They distinguish pods that have the same UID.
	Namespace, Pod string
	Logger         *slog.Logger
	// Share makes the proxy manage which keys the validator client has. It is nil if the client's
	// keys are fixed.
	Share *ShareConfig
}

// Proxy is the HTTP handler that a validator client uses as its remote signer.
type Proxy struct {
	cfg           Config
	nodes         []*url.URL
	transport     client.Transport
	authorization atomic.Pointer[reload.Value[string]]
	// batchers has one entry for each of nodes.
	batchers []batcher
	// mayBatch is true if the node that last answered a POST request accepts batches.
	mayBatch atomic.Bool
	mux      *http.ServeMux
	// current is the index of the node that is tried first.
	current atomic.Int64
	// announced is the index of the node that was last logged as being in use.
	announced      atomic.Int64
	clusters       nodeClusters
	agreedRefusals agreedRefusals
	failures       failures
	metrics        *metrics
	// reporter is nil if Config.Share is nil.
	reporter *shareReporter

	bulk           bulkLimits
	window         congestionWindow
	lastSummarized atomic.Pointer[summarizedBody]

	// These fields hold the constants of the same names, so that tests can shorten them.
	totalTime, tryTime time.Duration
}

// New returns a proxy for the configured nodes. It does not connect to them yet.
func New(cfg Config) (*Proxy, error) {
	cfg.Client.DialTimeout = dialTime
	return open(cfg)
}

// open is like New, but keeps the dial timeout of cfg.Client.
func open(cfg Config) (*Proxy, error) {
	nodes, transport, err := cfg.Client.Open()
	if err != nil {
		return nil, err
	}
	p := &Proxy{
		cfg:       cfg,
		nodes:     nodes,
		transport: transport,
		mux:       http.NewServeMux(),
		totalTime: totalTime,
		tryTime:   tryTime,
	}
	p.metrics = newMetrics(func() bool { return p.reporter.notReady() == "" }, p.clusters.count)
	p.clusters.byNode = make([]string, len(nodes))
	p.bulk = newBulkLimits()
	p.batchers = make([]batcher, len(nodes))
	for i, node := range nodes {
		p.batchers[i] = batcher{proxy: p, node: node, lanes: make(map[requestSummary]*lane)}
	}
	for _, route := range []string{"POST /api/v1/eth2/sign/{identifier}", "GET /upcheck", "GET /healthcheck"} {
		p.mux.HandleFunc(route, p.forward)
	}
	publicKeys := p.forward
	if cfg.Share != nil {
		p.reporter, err = newShareReporter(p, *cfg.Share)
		if err != nil {
			return nil, err
		}
		if p.reporter.keymanager == nil {
			publicKeys = p.reporter.publicKeys
		}
		if cfg.Share.Pool != "" {
			p.mux.HandleFunc("POST "+LeavePath, p.reporter.leave)
		}
	}
	p.mux.HandleFunc("GET "+publicKeysPath, publicKeys)
	p.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		p.fail(w, r, http.StatusNotFound, errors.New("no such path or method: the signer's URL must have no path"))
	})
	return p, nil
}

var errFromBrowser = errors.New(
	"the request has an Origin header, so it may come from a web page: a validator client must send none")

// ServeHTTP implements [http.Handler]. It refuses requests from web pages, which can reach loopback
// addresses through a browser. Browsers add an Origin header to every POST request. Its value does
// not matter: a page whose host name resolves to the proxy's address has the proxy's own origin.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, fromBrowser := r.Header["Origin"]; fromBrowser {
		p.metrics.count(r, time.Now(), "403")
		p.fail(w, r, http.StatusForbidden, errFromBrowser)
		return
	}
	p.mux.ServeHTTP(w, r)
}

// Serve handles requests until the context ends, and then closes the listener. A pod of a shared
// pool keeps signing until it has left the pool, which can take up to four epochs.
func (p *Proxy) Serve(ctx context.Context, ln net.Listener) error {
	defer p.transport.CloseIdleConnections()
	server := &http.Server{
		Handler: p, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
		ErrorLog: slog.NewLogLogger(p.cfg.Logger.Handler(), slog.LevelWarn),
	}
	served := make(chan error, 1)
	// The connections must outlive ctx, because a pod that is leaving its pool still signs.
	warmCtx, stopWarming := context.WithCancel(context.WithoutCancel(ctx))
	var warming sync.WaitGroup
	defer warming.Wait()
	defer stopWarming()
	warming.Go(func() { p.keepWarm(warmCtx) })
	warming.Go(func() { p.discoverClusters(warmCtx) })
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		served <- server.Serve(ln)
		stop()
	}()
	if p.reporter != nil {
		p.reporter.run(ctx)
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
	began := time.Now()
	result := "400"
	defer func() { p.metrics.count(r, began, result) }()
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxRequest))
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		p.fail(w, r, http.StatusBadRequest, fmt.Errorf("the request has more than %d bytes", tooLarge.Limit))
		return
	}
	if err != nil {
		p.fail(w, r, http.StatusBadRequest, fmt.Errorf("read the request: %w", err))
		return
	}
	result = resultUnanswered
	m := p.summarize(body)
	release, err := p.bulk.admit(r.Context(), m.kind)
	if err != nil {
		p.fail(w, r, http.StatusInternalServerError, err)
		return
	}
	defer release()
	ctx, cancel := context.WithTimeout(r.Context(), p.totalTime)
	defer cancel()
	a, err := p.askInTurn(ctx, r, body, m)
	signed := err == nil && a.status == http.StatusOK
	refused := err == nil && a.status == http.StatusPreconditionFailed
	lostRace := refused && parseFailure(a.body).Reason == wire.ReasonLostRace
	if p.reporter != nil && r.Method == http.MethodPost {
		p.reporter.recordRequest(clientRequest{
			key:     "0x" + strings.TrimPrefix(strings.ToLower(r.PathValue("identifier")), "0x"),
			kind:    m.kind,
			slot:    m.slot,
			served:  signed || lostRace,
			refused: refused,
			client:  clientOfAgent(r.UserAgent()),
		})
	}
	if err != nil {
		p.fail(w, r, http.StatusInternalServerError, fmt.Errorf("no signer answered: %w", err))
		return
	}
	result = resultOf(knownStatus(r, a.status), lostRace)
	if lostRace {
		p.cfg.Logger.Debug("another pod signed first", "reason", parseReason(a.body))
	} else if a.status != http.StatusOK {
		p.logFailure(r, a.status, parseReason(a.body))
	}
	for _, name := range responseHeaders {
		if value := a.header.Get(name); value != "" {
			w.Header().Set(name, value)
		}
	}
	w.WriteHeader(knownStatus(r, a.status))
	_, _ = w.Write(a.body)
}

// knownStatus returns the status to send to the validator client. For a signing request, any status
// that the remote signing API does not define becomes 500. Otherwise Prysm would read the response
// body as a signature.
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
