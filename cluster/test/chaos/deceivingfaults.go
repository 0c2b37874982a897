package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

// A member with one of these faults looks healthy, but does not work.

// loseLargePackets drops a member's large packets. It also makes the member propose a large entry,
// because the fault could otherwise go unnoticed.
func (s *testCluster) loseLargePackets(member int, r *rand.Rand) faults.Fault {
	loss := s.LoseLargePackets(member, r)
	unknown := wire.TokenExtension{NeverExpires: true}
	for range 200 {
		unknown.IDs = append(unknown.IDs, fmt.Sprintf("%016x", r.Uint64()))
	}
	return faults.New(loss.Name(), func(ctx context.Context) (func(context.Context) error, error) {
		body, err := json.Marshal(unknown)
		if err != nil {
			return nil, err
		}
		heal, err := loss.Inject(ctx)
		ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		defer cancel()
		// The result does not matter: the state machine would refuse the unknown token IDs, and a
		// follower does not accept the request.
		_ = s.send(ctx, http.MethodPost, s.Nodes.APIs()[member]+"/v1/tokens/extend", body, nil)
		return heal, err
	})
}

// wrongAnswer is the response of another server that listens at the address of a member's signer.
type wrongAnswer struct {
	name    string
	cluster string
	status  int
	body    string
}

var wrongAnswers = []wrongAnswer{
	{
		"another cluster", "other", http.StatusUnauthorized,
		`{"code":401,"message":"unknown token","reason":"unauthenticated"}`,
	},
	{
		"a cluster without the pod", "other", http.StatusPreconditionFailed,
		`{"code":412,"message":"no keys","reason":"not-holder"}`,
	},
	{
		"a cluster without the key", "", http.StatusNotFound,
		`{"code":404,"message":"unknown key","reason":"unknown-key"}`,
	},
	{
		"a node of another chain", "", http.StatusPreconditionFailed,
		`{"code":412,"message":"of another chain","reason":"invalid"}`,
	},
	{"a web server", "", http.StatusOK, "<html>It works</html>"},
}

// answerWrongly replaces a member's signer with a server that gives a wrong answer to the signer
// proxies. The other clients have no proxy in front of them, so the server aborts their requests as
// if the signer were down.
func (s *testCluster) answerWrongly(member int, r *rand.Rand) faults.Fault {
	a := wrongAnswers[r.IntN(len(wrongAnswers))]
	name := fmt.Sprintf("%s answers for the signer of %s", a.name, faults.NodeName(member))
	return s.Impostor(name, member, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		uid, _, _ := r.BasicAuth()
		if _, proxied := s.proxiedUIDs.Load(uid); !proxied {
			panic(http.ErrAbortHandler)
		}
		if a.cluster != "" {
			w.Header().Set(wire.ClusterHeader, a.cluster)
		}
		w.WriteHeader(a.status)
		_, _ = io.WriteString(w, a.body)
	}))
}
