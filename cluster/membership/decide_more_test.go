package membership

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/node"
)

func TestJoinRemovesOnlyAReplaceableMember(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		c := exampleView(func(c *leaderView) { c.config.Members = nil })
		for i := range rapid.IntRange(1, 8).Draw(t, "members") {
			name := fmt.Sprintf("ks-%d", i)
			m := node.Member{ID: name + "-0000000a", Address: name + ".p:1", Voter: rapid.Bool().Draw(t, "votes")}
			c.config.Members = append(c.config.Members, m)
			c.alive[m.ID] = rapid.Bool().Draw(t, "alive")
		}
		name := fmt.Sprintf("ks-%d", rapid.IntRange(0, 9).Draw(t, "asks"))
		q := joinRequest{
			ID:        name + "-0000000b",
			Name:      name,
			Raft:      name + ".p:1",
			ClusterID: rapid.SampledFrom([]string{"", "c0de", "beef"}).Draw(t, "cluster"),
			HasState:  rapid.Bool().Draw(t, "state"),
			Joining:   rapid.Bool().Draw(t, "joining"),
		}
		a, does := c.decideJoin(q)
		if does == (joinAction{}) {
			return
		}
		wasMember := q.HasState && !q.Joining
		if a.Verdict != verdictAdded || q.ClusterID != "c0de" || wasMember {
			t.Fatalf("%+v for %+v", a, q)
		}
		if does.remove == "" {
			return
		}
		lost, found := c.config.Find(does.remove)
		if !found || lost.Name() != name || lost.Address != q.Raft {
			t.Fatalf("%s is removed for %+v", does.remove, q)
		}
		voters := 0
		alive := 0
		for _, m := range c.config.Without(lost.ID).Members {
			if m.Voter {
				voters++
				if c.alive[m.ID] {
					alive++
				}
			}
		}
		if lost.Voter && 2*alive <= voters {
			t.Fatalf("%d of %d would go on without %+v", alive, voters, lost)
		}
	})
}

// FuzzJoinRequest checks that every request is rejected or decided, with a short error.
func FuzzJoinRequest(f *testing.F) {
	for _, seed := range []string{
		"", "null", "{}", `{"id":"ks-0-0000000b","name":"ks-0","raft":"ks-0.p:1","clusterId":"c0de","joining":true}`,
		`{"id":"ks-3-0000000b","name":"ks-3","raft":"ks-3.p:1"}`,
		`{"id":"ks-3-0000000b","name":"ks-3","raft":"[::1]:1","hasState":true}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var q joinRequest
		if json.NewDecoder(io.LimitReader(bytes.NewReader(body), maxPeerBody)).Decode(&q) != nil {
			return
		}
		if err := q.check(); err != nil {
			require.ErrorIs(t, err, errJoin)
			require.Less(t, len(err.Error()), 2000)
			return
		}
		a, does := exampleView(func(*leaderView) {}).decideJoin(q)
		require.NotEmpty(t, a.Verdict)
		if does.add {
			require.True(t, exampleView(func(*leaderView) {}).canJoin(q))
		}
	})
}

func TestDialFailuresAreDescribed(t *testing.T) {
	t.Parallel()
	for want, err := range map[string]error{
		"does not answer": errors.New("anything"),
		"does not answer: the host name ks-2.p does not resolve (yet)": &net.OpError{
			Op: "dial", Err: &net.DNSError{Err: "no such host", Name: "ks-2.p", IsNotFound: true},
		},
		"does not answer: DNS lookup of ks-2.p failed (server misbehaving)": &net.DNSError{
			Err:  "server misbehaving",
			Name: "ks-2.p",
		},
		"rejected the request: 403 Forbidden: no": errorResponse("403 Forbidden: no"),
		"rejected this node's certificate (bad): see its log": &net.OpError{
			Op:  "remote error",
			Err: errors.New("bad"),
		},
		"has an invalid certificate: tls: failed to verify certificate: no": &tls.CertificateVerificationError{
			Err: errors.New("no"),
		},
	} {
		require.Equal(t, want, describeFailure(fmt.Errorf("ask: %w", err)))
	}
	late := x509.CertificateInvalidError{
		Cert:   &x509.Certificate{},
		Reason: x509.Expired,
		Detail: "current time is 12:34",
	}
	require.NotContains(t, describeFailure(&tls.CertificateVerificationError{Err: late}), "12:34",
		"it would change with each attempt")
}

func TestMembershipCheckReportsItsReason(t *testing.T) {
	t.Parallel()
	var r Report
	require.False(t, r.Check().OK, "not checked yet")
	require.True(t, r.setReason("waits for n2"))
	require.False(t, r.setReason("waits for n2"), "unchanged")
	require.Equal(t, node.Check{Name: "cluster", Detail: "waits for n2"}, r.Check())
	require.True(t, r.setReason(""))
	require.True(t, r.Check().OK)
}
