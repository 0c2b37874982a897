//go:build devnet

package devnet

import (
	"bytes"
	"context"
	"encoding/hex"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/sleep"
)

// beaconState is how a [beaconRelay] behaves.
type beaconState int32

const (
	healthy beaconState = iota
	// down closes every connection.
	down
	// withoutPeers accepts all that a client publishes, and passes none of it on.
	withoutPeers
	// slow takes longer to build a block, so that its client loses the race for the signature.
	slow
	// withoutBlocks fails to build blocks.
	withoutBlocks
	// hanging accepts requests and never answers.
	hanging
	// onOtherChain returns attestation data with the root otherChainRoot for source and target.
	onOtherChain
	// misdirecting has blocks built for otherRecipient instead of poolRecipient.
	misdirecting
	// syncing says that it is not synced.
	syncing
	// withholding does not publish the envelopes of payloads.
	withholding
)

const otherRecipient = "0x00000000000000000000000000000000000000ba"

var (
	otherChainRoot = bytes.Repeat([]byte{0xba, 0xd0}, 16)
	checkpointRoot = regexp.MustCompile(`"root":"0x[0-9a-f]{64}"`)
)

const slowBlockTime = 250 * time.Millisecond

var publishingPath = regexp.MustCompile(
	`^/eth/v\d/(beacon/(blocks|blinded_blocks|execution_payload_envelopes|pool/)|` +
		`validator/(aggregate|contribution)_and_proofs)`)

// beaconRelay stands for a beacon node of one pod, or of the cluster. The devnet has only one real
// node, which does not survive a restart.
type beaconRelay struct {
	server *httptest.Server
	state  atomic.Int32
	// otherChainVotes counts the published messages that have otherChainRoot.
	otherChainVotes atomic.Int64
}

func startBeaconRelay(t *testing.T, beaconAPI string) *beaconRelay {
	t.Helper()
	b := &beaconRelay{}
	otherRoot := hex.EncodeToString(otherChainRoot)
	b.server = startRelay(t, beaconAPI, func(w http.ResponseWriter, r *http.Request) bool {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if bytes.Contains(body, otherChainRoot) || bytes.Contains(body, []byte(otherRoot)) {
			b.otherChainVotes.Add(1)
		}
		switch state := beaconState(b.state.Load()); {
		case state == down:
			panic(http.ErrAbortHandler)
		case state == withoutPeers && r.Method == http.MethodPost && publishingPath.MatchString(r.URL.Path):
			return false
		case state == hanging:
			<-r.Context().Done()
			return false
		case state == onOtherChain && strings.HasSuffix(r.URL.Path, "/validator/attestation_data"):
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write(checkpointRoot.ReplaceAll(fetch(r.Context(), beaconAPI+r.URL.RequestURI()),
				[]byte(`"root":"0x`+otherRoot+`"`)))
			return false
		case state == syncing && r.URL.Path == "/eth/v1/node/syncing":
			_, _ = io.WriteString(w, `{"data":{"head_slot":"0","is_syncing":true}}`)
			return false
		case state == withholding && r.Method == http.MethodPost &&
			strings.HasSuffix(r.URL.Path, "/execution_payload_envelopes"):
			return false
		case state == misdirecting:
			r.Body = io.NopCloser(bytes.NewReader(regexp.MustCompile("(?i)"+poolRecipient).
				ReplaceAll(body, []byte(otherRecipient))))
		case state == withoutBlocks && strings.Contains(r.URL.Path, "/validator/blocks/"):
			w.WriteHeader(http.StatusInternalServerError)
			return false
		case state == slow && strings.Contains(r.URL.Path, "/validator/blocks/"):
			return sleep.For(r.Context(), slowBlockTime) == nil
		}
		return true
	})
	return b
}

// fetch returns the body of an answer, or nothing.
func fetch(ctx context.Context, url string) []byte {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return body
}

// behindRelays puts a relay for each element of the list between the cluster and the beacon node.
func behindRelays(t *testing.T, relays []*beaconRelay, flags ...string) func(*Options) {
	t.Helper()
	return func(o *Options) {
		o.BeaconFlags = func(beaconAPI string) []string {
			for i := range relays {
				relays[i] = startBeaconRelay(t, beaconAPI)
				flags = append(flags, "--beacon-api", relays[i].server.URL)
			}
			return flags
		}
	}
}

func (b *beaconRelay) set(state beaconState) {
	b.state.Store(int32(state))
	if state == down {
		b.server.CloseClientConnections()
	}
}

// validatorFlags override those of the devnet.
func (b *beaconRelay) validatorFlags() []string {
	return []string{
		"--beacon-rest-api-provider=" + b.server.URL, "--beacon-rpc-provider=" + b.server.Listener.Addr().String(),
	}
}

// startMalformingRelay returns the URL of a signer that renames the data of each attestation, and
// passes other messages unchanged.
func startMalformingRelay(t *testing.T, signer string) string {
	t.Helper()
	return startRelay(t, signer, func(_ http.ResponseWriter, r *http.Request) bool {
		body, _ := io.ReadAll(r.Body)
		body = bytes.Replace(body, []byte(`"attestation":`), []byte(`"attestatiox":`), 1)
		r.Body = io.NopCloser(bytes.NewReader(body))
		return true
	}).URL
}

// startRelay forwards the requests for which pass returns true, and answers the others with what
// pass has written.
func startRelay(t *testing.T, target string, pass func(http.ResponseWriter, *http.Request) bool) *httptest.Server {
	t.Helper()
	to, err := url.Parse(target)
	require.NoError(t, err)
	proxy := &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(to) },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if pass(w, r) {
			proxy.ServeHTTP(w, r)
		}
	}))
	// The server's own Close would wait for the event stream of a client that is still running.
	t.Cleanup(func() { require.NoError(t, server.Config.Close()) })
	return server
}
