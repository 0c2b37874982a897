package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/sleep"
)

// FreshnessPath is the URL path on the Raft port where a [Freshness] answers the other members.
const FreshnessPath = "/peer/v1/freshness"

const (
	maxLookups       = 16
	lookupTimeout    = 2 * time.Second
	maxFreshnessBody = 1 << 20
)

var (
	errNoLeader    = errors.New("no leader is known")
	errOlderLeader = errors.New("the leader has version 0.5.0 or older")
)

// freshnessQuestion asks for the leader's applied index, and for an access token if it has the hash of one.
type freshnessQuestion struct {
	TokenHash []byte `json:"tokenHash,omitempty"`
}

type freshnessAnswer struct {
	Index uint64 `json:"index"`
	// Token is an encoded [fsmpb.Token]. It is empty if the leader knows no such token.
	Token []byte `json:"token,omitempty"`
}

// LeadersToken returns the access token with this hash as the leader knows it, or nil if the leader knows none. It waits for an
// election that has just begun, and fails after two seconds.
func (f *Freshness) LeadersToken(ctx context.Context, hash [sha256.Size]byte) (*fsmpb.Token, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	select {
	case f.lookups <- struct{}{}:
		defer func() { <-f.lookups }()
	case <-ctx.Done():
		return nil, fmt.Errorf("too many tokens wait for the leader: %w", ctx.Err())
	}
	for {
		leaderChanged := f.node.AwaitLeader(ctx)
		answer, err := f.ask(ctx, freshnessQuestion{TokenHash: hash[:]})
		switch {
		case err == nil:
			return answer.token()
		case errors.Is(err, errOlderLeader) && f.Current():
			return f.node.View().TokenBySHA256(hash), nil
		case errors.Is(err, errNoLeader), ctx.Err() != nil:
			return nil, err
		}
		sleep.UnlessCalled(ctx, questionRetry, leaderChanged)
	}
}

func (a freshnessAnswer) token() (*fsmpb.Token, error) {
	if len(a.Token) == 0 {
		return nil, nil
	}
	token := new(fsmpb.Token)
	if err := proto.Unmarshal(a.Token, token); err != nil {
		return nil, fmt.Errorf("decode the leader's token: %w", err)
	}
	return token, nil
}

// ask puts a question to the leader, which can be this node.
func (f *Freshness) ask(ctx context.Context, q freshnessQuestion) (freshnessAnswer, error) {
	ctx, cancel := f.node.UntilLeaderChanges(ctx)
	defer cancel()
	if f.node.raft.State() == raft.Leader {
		return f.answer(ctx, q)
	}
	address := f.node.LeaderAddress()
	if address == "" {
		return freshnessAnswer{}, errNoLeader
	}
	return f.post(ctx, address, q)
}

func (f *Freshness) post(ctx context.Context, address string, q freshnessQuestion) (answer freshnessAnswer, err error) {
	body, err := json.Marshal(q)
	if err != nil {
		return answer, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+FreshnessPath, bytes.NewReader(body))
	if err != nil {
		return answer, err
	}
	response, err := f.http.Do(request)
	if err != nil {
		return answer, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, maxFreshnessBody))
	switch {
	case err != nil:
		return answer, err
	case response.StatusCode == http.StatusNotFound:
		return answer, errOlderLeader
	case response.StatusCode != http.StatusOK:
		return answer, fmt.Errorf("ask the leader at %s: %s", address, bytes.TrimSpace(body))
	}
	err = json.Unmarshal(body, &answer)
	return answer, err
}

// ServeHTTP answers the question of another member.
func (f *Freshness) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var q freshnessQuestion
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxFreshnessBody)).Decode(&q); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	answer, err := f.answer(r.Context(), q)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_ = json.NewEncoder(w).Encode(answer) //nolint:errchkjson // the member has disconnected
}

func (f *Freshness) answer(ctx context.Context, q freshnessQuestion) (answer freshnessAnswer, err error) {
	if err := f.checkLeads(ctx); err != nil {
		return answer, err
	}
	view := f.node.View()
	answer.Index = view.Meta().GetAppliedIndex()
	if len(q.TokenHash) == sha256.Size {
		answer.Token, err = proto.Marshal(view.TokenBySHA256([sha256.Size]byte(q.TokenHash)))
	}
	return answer, err
}

// checkLeads returns nil if this node leads and has applied every change that was acknowledged.
func (f *Freshness) checkLeads(ctx context.Context) error {
	n := f.node
	switch {
	case n.raft.State() != raft.Leader:
		return ErrNotLeader
	case n.Leads() && f.ranSteadily():
		// Raft ends a leadership that has no majority, so an idle cluster needs no further messages.
		return nil
	case n.Leads():
		return n.ReadBarrier(ctx)
	case n.appliedIndex() < n.raft.LastIndex():
		return fmt.Errorf("%w: this node was elected, but has not applied its log yet", ErrNotLeader)
	}
	// A sealed node opens no leadership session. Operators still need their tokens to see why the cluster is sealed.
	return nil
}
