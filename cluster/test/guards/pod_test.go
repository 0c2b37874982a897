package guards

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/signerproxy"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// pod has a proxy that begins with the first member.
type pod struct {
	*cluster

	proxy *signerproxy.Proxy
}

func (c *cluster) pod(changes ...func(*signerproxy.Config)) pod {
	cfg := signerproxy.Config{Namespace: "ns", Pod: "p", PodUID: "p", Logger: quiet}
	cfg.Client.TokenFile = c.file([]byte(c.token))
	cfg.Client.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
		return rafttest.Dial(ctx, address)
	}
	for _, m := range c.members {
		cfg.Client.Servers = append(cfg.Client.Servers, "http://"+m.address)
	}
	for _, change := range changes {
		change(&cfg)
	}
	proxy, err := signerproxy.New(cfg)
	require.NoError(c, err)
	return pod{c, proxy}
}

func (p pod) send(method, path string, body []byte) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	p.proxy.ServeHTTP(w, httptest.NewRequestWithContext(p.Context(), method, path, bytes.NewReader(body)))
	return w
}

func (p pod) signWith(key string, request []byte) *httptest.ResponseRecorder {
	return p.send(http.MethodPost, "/api/v1/eth2/sign/"+key, request)
}

func (p pod) sign(request []byte) *httptest.ResponseRecorder { return p.signWith(p.keys[0], request) }

func (p pod) mustSign(request []byte) {
	p.Helper()
	w := p.sign(request)
	require.Equal(p, http.StatusOK, w.Code, w.Body)
}

// signWithAll sends the request for each key, a millisecond apart, and counts the answers by
// status.
func (p pod) signWithAll(request []byte) map[int]int {
	statuses := make([]int, len(p.keys))
	var asking sync.WaitGroup
	for i, key := range p.keys {
		asking.Go(func() { statuses[i] = p.signWith(key, request).Code })
		<-time.After(time.Millisecond)
	}
	asking.Wait()
	counts := map[int]int{}
	for _, status := range statuses {
		counts[status]++
	}
	return counts
}

func (c *cluster) rightVote() []byte { return c.chain.Attestation(firstSlot, 0) }

func (c *cluster) voteForInvalidChain() []byte {
	sourceRoot := regexp.MustCompile(`("source":\{"epoch":"\d+","root":"0x)....`)
	return sourceRoot.ReplaceAll(c.rightVote(), []byte("${1}6666"))
}

func (c *cluster) voteOfFormerFork() []byte {
	return bytes.ReplaceAll(c.rightVote(), []byte("0x05000000"), []byte("0x04000000"))
}
