package devchain

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/rpc"
)

// drainTimeout is how long Close waits for open requests.
const drainTimeout = 5 * time.Second

// rpcServer serves the JSON-RPC modules eth, net, txpool and web3. It replaces go-ethereum's own
// server, which writes to the data folder before it knows that its port is free, and which reports
// blocks before they are on disk.
type rpcServer struct {
	rpc  *rpc.Server
	http *http.Server
	// done receives the result of http.Serve.
	done chan error
}

// serveRPC serves on listener until close.
func serveRPC(listener net.Listener, apis []rpc.API, durable *durabilityGate) (*rpcServer, error) {
	s := &rpcServer{rpc: rpc.NewServer(), done: make(chan error, 1)}
	s.rpc.SetBatchLimits(node.DefaultConfig.BatchRequestLimit, node.DefaultConfig.BatchResponseMaxSize)
	for _, api := range append(apis, rpc.API{Namespace: "web3", Service: web3{}}) {
		switch api.Namespace {
		case "eth", "net", "txpool", "web3":
		default:
			// The modules admin, debug and miner are not served, because the port has no
			// authentication.
			continue
		}
		if err := s.rpc.RegisterName(api.Namespace, api.Service); err != nil {
			return nil, fmt.Errorf("register RPC module %s: %w", api.Namespace, err)
		}
	}
	// The handler stack accepts only IP addresses and localhost as host names. This protects
	// against DNS rebinding attacks from web pages.
	handler := node.NewHTTPHandlerStack(durable.delayResponses(s.rpc), nil, []string{"localhost"}, nil, false)
	s.http = &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: rpc.DefaultHTTPTimeouts.ReadHeaderTimeout,
		ReadTimeout:       rpc.DefaultHTTPTimeouts.ReadTimeout,
		WriteTimeout:      rpc.DefaultHTTPTimeouts.WriteTimeout,
		IdleTimeout:       rpc.DefaultHTTPTimeouts.IdleTimeout,
	}
	go func() { s.done <- s.http.Serve(listener) }()
	return s, nil
}

// close stops the server. Requests that are open for longer than drainTimeout are aborted.
func (s *rpcServer) close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, s.http.Close())
	}
	s.rpc.Stop()
	if serveErr := <-s.done; !errors.Is(serveErr, http.ErrServerClosed) {
		err = errors.Join(err, serveErr)
	}
	return err
}

// web3 implements the web3 module, which package node does not export.
type web3 struct{}

// ClientVersion implements web3_clientVersion.
func (web3) ClientVersion() string { return "keysteward-devchain" }

// Sha3 implements web3_sha3: Keccak-256 of input.
func (web3) Sha3(input hexutil.Bytes) hexutil.Bytes { return crypto.Keccak256(input) }

// durabilityGate delays responses while a block is sealed and written, so that no response shows a
// block before it is on disk. Requests are still processed meanwhile, because a request may be
// waiting for that block (eth_sendRawTransactionSync).
type durabilityGate struct {
	mu     sync.RWMutex
	failed error
}

// seal runs the function do, which seals a block and writes it to disk. All RPC responses are held
// back in the meantime. If the function fails, every later response is an error, because the state
// of the disk is unknown.
func (g *durabilityGate) seal(do func() error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.failed = do()
	return g.failed
}

// delayResponses wraps next so that each response waits until the block that is being sealed, if
// any, is on disk.
func (g *durabilityGate) delayResponses(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := bufferedResponse{header: w.Header(), status: http.StatusOK}
		next.ServeHTTP(&answer, r)
		g.mu.RLock()
		failed := g.failed
		g.mu.RUnlock()
		if failed != nil {
			http.Error(w, "the development chain has failed", http.StatusInternalServerError)
			return
		}
		w.WriteHeader(answer.status)
		// The error is ignored, because it only means that the caller has disconnected.
		_, _ = w.Write(answer.body.Bytes())
	})
}

// bufferedResponse buffers a response.
type bufferedResponse struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (h *bufferedResponse) Header() http.Header             { return h.header }
func (h *bufferedResponse) WriteHeader(status int)          { h.status = status }
func (h *bufferedResponse) Write(chunk []byte) (int, error) { return h.body.Write(chunk) }
