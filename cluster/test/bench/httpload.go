package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/node/format"
)

// httpClients send requests to the API, one at a time on a persistent connection per client.
// They implement only the part of HTTP/1.1 that this API uses: on two cores, net/http would
// need more CPU time than the nodes. As with etcd here, there is no TLS; but each
// request has an access token, while etcd's have none.
type httpClients struct {
	host, token string
	until       time.Time

	mu        sync.Mutex
	latencies []time.Duration
}

var errHTTPLoad = errors.New("load over HTTP")

// load measures rate and latency of requests over HTTP.
func (c *localCluster) load(
	ctx context.Context, name, kind string, clients int, duration time.Duration,
) (figure, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return figure{}, err
	}
	l := &httpClients{host: strings.TrimPrefix(leader.API, "http://"), token: c.token}
	// Connect before the measurement starts, as etcd's load generator does.
	conns := make([]net.Conn, clients)
	for i := range conns {
		conns[i], err = new(net.Dialer).DialContext(ctx, "tcp", l.host)
		if err != nil {
			return figure{}, fmt.Errorf("%w: %w", errHTTPLoad, err)
		}
		defer conns[i].Close()
	}
	begin := time.Now()
	l.until = begin.Add(duration)
	var workers errgroup.Group
	for i, conn := range conns {
		workers.Go(func() error { return l.work(conn, kind, fmt.Sprintf("http-%d", i)) })
	}
	err = workers.Wait()
	return rate(name+", "+format.Plural(clients, "client"), "ops/s", l.latencies, time.Since(begin)), err
}

func (l *httpClients) work(conn net.Conn, kind, pod string) error {
	h := &httpClient{httpClients: l, conn: conn, in: bufio.NewReader(conn)}
	defer func() {
		l.mu.Lock()
		l.latencies = append(l.latencies, h.latencies...)
		l.mu.Unlock()
	}()
	allocate := h.request(http.MethodPost, "/v1/allocations",
		fmt.Sprintf(`{"namespace":"bench","pod":%q,"podUid":"%s-uid","keys":1}`, pod, pod))
	read := h.request(http.MethodGet, "/v1/allocations/bench/"+readPod+"?consistency="+kind, "")
	for time.Now().Before(l.until) {
		if kind != loadWrites {
			if _, err := h.timed(read, http.StatusOK); err != nil {
				return err
			}
			continue
		}
		body, err := h.timed(allocate, http.StatusOK)
		if err != nil {
			return err
		}
		fence, err := fenceOf(body)
		if err != nil {
			return err
		}
		release := h.request(http.MethodDelete, "/v1/allocations/bench/"+pod+"?fence="+fence, "")
		if _, err := h.timed(release, http.StatusNoContent); err != nil {
			return err
		}
	}
	return nil
}

// readPod is the pod whose allocation is read.
const readPod = "read"

// fenceOf returns the fencing token of an allocation in JSON.
func fenceOf(body []byte) (string, error) {
	_, rest, _ := bytes.Cut(body, []byte(`"fence":`))
	end := bytes.IndexFunc(rest, func(r rune) bool { return r < '0' || r > '9' })
	if end <= 0 {
		return "", fmt.Errorf("%w: no fence in %s", errHTTPLoad, body)
	}
	return string(rest[:end]), nil
}

// httpClient is one client with its connection.
type httpClient struct {
	*httpClients

	conn      net.Conn
	in        *bufio.Reader
	body      []byte // of the last response
	latencies []time.Duration
}

func (h *httpClient) request(method, path, body string) []byte {
	r := method + " " + path + " HTTP/1.1\r\nHost: " + h.host + "\r\nAuthorization: Bearer " + h.token + "\r\n"
	if body != "" {
		r += fmt.Sprintf("Content-Type: application/json\r\nContent-Length: %d\r\n", len(body))
	}
	return []byte(r + "\r\n" + body)
}

// timed sends a request and returns the response body, which is valid until the next request.
func (h *httpClient) timed(request []byte, want int) ([]byte, error) {
	begin := time.Now()
	if _, err := h.conn.Write(request); err != nil {
		return nil, fmt.Errorf("%w: %w", errHTTPLoad, err)
	}
	status, body, err := h.readResponse()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errHTTPLoad, err)
	}
	h.latencies = append(h.latencies, time.Since(begin))
	if status != want {
		return nil, fmt.Errorf("%w: status %d: %s", errHTTPLoad, status, body)
	}
	return body, nil
}

var errResponseFormat = errors.New("unexpected response format")

// readResponse reads a status line, headers, and a body whose length is in Content-Length. It
// does not support chunked bodies.
func (h *httpClient) readResponse() (status int, body []byte, err error) {
	line, err := h.in.ReadSlice('\n')
	if err != nil {
		return 0, nil, err
	}
	const version = "HTTP/1.1 "
	if len(line) < len(version)+3 || string(line[:len(version)]) != version {
		return 0, nil, errResponseFormat
	}
	status, err = strconv.Atoi(string(line[len(version) : len(version)+3]))
	if err != nil {
		return 0, nil, errResponseFormat
	}
	length := 0
	for {
		line, err = h.in.ReadSlice('\n')
		if err != nil {
			return 0, nil, err
		}
		line = bytes.TrimRight(line, "\r\n")
		if len(line) == 0 {
			break
		}
		if value, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			length, err = strconv.Atoi(string(value))
			if err != nil {
				return 0, nil, errResponseFormat
			}
		}
		if bytes.HasPrefix(line, []byte("Transfer-Encoding:")) {
			return 0, nil, errResponseFormat
		}
	}
	h.body = slices.Grow(h.body[:0], length)[:length]
	_, err = io.ReadFull(h.in, h.body)
	return status, h.body, err
}
